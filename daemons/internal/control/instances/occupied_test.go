package instances_test

import (
	"cmp"
	"slices"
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
		"the server runs on it":       func(b bay, s, _ *testcloud.Server) { b.setRunning(s) },
		"the other server is stopped": func(bay, *testcloud.Server, *testcloud.Server) {},
		"the other server restarts": func(b bay, s, moved *testcloud.Server) {
			b.setRunning(moved)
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

func TestVGPUIsBoundAgainAfterAnUnknownConsumerIsRemoved(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		card := b.host.Provider(testcloud.MdevParent)
		s, _ := b.loseARQOnFullCard()
		unknown := b.NewServer()
		b.Must(unknown.Allocate(card))
		b.Nova.Forget(unknown.ID)

		b.wantRestoreError("allocation unset --provider "+card.UUID+" "+unknown.ID, s)
		b.Must(unknown.Allocate())
		b.mustManage("arq", "restore", s.ID)
		b.wantRestart(s, testcloud.MdevParent)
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

func TestSubstituteVGPUIsInNoRecordOfAnAllocatedServer(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s, others := b.loseARQOnFullCard()
		b.bootStopped(b.host.Provider(testcloud.MdevParent)) // takes the recorded vGPU
		slices.SortFunc(others, func(p, q *testcloud.Server) int { return cmp.Compare(p.ARQs()[0].Handle.ID, q.ARQs()[0].Handle.ID) })
		neighbor := others[0] // has the store's first choice
		want := neighbor.ARQs()[0].Handle.UUID
		b.Must(neighbor.DeleteARQs())
		others[1].Delete()
		b.Pass(3 * time.Minute)

		b.setStatus(neighbor, "REBUILD", "rebuilding")
		b.mustManage("arq", "restore", s.ID)
		b.setStatus(neighbor, "ERROR", "")
		b.mustManage("arq", "restore", neighbor.ID)
		if got := neighbor.ARQs()[0].Handle.UUID; got != want {
			b.Errorf("the neighbor has vGPU %s, want %s", got, want)
		}
	})
}

func TestNeighborWithoutAClaimDoesNotBlockARestore(t *testing.T) {
	for name, prepare := range map[string]func(b bay, neighbor *testcloud.Server){
		"it is stopped and has lost the same vGPU": func(b bay, neighbor *testcloud.Server) {
			b.Must(neighbor.DeleteARQs())
			b.Must(neighbor.Allocate())
		},
		"only its definition is left": func(b bay, neighbor *testcloud.Server) {
			mdev := neighbor.ARQs()[0].Handle.UUID
			neighbor.Delete()
			neighbor.DefineGuestWith(b.host, mdev)
		},
	} {
		t.Run(name, func(t *testing.T) {
			runBay(t, describeTwoMdevParents(), func(b bay) {
				s, _ := b.loseARQOnFullCard()
				neighbor := b.bootStopped(b.host.Provider(testcloud.MdevParent))
				prepare(b, neighbor)
				b.Pass(3 * time.Minute)

				b.mustManage("arq", "restore", s.ID)
				neighbor.Delete()
				b.wantRestart(s, testcloud.MdevParent)
			})
		})
	}
}

// addNeighborInError returns a powered-on server in ERROR that has lost its ARQ and its allocation.
func (b bay) addNeighborInError() *testcloud.Server {
	neighbor := b.bootStopped(b.host.Provider(testcloud.MdevParent))
	b.setRunning(neighbor)
	b.setStatus(neighbor, "ERROR", "")
	b.Must(neighbor.DeleteARQs())
	b.Must(neighbor.Allocate())
	b.Pass(3 * time.Minute)
	return neighbor
}

func TestRunningServerKeepsItsVGPUAgainstANeighborInError(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s, _ := b.loseARQOnFullCard()
		s.UndefineGuest() // a definition would decide by itself
		neighbor := b.addNeighborInError()
		b.setRunning(s)

		b.mustManage("arq", "restore", s.ID)
		neighbor.Delete()
		b.wantRestart(s, testcloud.MdevParent)
	})
}

func TestNeighborInErrorWithoutARecordKeepsItsVGPUAfterAStop(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s, others := b.loseARQOnFullCard()
		restore := b.backUpWithPlacement()
		neighbor := b.addNeighborInError()
		restore()

		b.wantRestoreError(neighbor.ID, s)
		b.setStatus(neighbor, "SHUTOFF", "")
		b.wantRestoreError("free a unit of the device", s)
		others[0].Delete()
		b.Pass(3 * time.Minute)
		b.mustManage("arq", "restore", s.ID)
		s.DefineGuest(b.host) // as its start does
		b.Pass(3 * time.Minute)
		b.mustManage("arq", "restore", neighbor.ID)
		b.wantDifferentVGPUs(s, neighbor)
	})
}

