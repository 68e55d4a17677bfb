package instances_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func TestStatesFollowSwappedCardsWithoutTheSerialAttribute(t *testing.T) {
	runGPUs(t, []string{"1b dsn=0a slot=1", "2b dsn=0b slot=2", "3b dsn=0c slot=3"}, func(b bay) {
		server := b.Boot(b.at("1b"))
		b.mustManage("device", "disable", "cn1", onBus("2b"))
		b.replug("1b dsn=0c slot=1", "2b dsn=0a slot=2", "3b dsn=0b slot=3")

		b.wantStart(server, onBus("2b"))
		b.wantFree("1b")
		b.wantProblem()
	})
}

func TestNewSourceOfASerialNumberIsNoReplacement(t *testing.T) {
	hardware := testcloud.Hardware{
		Devices:          listGPUs("1b iommu=1 serial=692251001124"),
		Config:           strings.Replace(allGPUs, "}", `, "cleanup_command": ["/bin/sh"]}`, 1),
		SimulatesCleanup: true,
	}
	runBay(t, hardware, func(b bay) {
		server := b.Boot(b.at("1b"))
		for _, evidence := range []string{"dsn=0a", "serial=00-00-00-00-00-00-00-0a", "serial=692251001124", "dsn=0a serial=7"} {
			b.replug("1b iommu=1 " + evidence)
			b.wantStart(server, onBus("1b"))
			b.wantProblem()
		}
	})
}

func TestSerialNumbersThatAnOlderConductorDroppedAreSentAgain(t *testing.T) {
	runGPUs(t, []string{"1b dsn=0a slot=1", "2b dsn=0b slot=2"}, func(b bay) {
		server := b.Boot(b.at("1b"))
		b.Exec(`UPDATE go_cyborg_registers SET register = replace(replace(register, '"dsn"', '"x"'), '"full_digest"', '"x"')`)
		b.Exec("UPDATE go_cyborg_hardware SET digest = 'v2:without the new keys'")
		b.Pass(3 * time.Minute)

		b.replug("1b dsn=0b slot=1", "2b dsn=0a slot=2")
		b.wantStart(server, onBus("2b"))
	})
}

// The server may have started before or after the swap, so only an operator knows which card has its data.
func TestSwapWhileSerialNumbersWereUnreadableNeedsAnOperator(t *testing.T) {
	t.Parallel()
	const used, other = "1b dsn=0b slot=1", "2b dsn=0a slot=2"
	for name, cards := range map[string][]string{"both cards": {used, other}, "the recorded card is gone": {used}} {
		t.Run(name, func(t *testing.T) {
			runGPUs(t, []string{"1b dsn=0a slot=1", "2b dsn=0b slot=2"}, func(b bay) {
				b.replug("1b slot=1", "2b slot=2")
				server := b.Boot(b.at("1b"))
				b.replug(cards...)
				b.wantRefusal(server)
				b.wantFree()

				b.mustManage("device", "identify", "cn1", onBus("1b")+"="+onBus("1b"))
				b.Pass(3 * time.Minute)
				b.wantStart(server, onBus("1b"))
				b.replug(used, other)
				b.wantFree("2b")
				b.wantProblem()
			})
		})
	}
}

func TestRenamedSlotsGiveNoServerAnotherCard(t *testing.T) {
	t.Parallel()
	listCards := func(first, second int) string {
		const ports = "0000:00:01.0  8086  347a  0604  pcieport  0\n0000:00:02.0  8086  347a  0604  pcieport  0\n"
		return ports + listGPUs(fmt.Sprint("1b port=0000:00:01.0 slot=", first), fmt.Sprint("2b port=0000:00:02.0 slot=", second))
	}
	for name, c := range map[string]struct {
		first, second int
		hasConflict   bool
	}{"all new": {101, 102, false}, "reversed": {2, 1, true}, "raised by one": {2, 3, true}} {
		t.Run(name, func(t *testing.T) {
			runBay(t, testcloud.Hardware{Devices: listCards(1, 2), Config: allGPUs}, func(b bay) {
				server := b.Boot(b.at("1b"))
				b.host.Hardware.Devices = listCards(c.first, c.second)
				b.renumber(nil)
				if c.hasConflict {
					b.wantRefusal(server)
					b.wantFree()
					b.mustManage("device", "identify", "cn1", onBus("1b")+"="+onBus("1b"))
					b.Pass(3 * time.Minute)
				}
				b.wantStart(server, onBus("1b"))
				b.wantFree("2b")
				b.wantProblem()
			})
		})
	}
}

// listVFs returns a card on bus 1b with two virtual functions.
func listVFs(product string, offset int) string {
	table := onBus("1b") + "  10de  " + product + "  0302  nvidia  0  totalvfs=2 slot=1\n"
	for index := range 2 {
		table += fmt.Sprintf("0000:1b:00.%d  10de  20b6  0302  vfio-pci  0  vf=%d physfn=%s\n", offset+index, index, onBus("1b"))
	}
	return table
}

func TestHoldersKeepTheirVirtualFunctions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		devices      string
		lacksIndexes bool // as in a register of release 2f8764b5
		answers      []string
		wantOffset   int
	}{
		"new offset": {devices: listVFs("20b5", 5), wantOffset: 5},
		"new offset without recorded indexes": {
			devices: listVFs("20b5", 5), lacksIndexes: true, wantOffset: 5,
			answers: []string{"0000:1b:00.4=0000:1b:00.5", "0000:1b:00.5=0000:1b:00.6"},
		},
		"new product ID of the card": {devices: listVFs("20b7", 4), answers: []string{"0000:1b:00.4=0000:1b:00.4"}, wantOffset: 4},
	} {
		t.Run(name, func(t *testing.T) {
			onlyVFs := strings.Replace(allGPUs, "}", `, "product_id": "20b6"}`, 1)
			runBay(t, testcloud.Hardware{Devices: listVFs("20b5", 4), Config: onlyVFs}, func(b bay) {
				first, second := b.Boot(b.host.Provider("0000:1b:00.4")), b.Boot(b.host.Provider("0000:1b:00.5"))
				if c.lacksIndexes {
					b.Exec(`UPDATE go_cyborg_registers SET register = replace(register, '"vf_index"', '"x"')`)
				}
				b.host.Hardware.Devices = c.devices
				b.renumber(nil)
				if c.answers != nil {
					b.wantRefusal(second)
					b.mustManage(append([]string{"device", "identify", "cn1"}, c.answers...)...)
					b.Pass(3 * time.Minute)
				}
				b.wantStart(first, fmt.Sprint("0000:1b:00.", c.wantOffset))
				b.wantStart(second, fmt.Sprint("0000:1b:00.", c.wantOffset+1))
				b.wantProblem()
			})
		})
	}
}

// The agent has seen the mismatches end, so it sends no census by itself.
func TestIdentificationTakesEffectInARestoredDatabase(t *testing.T) {
	runGPUs(t, []string{"1b", "2b"}, func(b bay) {
		identify := func() {
			b.mustManage("device", "identify", "cn1", onBus("1b")+"="+onBus("2b"))
			b.Pass(3 * time.Minute)
		}
		server := b.Boot(b.at("1b"))
		b.renumber(map[string]string{"1b": "2b", "2b": "3b"})
		restoreDatabase, restorePlacement := b.Backup(), b.BackupPlacement()
		identify()
		restoreDatabase()
		restorePlacement()
		b.Pass(5 * time.Minute)
		b.wantRefusal(server)

		identify()
		b.wantStart(server, onBus("2b"))
		b.wantFree("3b")
	})
}
