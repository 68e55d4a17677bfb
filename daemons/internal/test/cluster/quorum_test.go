//go:build integration && linux

package cluster_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// TestStalledQuorumQueueIsReportedWithRemedy suspends two replicas of an API's reply queue while all nodes keep running.
func TestStalledQuorumQueueIsReportedWithRemedy(t *testing.T) {
	if testing.Short() {
		t.Skip("slow; run make cluster without SHORT=1")
	}
	_, rabbitMQ := findClusters(t)
	virtualHost := createVirtualHost(t, rabbitMQ)
	// The daemons use only node 1, which therefore leads their queues.
	c := newCloud(t, transportURL(rabbitMQ, virtualHost, 1), "sqlite:///"+filepath.Join(t.TempDir(), "cyborg.sqlite"), quorumSettings)
	c.start("cyborg-conductor", "conductor-1").waitUntilReady(t)
	api := c.start("cyborg-api", "api-1")
	eventually(t, func() error { return createProfile(t.Context(), api, uniqueName()) })

	for _, node := range []int{2, 3} {
		rabbitMQ.control(t, "ctl", node, "eval", fmt.Sprintf(
			`[ok] = [sys:suspend(N) || N <- registered(), lists:prefix("%s_reply_api", atom_to_list(N))].`, virtualHost))
	}
	t.Cleanup(func() { rabbitMQ.restart(t, 3) })
	rabbitMQ.control(t, "ctl", 1, "close_all_connections", "-p", virtualHost, "failover")

	remedy := waitForRemedy(t, api, "`rabbitmq-queues (.*?)`")
	rabbitMQ.restart(t, 2)
	if status := rabbitMQ.control(t, "queues", 1, remedy...); !strings.Contains(status, "Last Written") {
		t.Errorf("the recommended command does not show the replicas' progress:\n%s", status)
	}
	api.waitUntilReady(t)
	testutil.Must(t, createProfile(t.Context(), api, uniqueName()))
}
