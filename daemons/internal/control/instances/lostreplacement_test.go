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

// replaceWorkingDevice leaves the old device enabled.
func (b bay) replaceWorkingDevice(old, spare string) {
	b.Helper()
	b.mustManage("device", "disable", "cn1", old)
	b.replaceAt(old, "--with", spare)
	b.mustManage("device", "enable", "cn1", old)
}

// runWithTwoLostReplacements runs a test with a server that has no definition, and has gone from the cards 1b and 1c to 2b and 2c.
func runWithTwoLostReplacements(t *testing.T, test func(bay, *testcloud.Server)) {
	runCards(t, "", listGPUs("1b slot=1", "1c slot=2", "2b slot=3", "2c slot=4"), func(b bay) {
		s := b.bootStopped(b.at("1b"), b.at("1c"))
		s.UndefineGuest()
		b.completeRecords(s)
		restore := b.Backup()
		b.replaceWorkingDevice(onBus("1b"), onBus("2b"))
		b.replaceWorkingDevice(onBus("1c"), onBus("2c"))
		restore()
		b.Pass(3 * time.Minute)
		test(b, s)
	})
}

func TestRestoreKeepsTheReplacementThatIsNotNamed(t *testing.T) {
	runWithTwoLostReplacements(t, func(b bay, s *testcloud.Server) {
		b.wantRestoreError("Placement gives it", s)
		b.wantRestoreError("Placement gives it "+b.at("2c").Name, s, "--device", onBus("2b")+","+onBus("1c"))
		b.mustManage("arq", "restore", s.ID, "--device", onBus("2b"))
		b.wantRestart(s, onBus("2b"), onBus("2c"))
	})
}

func TestRestoreOmitsACardAfterItsAllocationIsRemoved(t *testing.T) {
	runWithTwoLostReplacements(t, func(b bay, s *testcloud.Server) {
		named := onBus("2b") + "," + onBus("1c")
		b.wantRestoreError("allocation unset --provider "+b.at("2c").UUID+" "+s.ID, s, "--device", named)
		b.Must(s.Allocate(b.at("2b")))
		b.mustManage("arq", "restore", s.ID, "--device", named)
		b.wantRestart(s, onBus("1c"), onBus("2b"))
	})
}

func TestMistypedDeviceUndoesNoReplacement(t *testing.T) {
	t.Parallel()
	for _, oldCard := range []string{"removed", "taken"} {
		t.Run(oldCard, func(t *testing.T) {
			runCards(t, "", listGPUs("1b slot=1", "1c slot=2", "1d slot=3"), func(b bay) {
				s := b.bootStopped(b.at("1b"))
				s.UndefineGuest()
				b.completeRecords(s)
				restore := b.Backup()
				b.replaceWorkingDevice(onBus("1b"), onBus("1c"))
				restore()
				next := b.NewServer()
				if oldCard == "taken" {
					b.Must(next.Allocate(b.at("1b")))
				} else {
					b.Must(s.DeleteARQs())
					b.host.PullCard(onBus("1b"))
					b.Pass(3 * time.Minute)
					b.mustManage("device", "retire", "cn1", onBus("1b"))
				}
				b.Pass(3 * time.Minute)

				b.wantRestoreError("Placement gives it "+b.at("1c").Name, s, "--device", onBus("1d"))
				b.mustManage("arq", "restore", s.ID, "--device", onBus("1c"))
				b.Must(next.Allocate())
				b.wantRestart(s, onBus("1c"))
			})
		})
	}
}

func TestRestoreKeepsAReplacementByASecondVGPUOfOneCard(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s := b.bootStopped(b.host.Provider(testcloud.MdevParent), b.host.Provider(secondMdevParent))
		b.completeRecords(s)
		restore := b.Backup()
		b.replaceWorkingDevice(testcloud.MdevParent, secondMdevParent)
		b.wantRestart(s, secondMdevParent, secondMdevParent)
		next := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		restore()
		b.Pass(3 * time.Minute)

		if got, err := s.Start(); err == nil {
			b.Errorf("a start attaches %v, want a refusal", got)
		}
		b.mustManage("arq", "restore", s.ID)
		next.Delete()
		b.wantRestart(s, secondMdevParent, secondMdevParent)
	})
}

func TestRestoreNoticesAReplacedVGPUWithoutPlacementsEvidence(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		oldMdev := s.ARQs()[0].Handle.UUID
		b.completeRecords(s)
		restore := b.Backup()
		restorePlacement := b.BackupPlacement()
		b.replaceWorkingDevice(testcloud.MdevParent, secondMdevParent)
		b.wantRestart(s, secondMdevParent)
		mdev := s.ARQs()[0].Handle.UUID
		next := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		next.DefineGuestWith(b.host, oldMdev) // a bind takes any free handle
		restore()
		restorePlacement()
		b.Pass(3 * time.Minute)

		b.wantRestoreError("has since gone to instance "+next.ID, s)
		b.mustManage("arq", "restore", s.ID, "--device", mdev)
		b.mustManage("arq", "restore", "--all")
		b.wantRestart(s, secondMdevParent)
		b.wantRestart(next, testcloud.MdevParent)
	})
}

func TestReplacementWithoutAnyEvidenceCanBeRepeated(t *testing.T) {
	runCards(t, "", listGPUs("1b slot=1", "1c slot=2"), func(b bay) {
		s := b.bootStopped(b.at("1b"))
		s.UndefineGuest()
		b.completeRecords(s)
		restore := b.Backup()
		restorePlacement := b.BackupPlacement()
		b.replaceWorkingDevice(onBus("1b"), onBus("1c"))
		next := b.Boot(b.at("1b"))
		restore()
		restorePlacement()
		b.Pass(3 * time.Minute)

		b.replaceWorkingDevice(onBus("1b"), onBus("1c"))
		b.mustManage("arq", "restore", next.ID, "--device", onBus("1b"))
		b.wantRestart(s, onBus("1c"))
		b.wantRestart(next, onBus("1b"))
	})
}

func TestNewDriveThatARestoreOmitsKeepsItsData(t *testing.T) {
	runBay(t, testcloud.Drives(failedBay, healthyBay, spareBay, returnBay), func(b bay) {
		s := b.bootStopped(b.host.Provider(failedBay), b.host.Provider(healthyBay))
		b.completeRecords(s)
		restore := b.Backup()
		b.replaceWorkingDevice(failedBay, spareBay)
		b.replaceWorkingDevice(healthyBay, returnBay)
		b.wantRestart(s, spareBay, returnBay)
		b.Must(b.host.Drives.Write(returnBay, mirroredData(), 8192))
		s.UndefineGuest()
		restore()
		b.host.StartAgent()
		b.Pass(3 * time.Minute)

		b.mustManage("arq", "restore", s.ID, "--device", spareBay+","+healthyBay)
		b.Pass(15 * time.Minute)
		b.wantFree()
		b.mustManage("arq", "restore", s.ID, "--device", spareBay+","+returnBay)
		b.wantRestart(s, spareBay, returnBay)
		if !b.host.Drives.Holds(returnBay, mirroredData()) {
			b.Error("the omitted drive has lost its data")
		}
	})
}
