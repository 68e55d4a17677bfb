package remedies_test

import (
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/remedy"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func (w *world) addSilentHost() {
	w.addHost(describeGPUs(""))
	w.host.StopAgent()
	w.Pass(5 * time.Minute)
}

func (w *world) bootWithoutAllocation() *testcloud.Server {
	w.addHost(describeGPUs(""))
	s := w.Boot(w.host.Provider(first))
	w.Must(s.Allocate())
	w.Pass(15 * time.Minute)
	return s
}

var hostScenarios = []scenario{
	{"agent is started", "stale", func(w *world) {
		w.addSilentHost()
		w.confirm(remedy.HostIsGone)
		w.allow(remedy.StartAgent, w.host.StartAgent)
		w.expectFree(first, second, third)
	}},
	{"host is forgotten", "stale", func(w *world) {
		w.addSilentHost()
		w.confirm(remedy.HostIsGone)
		w.expectFree()
	}},
	{"conductor is started", "report_overdue", func(w *world) {
		w.addHost(describeGPUs(""))
		w.Conductor.Stop()
		w.Pass(5 * time.Minute)
		w.allow(remedy.StartAgent, w.Conductor.Restart)
	}},
	{"interrupted report is repeated", "withdrawn", func(w *world) {
		w.addHost(describeGPUs(""))
		w.host.StopAgent()
		w.Exec("UPDATE deployables SET rp_uuid = NULL")
		w.allow(remedy.StartAgent, w.host.StartAgent)
	}},
	{"allocation is restored", "withheld", func(w *world) {
		w.expectStart(w.bootWithoutAllocation(), first)
		w.confirm(remedy.ServerIsOnHost)
	}},
	{"server returns from a failed evacuation", "withheld", func(w *world) {
		w.addHost(describeGPUs(""))
		target := w.AddHost("cn2", describeGPUs("")).Provider(second)
		s := w.Boot(w.host.Provider(first))
		w.Must(s.DeleteARQs())
		w.Must(s.Allocate(w.host.Provider(first), target))
		w.Must(s.Bind(target))
		w.Must(s.Allocate(w.host.Provider(first)))
		w.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.Status = "ERROR" })
		w.Pass(15 * time.Minute)
		w.confirm(remedy.EvacuationHasFailed)
		w.expectStart(s, first)
	}},
	{"ARQ of an archived server is released", "withheld", func(w *world) {
		w.Nova.Forget(w.bootWithoutAllocation().ID)
		w.confirm(remedy.ServerIsGone)
		w.expectFree(first, second, third)
	}},
	{"allocation without an ARQ is deleted", "handle_leaked", func(w *world) {
		w.addHost(describeGPUs(""))
		s := w.Boot(w.host.Provider(first))
		w.Exec("DELETE FROM extended_accelerator_requests")
		w.Nova.MarkDeleted(s.ID)
		w.expectFree(first, second, third)
	}},
	{"second holder is shelved", "handle_shared", func(w *world) {
		w.reportCards(card{Units: 2})
		w.Boot(w.host.Card(0))
		w.Boot(w.host.Card(0))
		w.Exec("UPDATE extended_accelerator_requests SET attach_handle_id = (SELECT MIN(id) FROM attach_handles)")
		w.Exec("UPDATE attach_handles SET in_use = FALSE WHERE id > (SELECT MIN(id) FROM attach_handles)")
	}},
	{"server gets its ARQ back", "guest_without_arq", func(w *world) {
		w.addHost(describeGPUs(""))
		s := w.bootOnFirst()
		w.Must(s.DeleteARQs())
		w.confirm(remedy.ServerIsOnHost)
		w.expectStart(s, first)
	}},
	{"unwanted guest is undefined", "guest_without_arq", func(w *world) {
		w.faults = 0
		w.addHost(describeGPUs(""))
		w.NewServer().DefineGuestWith(w.host, first)
		w.confirm(remedy.GuestIsUnwanted)
		w.expectFree(first, second, third)
	}},
	{"server is newer than the database", "guest_without_arq", func(w *world) {
		w.faults = 0 // the database cannot tell it from Nova's own guest
		w.addHost(describeGPUs(""))
		profile := w.Profile(w.host.Provider(first).Units().Class)
		restore := w.Backup()
		s := w.bootOnFirst()
		w.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.Flavor.ExtraSpecs["accel:device_profile"] = profile })
		restore()
		w.confirm(remedy.ServerIsOnHost)
		w.expectStart(s, first)
	}},
	{"forgotten reservation is removed", "placement_mismatch", func(w *world) {
		w.faults = 0
		w.addHost(describeGPUs(""))
		w.host.Provider(first).SetInventory(1, 1)
		w.confirm(remedy.DifferenceIsUnexplained)
		w.expectFree(first, second, third)
	}},
	{"reservation of a clean drive is removed", "placement_mismatch", func(w *world) {
		w.faults = 0
		w.addHost(testcloud.Drives(first))
		w.settle()
		w.host.Provider(first).SetInventory(1, 1)
		w.confirm(remedy.ReservationIsLeftOver)
		w.expectFree(first)
	}},
	{"abandoned programming is released", "operation_unknown", func(w *world) {
		w.reportCards(testcloud.Card{Type: "FPGA", Class: "FPGA", Driver: "INTEL"})
		_, _, err := w.Store.ProgramDeployable(w.Context(), w.host.Card(0).Device().Deployables[0].UUID)
		w.Must(err)
		w.confirm(remedy.OperationHasEnded)
	}},
}
