package conductor

import (
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

func TestBegunCleanupWaitsOnlyForCardsThatBeganWithIt(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	ended := began.Add(2 * overdueAfter)
	card := store.PendingCleanup{UUID: "card", Host: "cn1", Type: pci.DeviceType, State: reconcile.StateCleaning, Since: &began}
	for name, tt := range map[string]struct {
		host, deviceType string
		began, want      time.Time
	}{
		"same time":    {"cn1", pci.DeviceType, began.Add(time.Second), ended},
		"much later":   {"cn1", pci.DeviceType, began.Add(overdueAfter), time.Time{}},
		"another host": {"cn2", pci.DeviceType, began, time.Time{}},
		"drive":        {"cn1", "NVME", began, time.Time{}},
	} {
		other := store.PendingCleanup{UUID: "other", Host: tt.host, Type: tt.deviceType, State: reconcile.StateCleaning, Since: &tt.began}
		begun := begunCleanups{}.advance([]store.PendingCleanup{card, other}, tt.began)
		begun = begun.advance([]store.PendingCleanup{card}, ended)
		begun = begun.advance([]store.PendingCleanup{card}, ended.Add(time.Minute))
		if got := begun[card.Host][card.UUID].waitedUntil; !got.Equal(tt.want) {
			t.Errorf("%s: the card waited until %s, want %s", name, got, tt.want)
		}
	}
}
