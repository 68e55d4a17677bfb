package instances_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/fleet/audit"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/reconcile"
)

// wantOutput runs cyborg-manage and checks its exit code and parts of its output.
func wantOutput(c *testcloud.Cloud, command string, code int, parts ...string) {
	c.Helper()
	out := c.Manage(strings.Fields(command)...)
	isMissing := func(part string) bool { return !strings.Contains(out.Stdout+out.Stderr, part) }
	if out.Code != code || slices.ContainsFunc(parts, isMissing) {
		c.Errorf("%s: %+v, want exit code %d and %q", command, out, code, parts)
	}
}

// wantAudit checks the classes of the findings and notes of an audit that asks the hosts.
func wantAudit(c *testcloud.Cloud, want ...audit.Class) {
	c.Helper()
	var report audit.Report
	c.ManageJSON(&report, "audit", "--settle", "0", "--ask-hosts")
	found := slices.Concat(report.Findings, report.Notes)
	if !slices.EqualFunc(found, want, func(f audit.Finding, class audit.Class) bool { return f.Class == class }) {
		c.Errorf("the audit finds %+v, want %v", found, want)
	}
}

// resetDuringSpawn leaves a server as Nova does if it cannot save it after the spawn.
func resetDuringSpawn(c *testcloud.Cloud, s *testcloud.Server, power nova.PowerState) {
	setState(c, s, "ERROR", "")
	c.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.PowerState = power })
	c.Must(s.Allocate())
}

func TestHostlessServerKeepsDevicesWhileItsGuestMayRun(t *testing.T) {
	for name, end := range map[string]func(*testcloud.Cloud, *testcloud.Server){
		"delete": func(c *testcloud.Cloud, s *testcloud.Server) { c.Nova.MarkDeleted(s.ID) },
		"release": func(c *testcloud.Cloud, s *testcloud.Server) {
			for _, q := range s.ARQs() {
				wantOutput(c, "arq release "+q.UUID, 0, "its guest may be running")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
				h := c.AddHost("cn1", testcloud.StandardHardware())
				card, drive := h.Provider(testcloud.GPU), h.Provider(testcloud.Drive)
				s, next := c.Boot(card, drive), c.NewServer()
				c.Must(h.Drives.Write(drive.Address, secret, 8192))
				resetDuringSpawn(c, s, nova.PowerRunning)
				if next.Bind(card) == nil {
					c.Error("a bind took the card of the running guest")
				}
				c.Must(next.DeleteARQs())
				c.Pass(10 * time.Minute)
				if len(s.ARQs()) != 2 || card.Units().Free() > 0 || !h.Drives.Holds(drive.Address, secret) {
					c.Fatalf("the server has %d ARQs, its card %+v, and its drive is %s", len(s.ARQs()), card.Units(), drive.Device().State)
				}
				wantAudit(c, audit.GuestHostless)
				wantOutput(c, "arq list --orphaned", 0, "destroy and undefine its guest")
				wantOutput(c, "arq restore "+s.ID, 1, "its guest may be running")
				if out := c.Manage("host", "list", "--problems"); !strings.Contains(out.Stdout, "withheld") {
					c.Errorf("host list --problems: %+v", out)
				}
				end(c, s)
				c.Pass(5 * time.Minute)
				if card.Units().Free() != 1 || drive.Units().Free() != 1 {
					c.Errorf("card %+v and drive %+v, want both free", card.Units(), drive.Units())
				}
			})
		})
	}
}

func TestHostlessServerWithoutGuestIsReleased(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		card := c.AddHost("cn1", testcloud.StandardHardware()).Provider(testcloud.GPU)
		for _, power := range []nova.PowerState{0, 4} { // a failed build, a failed unshelve
			resetDuringSpawn(c, c.Boot(card), power)
			c.Pass(3 * time.Minute)
			if card.Units().Free() != 1 {
				c.Fatalf("power state %d leaves the card with %+v", power, card.Units())
			}
		}
	})
}

func setExtraSpecs(c *testcloud.Cloud, s *testcloud.Server, specs map[string]string) {
	c.Nova.Update(s.ID, func(n *testcloud.NovaServer) { n.Flavor.ExtraSpecs = specs })
}

func wantEnabled(c *testcloud.Cloud, p testcloud.Provider) {
	c.Helper()
	if p.Device().Status == reconcile.StatusMaintaining {
		c.Errorf("%s was disabled", p.Name)
	}
}

func TestFlavorForNovasVGPUsIsNamedAndDisablesNothing(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		gpu := c.AddHost("cn1", testcloud.StandardHardware()).Provider(testcloud.MdevParent)
		for _, key := range []string{"resources:VGPU", "resources1:VGPU", "resources_GPU:VGPU"} {
			s := c.NewServer()
			c.Must(s.Allocate(gpu))
			s.RunOn(gpu.Host)
			setExtraSpecs(c, s, map[string]string{key: "1"})
			wantAudit(c, audit.FlavorWithoutProfile)
			wantOutput(c, "arq restore "+s.ID, 1, "requests VGPU without a device profile", "trait:OWNER_CYBORG=forbidden")
			wantOutput(c, "arq restore --all", 0, "0 of 0")
			wantEnabled(c, gpu)
			s.Delete()
		}
	})
}

func TestRestoreKeepsUnitsThatTheFlavorRequestsBesideItsProfile(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		h := c.AddHost("cn1", testcloud.StandardHardware())
		card, gpu := h.Provider(testcloud.GPU), h.Provider(testcloud.MdevParent)
		s := c.Boot(card)
		setExtraSpecs(c, s, map[string]string{"accel:device_profile": c.Profile(card.Units().Class), "resources:VGPU": "1"})
		c.Must(errors.Join(s.Allocate(card, gpu), s.DeleteARQs()))
		wantOutput(c, "arq restore "+s.ID, 0, "restored")
		wantBoundTo(c, s, card)
		wantEnabled(c, gpu)
		wantAudit(c, audit.FlavorWithoutProfile)
		s.Delete()
	})
}

func TestGuestOfNovasPassthroughIsANoteAndDisablesNothing(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		card, s := c.AddHost("cn1", testcloud.StandardHardware()).Provider(testcloud.GPU), c.NewServer()
		s.RunOn(card.Host)
		s.DefineGuestWith(card.Host, card.Address)
		for refusal, specs := range map[string]map[string]string{
			"Nova's own PCI passthrough":   {"pci_passthrough:alias": "gpu:1"},
			"more devices than its flavor": nil, // an SR-IOV port
		} {
			setExtraSpecs(c, s, specs)
			c.Pass(time.Minute)
			wantAudit(c, audit.NovaPassthrough)
			wantOutput(c, "arq restore "+s.ID, 1, refusal)
			wantEnabled(c, card)
		}
	})
}
