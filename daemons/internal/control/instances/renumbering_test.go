package instances_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet/audit"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/reconcile"
)

// bay is a host with GPUs whose addresses change.
type bay struct {
	*testcloud.Cloud
	host *testcloud.Host
}

func onBus(bus string) string { return "0000:" + bus + ":00.0" }

// listGPUs returns a table of GPUs. Each entry is a bus and its evidence, such as "1b serial=a slot=1".
func listGPUs(entries ...string) (table string) {
	for _, entry := range entries {
		bus, evidence, _ := strings.Cut(entry, " ")
		table += fmt.Sprintf("%s  10de  20b5  0302  vfio-pci  0  rev=a1 %s\n", onBus(bus), evidence)
	}
	return table
}

const allGPUs = "[agent]\nenabled_drivers = pci_driver\n[pci]\ndevice_spec = {\"vendor_id\": \"10de\"}\n"

func runBay(t *testing.T, hardware testcloud.Hardware, test func(bay)) {
	t.Helper()
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) { test(bay{c, c.AddHost("cn1", hardware)}) })
}

func runGPUs(t *testing.T, entries []string, test func(bay)) {
	t.Helper()
	runBay(t, testcloud.Hardware{Devices: listGPUs(entries...), Config: allGPUs}, test)
}

func (b bay) at(bus string) testcloud.Provider { return b.host.Provider(onBus(bus)) }

// replug reboots the host with other GPUs, and waits for the first report only.
func (b bay) replug(entries ...string) {
	b.host.Hardware.Devices = listGPUs(entries...)
	b.host.Reboot()
	b.host.StartAgent()
	b.Pass(time.Second)
}

func (b bay) renumber(buses map[string]string) {
	b.host.Renumber(buses)
	b.host.StartAgent()
	b.Pass(time.Second)
}

// wantStart checks the addresses that a start attaches, and that the server's allocation is on their providers.
func (b bay) wantStart(s *testcloud.Server, addresses ...string) {
	b.Helper()
	if got, err := s.Start(); err != nil || !slices.Equal(got, addresses) {
		b.Fatalf("a start attaches %v (%v), want %v", got, err, addresses)
	}
	for _, q := range s.ARQs() {
		consumers, _, err := b.Placement.ProviderAllocations(q.DeviceRPUUID)
		if _, isAllocated := consumers[s.ID]; err != nil || !isAllocated {
			b.Errorf("provider %s of ARQ %s has the allocations %v (%v)", q.DeviceRPUUID, q.UUID, consumers, err)
		}
	}
}

// wantRefusal checks that a server cannot start, that the audit names it, and that a restore does not claim success.
func (b bay) wantRefusal(s *testcloud.Server) {
	b.Helper()
	if got, err := s.Start(); err == nil || !strings.Contains(err.Error(), "is not at its PCI address") {
		b.Errorf("a start attaches %v (%v), want a refusal", got, err)
	}
	var report audit.Report
	b.ManageJSON(&report, "audit", "--settle", "0")
	if !slices.ContainsFunc(report.Findings, func(f audit.Finding) bool { return f.Class == audit.ARQWrongDevice && f.Subject == s.ID }) {
		b.Errorf("the audit does not name the server: %+v", report.Findings)
	}
	if out := b.Manage("arq", "restore", s.ID); out.Code == 0 {
		b.Errorf("arq restore succeeds: %+v", out)
	}
}

// wantFree checks that exactly the cards on the given buses are schedulable.
func (b bay) wantFree(buses ...string) {
	b.Helper()
	var free []string
	for bus := range 256 {
		if text := fmt.Sprintf("%02x", bus); b.at(text).Units().Free() > 0 {
			free = append(free, text)
		}
	}
	if !slices.Equal(free, buses) {
		b.Errorf("schedulable buses: %v, want %v", free, buses)
	}
}

func (b bay) listProblems() string {
	var hosts []fleet.Host
	b.ManageJSON(&hosts, "host", "list")
	return fmt.Sprint(hosts[0].Problems)
}

func (b bay) wantProblem(parts ...string) {
	b.Helper()
	problems := b.listProblems()
	if len(parts) == 0 && problems != "[]" {
		b.Errorf("problems: %s, want none", problems)
	}
	for _, part := range parts {
		if !strings.Contains(problems, part) {
			b.Errorf("problems: %s, want %q", problems, part)
		}
	}
}

