package tour_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
)

func TestSetIsScheduledAttachedAndCleanedAsAWhole(t *testing.T) {
	scene.RunBay(t, describeGPUs(`, "set": "host", "set_size": 2`+scene.CleanupKey), func(b scene.Bay) {
		set := b.Host.Set(firstGPU)
		inventories, _, err := b.Placement.Inventories(set.UUID)
		b.Must(err)
		if got := inventories["CUSTOM_PCI_SET_2"]; got.Total != 2 || got.MinUnit != 2 {
			b.Errorf("Placement has %+v, want two units that can only be allocated together", inventories)
		}

		server := b.Boot(set)
		b.WantStart(server, firstGPU, secondGPU)
		b.Host.Memory.Write(firstGPU, secret)
		b.Host.Memory.Write(secondGPU, secret)

		server.Delete()
		awaitFree(b, set, 2)
		wantClean(b, firstGPU, secondGPU)
	})
}
