package identity_test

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
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/pci/sysfs/recorded"
)

// untilStale is long enough for a silent host to become stale, and for a refused machine to ask again.
const untilStale = 8 * time.Minute

// describeMachine returns a machine whose GPUs have a cleanup command. An empty DMI UUID is unreadable.
func describeMachine(dmi string, gpus ...string) testcloud.Hardware {
	h := testcloud.Hardware{
		Config:           strings.Replace(scene.AllGPUs, "}", `, "cleanup_command": ["/bin/sh"]}`, 1),
		SimulatesCleanup: true,
	}

	for i, gpu := range gpus {
		h.Devices += scene.ListGPUs(fmt.Sprintf("%s slot=%d iommu=%[2]d", gpu, i+1))
	}

	if dmi != "" {
		h.Files = recorded.Tree{"class/dmi/id/product_uuid": {Content: []byte(dmi + "\n")}}
	}

	return h
}

// runMachine runs a test on a machine whose boot ID is "first".
func runMachine(t *testing.T, machine testcloud.Hardware, test func(scene.Bay)) {
	t.Helper()

	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		b := scene.Bay{Cloud: c, Host: c.NewHost("compute-1", machine)}
		bootAs(b, "first")
		b.Pass(time.Minute)
		test(b)
	})
}

func bootAs(b scene.Bay, bootID string) {
	b.Host.Reboot()
	b.SetBootID(bootID)
	b.Host.StartAgent()
	b.Pass(time.Second)
}

// startNamesake starts another machine under the host's name, with the boot ID "second".
func startNamesake(b scene.Bay, machine testcloud.Hardware) scene.Bay {
	second := scene.Bay{Cloud: b.Cloud, Host: b.Host.NewNamesake(machine)}
	bootAs(second, "second")
	return second
}

func readLastResult(b scene.Bay) error {
	periods := b.Host.Periods()
	return periods[len(periods)-1].Err
}

func wantMachineRefused(b scene.Bay) {
	b.Helper()
	err := readLastResult(b)
	if _, isRefused := errors.AsType[*hardware.RefusedError](err); !isRefused {
		b.Fatalf("the last period ended with %v, want a refusal", err)
	}
}

func wantMachineAdmitted(b scene.Bay) {
	b.Helper()
	if err := readLastResult(b); err != nil {
		b.Fatalf("the last period ended with %v, want success", err)
	}
}

// followHandOver runs the command that the machine's agent prints, which the host's problem must name too.
func followHandOver(b scene.Bay) {
	b.Helper()

	wantMachineRefused(b)
	command := regexp.MustCompile("`cyborg-manage (.*)`").FindStringSubmatch(readLastResult(b).Error())[1]
	b.WantProblem(command)

	b.MustManage(strings.Fields(command)...)
	b.Pass(3 * time.Minute)
	wantMachineAdmitted(b)
}

func wantQueueConsumed(b scene.Bay, want bool) {
	b.Helper()
	var details fleet.HostDetails
	b.ManageJSON(&details, "host", "show", b.Host.Name)
	if details.AgentResponds != want {
		b.Errorf("an agent answers the host's calls: %t, want %t", details.AgentResponds, want)
	}
}

func TestSecondMachineChangesNothingWhileTheFirstReports(t *testing.T) {
	runMachine(t, describeMachine("x", "1b serial=1", "2b"), func(b scene.Bay) {
		server := b.Boot(b.At("1b"))
		b.Host.AwaitQuietPeriod()
		before := b.Host.Inventory()
		second := startNamesake(b, describeMachine("y", "2b serial=1", "3b"))
		b.Pass(untilStale)

		wantMachineRefused(second)
		b.WantStart(server, scene.OnBus("1b"))
		if after := b.Host.Inventory(); !reflect.DeepEqual(after, before) {
			b.Errorf("the inventory is %+v, want it unchanged: %+v", after, before)
		}
		b.WantProblem("machine_refused", "DMI UUID y", "[DEFAULT] host")
		b.Host.AwaitQuietPeriod()

		second.Host.StopAgent()
		b.Pass(6 * time.Minute)
		b.WantProblem()
	})
}

