package instances_test

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	agentcmd "github.com/go-cyborg/cyborg/daemons/internal/cmd/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/pci/sysfs/recorded"
)

// untilStale is long enough for a silent host to become stale, and for a refused machine to ask again.
const untilStale = 8 * time.Minute

// describeMachine returns a machine whose GPUs have a cleanup command. An empty DMI UUID is unreadable.
func describeMachine(dmi string, gpus ...string) testcloud.Hardware {
	h := testcloud.Hardware{
		Config:           strings.Replace(allGPUs, "}", `, "cleanup_command": ["/bin/sh"]}`, 1),
		SimulatesCleanup: true,
	}
	for i, gpu := range gpus {
		h.Devices += listGPUs(fmt.Sprintf("%s slot=%d iommu=%[2]d", gpu, i+1))
	}
	if dmi != "" {
		h.Files = recorded.Tree{"class/dmi/id/product_uuid": {Content: []byte(dmi + "\n")}}
	}
	return h
}

// runMachine runs a test on a machine whose boot ID is "first".
func runMachine(t *testing.T, machine testcloud.Hardware, test func(bay)) {
	t.Helper()
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		b := bay{c, c.NewHost("compute-1", machine)}
		b.bootAs("first")
		b.Pass(time.Minute)
		test(b)
	})
}

func (b bay) bootAs(bootID string) {
	b.host.Reboot()
	b.setBootID(bootID)
	b.host.StartAgent()
	b.Pass(time.Second)
}

// startNamesake starts another machine under the host's name, with the boot ID "second".
func (b bay) startNamesake(machine testcloud.Hardware) bay {
	second := bay{b.Cloud, b.host.NewNamesake(machine)}
	second.bootAs("second")
	return second
}

func (b bay) readLastResult() error {
	periods := b.host.Periods()
	return periods[len(periods)-1].Err
}

func (b bay) wantMachineRefused() {
	b.Helper()
	err := b.readLastResult()
	if _, isRefused := errors.AsType[*hardware.RefusedError](err); !isRefused {
		b.Fatalf("the last period ended with %v, want a refusal", err)
	}
}

func (b bay) wantMachineAdmitted() {
	b.Helper()
	if err := b.readLastResult(); err != nil {
		b.Fatalf("the last period ended with %v, want success", err)
	}
}

// followHandOver runs the command that the machine's agent prints, which the host's problem must name too.
func (b bay) followHandOver() {
	b.Helper()
	b.wantMachineRefused()
	command := regexp.MustCompile("`cyborg-manage (.*)`").FindStringSubmatch(b.readLastResult().Error())[1]
	b.wantProblem(command)
	b.mustManage(strings.Fields(command)...)
	b.Pass(3 * time.Minute)
	b.wantMachineAdmitted()
}

func (b bay) wantQueueConsumed(want bool) {
	b.Helper()
	var details fleet.HostDetails
	b.ManageJSON(&details, "host", "show", b.host.Name)
	if details.AgentResponds != want {
		b.Errorf("an agent answers the host's calls: %t, want %t", details.AgentResponds, want)
	}
}

func TestSecondMachineChangesNothingWhileTheFirstReports(t *testing.T) {
	runMachine(t, describeMachine("x", "1b serial=1", "2b"), func(b bay) {
		server := b.Boot(b.at("1b"))
		b.host.AwaitQuietPeriod()
		before := b.host.Inventory()
		second := b.startNamesake(describeMachine("y", "2b serial=1", "3b"))
		b.Pass(untilStale)

		second.wantMachineRefused()
		b.wantStart(server, onBus("1b"))
		if after := b.host.Inventory(); !reflect.DeepEqual(after, before) {
			b.Errorf("the inventory is %+v, want it unchanged: %+v", after, before)
		}
		b.wantProblem("machine_refused", "DMI UUID y", "[DEFAULT] host")
		b.host.AwaitQuietPeriod()

		second.host.StopAgent()
		b.Pass(6 * time.Minute)
		b.wantProblem()
	})
}

func TestRefusedMachineCleansNothingAndTakesNoCalls(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b bay) {
		server := b.Boot(b.at("1b"))
		b.host.Memory.Write(onBus("1b"), "secret")
		b.host.StopAgent()
		server.Delete()
		second := b.startNamesake(describeMachine("y", "1b"))
		second.host.Memory.Write(onBus("1b"), foreignData)
		b.Pass(untilStale)

		b.wantFree()
		b.wantProblem("machine_refused", "stale")
		if content := second.host.Memory.Read(onBus("1b")); content != foreignData {
			b.Errorf("the second machine's card holds %q, want it untouched", content)
		}
		second.host.BusDown.Store(true) // an outage ends no refusal
		b.Pass(2 * time.Minute)
		b.wantQueueConsumed(false)

		second.host.StopAgent()
		b.bootAs("third")
		b.wantCleaned(onBus("1b"))
	})
}

