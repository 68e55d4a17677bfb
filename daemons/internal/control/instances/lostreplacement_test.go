package instances_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// completeRecords gives a server the launch time and the device profile that a restoration reads.
func (b bay) completeRecords(s *testcloud.Server) {
	b.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.LaunchedAt = time.Now() })
	profile := store.Profile{Name: "test"}
	for _, q := range s.ARQs() {
		profile.Groups = append(profile.Groups, q.Group)
	}
	_, err := b.Store.CreateProfile(b.Context(), profile)
	b.Must(err)
}

func TestReplacedCardStaysWithItsNextServerAfterARestore(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		keys              string
		restoresPlacement bool
		lacksDefinitions  bool
	}{
		"plain": {}, "cleaned": {keys: cleanupKey},
		"only the definitions know": {restoresPlacement: true},
		"only Placement knows":      {lacksDefinitions: true},
		"only the agent knows":      {keys: cleanupKey, restoresPlacement: true, lacksDefinitions: true},
	} {
		t.Run(name, func(t *testing.T) {
			runCards(t, c.keys, listGPUs("1b slot=1", "1c slot=2"), func(b bay) {
				s := b.bootStopped(b.at("1b"))
				b.completeRecords(s)
				restore := b.Backup()
				restorePlacement := b.BackupPlacement()
				b.mustManage("device", "disable", "cn1", onBus("1b"))
				b.replaceAt(onBus("1b"))
				b.wantRestart(s, onBus("1c"))
				b.mustManage("device", "enable", "cn1", onBus("1b"))
				next := b.bootStopped(b.at("1b"))

				if c.lacksDefinitions {
					s.UndefineGuest()
					next.UndefineGuest()
				}
				restore()
				if c.restoresPlacement {
					restorePlacement()
				}
				b.host.StartAgent()
				b.Pass(3 * time.Minute)
				if got, err := s.Start(); err == nil || !strings.Contains(err.Error(), "gone to another server") {
					b.Errorf("a start attaches %v (%v), want a refusal", got, err)
				}
				if c.restoresPlacement || c.lacksDefinitions {
					b.wantRestoreError("has since gone to instance "+next.ID, s)
					b.mustManage("arq", "restore", s.ID, "--device", onBus("1c"))
					b.mustManage("arq", "restore", next.ID, "--device", onBus("1b"))
				}
				b.Manage("arq", "restore", "--all") // refuses the next server if it comes first
				b.mustManage("arq", "restore", "--all")
				b.wantRestart(s, onBus("1c"))
				b.wantRestart(next, onBus("1b"))
			})
		})
	}
}

func TestRestoreKeepsAReplacementThatASilentAgentCannotConfirm(t *testing.T) {
	runCards(t, "", listGPUs("1b slot=1", "1c slot=2"), func(b bay) {
		s := b.bootStopped(b.at("1b"))
		b.completeRecords(s)
		b.mustManage("device", "disable", "cn1", onBus("1b"))
		restore := b.Backup()
		b.replaceAt(onBus("1b"))
		b.wantRestart(s, onBus("1c"))
		b.host.StopAgent()
		restore()

		if out := b.Manage("arq", "restore", s.ID); out.Code == 0 {
			b.Errorf("arq restore prints %+v, want a refusal", out)
		}
		if out := b.Manage("arq", "restore", s.ID, "--device", onBus("1d")); out.Code == 0 {
			b.Errorf("arq restore with a mistyped device prints %+v, want a refusal", out)
		}
		if used := b.at("1c").Units().Used; used != 1 {
			b.Errorf("the new card has %d allocated units, want 1", used)
		}
		b.mustManage("arq", "restore", s.ID, "--device", onBus("1c"))
		b.host.StartAgent()
		b.Pass(3 * time.Minute)
		b.wantRestart(s, onBus("1c"))
	})
}

func TestReplacementOfADriveSurvivesARestore(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		address           string
		restoresPlacement bool
	}{"spare": {spareBay, false}, "with Placement": {spareBay, true}, "same bay": {failedBay, false}} {
		t.Run(name, func(t *testing.T) {
			runMirror(t, func(b bay, s *testcloud.Server, putBack func()) {
				addresses := slices.Sorted(slices.Values([]string{c.address, healthyBay}))
				newData := bytes.Repeat([]byte("a later posting."), 32)
				b.completeRecords(s)
				b.plugBlankDrive(c.address)
				restore := b.Backup()
				restorePlacement := b.BackupPlacement()
				b.replaceAt(failedBay)
				b.wantRestart(s, addresses...)
				b.Must(b.host.Drives.Write(c.address, newData, 8192))

				restore()
				if c.restoresPlacement {
					restorePlacement()
				}
				b.host.StartAgent()
				b.Pass(3 * time.Minute)
				if c.address == failedBay {
					b.wantRestoreError("repeat the command", s)
					b.Pass(3 * time.Minute)
					b.mustManage("arq", "restore", s.ID, "--device", failedBay+","+healthyBay)
				} else {
					b.mustManage("arq", "restore", "--all")
					putBack()
				}
				b.wantRestart(s, addresses...)
				b.Pass(15 * time.Minute)
				if !b.host.Drives.Holds(c.address, newData) {
					b.Error("the new drive has lost its data")
				}
				if c.address != failedBay && !b.host.Drives.Holds(failedBay, mirroredData()) {
					b.Error("the old drive was erased while its server exists")
				}
			})
		})
	}
}
