package instances_test

import (
	"errors"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/client"
	"github.com/go-cyborg/cyborg/daemons/internal/test/scene"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

const alreadyBound = "already has accelerator requests"

// attempt simulates Nova's scheduler and conductor.
func attempt(c *testcloud.Cloud, s *testcloud.Server, status, task string, p testcloud.Provider) error {
	c.Pass(2 * time.Second)
	scene.SetState(c, s, status, task)

	if task == "unshelving" {
		c.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.Unshelves = append(n.Unshelves, time.Now()) })
	}

	c.Must(s.Allocate(p))
	return s.Bind(p)
}

func TestBindAfterRefusedClaimReleasesFirstHost(t *testing.T) {
	testcloud.Run(t, testcloud.Options{Config: "[conductor]\nrelease_orphaned_arqs = false\n"}, func(c *testcloud.Cloud) {
		first, second := c.AddHost("cn1", testcloud.StandardHardware()), c.AddHost("cn2", testcloud.StandardHardware())
		for _, address := range []string{testcloud.GPU, testcloud.MdevParent, testcloud.Drive} {
			s := c.NewServer()
			c.Must(attempt(c, s, "BUILD", "scheduling", first.Provider(address)))
			c.Must(attempt(c, s, "BUILD", "scheduling", second.Provider(address)))
			scene.WantBoundTo(c, s, second.Provider(address))

			s.RunOn(second)
			c.Pass(3 * time.Minute)
			if units := first.Provider(address).Units(); units.Free() != units.Total {
				c.Errorf("%s on the first host has %+v, want it free", address, units)
			}
		}
	})
}

func TestRepeatedUnshelveHoldsOneDevice(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		h, s := c.AddHost("cn1", testcloud.StandardHardware()), c.NewServer()
		for _, address := range []string{testcloud.GPU, testcloud.GPU, testcloud.VirtualFunction1, testcloud.GPU} {
			c.Must(attempt(c, s, "SHELVED_OFFLOADED", "unshelving", h.Provider(address)))
			scene.WantBoundTo(c, s, h.Provider(address))
		}
		s.RunOn(h)
	})
}

func TestBindWithoutEvidenceKeepsEarlierARQs(t *testing.T) {
	testcloud.Run(t, testcloud.Options{Conductor: testcloud.ProcessOptions{Manual: []string{"check-instances"}}}, func(c *testcloud.Cloud) {
		h := c.AddHost("cn1", testcloud.StandardHardware())
		own, other := h.Provider(testcloud.GPU), h.Provider(testcloud.VirtualFunction1)
		s := c.Boot(own)

		for name, spoil := range map[string]func(){
			"on a host":         func() { s.RunOn(h) },
			"before its claim":  func() { scene.SetState(c, s, "BUILD", "") },
			"status unknown":    func() { scene.SetState(c, s, "UNKNOWN", "scheduling") },
			"hidden host":       func() { c.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.HidesHost = true }) },
			"not found":         func() { c.Nova.Forget(s.ID) },
			"still allocated":   func() { c.Must(s.Allocate(own, other)) },
			"Nova is down":      func() { c.NovaAPI.SetFault(testcloud.Always(testcloud.Hang)) },
			"Placement is down": func() { c.PlacementAPI.SetFault(testcloud.OnPath("/allocations", http.StatusInternalServerError)) },
		} {
			c.NovaAPI.SetFault(nil)
			c.PlacementAPI.SetFault(nil)
			c.Nova.Forget(s.ID)
			scene.SetState(c, s, "BUILD", "scheduling")
			c.Must(s.Allocate(other))
			spoil()
			if err := s.Bind(other); err == nil || !strings.Contains(err.Error(), alreadyBound) {
				c.Errorf("%s: the bind gives %v", name, err)
			}
			scene.WantBoundTo(c, s, own)
		}

		c.Nova.Forget(s.ID)
		s.RunOn(h)
		c.Must(s.Allocate(own))
	})
}

