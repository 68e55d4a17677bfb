package nvmecleanup_test

import (
	"database/sql/driver"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

func TestFreeDriveIsErasedAfterAFirmwareUpdate(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Firmware: "2.0", Steps: 6}))
		state := func() reconcile.DeviceState {
			have, err := w.store.Inventory(w.t.Context(), hostname)
			w.check(err)
			return have.Devices[0].State
		}
		for range 70 {
			if state() == reconcile.StateCleaning {
				break
			}
			pass(time.Second)
		}
		w.want(reconcile.StateCleaning, 1)
		pass(3 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		if records := w.records(); len(records) != 2 || records[1].Firmware != "2.0" {
			w.t.Errorf("got %+v, want a second erase under the new firmware", records)
		}
	})
}

func TestFirmwareUpdateSurvivesALostReply(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]error{"the connection is lost": driver.ErrBadConn, "the conductor dies": errors.New("dead")} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.check(w.rows.Close())
				lost := false
				var err error
				w.rows, err = store.Connect(w.t.Context(), store.Config{
					URL: "sqlite:///" + filepath.Join(filepath.Dir(w.folder), "cyborg.sqlite"), Unsynced: true, Log: w.log, Attempts: 1,
					Fault: func(p store.Point) error {
						if p.Op == "DoubtDevice" && p.Stage == store.StageCommitted && !lost {
							lost = true
							return fault
						}
						return nil
					},
				})
				if err != nil {
					w.t.Fatal(err)
				}
				w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true}))
				w.startConductor()
				w.startAgent()
				pass(3 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
				w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Firmware: "2.0"}))
				settle(10 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
				if !lost {
					w.t.Error("the drive was never marked dirty")
				}
			})
		})
	}
}

func TestUnfinishedSanitizeIsRepeatedAfterAConductorOutage(t *testing.T) {
	inWorld(t, func(w *world) {
		erases := 0
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Steps: 8, Interrupt: func(c string) error {
			if c == "before admin 0x84" {
				erases++
			}
			return nil
		}}))
		w.startConductor()
		w.startAgent()
		settle(30 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		w.agent.end()
		d, err := w.host.Open(slotOne, false)
		if err != nil {
			w.t.Fatal(err)
		}
		w.check(d.Admin(w.t.Context(), nvme.Sanitize(nvme.SanitizeBlock), nil))
		w.check(d.Close())
		w.conductor.end()
		w.startAgent()
		pass(3 * time.Minute)
		w.startConductor()
		settle(30 * time.Minute)
		w.want(reconcile.StateAvailable, 0)
		w.agent.end()
		if erases < 2 {
			w.t.Errorf("%d erases", erases)
		}
	})
}

func TestAdoptionAcceptsFirmwareChangedByAGuest(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		request := w.bind()
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Firmware: "2.0"}))
		w.unbind(request)
		retry := func() {
			w.check(w.store.RetryCleanup(w.t.Context(), w.device(slotOne).UUID))
			pass(3 * time.Minute)
		}
		pass(3 * time.Minute)
		w.want(reconcile.StateError, 1)
		retry()
		w.want(reconcile.StateError, 1)
		w.check(w.drives.Adopt(w.t.Context(), slotOne, "S1"))
		retry()
		w.want(reconcile.StateAvailable, 0)
	})
}
