package instances_test

import (
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func TestSourceDriveIsErasedOnlyAfterTheServerSettlesOnTheTarget(t *testing.T) {
	runScenario(t, func(s scenario) {
		s.startEvacuation()
		s.wantWait(arq.WaitForDriveAllocation)
		s.wantListing(allowed)
		s.allocate(s.target) // the source restarts
		s.updateServer(func(n *testcloud.NovaServer) { n.Evacuation.Status = "completed" })
		s.wantWait(arq.WaitForTask)
		s.wantListing(allowed)
		s.updateServer(func(n *testcloud.NovaServer) { n.Task = "" }) // Nova clears the task before it sets the host
		s.wantWait(arq.WaitForRestore)
		s.server.RunOn(s.target.Host)
		s.wantErased(s.source)
		s.wantListing(allowed)
	})
}

func TestRestoreOutlastsConcurrentWritersOfAProvider(t *testing.T) {
	runScenario(t, func(s scenario) {
		s.startEvacuation()
		s.failEvacuation()
		var writes atomic.Int32
		s.PlacementAPI.SetFault(func(r *http.Request) int {
			isWrite := r.Method == http.MethodPost || r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/allocations/")
			if isWrite && writes.Add(1) <= 3 {
				return testcloud.ConcurrentUpdate
			}
			return 0
		})
		s.restore(0, "")
		if writes.Load() <= 3 {
			t.Errorf("%d writes of the allocation, want one after the three conflicts", writes.Load())
		}
	})
}

func TestFailedEvacuationIsRestoredWhateverAllocationsRemain(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		onSource, onTarget, keepsARQs bool
		wait                          arq.EraseDecision
	}{
		"spawn failed":                     {true, false, true, arq.WaitForDriveAllocation},
		"spawn failed, source restarted":   {false, false, true, arq.WaitForRestore},
		"spawn failed, Placement was down": {true, true, true, arq.WaitForDriveAllocation},
		"bind failed":                      {true, true, false, arq.WaitForDriveAllocation},
		"bind failed, source restarted":    {false, true, false, arq.WaitForRestore},
	} {
		t.Run(name, func(t *testing.T) {
			runScenario(t, func(s scenario) {
				var allocated []testcloud.Provider
				if tc.onSource {
					allocated = append(allocated, s.source)
				}
				if tc.onTarget {
					allocated = append(allocated, s.target)
				}
				s.startEvacuation()
				s.failEvacuation(allocated...)
				s.wantListing(wrongHost)
				if !tc.keepsARQs {
					s.Must(s.server.DeleteARQs())
				}
				s.restore(0, "nothing was changed", "--dry-run")
				s.wantWait(tc.wait)
				for range 2 {
					s.restore(0, "restored")
					if got := s.server.ARQs(); len(got) != 1 || got[0].Device.UUID != s.source.Device().UUID || got[0].ProjectID != testcloud.Project {
						s.Fatalf("ARQs: %+v", got)
					}
				}
				if got, _ := s.Placement.Allocations(s.server.ID); !maps.EqualFunc(got.Allocations, listResources(s.source), maps.Equal) {
					s.Errorf("allocations: %v", got)
				}
				if got := s.source.Units(); got.Reserved != 1 {
					s.Errorf("the drive is not reserved: %+v", got)
				}
				if log, err := s.Store.AuditLog(s.Context()); err != nil || len(log) != 2 {
					s.Errorf("AuditLog() = %v, %v; want 2 entries", log, err)
				}
				s.wantListing(allowed)
				s.wantErased(s.target)
				if !s.source.Host.Drives.Holds(s.source.Address, secret) {
					s.Error("the restored drive has lost its data")
				}
			})
		})
	}
}

func TestEraseWaitsWithoutEvidence(t *testing.T) {
	runScenario(t, func(s scenario) {
		s.startEvacuation()
		s.allocate(s.target)
		s.NovaAPI.SetFault(testcloud.Always(http.StatusForbidden))
		s.wantWait(arq.WaitForAllocations)
		s.NovaAPI.SetFault(testcloud.Always(testcloud.Refuse))
		s.wantWait(arq.WaitForNova)
		s.NovaAPI.SetFault(nil)
		s.Nova.Forget(s.server.ID)
		s.wantWait(arq.WaitForAllocations)
		s.allocate()
		s.wantErased(s.source)
		s.server.Delete()
	})
}