func TestUnreachableConductorIsNoRefusal(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b bay) {
		b.host.BusDown.Store(true)
		b.bootAs("later")
		b.Pass(2 * time.Minute)
		b.wantQueueConsumed(true)
	})
}

func TestOneMachineIsAdmittedAtOnce(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(bay){
		"reboot": func(b bay) { b.bootAs("later") },
		"reinstall": func(b bay) {
			b.host.StopAgent()
			b.Must(os.RemoveAll(b.host.Dir))
			b.bootAs("later")
		},
		"container without root": func(b bay) {
			b.host.Hardware.Files = nil
			b.bootAs("first")
		},
		"database from before a reboot": func(b bay) {
			restore := b.Backup()
			b.bootAs("later")
			restore()
		},
		"upgrade": func(b bay) { b.Exec("DELETE FROM go_cyborg_machines") },
		"damaged record": func(b bay) {
			b.Exec("UPDATE go_cyborg_machines SET tenure = '{'")
			b.bootAs("later")
		},
		"tables of the previous release": func(b bay) {
			b.Exec("UPDATE go_cyborg_version SET version = 5")
			b.Conductor.Restart()
			b.bootAs("later")
		},
	} {
		t.Run(name, func(t *testing.T) {
			runMachine(t, describeMachine("x", "1b"), func(b bay) {
				server := b.Boot(b.at("1b"))
				change(b)
				b.host.AwaitQuietPeriod()
				for i, period := range b.host.Periods() {
					if period.Err != nil {
						b.Errorf("period %d ended with %v, want success", i, period.Err)
					}
				}
				b.wantStart(server, onBus("1b"))
				b.wantProblem()
			})
		})
	}
}

func TestNewMainboardWithARecordedCardTakesOverASilentHost(t *testing.T) {
	runMachine(t, describeMachine("x", "1b serial=1"), func(b bay) {
		server := b.Boot(b.at("1b"))
		b.host.StopAgent()
		b.Pass(untilStale)
		b.startNamesake(describeMachine("y", "2b serial=1")).wantMachineAdmitted()
		b.wantStart(server, onBus("2b"))
		b.wantProblem()
	})
}

func TestNewMainboardIsAdmittedAtOnceAfterARestore(t *testing.T) {
	runMachine(t, describeMachine("x", "1b serial=1"), func(b bay) {
		server := b.Boot(b.at("1b"))
		restore := b.Backup()
		b.host.StopAgent()
		b.Pass(untilStale)
		second := b.startNamesake(describeMachine("y", "2b serial=1"))
		restore()
		b.Conductor.Restart()
		second.host.AwaitPeriod()
		second.wantMachineAdmitted()
		b.wantStart(server, onBus("2b"))
	})
}

func TestRefusedMachineWithAnEqualSerialNumberGainsNothingFromAnOutage(t *testing.T) {
	runMachine(t, describeMachine("x", "1b serial=1"), func(b bay) {
		second := b.startNamesake(describeMachine("y", "2b serial=1"))
		second.host.StopAgent()
		b.host.StopAgent()
		b.Conductor.Stop()
		b.Pass(untilStale)
		b.Conductor.Restart()
		second.bootAs("later")
		second.wantMachineRefused()
		b.host.StartAgent()
		b.Pass(time.Second)
		b.wantMachineAdmitted()
	})
}

func TestConductorTellsAMachineWhichNameIsAnotherHosts(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b bay) {
		bay{b.Cloud, b.NewHost("compute-2", describeMachine("y", "1b"))}.bootAs("second")
		ctx, _, o := b.connectAs(hardware.Machine{BootID: "first"})
		for name, want := range map[string]string{"compute-1": "true", "alias": "true", "compute-2": "false"} {
			got, err := o.HostFact.Read(ctx, name, hardware.FactMachine)
			b.Must(err)
			if got != want {
				b.Errorf("the name %s is that of compute-1: %s, want %s", name, got, want)
			}
		}
	})
}

