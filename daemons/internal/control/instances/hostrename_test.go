package instances_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// rename gives the root provider the name that the agent gets at its next start.
func (b bay) rename() { b.Must(b.Placement.RenameProvider(b.host.Root, "cn1.example")) }

func TestHostThatIsRenamedAndRenumberedIsProtectedFromItsFirstReport(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(bay){
		"provider renamed first": func(b bay) {
			b.rename()
			b.host.StartAgent()
		},
		"Placement fails during the census": func(b bay) {
			b.rename()
			var hasFailed atomic.Bool
			b.PlacementAPI.SetFault(func(r *http.Request) int {
				if r.URL.Query().Get("name") == "cn1.example" && !hasFailed.Swap(true) {
					return http.StatusInternalServerError
				}
				return 0
			})
			b.host.StartAgent()
		},
		"agent started first": func(b bay) {
			b.host.StartAgent()
			b.Pass(30 * time.Second)
			b.rename()
			b.Pass(30 * time.Second)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runGPUs(t, []string{"1b slot=1", "2b slot=2", "3b slot=3", "4b slot=4"}, func(b bay) {
				bound, unbound := b.Boot(b.at("1b")), b.Boot(b.at("2b"))
				b.Must(unbound.DeleteARQs()) // as a failed evacuation does
				b.mustManage("device", "disable", "cn1", onBus("3b"))
				b.host.Renumber(map[string]string{"1b": "2b", "2b": "3b", "3b": "4b", "4b": "1b"})
				b.host.Hardware.Config += "[agent]\nresource_provider_name = cn1.example\n"
				start(b)
				b.Pass(time.Second)

				b.wantStart(bound, onBus("2b"))
				b.wantFree("1b")
				bound.Delete()
				unbound.Delete()
			})
		})
	}
}

func TestNewHostReadsNoInventoryBeforeItsCensus(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		var hasCensus atomic.Bool
		c.Conductor.SetDatabaseFault(func(at store.Point) error {
			if at.Op == "SaveCensus" {
				hasCensus.Store(true)
			}
			if at.Op == "Inventory" && !hasCensus.Load() {
				c.Errorf("the inventory was read before the census, want no such cost for a new host")
			}
			return nil
		})
		c.AddHost("cn1", testcloud.Hardware{Devices: listGPUs("1b slot=1"), Config: allGPUs})
	})
}