func TestRefusedMachineCleansNothingAndTakesNoCalls(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b scene.Bay) {
		server := b.Boot(b.At("1b"))
		b.Host.Memory.Write(scene.OnBus("1b"), "secret")
		b.Host.StopAgent()
		server.Delete()
		second := startNamesake(b, describeMachine("y", "1b"))
		second.Host.Memory.Write(scene.OnBus("1b"), scene.ForeignData)
		b.Pass(untilStale)

		b.WantFree()
		b.WantProblem("machine_refused", "stale")
		if content := second.Host.Memory.Read(scene.OnBus("1b")); content != scene.ForeignData {
			b.Errorf("the second machine's card holds %q, want it untouched", content)
		}
		second.Host.BusDown.Store(true) // an outage ends no refusal
		b.Pass(2 * time.Minute)
		wantQueueConsumed(b, false)

		second.Host.StopAgent()
		bootAs(b, "third")
		wantCleaned(b, scene.OnBus("1b"))
	})
}

func TestUnreachableConductorIsNoRefusal(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b scene.Bay) {
		b.Host.BusDown.Store(true)
		bootAs(b, "later")
		b.Pass(2 * time.Minute)
		wantQueueConsumed(b, true)
	})
}

func TestOneMachineIsAdmittedAtOnce(t *testing.T) {
	t.Parallel()

	for name, change := range map[string]func(scene.Bay){
		"reboot": func(b scene.Bay) { bootAs(b, "later") },
		"reinstall": func(b scene.Bay) {
			b.Host.StopAgent()
			b.Must(os.RemoveAll(b.Host.Dir))
			bootAs(b, "later")
		},
		"container without root": func(b scene.Bay) {
			b.Host.Hardware.Files = nil
			bootAs(b, "first")
		},
		"database from before a reboot": func(b scene.Bay) {
			restore := b.Backup()
			bootAs(b, "later")
			restore()
		},
		"upgrade": func(b scene.Bay) { b.Exec("DELETE FROM go_cyborg_machines") },
		"damaged record": func(b scene.Bay) {
			b.Exec("UPDATE go_cyborg_machines SET tenure = '{'")
			bootAs(b, "later")
		},
		"tables of the previous release": func(b scene.Bay) {
			b.Exec("UPDATE go_cyborg_version SET version = 5")
			b.Conductor.Restart()
			bootAs(b, "later")
		},
	} {
		t.Run(name, func(t *testing.T) {
			runMachine(t, describeMachine("x", "1b"), func(b scene.Bay) {
				server := b.Boot(b.At("1b"))
				change(b)
				b.Host.AwaitQuietPeriod()

				for i, period := range b.Host.Periods() {
					if period.Err != nil {
						b.Errorf("period %d ended with %v, want success", i, period.Err)
					}
				}

				b.WantStart(server, scene.OnBus("1b"))
				b.WantProblem()
			})
		})
	}
}

func TestNewMainboardWithARecordedCardTakesOverASilentHost(t *testing.T) {
	runMachine(t, describeMachine("x", "1b serial=1"), func(b scene.Bay) {
		server := b.Boot(b.At("1b"))
		b.Host.StopAgent()
		b.Pass(untilStale)
		wantMachineAdmitted(startNamesake(b, describeMachine("y", "2b serial=1")))
		b.WantStart(server, scene.OnBus("2b"))
		b.WantProblem()
	})
}

func TestNewMainboardIsAdmittedAtOnceAfterARestore(t *testing.T) {
	runMachine(t, describeMachine("x", "1b serial=1"), func(b scene.Bay) {
		server := b.Boot(b.At("1b"))
		restore := b.Backup()
		b.Host.StopAgent()
		b.Pass(untilStale)
		second := startNamesake(b, describeMachine("y", "2b serial=1"))
		restore()
		b.Conductor.Restart()
		second.Host.AwaitPeriod()
		wantMachineAdmitted(second)
		b.WantStart(server, scene.OnBus("2b"))
	})
}

func TestRefusedMachineWithAnEqualSerialNumberGainsNothingFromAnOutage(t *testing.T) {
	runMachine(t, describeMachine("x", "1b serial=1"), func(b scene.Bay) {
		second := startNamesake(b, describeMachine("y", "2b serial=1"))
		second.Host.StopAgent()
		b.Host.StopAgent()
		b.Conductor.Stop()
		b.Pass(untilStale)
		b.Conductor.Restart()
		bootAs(second, "later")
		wantMachineRefused(second)

		b.Host.StartAgent()
		b.Pass(time.Second)
		wantMachineAdmitted(b)
	})
}

