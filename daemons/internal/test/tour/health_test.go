package tour_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
)

func TestHealthNamesASilentHostUntilItsAgentReturns(t *testing.T) {
	scene.RunBay(t, describeGPUs(""), func(b scene.Bay) {
		b.Host.StopAgent()
		awaitOutput(b, "health", "WARNING stale")

		b.Host.StartAgent()
		awaitHealth(b)
	})
}

func TestPrintedRemedyEndsAFailedCleanup(t *testing.T) {
	scene.RunBay(t, describeGPUs(scene.CleanupKey), func(b scene.Bay) {
		gpu := b.Host.Provider(firstGPU)
		server := b.Boot(gpu)
		b.Host.Memory.IsToolDown.Store(true)
		server.Delete()

		awaitOutput(b, "health", "erase_failed")
		b.WantFree("2b")

		// The problem has the command's output. One of its remedies is to clean the card by hand, and to declare that.
		remedy := "device mark-clean " + gpu.Device().UUID + " --reason cleaned-by-hand"
		scene.WantOutput(b.Cloud, "health", exitProblems, "the driver is not loaded", "cyborg-manage "+remedy)
		scene.WantOutput(b.Cloud, remedy, exitOK)
		awaitFree(b, gpu, 1)
		awaitHealth(b)
	})
}
