package instances_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cmd/manage"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
)

const failedBay, healthyBay, spareBay, returnBay = "0000:01:00.0", "0000:02:00.0", "0000:03:00.0", "0000:04:00.0"

func mirroredData() []byte { return bytes.Repeat([]byte("tenant's ledger."), 32) }

// bootStopped returns a stopped server that has a libvirt definition.
func (b bay) bootStopped(providers ...testcloud.Provider) *testcloud.Server {
	b.Pass(5 * time.Minute)
	s := b.Boot(providers...)
	s.DefineGuest(b.host)
	b.Pass(2 * time.Minute)
	b.setStatus(s, "SHUTOFF", "")
	return s
}

func (b bay) setStatus(s *testcloud.Server, status, task string) {
	b.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.Status, n.Task = status, task })
}

func (b bay) replaceAt(address string, flags ...string) {
	b.Helper()
	if out := b.Manage(append([]string{"device", "replace", "cn1", address}, flags...)...); out.Code != 0 {
		b.Fatalf("device replace: %+v, want success; problems: %s", out, b.listProblems())
	}
}

func (b bay) wantReplaceError(text, address string, flags ...string) {
	b.Helper()
	if out := b.Manage(append([]string{"device", "replace", "cn1", address}, flags...)...); out.Code != 1 || !strings.Contains(out.Stderr, text) {
		b.Errorf("device replace: %+v, want a failure with %q", out, text)
	}
}

// wantRestart starts a server, and checks that a restoration agrees with its devices.
func (b bay) wantRestart(s *testcloud.Server, addresses ...string) {
	b.Helper()
	b.wantStart(s, addresses...)
	s.DefineGuest(b.host)
	b.Pass(5 * time.Minute)
	if out := b.Manage("arq", "restore", s.ID); out.Code != 0 || strings.Contains(out.Stdout, "repair") {
		b.Errorf("arq restore: %+v, want nothing to repair", out)
	}
	b.wantStart(s, addresses...)
}

// runMirror runs a test with a stopped server that has lost one of its two drives.
func runMirror(t *testing.T, test func(b bay, s *testcloud.Server, putBack func())) {
	testcloud.Simulate(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		b := bay{c, c.AddHost("cn1", testcloud.Drives(failedBay, healthyBay))}
		s := b.bootStopped(b.host.Provider(healthyBay), b.host.Provider(failedBay))
		b.Must(b.host.Drives.Write(failedBay, mirroredData(), 8192))
		b.Must(b.host.Drives.Write(healthyBay, mirroredData(), 8192))
		putBack := b.host.PullDrive(failedBay)
		b.Pass(3 * time.Minute)
		test(b, s, putBack)
		if len(s.ARQs()) > 0 && !b.host.Drives.Holds(healthyBay, mirroredData()) {
			b.Error("the healthy drive has lost its data")
		}
	})
}

func (b bay) plugBlankDrive(address string) {
	b.Must(b.host.Drives.Plug(address, nvmesim.Config{Serial: "NEW", SanitizeBlock: true, Steps: 3}))
	b.Pass(5 * time.Minute)
}

func TestReplaceKeepsANewDriveInTheSameBayForTheServer(t *testing.T) {
	t.Parallel()
	runMirror(t, func(b bay, s *testcloud.Server, _ func()) {
		old := b.host.Provider(failedBay).Device().UUID
		b.plugBlankDrive(failedBay)
		b.replaceAt(failedBay, "--dry-run")
		b.Pass(3 * time.Minute)
		if got := b.host.Provider(failedBay).Device().UUID; got != old {
			b.Errorf("after a dry run the bay has device %s, want %s", got, old)
		}
		b.wantReplaceError("repeat the command", failedBay, "--wait", "0")
		for range 60 {
			b.Pass(10 * time.Second)
			b.wantFree()
		}
		b.wantRefusal(s)
		b.replaceAt(failedBay)
		b.replaceAt(failedBay)
		b.mustManage("device", "replace", old)
		b.Pass(3 * time.Minute)
		b.wantProblem()
		b.wantRestart(s, failedBay, healthyBay)
	})
}

func TestReplaceInTheSameSlotIsAuditedWithItsReason(t *testing.T) {
	t.Parallel()
	runMirror(t, func(b bay, s *testcloud.Server, _ func()) {
		b.plugBlankDrive(failedBay)
		b.mustManage("device", "replace", "cn1", failedBay, "--reason", "ticket-4711")
		b.wantRestart(s, failedBay, healthyBay)
		b.wantProblem()
		if log := b.Manage("audit-log").Stdout; !strings.Contains(log, "in place of "+failedBay+": ticket-4711") {
			b.Errorf("audit log: %s, want the replacement with its reason", log)
		}
	})
}