func TestAnyMachineTakesOverASilentIdleHostAndKeepsIt(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b bay) {
		b.host.BusDown.Store(true)
		second := b.startNamesake(describeMachine("y", "2b"))
		second.wantMachineRefused()
		b.Pass(untilStale)
		second.wantMachineAdmitted()

		b.host.BusDown.Store(false)
		b.Pass(2 * time.Minute)
		b.wantMachineRefused()
		b.wantFree("2b")
	})
}

func TestOutageOfTheConductorsIsNoSilence(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b bay) {
		b.host.StopAgent()
		b.Conductor.Stop()
		b.Pass(untilStale)
		b.Conductor.Restart()
		b.startNamesake(describeMachine("y", "2b")).wantMachineRefused()
		b.host.StartAgent()
		b.Pass(time.Second)
		b.wantMachineAdmitted()
	})
}

func TestMachinesThatShareAnUnknownNameFallBackToTheirOwn(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		for _, name := range []string{"cn1", "cn2"} {
			machine := describeMachine(name, "1b")
			machine.Config += "[agent]\nresource_provider_name = localhost\n"
			machine.Adjust = func(e *agentcmd.Embedding) { e.Agent.OtherName = name }
			b := bay{c, c.NewHost(name, machine)}
			b.bootAs("boot of " + name)
			b.wantMachineAdmitted()
		}
	})
}

func TestRenamedHostKeepsItsMachine(t *testing.T) {
	const newName = "[agent]\nresource_provider_name = cn1.example\n"
	runMachine(t, describeMachine("x", "1b"), func(b bay) {
		server := b.Boot(b.at("1b"))
		b.host.StopAgent()
		b.rename()
		other := describeMachine("y", "2b")
		other.Config += newName
		b.startNamesake(other).wantMachineRefused()

		b.host.Hardware.Config += newName
		b.bootAs("later")
		b.wantMachineAdmitted()
		b.wantStart(server, onBus("1b"))
		server.Delete()
	})
}

func describeFakeMachine(dmi string) testcloud.Hardware {
	h := describeMachine(dmi)
	h.Config = "[agent]\nenabled_drivers = fake_driver\n"
	return h
}

func TestInventedDevicesMoveToAnotherMachineAtOnce(t *testing.T) {
	runMachine(t, describeFakeMachine("x"), func(b bay) {
		b.host.StopAgent()
		b.startNamesake(describeFakeMachine("y")).wantMachineAdmitted()
	})
}

func TestSecondMachineWithoutACensusIsRefusedToo(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b bay) {
		b.startNamesake(describeFakeMachine("y")).wantMachineRefused()
		b.wantFree("1b")
	})
}

func TestHandOverByDMIUUIDMovesAHostInUse(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b bay) {
		server := b.Boot(b.at("1b"))
		b.host.StopAgent()
		second := b.startNamesake(describeMachine("4C4C4544-0042-3510-8052-B4C04F4D3232", "2b"))
		b.Pass(untilStale)
		second.wantMachineRefused()

		b.mustManage("host", "hand-over", "compute-1", "4c4c4544-0042-3510-8052-b4c04f4d3232")
		b.Pass(2 * time.Minute)
		b.wantStart(server, onBus("2b"))
		b.wantQueueConsumed(true)
		b.wantProblem()
	})
}

func TestHandOverSaysWhetherItChangedAnythingAndIsAuditedOnce(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b bay) {
		b.startNamesake(describeMachine("y", "1b"))
		for machine, want := range map[string]string{"second": "--force", "unknown": "no machine with the ID"} {
			if out := b.Manage("host", "hand-over", "compute-1", machine); !strings.Contains(out.Stderr, want) {
				b.Errorf("the hand-over to %s gives %+v, want the error %q", machine, out, want)
			}
		}
		type result struct{ Needed, Changed bool }
		for _, step := range []struct {
			flag string
			want result
		}{
			{"--dry-run", result{Needed: true}},
			{"--reason=new chassis", result{Needed: true, Changed: true}},
			{"--reason=again", result{}},
		} {
			var got result
			b.ManageJSON(&got, "host", "hand-over", "compute-1", "second", "--force", step.flag)
			if got != step.want {
				b.Errorf("the hand-over with %s gives %+v, want %+v", step.flag, got, step.want)
			}
		}
		entries, err := b.Store.AuditLog(b.Context())
		b.Must(err)
		if len(entries) != 1 {
			b.Fatalf("the audit log has %+v, want one entry", entries)
		}
		if want := "DMI UUID y): new chassis"; !strings.HasSuffix(entries[0].Detail, want) {
			b.Errorf("the audit entry says %q, want the suffix %q", entries[0].Detail, want)
		}
	})
}
