package instances_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

const foreignData = "data of another host's guest"

func (b bay) wantCleaned(addresses ...string) {
	b.Helper()
	b.Pass(5 * time.Minute)
	b.wantProblem()
	for _, address := range addresses {
		if content, free := b.host.Memory.Read(address), b.host.Provider(address).Units().Free(); content != "" || free != 1 {
			b.Errorf("%s holds %q and has %d free units, want a clean and free card", address, content, free)
		}
	}
}

func TestReplacementCardReachesNoGuestUncleaned(t *testing.T) {
	t.Parallel()
	replace := func(b bay, bus string) {
		b.host.Memory.Write(onBus(bus), foreignData)
		b.replug(bus + " serial=new slot=1 iommu=1")
		b.Pass(5 * time.Minute)
	}
	for name, test := range map[string]func(bay){
		"free card": func(b bay) {
			replace(b, "1b")
			b.wantCleaned(onBus("1b"))
		},
		"held card": func(b bay) {
			server := b.Boot(b.at("1b"))
			replace(b, "1b")
			b.wantRefusal(server)
			b.wantProblem("serial number new may have replaced another", "device mark-clean "+b.at("1b").Device().UUID)
			b.replug("1b slot=1 iommu=1") // a hidden serial number changes nothing
			b.wantRefusal(server)
			server.Delete()
			b.wantCleaned(onBus("1b"))
		},
		"held and disabled card at a new address": func(b bay) {
			server := b.Boot(b.at("1b"))
			b.mustManage("device", "disable", "cn1", onBus("1b"))
			replace(b, "1c")
			b.wantRefusal(server)
			server.Delete()
			b.Pass(5 * time.Minute)
			b.wantFree()
			b.mustManage("device", "enable", "cn1", onBus("1c"))
			b.wantCleaned(onBus("1c"))
		},
		"card that awaits cleanup": func(b bay) {
			server := b.Boot(b.at("1b"))
			b.host.StopAgent()
			server.Delete()
			replace(b, "1b")
			b.wantCleaned(onBus("1b"))
		},
		"card of a server that has lost its ARQs": func(b bay) {
			server := b.Boot(b.at("1b"))
			b.Must(server.DeleteARQs())
			replace(b, "1b")
			if out := b.Manage("arq", "restore", server.ID); out.Code == 0 {
				b.Errorf("arq restore succeeds: %+v", out)
			}
			b.Pass(5 * time.Minute)
			if addresses, _ := server.Start(); addresses != nil {
				b.Errorf("a start attaches %v", addresses)
			}
			server.Delete()
			b.wantCleaned(onBus("1b"))
		},
		"card in another slot that an operator has identified": func(b bay) {
			server := b.Boot(b.at("1b"))
			b.host.Memory.Write(onBus("1b"), foreignData)
			b.replug("1b serial=new slot=2 iommu=1")
			b.mustManage("device", "identify", "cn1", "0000:1b:00.0=0000:1b:00.0")
			b.Pass(2 * time.Minute)
			b.wantRefusal(server)
			server.Delete()
			b.wantCleaned(onBus("1b"))
		},
		"another model while the old card awaits cleanup": func(b bay) {
			server := b.Boot(b.at("1b"))
			b.host.StopAgent()
			server.Delete()
			b.host.Memory.Write(onBus("1b"), foreignData)
			b.host.Hardware.Devices = strings.Replace(listGPUs("1b serial=new slot=1 iommu=1"), "20b5", "2330", 1)
			b.renumber(nil)
			b.Pass(5 * time.Minute)
			b.wantFree()
			b.wantProblem("address_changed")
			b.mustManage("device", "identify", "cn1", "0000:1b:00.0=0000:1b:00.0")
			b.wantCleaned(onBus("1b"))
		},
		"held card that an operator has cleaned": func(b bay) {
			server := b.Boot(b.at("1b"))
			replace(b, "1b")
			b.mustManage("device", "identify", "cn1", "0000:1b:00.0=0000:1b:00.0")
			b.Pass(2 * time.Minute)
			b.wantStart(server, onBus("1b"))
			b.wantProblem()
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithRules(t, formatRules("1b", cleanupKey, cleanupKey), []string{"1b serial=old slot=1 iommu=1"}, test)
		})
	}
}