func (b bay) mustManage(args ...string) {
	b.Helper()
	if out := b.Manage(args...); out.Code != 0 {
		b.Fatalf("%v: %+v", args, out)
	}
}

func TestHolderAndDisabledStateFollowTheirCards(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		evidence string
		moves    map[string]string
	}{
		"to vacant buses by slot":  {"slot", map[string]string{"1b": "1c", "2b": "2c", "3b": "3c"}},
		"onto neighbors by slot":   {"slot", map[string]string{"1b": "2b", "2b": "3b", "3b": "4b"}},
		"in a circle by serial":    {"serial", map[string]string{"1b": "2b", "2b": "3b", "3b": "1b"}},
		"held and free card swaps": {"serial", map[string]string{"1b": "3b", "2b": "2b", "3b": "1b"}},
	} {
		t.Run(name, func(t *testing.T) {
			runGPUs(t, []string{"1b " + c.evidence + "=1", "2b " + c.evidence + "=2", "3b " + c.evidence + "=3"}, func(b bay) {
				server, device := b.Boot(b.at("1b")), b.at("1b").Device().UUID
				b.mustManage("device", "disable", "cn1", onBus("2b"), "--reason", "corrupts memory")
				b.renumber(c.moves)

				b.wantStart(server, onBus(c.moves["1b"]))
				b.wantFree(c.moves["3b"])
				b.wantProblem()
				if got := b.at(c.moves["1b"]).Device().UUID; got != device {
					b.Errorf("the device's UUID is %s, was %s", got, device)
				}
				if out := b.Manage("device", "list", "--unschedulable", "-o", "wide"); !strings.Contains(out.Stdout, "corrupts memory") {
					b.Errorf("the reason is lost: %+v", out)
				}
				server.Delete()
				b.wantStart(b.Boot(b.at(c.moves["1b"])), onBus(c.moves["1b"]))
			})
		})
	}
}

// The scheduler chose a healthy card before the reboot, and a disabled card now has its address.
func TestBuildDuringARenumberingDoesNotGetADisabledCard(t *testing.T) {
	runGPUs(t, []string{"1b slot=1", "2b slot=2"}, func(b bay) {
		b.mustManage("device", "disable", "cn1", onBus("1b"), "--reason", "corrupts memory")
		server := b.NewServer()
		b.Must(server.Allocate(b.at("2b")))
		server.RunOn(b.host)
		b.renumber(map[string]string{"1b": "2b", "2b": "3b"})

		if err := server.Bind(b.at("2b")); err == nil {
			b.Error("the disabled card was bound")
		}
		server.Delete()
		b.wantFree("3b")
		b.mustManage("device", "enable", "cn1", onBus("2b"))
		b.wantStart(b.Boot(b.at("2b")), onBus("2b"))
	})
}

func TestEveryKindOfDeviceFollowsAShiftOntoItsNeighbor(t *testing.T) {
	runBay(t, testcloud.StandardHardware(), func(b bay) {
		p := b.host.Provider
		twoCards := b.Boot(p(testcloud.Drive), p(testcloud.GPU))
		vgpu, fpga, vf := b.Boot(p(testcloud.MdevParent)), b.Boot(p(testcloud.TwoHandleCard)), b.Boot(p(testcloud.VirtualFunction2))
		fpgaHandle, err := fpga.Start()
		b.Must(err)
		b.host.Renumber(map[string]string{"01": "1b", "1b": "2b", "2b": "3b", "3b": "3c", "3c": "5e", "5e": "5f"})
		b.host.Hardware.Config = strings.Replace(b.host.Hardware.Config, testcloud.MdevParent, onBus("3b"), 1)
		b.host.StartAgent()
		b.Pass(time.Second)

		b.wantStart(twoCards, onBus("1b"), onBus("2b"))
		b.wantStart(vgpu, onBus("3b"))
		b.wantStart(fpga, strings.Replace(fpgaHandle[0], "3b", "3c", 1))
		b.wantStart(vf, "0000:5f:00.5")
		b.wantFree("3b") // the GPU at 5e shares the FPGA's group, and 5f is the parent of a held function
		b.wantProblem()
		if traits, _, _ := b.Placement.ProviderTraits(b.at("2b").UUID); slices.ContainsFunc(traits, func(t string) bool { return strings.Contains(t, "NVIDIA") }) {
			b.Errorf("a provider keeps its former device's traits: %v", traits)
		}
	})
}