func TestReplaceEndsItsPromiseWithTheServer(t *testing.T) {
	t.Parallel()
	runMirror(t, func(b bay, s *testcloud.Server, _ func()) {
		old := b.host.Provider(failedBay).Device().UUID
		b.plugBlankDrive(failedBay)
		b.wantReplaceError("repeat the command", failedBay, "--wait", "0")
		b.Pass(5 * time.Minute)
		s.Delete()
		b.Pass(5 * time.Minute)
		b.wantFree("01", "02")
		b.mustManage("device", "retire", old)
	})
}

func TestReplaceKeepsTheDataOfADriveThatReturns(t *testing.T) {
	t.Parallel()
	replacements := map[string]func(bay, *testcloud.Server){
		"stored": func(b bay, _ *testcloud.Server) {
			b.plugBlankDrive(spareBay)
			b.replaceAt(failedBay)
		},
		"long absent": func(b bay, _ *testcloud.Server) {
			b.plugBlankDrive(spareBay)
			b.replaceAt(failedBay)
			b.Pass(70 * time.Minute) // the erase of a missing drive would fail after an hour
		},
		"retired": func(b bay, _ *testcloud.Server) {
			b.plugBlankDrive(spareBay)
			b.replaceAt(failedBay)
			b.mustManage("device", "retire", "cn1", failedBay)
		},
	}
	if testing.Short() {
		delete(replacements, "long absent")
	}
	consents := map[string]func(bay, *testcloud.Server){
		"deletion": func(_ bay, s *testcloud.Server) { s.Delete() },
		"discard": func(b bay, _ *testcloud.Server) {
			b.mustManage("device", "clean", "cn1", failedBay, "--discard-data", "--reason", "test")
		},
	}
	for state, replace := range replacements {
		for name, consent := range consents {
			t.Run(state+"/"+name, func(t *testing.T) {
				runMirror(t, func(b bay, s *testcloud.Server, putBack func()) {
					replace(b, s)
					b.wantRestart(s, healthyBay, spareBay)
					putBack()
					b.Pass(15 * time.Minute)
					b.wantFree()
					if !b.host.Drives.Holds(failedBay, mirroredData()) {
						b.Fatal("the old drive was erased while its server exists")
					}
					consent(b, s)
					b.Pass(10 * time.Minute)
					if b.host.Drives.Holds(failedBay, mirroredData()) {
						b.Errorf("the old drive was not erased: %s", b.Manage("nvme", "list").Stdout)
					}
				})
			})
		}
	}
}

func TestReplaceWithholdsAnOldDriveThatHasMadeWay(t *testing.T) {
	t.Parallel()
	runMirror(t, func(b bay, s *testcloud.Server, putBack func()) {
		serial := store.SerialOf(b.host.Provider(failedBay).Device().VendorBoardInfo)
		b.plugBlankDrive(failedBay)
		b.replaceAt(failedBay)
		b.Must(b.host.Drives.Move(map[string]string{failedBay: spareBay}))
		b.Pass(3 * time.Minute)
		b.wantRestart(s, healthyBay, spareBay)
		putBack()
		b.Pass(10 * time.Minute)
		b.wantFree()
		if !b.host.Drives.Holds(failedBay, mirroredData()) {
			b.Error("the old drive was erased while its server exists")
		}
		shown := b.Manage("host", "show", "cn1").Stdout
		for _, want := range []string{"waiting for instance " + s.ID, "--discard-data"} {
			if !strings.Contains(shown, want) {
				b.Errorf("host show: %s, want %q", shown, want)
			}
		}
		b.host.AdoptDrive(failedBay, serial)
		b.Pass(15 * time.Minute)
		b.wantFree()
		if !b.host.Drives.Holds(failedBay, mirroredData()) {
			b.Error("the adoption has erased the old drive while its server exists")
		}
		s.Delete()
		b.Pass(10 * time.Minute)
		b.wantFree("01", "02", "03")
	})
}

func TestReplaceRefusalsLeaveTheServerItsDrive(t *testing.T) {
	t.Parallel()
	runMirror(t, func(b bay, s *testcloud.Server, putBack func()) {
		b.wantReplaceError("no free device", failedBay)
		b.plugBlankDrive(spareBay)
		b.wantReplaceError("no failure", healthyBay)
		b.wantReplaceError("no free device", failedBay, "--with", returnBay)
		b.setStatus(s, "ACTIVE", "")
		b.wantReplaceError("server stop", failedBay)
		b.setStatus(s, "SHUTOFF", "powering-on")
		b.wantReplaceError("powering-on", failedBay)
		b.setStatus(s, "ERROR", "rebooting_hard")
		b.wantReplaceError("rebooting_hard", failedBay)
		b.setStatus(s, "ERROR", "")
		b.NovaAPI.SetFault(testcloud.Always(http.StatusInternalServerError))
		b.wantReplaceError("500", failedBay)
		b.NovaAPI.SetFault(nil)
		building := b.NewServer()
		b.Must(building.Allocate(b.host.Provider(spareBay)))
		b.wantReplaceError("not free", failedBay)
		b.Must(building.Allocate())
		b.replaceAt(failedBay, "--dry-run")

		putBack()
		b.Pass(3 * time.Minute)
		b.wantRestart(s, failedBay, healthyBay)
		if !b.host.Drives.Holds(failedBay, mirroredData()) {
			b.Error("the drive has returned without its data")
		}
	})
}

