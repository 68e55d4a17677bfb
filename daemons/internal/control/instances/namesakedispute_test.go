package instances_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

func TestIndistinguishableMachinesAreWithheldUntilAHandOver(t *testing.T) {
	t.Parallel()
	for name, dmi := range map[string]string{"unreadable": "", "equal": "x"} {
		t.Run(name, func(t *testing.T) {
			runMachine(t, describeMachine(dmi, "1b", "2b", "3b"), func(b bay) {
				server, neighbor := b.Boot(b.at("1b")), b.Boot(b.at("2b"))
				server.DefineGuest(b.host)
				neighbor.DefineGuest(b.host)
				b.host.AwaitQuietPeriod()
				second := b.startNamesake(describeMachine(dmi, "2b", "3b", "4b"))
				b.Pass(time.Minute)
				b.wantFree()
				b.wantRefusal(server)
				b.wantProblem("name_disputed", "hand-over compute-1 first", "hand-over compute-1 second")

				b.Pass(untilStale)
				second.wantMachineRefused()
				b.wantQueueConsumed(false)
				b.followHandOver()
				second.wantMachineRefused()
				b.wantStart(server, onBus("1b"))
				b.wantStart(neighbor, onBus("2b"))
				b.wantFree("3b")

				second.host.StopAgent()
				b.Pass(6 * time.Minute)
				b.wantProblem()
			})
		})
	}
}

func TestHoldersGetTheirDevicesBackAfterADispute(t *testing.T) {
	t.Parallel()
	withGPUs := func(table string) testcloud.Hardware { return testcloud.Hardware{Devices: table, Config: allGPUs} }
	for name, machines := range map[string][2]testcloud.Hardware{
		"serial numbers": {withGPUs(listGPUs("1b slot=1 serial=1", "2b slot=2 serial=2")), withGPUs(listGPUs("2b slot=1 serial=3", "1b slot=2 serial=4"))},
		"no evidence":    {withGPUs(listGPUs("1b", "2b")), withGPUs(listGPUs("2b", "3b"))},
		"fewer cards":    {withGPUs(listGPUs("1b slot=1", "2b slot=2")), withGPUs(listGPUs("1b slot=2"))},
		"no cards":       {withGPUs(listGPUs("1b slot=1", "2b slot=2")), withGPUs("")},
		"drives":         {testcloud.Drives(onBus("1b"), onBus("2b")), testcloud.Drives(onBus("1b"), onBus("2b"))},
	} {
		t.Run(name, func(t *testing.T) {
			runMachine(t, machines[0], func(b bay) {
				server := b.Boot(b.at("1b"))
				b.host.AwaitPeriod()
				second := b.startNamesake(machines[1])
				b.Pass(time.Minute)
				second.host.StopAgent()
				b.followHandOver()
				b.wantStart(server, onBus("1b"))
				b.wantFree("2b")
			})
		})
	}
}

func TestSetsAndMediatedDevicesAreWithheldAndReturnAfterADispute(t *testing.T) {
	runMachine(t, testcloud.StandardHardware(), func(b bay) {
		countFree := func() (free int) {
			for _, d := range b.host.Inventory().Devices {
				for _, p := range d.Deployables {
					free += testcloud.Provider{Host: b.host, UUID: p.Provider()}.Units().Free()
				}
			}
			return free
		}
		before := countFree()
		second := b.startNamesake(testcloud.StandardHardware())
		b.Pass(time.Minute)
		if free := countFree(); free != 0 {
			b.Errorf("%d units are free during the dispute, want none", free)
		}
		second.host.StopAgent()
		b.followHandOver()
		if free := countFree(); free != before {
			b.Errorf("%d units are free after the hand-over, want %d; problems: %s", free, before, b.listProblems())
		}
	})
}

// cleanOnNamesake lets a second machine pass for a reboot, and begin to clean its own card in place of the host's dirty one.
func (b bay) cleanOnNamesake() bay {
	b.host.StopAgent() // the host's own record of the owner would also withhold the card
	server := b.Boot(b.at("1b"))
	b.host.Memory.Write(onBus("1b"), "secret")
	server.Delete()
	return b.startNamesake(describeMachine("", "1b"))
}

func (b bay) wantDeviceState(bus string, want reconcile.DeviceState) {
	b.Helper()
	if got := b.at(bus).Device().State; got != want {
		b.Fatalf("the card on bus %s is %s, want %s", bus, got, want)
	}
}

func TestDisputeVoidsTheCleanupsOfTheOtherMachine(t *testing.T) {
	t.Parallel()
	for state, window := range map[reconcile.DeviceState]time.Duration{reconcile.StateCleaning: 0, reconcile.StateAvailable: time.Minute} {
		t.Run(string(state), func(t *testing.T) {
			runMachine(t, describeMachine("", "1b"), func(b bay) {
				second := b.cleanOnNamesake()
				b.Pass(window)
				b.wantDeviceState("1b", state)

				b.host.StartAgent()
				b.Pass(time.Minute)
				b.wantDeviceState("1b", reconcile.StatePendingCleaning)
				b.wantFree()

				second.host.StopAgent()
				b.followHandOver()
				b.wantCleaned(onBus("1b"))
			})
		})
	}
}

func TestDisputeVoidsTheEraseOfADriveWithTheSameSerialNumber(t *testing.T) {
	machine := testcloud.Drives(onBus("1b"))
	drive := machine.Drives[onBus("1b")]
	drive.Serial = "EQUAL"
	machine.Drives[onBus("1b")] = drive
	runMachine(t, machine, func(b bay) {
		server := b.Boot(b.at("1b"))
		b.host.AwaitPeriod()
		b.host.StopAgent()
		server.Delete()
		second := b.startNamesake(machine)
		b.Pass(2 * time.Minute)
		b.wantDeviceState("1b", reconcile.StateAvailable)

		second.host.StopAgent()
		b.host.StartAgent()
		b.Pass(time.Second)
		b.wantDeviceState("1b", reconcile.StatePendingCleaning)
		b.followHandOver()
		b.wantFree("1b")
	})
}

