package instances_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/rpc"
)

func selectBuses(keys string, buses ...string) string {
	config := "[agent]\nenabled_drivers = pci_driver\n[pci]\n"
	for _, bus := range buses {
		config += fmt.Sprintf("device_spec = {\"address\": %q%s}\n", onBus(bus), keys)
	}
	return config
}

func (b bay) wantMessage(message string, parts ...string) {
	b.Helper()
	for _, part := range parts {
		if !strings.Contains(message, part) {
			b.Errorf("message: %s\nwant %q in it", message, part)
		}
	}
}

func (b bay) wantAttached(s *testcloud.Server, bus string) {
	b.Helper()
	got, err := s.Start()
	b.Must(err)
	if strings.Join(got, " ") != onBus(bus) {
		b.Errorf("a start attaches %v, want %s", got, onBus(bus))
	}
}

// runShiftedBootDrive shifts the host's drive to the address of a server's GPU. After the test, it corrects the rules.
func runShiftedBootDrive(t *testing.T, test func(b bay, first, second *testcloud.Server)) {
	devices := onBus("1b") + "  144d  a824  010802  nvme  0  slot=1\n" + listGPUs("1c slot=2", "1d slot=3")
	runBay(t, testcloud.Hardware{Devices: devices, Config: selectBuses("", "1c", "1d")}, func(b bay) {
		b.setBootID("first")
		b.host.StartAgent()
		first, second := b.Boot(b.at("1c")), b.Boot(b.at("1d"))
		b.setBootID("second")
		b.host.Renumber(map[string]string{"1b": "1c", "1c": "1d", "1d": "1e"})
		test(b, first, second)

		b.Must(b.Placement.RenameProvider(b.host.Root, "cn1"))
		b.host.Hardware.Config = selectBuses("", "1d", "1e")
		b.host.StartAgent()
		b.Pass(2 * time.Minute)
		b.wantStart(first, onBus("1d"))
		b.wantStart(second, onBus("1e"))
	})
}

func TestClassGuardEndsTheAgentAfterItsCensus(t *testing.T) {
	t.Parallel()
	const otherName = "[agent]\nresource_provider_name = cn1.example\n"
	for name, prepare := range map[string]func(bay){
		"same name":     func(bay) {},
		"fallback name": func(b bay) { b.host.Hardware.Config += otherName },
		"renamed host": func(b bay) {
			b.host.Hardware.Config += otherName
			b.rename()
		},
	} {
		t.Run(name, func(t *testing.T) {
			runShiftedBootDrive(t, func(b bay, first, second *testcloud.Server) {
				prepare(b)
				for range 2 { // systemd restarts the agent
					b.wantMessage(b.host.RunRefusingDaemon(), "allow_unsafe_devices", "moved 0000:1b:00.0 to 0000:1c:00.0")
					b.wantAttached(first, "1d")
					b.wantAttached(second, "1e")
					b.Pass(15 * time.Minute)
				}
			})
		})
	}
}

func TestRefusingAgentSendsNoCensusUnderACopiedFallbackName(t *testing.T) {
	runGPUs(t, []string{"1b slot=1"}, func(b bay) {
		server := b.Boot(b.at("1b"))
		other := b.NewHost("cn2", testcloud.Hardware{
			Devices: onBus("1b") + "  144d  a824  010802  nvme  0\n" + listGPUs("2b slot=1"),
			Config:  selectBuses("", "1b") + "[DEFAULT]\nhost = cn1\n[agent]\nresource_provider_name = cn2\n",
		})
		b.wantMessage(other.RunRefusingDaemon(), "allow_unsafe_devices")
		b.wantStart(server, onBus("1b"))
	})
}

func TestRefusingAgentDoesNotWaitForAnAbsentConductor(t *testing.T) {
	runShiftedBootDrive(t, func(b bay, _, _ *testcloud.Server) {
		b.Conductor.Stop()
		start := time.Now()
		b.wantMessage(b.host.RunRefusingDaemon(), "allow_unsafe_devices", "the conductor was not told")
		if waited := time.Since(start); waited > 15*time.Second {
			t.Errorf("the agent ended after %s of simulated time, want at most 15s", waited)
		}
		b.Conductor.Restart()
	})
}

func TestErrorInTheConfigurationAndCheckConfigSendNothing(t *testing.T) {
	runShiftedBootDrive(t, func(b bay, first, _ *testcloud.Server) {
		b.host.RunRefusingDaemon("check-config")
		valid := b.host.Hardware.Config
		for _, mistake := range []string{
			"exclude_list = 1c\n",
			"[DEFAULT]\nrpc_response_timeout = soon\n",
			`device_spec = {"vendor_id": "1002", "cleanup_command": ["/no/such/program"]}` + "\n",
		} {
			b.host.Hardware.Config = valid + mistake
			b.host.RunRefusingDaemon()
			b.wantAttached(first, "1c")
		}
	})
}