func TestDisabledVirtualFunctionFollowsItsParent(t *testing.T) {
	card := func(bus, slot string) string {
		return onBus(bus) + "  10de  20b5  0302  nvidia  0  totalvfs=1 slot=" + slot + "\n"
	}
	vf := func(bus string) string {
		return "0000:" + bus + ":00.4  10de  20b6  0302  vfio-pci  0  vf=0 physfn=" + onBus(bus) + "\n"
	}
	config := strings.Replace(allGPUs, `"10de"`, `"10de", "product_id": "20b6"`, 1)
	runBay(t, testcloud.Hardware{Devices: card("1b", "1") + vf("1b") + card("2b", "2") + vf("2b"), Config: config}, func(b bay) {
		first, second := b.Boot(b.host.Provider("0000:1b:00.4")), b.Boot(b.host.Provider("0000:2b:00.4"))
		b.host.Hardware.Devices = card("2b", "1") + card("3b", "2")
		b.renumber(nil)
		b.wantStart(first, "0000:2b:00.4")
		b.wantStart(second, "0000:3b:00.4")

		b.host.Hardware.Devices += vf("2b") + vf("3b")
		b.renumber(nil)
		b.wantStart(second, "0000:3b:00.4")
		b.wantProblem()
	})
}

func TestNewCardInheritsOnlyTheSlotOfACardThatIsNowhere(t *testing.T) {
	runGPUs(t, []string{"1b serial=a slot=1", "2b serial=b slot=2", "3b serial=c slot=3"}, func(b bay) {
		replaced, moved := b.Boot(b.at("1b")), b.Boot(b.at("3b"))
		b.mustManage("device", "disable", "cn1", onBus("2b"))
		b.replug("1c serial=x slot=1", "2b serial=y slot=2", "3b serial=z slot=3", "4b serial=c slot=4")
		b.wantStart(replaced, onBus("1c"))
		b.wantStart(moved, onBus("4b"))
		b.wantFree("3b")
		b.wantProblem()
	})
}

func TestAbsentCardMakesRoomAndIsFoundAgain(t *testing.T) {
	runGPUs(t, []string{"1b slot=1", "2b slot=2"}, func(b bay) {
		unlucky, neighbor := b.Boot(b.at("1b")), b.Boot(b.at("2b"))
		b.replug("1b slot=2")
		b.wantStart(neighbor, onBus("1b"))
		b.wantRefusal(unlucky)
		b.wantProblem("ffff:1b:00.0", "of slot 1 is absent", "card_lost")
		b.wantFree()

		b.replug("1b slot=1", "2b slot=2")
		b.wantStart(unlucky, onBus("1b"))
		b.wantStart(neighbor, onBus("2b"))
		b.wantProblem()
	})
}

func TestUnknownCardAtAHeldAddressStopsTheServer(t *testing.T) {
	runGPUs(t, []string{"1b serial=a slot=1"}, func(b bay) {
		server := b.Boot(b.at("1b"))
		b.replug("1b serial=b slot=2")
		b.wantRefusal(server)
		server.Delete()
		b.Pass(2 * time.Minute)
		b.wantFree("1b")
		b.wantProblem()
	})
}

func TestAmbiguousCardsWaitForTheOperator(t *testing.T) {
	runGPUs(t, []string{"0b", "1b", "2b", "3b"}, func(b bay) {
		unaffected, first := b.Boot(b.at("0b")), b.Boot(b.at("1b"))
		b.mustManage("device", "disable", "cn1", onBus("2b"))
		b.renumber(map[string]string{"1b": "2b", "2b": "3b", "3b": "4b"})
		for range 2 { // neither time nor a restart decides
			b.wantStart(unaffected, onBus("0b"))
			b.wantRefusal(first)
			b.wantFree()
			b.wantProblem("no serial number or slot shows", "device identify cn1 0000:1b:00.0=CURRENT 0000:2b:00.0=CURRENT")
			b.Pass(10 * time.Minute)
			b.renumber(nil)
		}
		for pairs, want := range map[string]string{
			"0000:1b:00.0=0000:2b:00.0":                           "also say where these are: 0000:2b:00.0",
			"0000:1b:00.0=0000:2b:00.0 0000:2b:00.0=0000:2b:00.0": "named twice",
			"0000:1b:00.0=0000:0b:00.0 0000:2b:00.0=0000:3b:00.0": "cannot be at 0000:0b:00.0",
			"0000:1b:00.0": "is not STORED=CURRENT",
		} {
			if out := b.Manage(append([]string{"device", "identify", "cn1"}, strings.Fields(pairs)...)...); out.Code == 0 || !strings.Contains(out.Stderr, want) {
				b.Errorf("%s: %+v, want %q", pairs, out, want)
			}
		}
		b.mustManage("device", "identify", "cn1", "0000:1b:00.0=0000:2b:00.0", "0000:2b:00.0=0000:3b:00.0")
		b.Pass(2 * time.Minute)
		b.wantStart(first, onBus("2b"))
		b.wantFree("4b")
		if b.at("3b").Device().Status != reconcile.StatusMaintaining {
			b.Error("the disabled card is enabled")
		}
		b.wantProblem()
	})
}

