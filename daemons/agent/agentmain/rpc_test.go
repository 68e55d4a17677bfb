package agentmain_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/agent/agentmain"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/test/peerstack"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/amqp"
)

// mediator refuses to create mediated devices, with an error that repeats the arguments.
type mediator struct{}

func (mediator) Name() string { return "npu" }

func (mediator) InitHost(context.Context, agent.Caps) (agent.Needs, error) { return agent.Needs{}, nil }

func (mediator) Discover(context.Context) ([]*cyborg.DriverDevice, error) { return nil, nil }

func (mediator) RemoveMdev(context.Context, pci.Address, string, string) error { return nil }

func (mediator) CreateMdev(_ context.Context, parent pci.Address, kind, _ string) error {
	return fmt.Errorf("%s has no free %s", parent, kind)
}

func TestIntegrationCustomMediatorIsCalledOverRPC(t *testing.T) {
	t.Parallel()

	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	url, file := peerstack.Vhost(t), filepath.Join(t.TempDir(), "cyborg.conf")
	check(os.WriteFile(file, []byte("[DEFAULT]\nhost = h\ncontrol_exchange = test\ntransport_url = "+url+"\n[agent]\nenabled_drivers = npu\n"), 0o600))

	exit := make(chan int)
	go func() {
		exit <- agentmain.Run(t.Context(), agentmain.Config{
			Drivers: []agentmain.Driver{{Name: "npu", New: func(agentmain.Host) (agent.Driver, error) { return mediator{}, nil }}},
			Sysfs:   filepath.Dir(file),
			Args:    []string{"--config-file", file},
			Environ: []string{},
			Stderr:  t.Output(),
		})
	}()
	t.Cleanup(func() {
		if code := <-exit; code != 0 {
			t.Errorf("exit code %d", code)
		}
	})

	bus, err := amqp.Open(amqp.Config{URL: url, ControlExchange: "test"})
	check(err)

	client := rpc.NewClient(bus, rpc.ClientConfig{})
	agents, err := cyborgrpc.NewAgentAPI(client, cyborgrpc.DefaultLimits())
	check(err)

	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) {
		err = agents.CreateVGPUMdev(rpc.WithRequest(t.Context(), rpc.AdminContext()), "h", cyborgrpc.MdevArgs{
			PCIAddr:   "0000:81:00.0",
			AskedType: "npu-1",
			AHUUID:    "11111111-1111-4111-8111-111111111111",
		})
		if !strings.Contains(fmt.Sprint(err), "no queue") { // the agent has started
			break
		}
	}

	if err == nil || !strings.Contains(err.Error(), "0000:81:00.0 has no free npu-1") {
		t.Errorf("CreateVGPUMdev() = %v, want the driver's error", err)
	}

	check(errors.Join(client.Close(t.Context()), bus.Close(t.Context())))
}
