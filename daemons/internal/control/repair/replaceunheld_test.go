package repair_test

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
)

func TestReplaceOfAFailedCardWithoutAServerSucceedsAndChangesNothing(t *testing.T) {
	t.Parallel()
	card := scene.OnBus("1b")
	disable := func(b scene.Bay) { b.MustManage("device", "disable", "cn1", card) }
	pull := func(b scene.Bay) { b.Host.PullCard(card) }
	failCleanup := func(b scene.Bay) {
		b.Host.Memory.IsToolDown.Store(true)
		b.Boot(b.At("1b")).Delete()
		b.Pass(10 * time.Minute)
	}
	for name, c := range map[string]struct {
		keys   string
		fail   func(scene.Bay)
		isGone bool
	}{
		"disabled":       {"", disable, false},
		"lost":           {"", pull, true},
		"lost member":    {pairKeys, pull, true},
		"failed cleanup": {scene.CleanupKey, failCleanup, false},
	} {
		t.Run(name, func(t *testing.T) {
			scene.RunCards(t, c.keys, scene.ListGPUs("1b slot=1", "1c slot=2"), func(b scene.Bay) {
				c.fail(b)
				b.Pass(3 * time.Minute)
				command := "device replace cn1 " + card
				scene.WantOutput(b.Cloud, command, 0, "no server holds")
				for _, flags := range []string{"", " --dry-run", " --with " + card} {
					scene.WantOutput(b.Cloud, command+flags+" -o json", 0, `"changed": false`, `"replacements": []`)
				}
				wantReplaceError(b, "does not hold the device", card, "--server", uuid.NewString())
				wantReplaceError(b, "no device has that address", card, "--with", scene.OnBus("77"))
				if c.isGone {
					b.MustManage("device", "retire", "cn1", card)
				}
			})
		})
	}
}