func TestNeighborInErrorKeepsItsVGPUWhileItIsPoweredOn(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s, _ := b.loseARQOnFullCard()
		neighbor := b.addNeighborInError()

		b.wantRestoreError(neighbor.ID, s)
		b.setRunning(s)
		b.setStatus(s, "ERROR", "")
		b.wantRestoreError(neighbor.ID, s)
		b.setStatus(neighbor, "SHUTOFF", "")
		b.mustManage("arq", "restore", s.ID)
		neighbor.Delete()
		b.wantRestart(s, testcloud.MdevParent)
	})
}

func TestDefinitionOfAnUnknownGuestOccupiesAVGPU(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s, _ := b.loseARQOnFullCard()
		purged := b.Boot(b.host.Provider(testcloud.MdevParent))
		mdev := purged.ARQs()[0].Handle.UUID
		purged.Delete()
		b.Nova.Forget(purged.ID)
		purged.DefineGuestWith(b.host, mdev)
		b.Pass(3 * time.Minute)

		b.wantRestoreError("remove its libvirt definition", s)
		purged.UndefineGuest()
		b.mustManage("arq", "restore", s.ID)
		b.wantRestart(s, testcloud.MdevParent)
	})
}

func TestUnitThatNeedsNoARQDoesNotBlockARestore(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		s, others := b.loseARQOnFullCard()
		others[0].Delete()
		b.Pass(3 * time.Minute)
		direct := b.NewServer()
		b.Must(direct.Allocate(b.host.Provider(testcloud.MdevParent)))
		direct.RunOn(b.host)
		setExtraSpecs(b.Cloud, direct, map[string]string{"resources:VGPU": "1"})

		b.mustManage("arq", "restore", s.ID)
		direct.Delete()
		b.wantRestart(s, testcloud.MdevParent)
	})
}

func TestRebuildDoesNotTrustADefinitionThatAnotherGuestShares(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		card := b.host.Provider(testcloud.MdevParent)
		b.completeRecords(b.bootStopped(card)) // puts the device profile into the backup
		restore := b.Backup()
		s := b.bootStopped(card)
		free := s.ARQs()[0].Handle.UUID
		owner := b.bootStopped(card)
		b.setRunning(owner)
		third := b.bootStopped(card)
		taken := third.ARQs()[0].Handle.UUID
		contested := owner.ARQs()[0].Handle.UUID
		s.DefineGuestWith(b.host, contested)
		restore()
		b.Pass(3 * time.Minute)

		b.wantRestoreError("is also in the definition of server "+owner.ID, s)
		b.setStatus(owner, "ERROR", "") // its guest stays on
		b.wantRestoreError("server "+owner.ID+" on the same host has one of its devices", s, "--device", contested)
		b.setRunning(owner)
		b.wantRestoreError("server "+third.ID+" on the same host has one of its devices", s, "--device", taken)
		const adviceWithoutStop = "give a free attach handle of the card with --device\n"
		b.setRunning(third)
		b.wantRestoreError(adviceWithoutStop, s, "--device", taken)
		b.mustManage("arq", "restore", third.ID)
		b.mustManage("arq", "restore", owner.ID)
		b.wantRestoreError(adviceWithoutStop, s, "--device", contested)
		b.mustManage("arq", "restore", s.ID, "--device", free)
		b.wantDifferentVGPUs(s, owner)
		b.wantRestart(s, testcloud.MdevParent)
	})
}

func TestOperatorCannotTakeTheVGPUOfARunningServerThatHasOnlyARecord(t *testing.T) {
	runBay(t, describeTwoMdevParents(), func(b bay) {
		card := b.host.Provider(testcloud.MdevParent)
		owner := b.bootStopped(card)
		b.completeRecords(owner)
		contested := owner.ARQs()[0].Handle.UUID
		restore := b.Backup()
		s := b.bootStopped(card)
		s.DefineGuestWith(b.host, contested)
		restore()
		b.setRunning(owner)
		b.Must(owner.DeleteARQs())
		b.Pass(3 * time.Minute)

		b.wantRestoreError("or stop that server", s, "--device", contested)
		b.setStatus(owner, "SHUTOFF", "")
		b.mustManage("arq", "restore", s.ID, "--device", contested)
		owner.Delete()
		b.wantRestart(s, testcloud.MdevParent)
	})
}