func TestAmbiguityEnds(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(bay, *testcloud.Server){
		"when the change is undone": func(b bay, s *testcloud.Server) {
			b.renumber(map[string]string{"2b": "1b", "3b": "2b"})
			b.wantStart(s, onBus("1b"))
			b.wantFree("2b")
		},
		"when no candidate is in use": func(b bay, s *testcloud.Server) {
			s.Delete()
			b.Pass(2 * time.Minute)
			b.wantFree("2b", "3b")
			b.wantProblem()
		},
		"when the card is declared absent": func(b bay, s *testcloud.Server) {
			b.mustManage("device", "identify", "cn1", "0000:1b:00.0=absent")
			b.Pass(2 * time.Minute)
			b.wantFree("2b", "3b")
			s.Delete()
		},
	} {
		t.Run(name, func(t *testing.T) {
			runGPUs(t, []string{"1b", "2b"}, func(b bay) {
				server := b.Boot(b.at("1b"))
				b.renumber(map[string]string{"1b": "2b", "2b": "3b"})
				b.wantFree()
				end(b, server)
			})
		})
	}
}

func TestRenumberingThatChangesTheSelectionWithholdsTheCard(t *testing.T) {
	hardware := testcloud.Hardware{Devices: listGPUs("1b slot=1", "2b slot=2", "3b slot=3"), Config: allGPUs + "exclude_list = " + onBus("2b") + "\n"}
	t.Parallel()
	for name, remedy := range map[string]func(bay){
		"corrected rule": func(b bay) {
			b.host.Hardware.Config = strings.Replace(hardware.Config, "2b", "3b", 1)
			b.host.StartAgent()
			b.Pass(2 * time.Minute)
			b.wantFree("2b", "4b")
		},
		"acknowledgement": func(b bay) {
			b.mustManage("device", "acknowledge", "cn1", onBus("3b"))
			b.Pass(2 * time.Minute)
			b.wantFree("3b", "4b")
		},
	} {
		t.Run(name, func(t *testing.T) {
			runBay(t, hardware, func(b bay) {
				server := b.Boot(b.at("1b"))
				b.renumber(map[string]string{"1b": "2b", "2b": "3b", "3b": "4b"})
				b.Pass(5 * time.Minute)
				b.wantStart(server, onBus("2b"))
				b.wantFree("4b")
				b.wantProblem("from 0000:2b:00.0 and is now selected, because of exclude_list", "is no longer selected, because of exclude_list")
				server.Delete()
				remedy(b)
			})
		})
	}
}

func TestAllocationsFollowAfterAFailureAtAnyStep(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/inventories", "/traits", "/allocations", "/reshaper"} {
		for _, fault := range []int{testcloud.Refuse, testcloud.LoseResponse, http.StatusForbidden} {
			t.Run(fmt.Sprint(path[1:], fault), func(t *testing.T) {
				runGPUs(t, []string{"1b slot=1", "2b slot=2", "3b slot=3"}, func(b bay) {
					first, second := b.Boot(b.at("1b")), b.Boot(b.at("2b"))
					b.PlacementAPI.SetFault(testcloud.OnPath(path, fault))
					b.renumber(map[string]string{"1b": "2b", "2b": "1b", "3b": "4b"})
					if got, err := first.Start(); err != nil || got[0] != onBus("2b") {
						b.Errorf("a start attaches %v (%v) while Placement fails", got, err)
					}
					b.Pass(90 * time.Second)
					b.renumber(map[string]string{"1b": "4b", "4b": "1b"}) // before the first move is complete
					b.PlacementAPI.SetFault(nil)
					b.Pass(2 * time.Minute)
					b.wantStart(first, onBus("2b"))
					b.wantStart(second, onBus("4b"))
					b.wantFree("1b")
				})
			})
		}
	}
}