// crashingTool lets a command make a number of writes, and fails everything afterwards.
type crashingTool struct {
	http.RoundTripper
	writesLeft atomic.Int32
}

var errCrashed = errors.New("the command has crashed")

func (c *crashingTool) RoundTrip(r *http.Request) (*http.Response, error) {
	if c.writesLeft.Load() <= 0 {
		return nil, errCrashed
	}
	if r.Method != http.MethodGet {
		c.writesLeft.Add(-1)
	}
	return c.RoundTripper.RoundTrip(r)
}

func (c *crashingTool) failDatabase(at store.Point) error {
	if c.writesLeft.Load() <= 0 {
		return errCrashed
	}
	if at.Stage == store.StageCommitted && at.Op == "ReplaceDevice" {
		c.writesLeft.Add(-1)
	}
	return nil
}

func (b bay) crashReplace(writes int32) (hasCrashed bool) {
	tool := b.Tool()
	crash := &crashingTool{RoundTripper: tool.Transport}
	crash.writesLeft.Store(writes)
	tool.Transport = crash
	tool.DatabaseFault = crash.failDatabase
	b.replaceWithTool(tool)
	return crash.writesLeft.Load() <= 0
}

func (b bay) replaceWithTool(tool manage.Tool) string {
	var output bytes.Buffer
	tool.Main(b.Context(), service.Invocation{
		Args: []string{"--config-file", b.ConfigFile, "device", "replace", "cn1", failedBay}, Hostname: "operator", Stdout: &output, Stderr: &output,
	})
	return output.String()
}

func TestReplaceCanBeRepeatedAfterACrash(t *testing.T) {
	t.Parallel()
	addresses := []string{spareBay}
	if !testing.Short() {
		addresses = append(addresses, failedBay)
	}
	for _, address := range addresses {
		for writes, hasCrashed := int32(1), true; hasCrashed; writes++ {
			hasCrashed = false
			t.Run(fmt.Sprintf("%s/%d writes", address, writes), func(t *testing.T) {
				runMirror(t, func(b bay, s *testcloud.Server, _ func()) {
					old := b.host.Provider(failedBay).Device().UUID
					b.plugBlankDrive(address)
					hasCrashed = b.crashReplace(writes)
					b.Pass(12 * time.Minute)
					b.replaceAt(failedBay)
					b.wantRestart(s, slices.Sorted(slices.Values([]string{address, healthyBay}))...)
					b.wantFree()
					b.mustManage("device", "retire", old)
					b.Pass(3 * time.Minute)
					b.wantProblem()
				})
			})
		}
	}
}

func TestReplaceThatWasInterruptedCanBeUndone(t *testing.T) {
	t.Parallel()
	runMirror(t, func(b bay, s *testcloud.Server, putBack func()) {
		b.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.LaunchedAt = time.Now() })
		b.plugBlankDrive(spareBay)
		for writes := int32(1); b.host.Provider(spareBay).Units().Used == 0; writes++ {
			if !b.crashReplace(writes) {
				b.Fatal("the command has ended, want a crash after the allocation has moved")
			}
		}
		putBack()
		b.Pass(3 * time.Minute)
		b.mustManage("arq", "restore", s.ID)
		b.wantRestart(s, failedBay, healthyBay)
		b.wantFree("03")
	})
}

func TestReplaceKeepsTheAllocationOfAServerThatHasJustStarted(t *testing.T) {
	t.Parallel()
	runMirror(t, func(b bay, s *testcloud.Server, _ func()) {
		b.plugBlankDrive(spareBay)
		tool := b.Tool()
		tool.DatabaseFault = func(at store.Point) error {
			if at.Op == "ReplaceDevice" { // first in the rehearsal
				b.setStatus(s, "SHUTOFF", "powering-on")
			}
			return nil
		}
		if output := b.replaceWithTool(tool); !strings.Contains(output, "powering-on") {
			b.Errorf("device replace: %s, want a refusal that names the task", output)
		}
		b.wantFree("03")
	})
}