func TestReplacementCardGetsACommandThatWasAddedMeanwhile(t *testing.T) {
	t.Parallel()
	replace := func(b bay) {
		b.host.Hardware.Config = formatRules("1b", cleanupKey, "")
		b.host.Memory.Write(onBus("1b"), foreignData)
		b.replug("1b serial=new slot=1 iommu=1")
		b.Pass(5 * time.Minute)
	}
	for name, test := range map[string]func(bay){
		"held card": func(b bay) {
			server := b.Boot(b.at("1b"))
			replace(b)
			b.wantRefusal(server)
			server.Delete()
		},
		"free card while reports fail": func(b bay) {
			b.PlacementAPI.SetFault(testcloud.Always(http.StatusInternalServerError))
			replace(b)
			b.wantProblem("has not been cleaned")
			b.PlacementAPI.SetFault(nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithRules(t, allGPUs, []string{"1b serial=old slot=1 iommu=1"}, func(b bay) {
				test(b)
				b.wantCleaned(onBus("1b"))
			})
		})
	}
}

func TestReplacementCardUnderAnotherRuleCanBeConfirmed(t *testing.T) {
	config := formatRules("1b", cleanupKey, cleanupKey+`, "traits": "OTHER"`)
	runWithRules(t, config, []string{"1b serial=old slot=1 iommu=1"}, func(b bay) {
		server := b.Boot(b.at("1b"))
		b.replug("1c serial=new slot=1 iommu=1")
		b.wantRefusal(server)
		b.mustManage("device", "identify", "cn1", "0000:1c:00.0=0000:1c:00.0")
		b.Pass(2 * time.Minute)
		b.wantStart(server, onBus("1c"))
		b.wantProblem("is now selected by")
		b.mustManage("device", "acknowledge", "cn1", onBus("1c"))
		b.Pass(2 * time.Minute)
		b.wantProblem()
	})
}

func TestVirtualFunctionsOfAReplacementCardReachNoGuestUncleaned(t *testing.T) {
	t.Parallel()
	const first, second = "0000:1b:00.4", "0000:1b:00.5"
	const functions = first + "  10de  20b6  0302  vfio-pci  0  vf=0 iommu=4 physfn=0000:1b:00.0\n" +
		second + "  10de  20b6  0302  vfio-pci  0  vf=1 iommu=5 physfn=0000:1b:00.0\n"
	card := func(serial string) string {
		return onBus("1b") + "  10de  20b5  0302  nvidia  0  totalvfs=2 slot=1 serial=" + serial + "\n"
	}
	boot := func(b bay, devices string) {
		b.host.Hardware.Devices = devices
		b.renumber(nil)
		b.Pass(5 * time.Minute)
	}
	replace := func(b bay, areEnabledLate bool) {
		b.host.Memory.Write(first, foreignData)
		b.host.Memory.Write(second, foreignData)
		if areEnabledLate {
			boot(b, card("new"))
		}
		boot(b, card("new")+functions)
	}
	config := strings.Replace(allGPUs, `"10de"`, `"10de", "product_id": "20b6"`+cleanupKey, 1)
	for timing, areEnabledLate := range map[string]bool{"enabled at boot": false, "enabled later": true} {
		for name, test := range map[string]func(bay){
			"deleted holder": func(b bay) {
				server := b.Boot(b.host.Provider(first))
				replace(b, areEnabledLate)
				b.wantRefusal(server)
				server.Delete()
				b.wantCleaned(first, second)
			},
			"command that was added meanwhile": func(b bay) {
				b.host.Hardware.Config = strings.Replace(config, cleanupKey, "", 1)
				boot(b, card("old")+functions)
				server := b.Boot(b.host.Provider(first))
				b.host.Hardware.Config = config
				replace(b, areEnabledLate)
				b.wantRefusal(server)
				server.Delete()
				b.wantCleaned(first, second)
			},
			"confirmed function": func(b bay) {
				server := b.Boot(b.host.Provider(first))
				replace(b, areEnabledLate)
				b.mustManage("device", "identify", "cn1", first+"="+first)
				b.wantCleaned(second)
				b.wantStart(server, first)
			},
			"free functions while reports fail": func(b bay) {
				b.PlacementAPI.SetFault(testcloud.Always(http.StatusInternalServerError))
				replace(b, areEnabledLate)
				b.PlacementAPI.SetFault(nil)
				b.wantCleaned(first, second)
			},
			"disabled function": func(b bay) {
				b.mustManage("device", "disable", "cn1", first)
				replace(b, areEnabledLate)
				b.mustManage("device", "enable", "cn1", first)
				b.wantCleaned(first, second)
			},
		} {
			t.Run(timing+"/"+name, func(t *testing.T) {
				runBay(t, testcloud.Hardware{Devices: card("old") + functions, Config: config, SimulatesCleanup: true}, func(b bay) {
					b.wantCleaned(first, second)
					test(b)
				})
			})
		}
	}
}