func TestServerThatGotACardAfterAVoidCleanupCannotStart(t *testing.T) {
	runMachine(t, describeMachine("", "1b"), func(b bay) {
		second := b.cleanOnNamesake()
		b.Pass(time.Minute)
		server := b.Boot(b.at("1b"))
		second.host.StopAgent()
		b.host.StartAgent()
		b.Pass(time.Second)

		b.followHandOver()
		b.wantRefusal(server)
		server.Delete()
		b.wantCleaned(onBus("1b"))
	})
}

func TestHandOverToAMachineThatMissedTheDisputeEndsIt(t *testing.T) {
	runMachine(t, describeMachine("", "1b"), func(b bay) {
		b.host.StopAgent()
		second := b.startNamesake(describeMachine("", "1b"))
		second.host.AwaitQuietPeriod()
		b.host.StartAgent()
		b.Pass(time.Second)
		b.wantFree()

		b.host.StopAgent()
		b.mustManage("host", "hand-over", "compute-1", "second")
		second.wantCleaned(onBus("1b"))
	})
}

// connectAs returns a client whose calls name a machine, and are sent even after a refusal.
func (b bay) connectAs(m hardware.Machine, interceptors ...rpc.Interceptor) (context.Context, *cyborgrpc.ConductorAPI, cyborg.Objects) {
	registry, err := cyborg.NewRegistry()
	b.Must(err)
	wire := cyborgrpc.NewWire(registry)
	client := rpc.NewClient(b.Bus, rpc.ClientConfig{Serializer: wire, Exceptions: cyborgrpc.Exceptions(), Interceptors: interceptors})
	b.Cleanup(func() { client.Close(context.Background()) })
	conductor, err := cyborgrpc.NewConductorAPI(client, wire, cyborgrpc.DefaultLimits())
	b.Must(err)
	conductor.Claimant().SetSender(hardware.Sender{Host: b.host.Name, Machine: m}, func() {})
	objects, err := cyborg.Remote(registry, conductor.Indirection())
	b.Must(err)
	return cyborgrpc.WithAppeal(b.Context()), conductor, objects
}

func TestDelayedReportOfTheLastBootChangesNothing(t *testing.T) {
	runMachine(t, describeMachine("", "1b"), func(b bay) {
		b.bootAs("later")
		b.Pass(time.Minute)
		var answer error
		loseAnswer := func(ctx context.Context, _ rpc.CallInfo, next func(context.Context) error) error {
			answer = next(ctx)
			return errors.New("the machine is down")
		}
		ctx, conductor, _ := b.connectAs(hardware.Machine{BootID: "first"}, loseAnswer)
		conductor.ReportData(ctx, b.host.Name, nil)

		if _, isChallenged := errors.AsType[*hardware.ChallengeError](answer); !isChallenged {
			b.Errorf("the conductor answers %v, want a challenge", answer)
		}
		b.wantFree("1b")
		b.wantProblem()
	})
}

func TestConductorRefusesEveryWriteOfASecondMachine(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b bay) {
		ctx, conductor, o := b.connectAs(hardware.Machine{Board: hardware.Board{UUID: "y"}, BootID: "second"})
		host, d := b.host.Name, b.at("1b").Device()
		_, checkIn := o.HostFact.Read(ctx, host, hardware.FactCheckIn)
		_, update := o.AttachHandle.UpdateAttachInfo(ctx, d.Deployables[0].Handles[0].UUID, nil, "{}", false)
		for call, err := range map[string]error{
			"check-in":      checkIn,
			"attach_info":   update,
			"report":        conductor.ReportData(ctx, host, nil),
			"census":        o.HostFact.Save(ctx, host, hardware.FactCensus, "{}"),
			"inspection":    o.HostFact.Save(ctx, host, cyborg.FactInspection, "{}"),
			"topology":      o.HostFact.Save(ctx, host, cyborg.FactTopology, "{}"),
			"begin":         o.DeviceCleanup.Begin(ctx, d.UUID, "attempt"),
			"checked begin": o.OwnerCheck.Begin(ctx, d.UUID, "attempt", nil),
			"finish":        o.DeviceCleanup.Finish(ctx, d.UUID, "attempt", cyborg.Available, ""),
			"release":       o.DeviceCleanup.Release(ctx, d.UUID, "attempt"),
			"mark dirty":    o.DeviceCleanup.Doubt(ctx, d.UUID, "reason"),
			"saved state":   o.DriveRecord.SaveState(ctx, d.UUID, "{}"),
			"withdrawal":    o.DriveRecord.Withdraw(ctx, d.UUID, "reason", "{}"),
			"erase record":  o.DriveRecord.Add(ctx, d.UUID, "{}"),
		} {
			if _, isRefused := errors.AsType[*hardware.RefusedError](err); !isRefused {
				b.Errorf("%s: %v, want a refusal", call, err)
			}
		}
		b.wantFree("1b")
	})
}

// An older conductor would run the call.
func TestRefusedMachineSendsOnlyItsAppeal(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b bay) {
		second := b.startNamesake(describeMachine("y", "2b"))
		if period := second.host.AwaitPeriod(); period.Calls != 1 {
			b.Errorf("a refused machine makes %d calls in a period, want 1", period.Calls)
		}
	})
}