func TestConductorTellsAMachineWhichNameIsAnotherHosts(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b scene.Bay) {
		bootAs(scene.Bay{Cloud: b.Cloud, Host: b.NewHost("compute-2", describeMachine("y", "1b"))}, "second")

		ctx, _, o := connectAs(b, hardware.Machine{BootID: "first"})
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
	runMachine(t, describeMachine("x", "1b"), func(b scene.Bay) {
		b.Host.BusDown.Store(true)
		second := startNamesake(b, describeMachine("y", "2b"))
		wantMachineRefused(second)
		b.Pass(untilStale)
		wantMachineAdmitted(second)

		b.Host.BusDown.Store(false)
		b.Pass(2 * time.Minute)
		wantMachineRefused(b)
		b.WantFree("2b")
	})
}

func TestOutageOfTheConductorsIsNoSilence(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b scene.Bay) {
		b.Host.StopAgent()
		b.Conductor.Stop()
		b.Pass(untilStale)
		b.Conductor.Restart()
		wantMachineRefused(startNamesake(b, describeMachine("y", "2b")))

		b.Host.StartAgent()
		b.Pass(time.Second)
		wantMachineAdmitted(b)
	})
}

func TestMachinesThatShareAnUnknownNameFallBackToTheirOwn(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		for _, name := range []string{"cn1", "cn2"} {
			machine := describeMachine(name, "1b")
			machine.Config += "[agent]\nresource_provider_name = localhost\n"
			machine.Adjust = func(e *agentcmd.Embedding) { e.Agent.OtherName = name }
			b := scene.Bay{Cloud: c, Host: c.NewHost(name, machine)}
			bootAs(b, "boot of "+name)
			wantMachineAdmitted(b)
		}
	})
}

func TestRenamedHostKeepsItsMachine(t *testing.T) {
	const newName = "[agent]\nresource_provider_name = cn1.example\n"
	runMachine(t, describeMachine("x", "1b"), func(b scene.Bay) {
		server := b.Boot(b.At("1b"))
		b.Host.StopAgent()
		rename(b)
		other := describeMachine("y", "2b")
		other.Config += newName
		wantMachineRefused(startNamesake(b, other))

		b.Host.Hardware.Config += newName
		bootAs(b, "later")
		wantMachineAdmitted(b)
		b.WantStart(server, scene.OnBus("1b"))
		server.Delete()
	})
}

func describeFakeMachine(dmi string) testcloud.Hardware {
	h := describeMachine(dmi)
	h.Config = "[agent]\nenabled_drivers = fake_driver\n"
	return h
}

func TestInventedDevicesMoveToAnotherMachineAtOnce(t *testing.T) {
	runMachine(t, describeFakeMachine("x"), func(b scene.Bay) {
		b.Host.StopAgent()
		wantMachineAdmitted(startNamesake(b, describeFakeMachine("y")))
	})
}

func TestSecondMachineWithoutACensusIsRefusedToo(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b scene.Bay) {
		wantMachineRefused(startNamesake(b, describeFakeMachine("y")))
		b.WantFree("1b")
	})
}

func TestHandOverByDMIUUIDMovesAHostInUse(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b scene.Bay) {
		server := b.Boot(b.At("1b"))
		b.Host.StopAgent()
		second := startNamesake(b, describeMachine("4C4C4544-0042-3510-8052-B4C04F4D3232", "2b"))
		b.Pass(untilStale)
		wantMachineRefused(second)

		b.MustManage("host", "hand-over", "compute-1", "4c4c4544-0042-3510-8052-b4c04f4d3232")
		b.Pass(2 * time.Minute)
		b.WantStart(server, scene.OnBus("2b"))
		wantQueueConsumed(b, true)
		b.WantProblem()
	})
}

func TestHandOverSaysWhetherItChangedAnythingAndIsAuditedOnce(t *testing.T) {
	runMachine(t, describeMachine("x", "1b"), func(b scene.Bay) {
		startNamesake(b, describeMachine("y", "1b"))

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

		entries, err := b.Store.SearchAuditLog(b.Context(), store.AuditFilter{})
		b.Must(err)
		if len(entries) != 1 {
			b.Fatalf("the audit log has %+v, want one entry", entries)
		}
		if want := "DMI UUID y): new chassis"; !strings.HasSuffix(entries[0].Detail, want) {
			b.Errorf("the audit entry says %q, want the suffix %q", entries[0].Detail, want)
		}
	})
}
