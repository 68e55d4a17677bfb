package pool

import (
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/internal/erasepolicy"
	"github.com/go-cyborg/cyborg/nvme"
)

func TestArchiveStatusConvertsToCopyStatus(t *testing.T) {
	t.Parallel()
	for status, want := range map[ArchiveStatus]erasepolicy.CopyStatus{
		ArchiveAbsent: erasepolicy.CopyUnsupported, ArchiveIncluded: erasepolicy.CopyRead,
		ArchiveUnreachable: erasepolicy.CopyUnreachable, ArchiveFailing: erasepolicy.CopyFailing,
	} {
		if got := erasepolicy.CopyStatus(status); got != want {
			t.Errorf("status %d: got %d, want %d", status, got, want)
		}
	}
}

func TestEraseLongerThanTheTimeoutIsRefused(t *testing.T) {
	t.Parallel()
	m := &Manager{cfg: Config{}.withDefaults()}
	for estimate, want := range map[time.Duration]string{
		0: "", 15 * time.Minute: "", 4 * time.Hour: "zero takes about 4h0m0s, and the erase timeout allows 15m0s",
	} {
		if got := m.checkDuration(nvme.Explanation{Steps: []nvme.Step{{Method: nvme.MethodZero, Estimate: estimate}}}); got != want {
			t.Errorf("%s: got %q, want %q", estimate, got, want)
		}
	}
}