func TestDriveOfShelvedServerIsErased(t *testing.T) {
	runScenario(t, func(s scenario) {
		s.startEvacuation()
		s.allocate()
		s.updateServer(func(n *testcloud.NovaServer) { n.Host, n.Node = "", "" })
		s.wantErased(s.source)
		s.server.Delete()
	})
}

func TestOperatorCanAllowEraseWhilePlacementIsDown(t *testing.T) {
	runScenario(t, func(s scenario) {
		s.PlacementAPI.SetFault(testcloud.Always(http.StatusServiceUnavailable))
		s.server.Delete()
		s.wantWait(arq.WaitForPlacement)
		if out := s.Manage("nvme", "allow-erase", s.source.Device().UUID, "--reason", "test"); out.Code != 0 {
			s.Fatalf("nvme allow-erase: %+v", out)
		}
		s.wantErased(s.source)
	})
}

func TestOutagesBlockOnlyTheListingOfMovedInstances(t *testing.T) {
	runScenario(t, func(s scenario) {
		down, forbidden := testcloud.Always(testcloud.Refuse), testcloud.Always(http.StatusForbidden)
		s.PlacementAPI.SetFault(down)
		for _, fault := range []testcloud.Fault{down, forbidden, nil} {
			s.NovaAPI.SetFault(fault)
			s.wantListing(allowed)
		}
		s.Nova.Forget(s.server.ID)
		s.wantListing(allowed)
		s.server.RunOn(s.source.Host)
		s.PlacementAPI.SetFault(nil)
		s.startEvacuation()
		s.NovaAPI.SetFault(forbidden)
		s.wantListing(allowed)
		s.NovaAPI.SetFault(down)
		s.wantListing(unverified)
		s.failEvacuation(s.source)
		s.wantListing(wrongHost)
		s.allocate()
		s.wantListing(unverified)
		s.PlacementAPI.SetFault(down)
		s.wantListing(unverified)
		s.NovaAPI.SetFault(nil)
		s.wantListing(wrongHost)
		s.PlacementAPI.SetFault(nil)
		s.server.Delete()
	})
}

func TestRebuildTaskAloneDoesNotCountAsEvacuation(t *testing.T) {
	runScenario(t, func(s scenario) {
		s.startEvacuation()
		// The target crashed, the state was reset, and the tenant rebuilds.
		s.updateServer(func(n *testcloud.NovaServer) { n.LastAction = "rebuild" })
		s.wantListing(wrongHost)
		// Nova has not cleared the task yet.
		s.updateServer(func(n *testcloud.NovaServer) { n.LastAction, n.Evacuation.Status = "evacuate", "failed" })
		s.wantListing(wrongHost)
		s.server.Delete()
	})
}

func TestRenamedAgentDoesNotBlockTheListing(t *testing.T) {
	runScenario(t, func(s scenario) {
		s.source.Host.StopAgent()
		s.Must(s.Store.RenameHost(s.Context(), "source", "source.example"))
		s.PlacementAPI.SetFault(testcloud.Always(http.StatusServiceUnavailable))
		s.wantListing(allowed)
		s.Must(s.Store.RenameHost(s.Context(), "source.example", "source"))
	})
}

func TestRefusedRestoreChangesNothing(t *testing.T) {
	runScenario(t, func(s scenario) {
		s.source.Host.StopAgent()
		s.startEvacuation()
		for _, task := range []string{"rebuilding", ""} {
			s.updateServer(func(n *testcloud.NovaServer) { n.Task = task })
			s.restore(1, "may still be in an operation")
		}
		s.failEvacuation()
		s.Must(s.Store.BeginCleanup(s.Context(), s.source.Device().UUID, "attempt"))
		s.restore(1, "erase")
		if _, isAllocated := s.Placement.Allocations(s.server.ID); isAllocated || s.server.ARQs()[0].Hostname != "target" {
			s.Error("ARQs or allocations have changed")
		}
		s.server.Delete()
	})
}
