package instances_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func runCards(t *testing.T, keys, devices string, test func(bay)) {
	config := strings.Replace(allGPUs, `"10de"`, `"10de"`+keys, 1)
	var table strings.Builder
	for group, line := range strings.Split(strings.TrimSpace(devices), "\n") {
		fmt.Fprintf(&table, "%s iommu=%d\n", line, group+1)
	}
	runBay(t, testcloud.Hardware{Devices: table.String(), Config: config, SimulatesCleanup: true}, test)
}

// swapHardware reboots the host with changes to its table of devices.
func (b bay) swapHardware(oldAndNew ...string) {
	b.host.Hardware.Devices = strings.NewReplacer(oldAndNew...).Replace(b.host.Hardware.Devices)
	b.renumber(nil)
	b.Pass(3 * time.Minute)
}

func listCardWithVFs(bus, evidence string) string {
	return onBus(bus) + "  10de  20b5  0302  nvidia  0  totalvfs=2 " + evidence + "\n" +
		"0000:" + bus + ":00.4  10de  20b6  0302  vfio-pci  0  vf=0 physfn=" + onBus(bus) + "\n" +
		"0000:" + bus + ":00.5  10de  20b6  0302  vfio-pci  0  vf=1 physfn=" + onBus(bus) + "\n"
}

const (
	pairKeys = `, "set": "numa", "set_size": 2`
	vfKey    = `, "product_id": "20b6"`
)

func TestReplaceCleansANewCardInTheSameSlot(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		keys, devices string
		functions     []string
		newModel      string
	}{
		"card":          {"", listGPUs("1b serial=old slot=1"), []string{onBus("1b")}, "20b5"},
		"another model": {"", listGPUs("1b serial=old slot=1"), []string{onBus("1b")}, "20b7"},
		"set":           {pairKeys, listGPUs("1b serial=old slot=1", "1c serial=b slot=2"), []string{onBus("1b"), onBus("1c")}, "20b5"},
		"VFs":           {vfKey, listCardWithVFs("1b", "serial=old slot=1"), []string{"0000:1b:00.4", "0000:1b:00.5"}, "20b5"},
	} {
		t.Run(name, func(t *testing.T) {
			runCards(t, c.keys+cleanupKey+`, "resource_class": "gpu"`, c.devices, func(b bay) {
				var providers []testcloud.Provider
				for _, address := range c.functions {
					providers = append(providers, b.host.Provider(address))
				}
				if c.keys == pairKeys {
					providers = []testcloud.Provider{b.host.Set(onBus("1b"))}
				}
				s := b.bootStopped(providers...)
				b.mustManage("device", "disable", "cn1", onBus("1b"))
				b.mustManage("host", "drain", "cn1", "--reason", "test")
				b.host.Memory.Write(c.functions[0], foreignData)
				b.swapHardware("serial=old", "serial=new", "20b5", c.newModel)
				b.wantRefusal(s)

				b.replaceAt(onBus("1b"))
				if content := b.host.Memory.Read(c.functions[0]); content != "" {
					b.Errorf("the new card holds %q, want it clean", content)
				}
				b.mustManage("host", "resume", "cn1")
				b.wantRestart(s, c.functions...)
				b.wantProblem()
				s.Delete()
				b.Pass(5 * time.Minute)
				if free := providers[0].Units().Free(); free == 0 {
					b.Errorf("the new card is not free after its server: %s", b.listProblems())
				}
			})
		})
	}
}

func TestReplaceNamesTheNewMemberOfASet(t *testing.T) {
	runCards(t, pairKeys+cleanupKey, listGPUs("1b serial=a slot=1", "1c serial=old slot=2"), func(b bay) {
		s := b.bootStopped(b.host.Set(onBus("1b")))
		b.swapHardware("serial=old", "serial=new")
		out := b.Manage("device", "replace", "cn1", onBus("1c"))
		text := out.Stdout + out.Stderr + b.Manage("audit-log").Stdout
		for _, want := range []string{"a new set with " + onBus("1c"), "new hardware at " + onBus("1c"), "the removed cards were not cleaned"} {
			if !strings.Contains(text, want) {
				b.Errorf("the output and the audit log are %s, want %q", text, want)
			}
		}
		b.wantRestart(s, onBus("1b"), onBus("1c"))
	})
}

func TestReplaceDoesNotAdviseRetiringTheNewCardInTheOldSlot(t *testing.T) {
	runCards(t, cleanupKey, listGPUs("1b serial=old slot=1", "1c serial=b slot=2"), func(b bay) {
		s := b.bootStopped(b.at("1b"))
		b.swapHardware("serial=old", "serial=new")
		if out := b.Manage("device", "replace", "cn1", onBus("1b")); out.Code != 0 || strings.Contains(out.Stdout, "device retire") {
			b.Errorf("device replace: %+v, want success without advice to retire", out)
		}
		b.wantRestart(s, onBus("1c"))
	})
}

