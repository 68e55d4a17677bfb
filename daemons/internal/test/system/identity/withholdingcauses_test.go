package identity_test

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
)

// refuseMoveOf makes Placement refuse each request to its reshaper that names a server.
func refuseMoveOf(server string) testcloud.Fault {
	return func(r *http.Request) int {
		if !strings.HasSuffix(r.URL.Path, "/reshaper") {
			return 0
		}

		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))

		if bytes.Contains(body, []byte(server)) {
			return testcloud.ConcurrentUpdate
		}

		return 0
	}
}

func wantNoProblem(b scene.Bay, codes ...string) {
	b.Helper()
	for _, code := range codes {
		if problems := b.DescribeProblems(); strings.Contains(problems, code) {
			b.Errorf("problems: %s, want no %s", problems, code)
		}
	}
}

func TestAllocationThatCannotMoveWithholdsOnlyItsProviders(t *testing.T) {
	t.Parallel()

	failReading := func(server string) testcloud.Fault {
		return testcloud.OnPath("/allocations/"+server, http.StatusInternalServerError)
	}

	for code, c := range map[string]struct {
		fault  func(server string) testcloud.Fault
		answer string
	}{
		"placement_refused":     {refuseMoveOf, "/reshaper: injected"},
		"placement_unreachable": {failReading, "placement answered 500"},
	} {
		t.Run(code, func(t *testing.T) {
			runGPUs(t, []string{"0b slot=6", "1b slot=1", "2b slot=2", "3b slot=3", "4b slot=4", "5b slot=5"}, func(b scene.Bay) {
				stuck, other := b.Boot(b.At("2b")), b.Boot(b.At("4b"))
				b.PlacementAPI.SetFault(c.fault(stuck.ID))
				b.Renumber(map[string]string{"0b": "1b", "1b": "2b", "2b": "3b", "3b": "4b", "4b": "5b", "5b": "6b"})
				b.Pass(3 * time.Minute)
				b.WantFree("1b", "4b", "6b")
				b.WantStart(other, scene.OnBus("5b"))
				b.WantProblem(code, stuck.ID, c.answer)
				wantNoProblem(b, "device_faulty")
				newcomer := b.Boot(b.At("1b"))

				b.PlacementAPI.SetFault(nil)
				b.Pass(2 * time.Minute)
				b.WantStart(stuck, scene.OnBus("3b"))
				b.WantStart(newcomer, scene.OnBus("1b"))
				b.WantFree("2b", "4b", "6b")
				b.WantProblem()
			})
		})
	}
}

func TestSetWhoseAllocationCannotMoveShowsPlacementsAnswer(t *testing.T) {
	scene.RunBay(t, testcloud.StandardHardware(), func(b scene.Bay) {
		server := b.Boot(b.Host.Set(testcloud.Set))
		b.PlacementAPI.SetFault(testcloud.OnPath("/reshaper", http.StatusForbidden))
		b.Renumber(map[string]string{"1b": "1c", "7b": "7c", "8b": "8c"})
		b.Pass(2 * time.Minute)
		b.WantProblem("placement_refused", "needs the service role", "placement answered 403")
		wantNoProblem(b, "device_faulty", "set_incomplete", "provider_without_row")
		b.WantStart(b.Boot(b.At("1c")), scene.OnBus("1c"))

		b.PlacementAPI.SetFault(nil)
		b.Pass(2 * time.Minute)
		b.WantStart(server, scene.OnBus("7c"), scene.OnBus("8c"))
		b.WantProblem()
	})
}

func TestEraseThatWaitsForAHeldTwinShowsIt(t *testing.T) {
	hardware := testcloud.Drives(testcloud.Drive)
	hardware.Drives[testcloud.Drive] = nvmesim.Config{Serial: "SAME", SanitizeBlock: true}

	scene.RunBay(t, hardware, func(b scene.Bay) {
		twin := b.AddHost("cn2", hardware).Provider(testcloud.Drive)
		twin.Host.StopAgent() // so that only the database knows the holder
		server := b.Boot(twin)
		b.Pass(2 * time.Minute)
		b.WantProblem("erase_waiting", twin.Device().UUID+" of host cn2")

		server.Delete()
		twin.Host.StartAgent()
		b.Pass(3 * time.Minute)
		b.WantProblem()
	})
}

func TestRefusalOfTheStoreIsShown(t *testing.T) {
	scene.RunBay(t, testcloud.Drives(testcloud.Drive), func(b scene.Bay) {
		server := b.Boot(b.At("01"))
		b.Nova.MarkDeleted(server.ID)
		b.Must(server.Allocate())

		removeHandles := sync.OnceFunc(func() {
			b.Exec("CREATE TABLE saved_handles AS SELECT * FROM attach_handles; DELETE FROM attach_handles")
		})

		b.NovaAPI.SetFault(func(*http.Request) int { // the gate asks Nova just before it allows the erase
			time.Sleep(time.Millisecond) // a report that is still running would store the handle again
			removeHandles()
			return 0
		})

		b.Must(server.DeleteARQs())
		b.Pass(scene.PollTime)
		if out := b.Manage("nvme", "list"); !strings.Contains(out.Stdout, "it has no attach handle") {
			b.Errorf("nvme list prints %q, want the missing attach handle", out.Stdout)
		}

		b.Exec("INSERT OR IGNORE INTO attach_handles SELECT * FROM saved_handles; DROP TABLE saved_handles")
		b.Pass(3 * time.Minute)
		b.WantFree("01")
	})
}

func TestFailedEraseShowsItsCauseUntilItIsRetried(t *testing.T) {
	scene.RunBay(t, testcloud.Drives(testcloud.Drive), func(b scene.Bay) {
		device := b.At("01").Device().UUID
		b.Host.StopAgent()
		b.Boot(b.At("01")).Delete()
		b.Must(b.Store.BeginCleanup(b.Context(), device, "attempt"))
		b.Must(b.Store.FinishCleanup(b.Context(), device, "attempt", "error", "a namespace is write protected"))
		b.WantProblem("the erase failed: a namespace is write protected")

		b.Must(b.Store.RetryCleanup(b.Context(), device))
		wantNoProblem(b, "write protected")
		b.Host.StartAgent()
		b.Pass(2 * time.Minute)
		b.WantFree("01")
	})
}
