//go:build unix

package amqp_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/go-cyborg/cyborg/rpc/internal/wire"
)

// TestInteropQueueNumbers checks that with use_queue_manager, Python and Go processes that share a host and process
// name get separate reply and fanout queues.
func TestInteropQueueNumbers(t *testing.T) {
	url := brokerURL(t)
	for suite, dir := range pythonPeers(t) {
		if suite == "bookworm" {
			continue // 14.0 does not know the option
		}
		t.Run(suite, func(t *testing.T) {
			topic := "interop-numbers-" + wire.NewID()[:12]
			with := url + "?use_queue_manager=true&hostname=h&processname=" + topic
			t.Cleanup(func() {
				deleteTopic(t, topic)
				os.Remove("/dev/shm/h_" + topic + "_qmanager_go")
				os.Remove(dir + "/dev/shm/h_" + topic + "_qmanager")
			})
			for _, listens := range []func(*testing.T, string, string, string, string){startPythonServer, startGoListeners, startPythonServer, startGoListeners} {
				listens(t, with, dir, topic, topic+"-x")
			}
			ch := rawChannel(t)
			for name, numbers := range map[string][]int{topic + "_fanout": {1, 2, 1000002, 1000004}, "reply": {1000001, 1000003}} {
				for _, number := range numbers {
					queue := fmt.Sprintf("%s_h:%s:%d", name, topic, number)
					q, err := ch.QueueDeclarePassive(queue, false, false, false, false, nil)
					must(t, err)
					if q.Consumers != 1 {
						t.Errorf("%d processes consume %s", q.Consumers, queue)
					}
				}
			}
		})
	}
}