func TestOverlapOfDriversEndsTheAgentAfterItsCensus(t *testing.T) {
	t.Parallel()
	configure := func(bus string) string {
		return selectBuses(`, "cleanup_command": ["/bin/sh"]`, bus) + "[agent]\nenabled_drivers = pci_driver,nvidia_gpu_driver\n"
	}
	devices := onBus("1b") + "  10de  1eb8  0302  vfio-pci  0  slot=1\n" + onBus("1c") + "  1002  740f  0302  vfio-pci  0  slot=2 iommu=2\n"
	for name, start := range map[string]func(*testcloud.Host) string{
		"daemon":   func(h *testcloud.Host) string { return h.RunRefusingDaemon() },
		"embedded": (*testcloud.Host).StartRefusingAgent,
	} {
		t.Run(name, func(t *testing.T) {
			runBay(t, testcloud.Hardware{Devices: devices, Config: configure("1c"), SimulatesCleanup: true}, func(b bay) {
				server := b.Boot(b.at("1c"))
				b.host.Renumber(map[string]string{"1b": "1c", "1c": "1d"})
				b.wantMessage(start(b.host), "both select", "0000:1c:00.0 to 0000:1d:00.0")
				b.wantAttached(server, "1d")

				b.host.Hardware.Config = configure("1d")
				b.host.StartAgent()
				b.Pass(2 * time.Minute)
				b.wantStart(server, onBus("1d"))
			})
		})
	}
}

func TestManagedConflictAfterARenumberingNamesTheMove(t *testing.T) {
	configure := func(managed, unmanaged string) string {
		return selectBuses("", managed) + selectBuses(`, "managed": false`, unmanaged)
	}
	runBay(t, testcloud.Hardware{Devices: listGPUs("1b slot=1", "2b slot=2"), Config: configure("1b", "2b")}, func(b bay) {
		server := b.Boot(b.at("1b"))
		b.host.Renumber(map[string]string{"1b": "2b", "2b": "1b"})
		b.wantMessage(b.host.StartRefusingAgent(), "managed is true", "moved 0000:1b:00.0 to 0000:2b:00.0")
		b.wantAttached(server, "2b")

		b.host.Hardware.Config = configure("2b", "1b")
		b.host.StartAgent()
		b.Pass(2 * time.Minute)
		b.wantFree("1b")
	})
}

func TestManagedCannotChangeTogetherWithTheSetOfAHeldCard(t *testing.T) {
	t.Parallel()
	const pair = `, "set": "numa", "set_size": 2`
	configure := func(keys string) string { return strings.Replace(allGPUs, `"10de"`, `"10de"`+keys, 1) }
	for name, c := range map[string]struct{ before, after string }{"joins a set": {"", pair}, "leaves a set": {pair, ""}} {
		t.Run(name, func(t *testing.T) {
			runBay(t, testcloud.Hardware{Devices: listGPUs("1b slot=1", "2b slot=2"), Config: configure(c.before)}, func(b bay) {
				provider := b.at("2b")
				if c.before == pair {
					provider = b.host.Set(onBus("1b"))
				}
				server := b.Boot(provider)
				b.host.Hardware.Config = configure(c.after + `, "managed": false`)
				b.wantMessage(b.host.StartRefusingAgent(), "device 0000:2b:00.0: managed is true")

				server.Delete()
				b.host.StartAgent()
				b.Pass(3 * time.Minute)
				b.wantProblem()
			})
		})
	}
}

// cardlessDriver is a custom driver that misses its card at startup.
type cardlessDriver struct{}

func (cardlessDriver) Name() string { return "custom_driver" }

func (cardlessDriver) InitHost(context.Context, agent.Caps) (agent.Needs, error) {
	return agent.Needs{}, errors.New("no card at " + onBus("1b"))
}

func (cardlessDriver) Discover(context.Context) ([]*cyborg.DriverDevice, error) { return nil, nil }

func (b bay) runCardlessDaemon() string {
	b.host.Hardware.Config += "[agent]\nenabled_drivers = pci_driver,custom_driver\n"
	b.host.Hardware.Drivers = map[string]drivers.Factory{
		"custom_driver": func(drivers.Options, drivers.Host) (agent.Driver, error) { return cardlessDriver{}, nil },
	}
	return b.host.RunRefusingDaemon()
}

func (b bay) runCardlessLibraryAgent() string {
	conductor, err := agent.Connect(b.Bus, agent.ConnectConfig{})
	b.Must(err)
	defer func() { b.Must(conductor.Close(b.Context())) }()
	runner, err := agent.New(agent.Config{
		Hostname: b.host.Name, Conductor: conductor, Inventory: conductor.Inventory(), Sysfs: b.host.Sysfs, Drivers: []agent.Driver{cardlessDriver{}},
	})
	b.Must(err)
	return fmt.Sprint(runner.Run(rpc.WithRequest(b.Context(), rpc.AdminContext())))
}

func TestCustomDriverThatMissesItsCardEndsTheAgentAfterItsCensus(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(bay) string{"daemon": bay.runCardlessDaemon, "library": bay.runCardlessLibraryAgent} {
		t.Run(name, func(t *testing.T) {
			runGPUs(t, []string{"1b slot=1", "2b slot=2"}, func(b bay) {
				server := b.Boot(b.at("2b"))
				b.host.Renumber(map[string]string{"1b": "2b", "2b": "3b"})
				b.wantMessage(start(b), "no card at", "moved 0000:1b:00.0 to 0000:2b:00.0")
				b.wantAttached(server, "3b")

				b.host.Hardware.Config = allGPUs
				b.host.StartAgent()
				b.Pass(2 * time.Minute)
				b.wantStart(server, onBus("3b"))
			})
		})
	}
}
