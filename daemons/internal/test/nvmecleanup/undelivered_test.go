package nvmecleanup_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

func TestUndeliveredEraseIsRepeatedOnlyOnAnUnchangedDrive(t *testing.T) {
	t.Parallel()
	for _, isWritten := range []bool{false, true} {
		t.Run(fmt.Sprint("written ", isWritten), func(t *testing.T) {
			withDrive(t, nvmesim.Config{}, func(w *world) {
				w.unbind(w.bind())
				for w.device(slotOne).State != reconcile.StateCleaning {
					pass(50 * time.Millisecond)
				}
				w.down.Store(true)
				pass(2 * time.Minute)
				w.agent.end()
				w.down.Store(false)
				w.host.Reboot()
				if isWritten {
					w.check(w.host.Write(slotOne, []byte(unknownData), 0))
				}
				w.startAgent()
				pass(3 * time.Minute)
				if isWritten {
					if !w.host.Holds(slotOne, []byte(unknownData)) {
						w.t.Fatal("data written after the erase was destroyed")
					}
					w.want(reconcile.StateError, 1)
					w.says("nvme adopt")
					w.check(w.drives.Adopt(w.t.Context(), slotOne, "S1"))
					w.check(w.store.RetryCleanup(w.t.Context(), w.device(slotOne).UUID))
					pass(3 * time.Minute)
				}
				w.want(reconcile.StateAvailable, 0)
			})
		})
	}
}
