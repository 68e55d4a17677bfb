package nvmecleanup_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

func TestFirmwareChangeIsDetectedWithoutTheStateDirectory(t *testing.T) {
	withDrive(t, nvmesim.Config{}, func(w *world) {
		request := w.bind()
		if err := w.drives.Adopt(w.t.Context(), slotOne, "S1"); err == nil {
			pass(2 * time.Minute)
			err = w.drives.Adopt(w.t.Context(), slotOne, "S1")
			if err == nil || !strings.Contains(err.Error(), "delete its accelerator request first") {
				w.t.Errorf("a drive with a guest is adopted: %v", err)
			}
		}
		w.agent.end()
		w.check(os.RemoveAll(w.folder))
		w.withoutRecords.Store(true) // only the device row remembers the firmware
		w.startAgent()
		pass(3 * time.Minute)
		w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, Firmware: "6.66"}))
		w.unbind(request)
		settle(5 * time.Minute)
		w.want(reconcile.StateError, 1)
		w.says("its firmware is 6.66, but was 1.0 when it was assigned")
	})
}

func TestGuestVolumeIsErasedWithoutTheStateDirectory(t *testing.T) {
	for _, mounted := range []bool{false, true} {
		t.Run(fmt.Sprint(mounted), func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				request := w.bind()
				pass(2 * time.Minute)
				w.check(w.host.Assign(slotOne, uuid.NewString()))
				w.agent.end()
				w.check(os.RemoveAll(w.folder))
				w.startAgent()
				settle(5 * time.Minute)
				w.host.Leave(slotOne)
				if mounted {
					w.check(w.host.Mount(slotOne, "a volume of the guest"))
				}
				w.unbind(request)
				pass(3 * time.Minute)
				w.host.Leave(slotOne)
				settle(10 * time.Minute)
				w.want(reconcile.StateAvailable, 0)
			})
		})
	}
}

func TestUnwritableStateDirectoryCausesNoEraseLoop(t *testing.T) {
	t.Parallel()
	for name, blocked := range map[string]string{"of the drive": "S1@" + slotOne, "of its records": "S1@" + slotOne + "/records.jsonl/x"} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				var count counter
				w.check(w.host.Plug(slotOne, nvmesim.Config{Serial: "S1", SanitizeBlock: true, NamespaceSize: 8 << 20, Interrupt: func(c string) error {
					count.add(c)
					return nil
				}}))
				path := filepath.Join(w.folder, blocked)
				w.check(os.MkdirAll(filepath.Dir(path), 0o700))
				w.check(os.WriteFile(path, nil, 0o600)) // put a file in place of a directory, or vice versa
				w.startConductor()
				w.startAgent()
				pass(30 * time.Second)
				reads := count.get("before read")
				settle(3 * time.Hour)
				if more := count.get("before read"); more > 4*max(reads, 600) || count.get("before admin 0x84") > 4 {
					w.t.Errorf("%d reads at first, and %d in three hours with %d erases", reads, more, count.get("before admin 0x84"))
				}
				w.check(os.RemoveAll(filepath.Join(w.folder, "S1@"+slotOne)))
				pass(65 * time.Minute) // wait out the retry delay that follows a failed save
				w.want(reconcile.StateAvailable, 0)
			})
		})
	}
}
