package instances_test

import (
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// In these tests, a server has lost the ARQ of its vGPU, and the database has lost a newer server on the same card.

// loseARQOnFullCard returns a stopped server without an ARQ or an allocation, and the servers that hold the card's other vGPUs.
func (b bay) loseARQOnFullCard() (s *testcloud.Server, others []*testcloud.Server) {
	card := b.host.Provider(testcloud.MdevParent)
	s = b.bootStopped(card)
	b.completeRecords(s)
	for range card.Units().Free() {
		others = append(others, b.Boot(card))
	}
	b.Must(s.DeleteARQs())
	b.Must(s.Allocate())
	b.Pass(3 * time.Minute)
	return s, others
}

func (b bay) wantDifferentVGPUs(first, second *testcloud.Server) {
	b.Helper()
	if mdev := first.ARQs()[0].Handle.UUID; mdev == second.ARQs()[0].Handle.UUID {
		b.Errorf("both servers have vGPU %s", mdev)
	}
}

func TestSubstituteVGPUIsInNoOtherDefinition(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		card := b.host.Provider(testcloud.MdevParent)
		s, others := b.loseARQOnFullCard()
		b.bootStopped(card) // takes the recorded vGPU
		others[0].Delete()
		b.Pass(3 * time.Minute)
		restore := b.backUpWithPlacement()
		newer := b.bootStopped(card)
		restore()

		b.wantRestoreError("restore or hard-reboot instance "+newer.ID, s)
		others[1].Delete()
		b.Pass(3 * time.Minute)
		b.mustManage("arq", "restore", s.ID)
		b.mustManage("arq", "restore", newer.ID)
		b.wantDifferentVGPUs(s, newer)
	})
}

func TestStoppedServerLeavesItsRecordedVGPUToANewerServer(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s, others := b.loseARQOnFullCard()
		restore := b.Backup()
		newer := b.bootStopped(b.host.Provider(testcloud.MdevParent))
		recorded := newer.ARQs()[0].Handle.UUID
		restore()
		others[0].Delete()
		b.Pass(3 * time.Minute)

		b.mustManage("arq", "restore", s.ID)
		b.mustManage("arq", "restore", newer.ID, "--device", recorded)
		b.wantDifferentVGPUs(s, newer)
		b.wantRestart(s, testcloud.MdevParent)
	})
}

func TestVGPUInAnOutdatedDefinitionReturnsToItsServer(t *testing.T) {
	for name, prepare := range map[string]func(b bay, s, moved *testcloud.Server){
		"the server runs on it": func(b bay, s, _ *testcloud.Server) { b.setRunning(s) },
		"the other server restarts": func(b bay, s, moved *testcloud.Server) {
			b.wantRestoreError("restore or hard-reboot instance "+moved.ID, s)
			moved.DefineGuest(b.host)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runBay(t, describeTwoMdevParents(), func(b bay) {
				s, _ := b.loseARQOnFullCard()
				probe := b.Boot(b.host.Provider(testcloud.MdevParent)) // gets the only free vGPU
				recorded := probe.ARQs()[0].Handle.UUID
				probe.Delete()
				moved := b.bootStopped(b.host.Provider(secondMdevParent))
				moved.DefineGuestWith(b.host, recorded)
				b.Pass(3 * time.Minute)

				prepare(b, s, moved)
				b.mustManage("arq", "restore", s.ID)
				b.wantRestart(s, testcloud.MdevParent)
			})
		})
	}
}

func TestVGPUIsNotBoundAgainWhileANewerServerIsUnidentified(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s, others := b.loseARQOnFullCard()
		restore := b.Backup()
		newer := b.Boot(b.host.Provider(testcloud.MdevParent)) // has no definition
		mdev := newer.ARQs()[0].Handle.UUID
		restore()
		others[0].Delete()
		b.Pass(3 * time.Minute)

		b.wantRestoreError("instance "+newer.ID+" has a unit of", s)
		b.mustManage("arq", "restore", newer.ID, "--device", mdev)
		b.mustManage("arq", "restore", s.ID)
		b.wantDifferentVGPUs(s, newer)
	})
}

func TestServersWithRecordsDoNotWaitForEachOther(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		first, servers := b.loseARQOnFullCard()
		for _, s := range servers {
			b.Must(s.DeleteARQs())
		}
		b.Pass(3 * time.Minute)

		b.mustManage("arq", "restore", first.ID)
		for _, s := range servers {
			b.mustManage("arq", "restore", s.ID)
		}
		b.wantDifferentVGPUs(servers[0], servers[1])
	})
}
