package tour_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
)

// wantClean checks that no tenant's data is left on the cards.
func wantClean(b scene.Bay, addresses ...string) {
	b.Helper()
	for _, address := range addresses {
		if got := b.Host.Memory.Read(address); got != "" {
			b.Errorf("card %s holds %q, want nothing", address, got)
		}
	}
}

func TestCardIsCleanedBeforeTheNextTenant(t *testing.T) {
	scene.RunBay(t, describeGPUs(scene.CleanupKey), func(b scene.Bay) {
		gpu := b.Host.Provider(firstGPU)
		server := b.Boot(gpu)
		b.Host.Memory.Write(firstGPU, secret)

		server.Delete()
		awaitFree(b, gpu, 1)
		wantClean(b, firstGPU)
		b.WantStart(b.Boot(gpu), firstGPU)

		// The card's history names the former tenant's server.
		scene.WantOutput(b.Cloud, "device show cn1 "+firstGPU, exitOK, "History", server.ID[:8], "cleaned")
	})
}
