package instances_test

import (
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// createFlavorProfile stores the profile that the flavor of every server names, with one group for each provider.
func (b bay) createFlavorProfile(providers ...testcloud.Provider) {
	var groups []arq.Group
	for _, p := range providers {
		single, err := b.Store.ProfileByName(b.Context(), b.Profile(p.Units().Class))
		b.Must(err)
		groups = append(groups, single.Groups...)
	}
	_, err := b.Store.CreateProfile(b.Context(), store.Profile{Name: "test", Groups: groups})
	b.Must(err)
	b.Pass(5 * time.Minute)
}

func TestSpareReplacesADeadCardOrSet(t *testing.T) {
	t.Parallel()
	cards := listGPUs("1b slot=1", "1c slot=2") + strings.ReplaceAll(listGPUs("2b slot=3", "2c slot=4"), "vfio-pci  0", "vfio-pci  1")
	for kind, keys := range map[string]string{"card": "", "cleaned card": cleanupKey, "set": pairKeys, "cleaned set": pairKeys + cleanupKey} {
		for _, loss := range []string{"restore", "failed evacuation"} {
			t.Run(kind+" after a "+loss, func(t *testing.T) {
				runCards(t, keys, cards, func(b bay) {
					providers := []testcloud.Provider{b.at("1b"), b.at("1c")}
					want := []string{onBus("1b"), onBus("2b")}
					if strings.HasSuffix(kind, "set") {
						providers = []testcloud.Provider{b.host.Set(onBus("1b"))}
						want = []string{onBus("2b"), onBus("2c")}
					}
					b.createFlavorProfile(providers...)
					restore := b.Backup()
					s := b.bootStopped(providers...)
					putBack := b.host.PullCard(onBus("1c"))
					if loss == "restore" {
						restore()
					} else {
						b.Must(s.DeleteARQs())
					}
					b.Pass(3 * time.Minute)

					for range 2 {
						b.mustManage("arq", "restore", s.ID, "--spare", onBus("2b"))
					}
					putBack()
					b.wantRestart(s, want...)
					s.Delete()
					b.Pass(5 * time.Minute)
					b.wantProblem()
				})
			})
		}
	}
}

func TestSpareDisplacesNoHealthyCard(t *testing.T) {
	runCards(t, "", listGPUs("1b slot=1", "1c slot=2"), func(b bay) {
		b.createFlavorProfile(b.at("1b"))
		restore := b.Backup()
		s := b.bootStopped(b.at("1b"))
		s.UndefineGuest()
		restore()
		b.Pass(3 * time.Minute)
		b.wantRestoreError("Placement gives it "+b.at("1b").Name, s, "--spare", onBus("1c"))
		b.mustManage("arq", "restore", s.ID)
		b.wantRestart(s, onBus("1b"))
	})
}

func TestSpareIsNotTakenFromAServerThatWasUnshelvedSinceTheBackup(t *testing.T) {
	t.Parallel()
	for name, bus := range map[string]string{"same card": "1c", "other card": "1d"} {
		t.Run(name, func(t *testing.T) {
			runCards(t, "", listGPUs("1b slot=1", "1c slot=2", "1d slot=3"), func(b bay) {
				b.createFlavorProfile(b.at("1b"))
				other := b.Boot(b.at("1c"))
				restore := b.Backup()
				s := b.bootStopped(b.at("1b"))
				b.Must(other.Allocate(b.at(bus)))
				b.Nova.Update(other.ID, func(n *testcloud.NovaServer) {
					n.Unshelves = []time.Time{time.Now()}
					n.LaunchedAt = time.Now()
				})
				putBack := b.host.PullCard(onBus("1b"))
				restore()
				b.Pass(3 * time.Minute)

				b.wantRestoreError("cannot be a spare", s, "--spare", onBus(bus))
				putBack()
				s.Delete()
				b.mustManage("arq", "restore", other.ID, "--device", onBus(bus))
				b.wantRestart(other, onBus(bus))
			})
		})
	}
}

func TestSpareIsNotTheVGPUOfAnUnrestoredServer(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		spare := b.host.Provider(secondMdevParent)
		b.createFlavorProfile(spare)
		restore := b.Backup()
		s := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		restorePlacement := b.BackupPlacement()
		other := b.bootStopped(spare)
		free := spare.Device().Deployables[0].Handles[1].UUID
		putBack := b.host.PullCard(testcloud.MdevParent)
		restore()
		restorePlacement()
		b.Pass(3 * time.Minute)

		b.wantRestoreError("cannot be a spare", s, "--spare", free)
		b.mustManage("arq", "restore", other.ID)
		b.mustManage("arq", "restore", s.ID, "--spare", free)
		putBack()
		b.wantRestart(s, secondMdevParent)
		b.wantRestart(other, secondMdevParent)
	})
}
