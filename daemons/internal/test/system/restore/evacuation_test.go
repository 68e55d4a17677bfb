package restore_test

import (
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

func TestRestoreOutlastsConcurrentWritersOfAProvider(t *testing.T) {
	scene.RunEvacuation(t, func(s scene.Evacuation) {
		s.StartEvacuation()
		s.FailEvacuation()

		var writes atomic.Int32
		s.PlacementAPI.SetFault(func(r *http.Request) int {
			isWrite := r.Method == http.MethodPost || r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/allocations/")
			if isWrite && writes.Add(1) <= 3 {
				return testcloud.ConcurrentUpdate
			}
			return 0
		})

		s.Restore(0, "")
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
			scene.RunEvacuation(t, func(s scene.Evacuation) {
				var allocated []testcloud.Provider
				if tc.onSource {
					allocated = append(allocated, s.Source)
				}

				if tc.onTarget {
					allocated = append(allocated, s.Target)
				}

				s.StartEvacuation()
				s.FailEvacuation(allocated...)
				s.WantListing(scene.ListingWrongHost)

				if !tc.keepsARQs {
					s.Must(s.Server.DeleteARQs())
				}

				s.Restore(0, "nothing was changed", "--dry-run")
				s.WantWait(tc.wait)

				for range 2 {
					s.Restore(0, "restored")
					if got := s.Server.ARQs(); len(got) != 1 || got[0].Device.UUID != s.Source.Device().UUID || got[0].ProjectID != testcloud.Project {
						s.Fatalf("ARQs: %+v", got)
					}
				}

				if got, _ := s.Placement.Allocations(s.Server.ID); !maps.EqualFunc(got.Allocations, scene.ListResources(s.Source), maps.Equal) {
					s.Errorf("allocations: %v", got)
				}
				if got := s.Source.Units(); got.Reserved != 1 {
					s.Errorf("the drive is not reserved: %+v", got)
				}

				if log, err := s.Store.SearchAuditLog(s.Context(), store.AuditFilter{}); err != nil || len(log) != 2 {
					s.Errorf("SearchAuditLog() = %v, %v; want 2 entries", log, err)
				}
				s.WantListing(scene.ListingAllowed)
				s.WantErased(s.Target)
				if !s.Source.Host.Drives.Holds(s.Source.Address, scene.Secret()) {
					s.Error("the restored drive has lost its data")
				}
			})
		})
	}
}

func TestRefusedRestoreChangesNothing(t *testing.T) {
	scene.RunEvacuation(t, func(s scene.Evacuation) {
		s.Source.Host.StopAgent()
		s.StartEvacuation()

		for _, task := range []string{"rebuilding", ""} {
			s.UpdateServer(func(n *testcloud.NovaServer) { n.Task = task })
			s.Restore(1, "may still be in an operation")
		}

		s.FailEvacuation()
		s.Must(s.Store.BeginCleanup(s.Context(), s.Source.Device().UUID, "attempt"))
		s.Restore(1, "erase")
		if _, isAllocated := s.Placement.Allocations(s.Server.ID); isAllocated || s.Server.ARQs()[0].Hostname != "target" {
			s.Error("ARQs or allocations have changed")
		}

		s.Server.Delete()
	})
}
