package tour_test

import (
	"slices"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

func TestServersShareAGPUAndEachMediatedDeviceEndsWithItsServer(t *testing.T) {
	const config = "[agent]\nenabled_drivers = mdev_driver\n[mdev]\n" +
		`device_spec = {"address": "` + firstGPU + `", "mdev_type": "` + testcloud.QuarterType + `"}`
	scene.RunBay(t, testcloud.MdevCards(config, firstGPU), func(b scene.Bay) {
		quarters := b.Host.Provider(firstGPU + "_" + testcloud.QuarterType)
		awaitFree(b, quarters, 4)

		first := b.Boot(quarters)
		b.Must(first.SpawnGuest(b.Host))
		ofFirst := b.Host.Mdevs.List()
		second := b.Boot(quarters)
		b.Must(second.SpawnGuest(b.Host))
		if got := b.Host.Mdevs.List(); len(got) != 2 {
			b.Fatalf("the host has the mediated devices %v, want two", got)
		}

		second.Delete()
		testutil.Eventually(b.T, waitLimit, "the removal of the second mediated device", func() bool {
			return slices.Equal(b.Host.Mdevs.List(), ofFirst)
		})
		awaitFree(b, quarters, 3)
	})
}
