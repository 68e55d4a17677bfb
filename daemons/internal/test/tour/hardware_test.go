package tour_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
)

func TestServerKeepsItsCardAfterARenumbering(t *testing.T) {
	scene.RunBay(t, describeGPUs(""), func(b scene.Bay) {
		server := b.Boot(b.Host.Provider(firstGPU))

		// After a reboot, the two cards have each other's address.
		b.Renumber(map[string]string{"1b": "2b", "2b": "1b"})

		awaitFree(b, b.Host.Provider(firstGPU), 1)
		b.WantStart(server, secondGPU)
		b.WantFree("1b")
	})
}

func TestLostCardIsReplacedByASpareAndRetired(t *testing.T) {
	scene.RunBay(t, describeGPUs(""), func(b scene.Bay) {
		server := b.BootStopped(b.Host.Provider(firstGPU))

		b.Host.KillCard(firstGPU)
		awaitOutput(b, "health", "card_lost")
		scene.WantOutput(b.Cloud, "health", exitProblems, server.ID, "cyborg-manage device replace")

		b.MustManage("device", "replace", "cn1", firstGPU)
		b.WantStart(server, secondGPU)
		server.DefineGuest(b.Host)

		b.MustManage("device", "retire", "cn1", firstGPU)
		awaitHealth(b)
		b.WantFree()
	})
}