func TestReplaceTakesASpareCard(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string]string{"plain": "", "cleaned": cleanupKey} {
		t.Run(name, func(t *testing.T) {
			runCards(t, keys, listGPUs("1b serial=old slot=1", "1c serial=b slot=2", "1d serial=c slot=3"), func(b bay) {
				s := b.bootStopped(b.at("1b"))
				revive := b.host.KillCard(onBus("1b"))
				b.Pass(3 * time.Minute)
				b.replaceAt(onBus("1b"), "--with", b.at("1d").Device().UUID)
				b.mustManage("device", "retire", "cn1", onBus("1b"))
				b.Pass(3 * time.Minute)
				b.wantProblem()

				revive()
				b.swapHardware("serial=old", "serial=new")
				b.wantFree("1c") // the stale definition names the new card
				b.wantRestart(s, onBus("1d"))
				b.wantFree("1b", "1c")
				b.wantProblem()
			})
		})
	}
}

func TestReplaceTakesASpareSet(t *testing.T) {
	otherNode := strings.ReplaceAll(listGPUs("2b slot=3", "2c slot=4"), "vfio-pci  0", "vfio-pci  1")
	runCards(t, pairKeys+cleanupKey, listGPUs("1b slot=1", "1c slot=2")+otherNode, func(b bay) {
		s := b.bootStopped(b.host.Set(onBus("1b")))
		putBack := b.host.PullCard(onBus("1c"))
		b.Pass(3 * time.Minute)
		b.replaceAt(onBus("1c"))
		putBack()
		b.wantRestart(s, onBus("2b"), onBus("2c"))
		b.wantProblem()
	})
}

func TestReplaceServesEachStoppedHolderOfACard(t *testing.T) {
	runCards(t, vfKey, listCardWithVFs("1b", "slot=1")+listCardWithVFs("2b", "slot=2"), func(b bay) {
		running := b.Boot(b.host.Provider("0000:1b:00.4"))
		stopped := b.bootStopped(b.host.Provider("0000:1b:00.5"))
		b.host.PullCard(onBus("1b"))
		b.Pass(3 * time.Minute)
		b.wantReplaceError("server stop "+running.ID, onBus("1b"), "--with", "0000:2b:00.4")
		b.wantRestart(stopped, "0000:2b:00.4")
		b.setStatus(running, "ERROR", "")
		b.replaceAt(onBus("1b"), "--server", running.ID)
		b.mustManage("device", "retire", "cn1", onBus("1b"))
		b.wantRestart(running, "0000:2b:00.5")
		b.wantProblem()
	})
}

func TestReplaceRefusesASpareThatDoesNotSuit(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		keys, refusal string
		prepare       func(bay)
	}{
		"port":     {`, "physical_network": "net1"`, "Neutron port", func(bay) {}},
		"reserved": {"", "not free", func(b bay) { b.at("1c").SetInventory(1, 1) }},
		"disabled": {"", "is disabled", func(b bay) { b.mustManage("device", "disable", "cn1", onBus("1c")) }},
		"trait": {"", "no free device", func(b bay) {
			b.Exec(`UPDATE device_profiles SET profile_json = REPLACE(profile_json, '"1"', '"1", "trait:CUSTOM_RARE": "required"')`)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			runCards(t, c.keys, listGPUs("1b slot=1", "1c slot=2"), func(b bay) {
				s := b.bootStopped(b.at("1b"))
				b.mustManage("device", "disable", "cn1", onBus("1b"))
				c.prepare(b)
				b.wantReplaceError(c.refusal, onBus("1b"))
				b.wantStart(s, onBus("1b"))
				if name == "reserved" {
					b.at("1c").SetInventory(1, 0)
				}
			})
		})
	}
}

const secondMdevParent = "0000:2c:00.0"

func describeTwoMdevParents() testcloud.Hardware {
	const old, spare = testcloud.MdevParent, secondMdevParent
	hardware := testcloud.StandardHardware()
	hardware.Devices += "\n" + spare + "  10de  1eb8  0302  nvidia  0  iommu=20 slot=20"
	hardware.Config = strings.Replace(hardware.Config, old, old+","+spare, 1)
	for path, node := range maps.Clone(hardware.Files) {
		hardware.Files[strings.Replace(path, old, spare, 1)] = node
	}
	return hardware
}

func TestReplaceMovesAMediatedDevice(t *testing.T) {
	const old, spare = testcloud.MdevParent, secondMdevParent
	runBay(t, describeTwoMdevParents(), func(b bay) {
		first := b.bootStopped(b.host.Provider(old))
		second := b.bootStopped(b.host.Provider(old))
		b.host.PullCard(old)
		b.Pass(3 * time.Minute)
		b.replaceAt(old)
		b.mustManage("device", "retire", "cn1", old)
		b.wantRestart(first, spare)
		b.wantRestart(second, spare)
		b.wantProblem()
	})
}