func TestConcurrentBindsDoNotReleaseEachOther(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		p := c.AddHost("cn1", testcloud.StandardHardware()).Provider(testcloud.MdevParent)
		for status, task := range map[string]string{"BUILD": "scheduling", "SHELVED_OFFLOADED": "unshelving"} {
			s := c.NewServer()
			c.Must(attempt(c, s, status, task, p))
			first := s.ARQs()[0]
			c.Pass(5 * time.Second)
			scene.SetState(c, s, status, task) // any change of the server, such as a new name

			var binds sync.WaitGroup
			for range 3 {
				binds.Go(func() {
					if err := s.Bind(p); err == nil || !strings.Contains(err.Error(), alreadyBound) {
						c.Errorf("%s: another bind of the same attempt gives %v", task, err)
					}
				})
			}

			binds.Wait()
			err := c.Client.Bind(c.Context(), client.Binding{ARQ: first.UUID, Hostname: "cn1", ProviderUUID: p.UUID, InstanceUUID: s.ID})
			if arqs := s.ARQs(); err == nil || len(arqs) != 1 || arqs[0].UUID != first.UUID {
				c.Errorf("%s: the repeated bind gives %v and leaves %+v", task, err, arqs)
			}

			s.RunOn(p.Host)
		}
	})
}

func TestSweepAndCommandsAgreeAboutServersWithoutAllocation(t *testing.T) {
	for _, test := range []struct{ status, task, host, remedy string }{
		{"ERROR", "", "", "arq release"},
		{"SHELVED_OFFLOADED", "", "", "arq release"},
		{"SHELVED_OFFLOADED", "unshelving", "", "wait"},
		{"BUILD", "", "", "wait"},
		{"UNKNOWN", "", "", "cyborg-status"},
		{"ERROR", "", "cn1", "arq restore"},
	} {
		t.Run(test.status+test.task+test.host, func(t *testing.T) {
			testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
				p := c.AddHost("cn1", testcloud.Drives(testcloud.Drive)).Provider(testcloud.Drive)
				s := c.Boot(p)
				c.Must(p.Host.Drives.Write(p.Address, scene.Secret(), 8192))

				c.Nova.Update(s.ID, func(n *testcloud.NovaServer) {
					n.Status, n.Task, n.Host, n.Node = test.status, test.task, test.host, test.host
				})

				c.Must(s.Allocate())
				isAbandoned := test.remedy == "arq release"
				if out := c.Manage("arq", "list", "--orphaned"); !strings.Contains(out.Stdout, test.remedy) {
					c.Errorf("arq list: %+v, want the remedy %q", out, test.remedy)
				}
				if out := c.Manage("arq", "release", "--dry-run", s.ARQs()[0].UUID); (out.Code == 0) != isAbandoned || !isAbandoned && !strings.Contains(out.Stderr, test.remedy) {
					c.Errorf("arq release: %+v", out)
				}

				out := c.Manage("arq", "restore", "--dry-run", s.ID)
				if (out.Code == 0) != (test.remedy == "arq restore") || strings.Contains(out.Stderr, "arq release") != isAbandoned {
					c.Errorf("arq restore: %+v", out)
				}

				c.Pass(5 * time.Minute)
				if isReleased, isErased := len(s.ARQs()) == 0, !p.Host.Drives.Holds(p.Address, scene.Secret()); isReleased != isAbandoned || isErased != isAbandoned {
					c.Errorf("released: %t, erased: %t, want %t", isReleased, isErased, isAbandoned)
				}

				s.Delete()
			})
		})
	}
}

func TestBindWithoutFreeHandleChecksHoldersAtOnce(t *testing.T) {
	for name, config := range map[string]string{"release on": "", "release off": "[conductor]\nrelease_orphaned_arqs = false\n"} {
		t.Run(name, func(t *testing.T) {
			testcloud.Run(t, testcloud.Options{Config: config, Conductor: testcloud.ProcessOptions{Periodic: []string{"renew-leases"}}}, func(c *testcloud.Cloud) {
				h := c.AddHost("cn1", testcloud.StandardHardware())
				for _, p := range []testcloud.Provider{h.Provider(testcloud.GPU), h.Provider(testcloud.MdevParent)} {
					var holders []*testcloud.Server
					requests := c.NovaAPI.Requests()

					for range p.Units().Total {
						holders = append(holders, c.Boot(p))
					}

					if n := c.NovaAPI.Requests() - requests; n != len(holders) {
						c.Errorf("%d ordinary binds sent %d requests to Nova, want only their events", len(holders), n)
					}

					gone, next := holders[len(holders)-1], c.NewServer()
					c.Must(errors.Join(gone.Allocate(), next.Allocate(p)))
					if next.Bind(p) == nil {
						c.Fatal("the bind took the handle of a server that is on its host")
					}

					c.Must(next.DeleteARQs())
					c.Nova.MarkDeleted(gone.ID)
					if err := next.Bind(p); (err == nil) != (config == "") {
						c.Errorf("the bind after the holder's deletion gives %v", err)
					}

					for _, s := range append(holders, next) {
						s.Delete()
					}
				}
			})
		})
	}
}