func TestRestoredDatabaseFollowsTheRenumberingAgain(t *testing.T) {
	runGPUs(t, []string{"1b slot=1", "2b slot=2"}, func(b bay) {
		first, second := b.Boot(b.at("1b")), b.Boot(b.at("2b"))
		restore := b.Backup()
		b.renumber(map[string]string{"1b": "2b", "2b": "3b"})
		restore() // the agent keeps running
		b.Pass(61 * time.Second)
		b.wantStart(first, onBus("2b"))
		b.wantStart(second, onBus("3b"))
		b.wantProblem()
	})
}

func TestServerWithoutARQsKeepsItsMovedCard(t *testing.T) {
	runGPUs(t, []string{"1b slot=1", "2b slot=2"}, func(b bay) {
		server := b.Boot(b.at("1b"))
		b.Must(server.DeleteARQs()) // as a failed evacuation does
		b.renumber(map[string]string{"1b": "2b", "2b": "1b"})
		b.wantFree("1b")
		b.mustManage("arq", "restore", server.ID)
		b.wantStart(server, onBus("2b"))
	})
}

func TestDefinitionNamesTheCardThatHadItsAddress(t *testing.T) {
	runGPUs(t, []string{"1b slot=1", "2b slot=2", "3b slot=3"}, func(b bay) {
		server, passedThrough := b.Boot(b.at("1b")), b.NewServer()
		server.DefineGuest(b.host)
		passedThrough.DefineGuestWith(b.host, onBus("2b"))
		b.Pass(time.Minute)
		b.renumber(map[string]string{"1b": "3b", "2b": "1b", "3b": "2b"})
		b.wantStart(server, onBus("3b"))
		b.wantFree("2b")
		passedThrough.UndefineGuest()
		b.Pass(time.Minute)
		b.wantFree("1b", "2b")
	})
}

func TestFirstCensusAfterAnUpgradeWithholdsNothing(t *testing.T) {
	runBay(t, testcloud.StandardHardware(), func(b bay) {
		server := b.Boot(b.host.Provider(testcloud.Drive), b.host.Provider(testcloud.VirtualFunction1))
		b.Must(b.host.Drives.Assign(testcloud.Drive, server.ID))
		b.Must(b.host.Drives.PlugPort("0001:01:00.0", testcloud.Drive)) // shows the serial number that the guest hides
		b.host.Hardware.Config = strings.Replace(b.host.Hardware.Config, `{"vendor_id": "144d"}`, `{"address": "0000:*:*.*"}`, 1)
		b.host.StopAgent()
		b.Exec("DELETE FROM go_cyborg_registers")
		before, err := b.Store.Fleet(b.Context(), store.FleetQuery{Host: "cn1"})
		b.Must(err)
		b.host.StartAgent()
		b.Pass(2 * time.Minute)
		b.wantStart(server, testcloud.Drive, testcloud.VirtualFunction1)
		b.wantFree("1b", "2b", "3b", "3c")
		b.wantProblem()
		for i, d := range b.host.Inventory().Devices {
			if was := before.OnlyHost().Devices[i]; d.UUID != was.UUID || d.Deployables[0].Name != was.Deployables[0].Name {
				b.Errorf("device %+v was %+v", d, was)
			}
		}
	})
}

// refuseCensus makes a conductor behave like one of an earlier release.
func refuseCensus(at store.Point) error {
	if at.Op == "SaveCensus" {
		return errors.ErrUnsupported
	}
	return nil
}

func TestAmbiguityOutlastsAReportToAnOlderConductor(t *testing.T) {
	runGPUs(t, []string{"1b", "2b"}, func(b bay) {
		s := b.Boot(b.at("1b"))
		b.renumber(map[string]string{"1b": "2b", "2b": "3b"})
		b.Conductor.SetDatabaseFault(refuseCensus)
		b.host.StartAgent() // forgets the mismatches
		b.Pass(2 * time.Minute)
		b.Exec("UPDATE go_cyborg_hardware SET status = json_remove(status, '$.mismatches')") // a key that it does not know
		b.Conductor.SetDatabaseFault(nil)
		b.Pass(time.Minute)
		b.wantRefusal(s)
		b.mustManage("device", "identify", "cn1", "0000:1b:00.0=0000:2b:00.0")
		b.Pass(2 * time.Minute)
		b.wantStart(s, onBus("2b"))
	})
}
