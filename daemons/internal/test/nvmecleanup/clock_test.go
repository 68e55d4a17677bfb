package nvmecleanup_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

var stamp = regexp.MustCompile(`20\d\d-\d\d-\d\dT[0-9:.]+Z`)

// ahead shifts all times in the state directory forward, as if the clock had been fast.
func (w *world) ahead(by time.Duration) {
	w.check(filepath.WalkDir(w.folder, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return os.WriteFile(path, stamp.ReplaceAllFunc(text, func(s []byte) []byte {
			at, err := time.Parse(time.RFC3339Nano, string(s))
			if err != nil || at.Year() < 2 {
				return s
			}
			return []byte(at.Add(by).Format(time.RFC3339Nano))
		}), 0o600)
	}))
}

func TestHostDataSurvivesAClockSetBack(t *testing.T) {
	for _, by := range []time.Duration{0, time.Hour} {
		t.Run(by.String(), func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.agent.end()
				w.ahead(by)
				w.startAgent()
				pass(3 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
				w.check(w.host.Mount(slotOne, "/srv"))
				w.check(w.host.Write(slotOne, []byte("of the operator"), 8192))
				settle(5 * time.Minute)
				w.wantNone("mounted on /srv")
				w.host.Leave(slotOne)
				settle(20 * time.Minute)
				if !w.host.Holds(slotOne, []byte("of the operator")) {
					w.t.Error("the operator's data is gone")
				}
			})
		})
	}
}

func TestAdoptionWorksAfterAClockSetBack(t *testing.T) {
	for _, by := range []time.Duration{0, 8 * time.Hour} {
		t.Run(by.String(), func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.check(w.host.Mount(slotOne, "/srv"))
				w.check(w.host.Write(slotOne, []byte("of the operator"), 8192))
				settle(5 * time.Minute)
				w.host.Leave(slotOne)
				w.agent.end()
				w.ahead(by)
				w.startAgent()
				settle(5 * time.Minute)
				w.wantNone("cyborg-agent nvme adopt")
				w.check(w.drives.Adopt(w.t.Context(), slotOne, "S1"))
				settle(10 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
			})
		})
	}
}

func TestGuestDataIsErasedAfterAClockSetBack(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.agent.end()
		w.ahead(time.Hour)
		w.startAgent()
		for range 3 {
			pass(3 * time.Minute)
			request := w.bind()
			pass(2 * time.Minute)
			w.check(w.host.Write(slotOne, []byte("of the guest"), 8192))
			w.check(w.host.Mount(slotOne, "a volume of the guest"))
			w.unbind(request)
			pass(3 * time.Minute)
			w.host.Leave(slotOne)
			settle(5 * time.Minute)
			w.want(reconcile.StateAvailable, 0)
			if w.host.Holds(slotOne, []byte("of the guest")) {
				w.t.Error("not erased")
			}
		}
	})
}