func TestParallelRecreationsAllFindAHandle(t *testing.T) {
	testcloud.Run(t, testcloud.Options{Conductor: testcloud.ProcessOptions{Manual: []string{"check-instances"}}}, func(c *testcloud.Cloud) {
		p := c.AddHost("cn1", testcloud.StandardHardware()).Provider(testcloud.MdevParent)
		var next []*testcloud.Server
		for _, gone := range []*testcloud.Server{c.Boot(p), c.Boot(p), c.Boot(p), c.Boot(p)} {
			s := c.NewServer()
			c.Nova.MarkDeleted(gone.ID)
			c.Must(errors.Join(gone.Allocate(), s.Allocate(p)))
			s.RunOn(p.Host)
			next = append(next, s)
		}

		c.NovaAPI.SetFault(func(*http.Request) int {
			time.Sleep(100 * time.Millisecond)
			return 0
		})

		var binds sync.WaitGroup
		for _, s := range next {
			binds.Go(func() {
				if err := s.Bind(p); err != nil {
					c.Error(err)
				}
			})
		}

		binds.Wait()
	})
}

func TestReleaseWithoutNovaNeverAdvisesDeletingAnAllocation(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		s := c.Boot(c.AddHost("cn1", testcloud.StandardHardware()).Provider(testcloud.GPU))
		text, err := os.ReadFile(c.ConfigFile)
		c.Must(err)

		withoutNova, _, _ := strings.Cut(string(text), "[nova]")
		c.Must(os.WriteFile(c.ConfigFile, []byte(withoutNova), 0o600))
		if out := c.Manage("arq", "release", s.ARQs()[0].UUID); out.Code != 1 || !strings.Contains(out.Stderr, "remedy: configure [nova]") {
			c.Errorf("arq release: %+v", out)
		}
	})
}

// While a cell is down, every listing and every lookup of its servers hangs.
func TestDeadCellDoesNotStopOtherReleasesAndErases(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		h := c.AddHost("cn1", testcloud.StandardHardware())
		drive, dead := h.Provider(testcloud.Drive), "detail"
		var unreachable []*testcloud.Server
		for range 4 {
			s := c.Boot(h.Provider(testcloud.MdevParent))
			unreachable, dead = append(unreachable, s), dead+s.ID
		}

		s := c.Boot(drive)
		c.Must(h.Drives.Write(drive.Address, scene.Secret(), 8192))

		c.NovaAPI.SetFault(func(r *http.Request) int {
			if path := strings.Split(r.URL.Path, "/"); len(path) > 3 && strings.Contains(dead, path[3]) {
				return testcloud.Hang
			}
			return 0
		})

		for _, other := range unreachable {
			c.Must(other.Allocate())
		}

		c.Pass(2 * time.Minute)
		scene.SetState(c, s, "BUILD", "") // such a delete records no action
		c.Nova.MarkDeleted(s.ID)
		c.Must(s.Allocate())
		c.Pass(6 * time.Minute)
		if len(s.ARQs()) > 0 || h.Drives.Holds(drive.Address, scene.Secret()) {
			c.Errorf("the deleted server has %d ARQs, and its drive is %s", len(s.ARQs()), drive.Device().State)
		}

		for _, other := range unreachable {
			scene.WantBoundTo(c, other, h.Provider(testcloud.MdevParent))
			other.Delete()
		}
	})
}

func TestDeleteWithUnknownARQDeletesTheOthers(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		s := c.Boot(c.AddHost("cn1", testcloud.StandardHardware()).Provider(testcloud.GPU))
		refusal, _ := errors.AsType[*client.Error](c.Client.DeleteARQs(c.Context(), uuid.NewString(), s.ARQs()[0].UUID))
		if refusal == nil || refusal.Status != http.StatusNotFound || len(s.ARQs()) > 0 {
			c.Errorf("the delete gives %v and leaves %d ARQs, want 404 and none", refusal, len(s.ARQs()))
		}
		s.Delete()
	})
}
