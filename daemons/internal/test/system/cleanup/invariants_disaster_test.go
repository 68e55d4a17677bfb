package cleanup_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/fleet/audit"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

// This file simulates backups, wrong control planes and moved drives for the randomized runs of TestInvariants.

type backup struct{ restoreDatabase, restorePlacement func() }

// bindPause keeps binds stopped from a disaster until the agent has sent a report that began after it.
type bindPause struct{ awaitsStart, awaitsEnd atomic.Bool }

func (b *bindPause) begin() {
	b.awaitsStart.Store(true)
	b.awaitsEnd.Store(true)
}

func (b *bindPause) noteStart() { b.awaitsStart.Store(false) }

func (b *bindPause) noteEnd() {
	if !b.awaitsStart.Load() {
		b.awaitsEnd.Store(false)
	}
}

func (b *bindPause) isActive() bool { return b.awaitsEnd.Load() }

func (p *simulation) takeBackup() backup {
	p.Profile(driveClass)
	return backup{p.Backup(), p.BackupPlacement()}
}

// runRandomDisaster simulates one event. The first backup is that of an empty control plane.
func (p *simulation) runRandomDisaster() {
	switch n := p.random.IntN(10); {
	case n < 3:
		p.backups = append(p.backups, p.takeBackup())
	case n < 7:
		p.restoreRandomBackup()
	case n == 7:
		p.visitEmptyControlPlane()
	default:
		p.moveDrive()
	}
}

func (p *simulation) restoreRandomBackup() {
	index := max(p.random.IntN(len(p.backups)), p.random.IntN(len(p.backups)))
	withPlacement := p.oneIn(2)
	p.note("restored backup ", index, ", with Placement: ", withPlacement)
	p.restore(p.backups[index], withPlacement)
	p.Restores++
}

func (p *simulation) restore(b backup, withPlacement bool) {
	p.pause.begin()
	if withPlacement {
		b.restorePlacement()
	}

	b.restoreDatabase()
	p.pause.begin()
	p.hadDisaster = true

	for _, d := range p.drives {
		d.freed = true // as in the backup
	}
}

// visitEmptyControlPlane connects the agent to a cloud that knows neither its drives nor their servers, and then back.
func (p *simulation) visitEmptyControlPlane() {
	actual := p.takeBackup()
	p.NovaAPI.SetFault(testcloud.Always(http.StatusNotFound))
	p.restore(p.backups[0], true)
	time.Sleep(time.Duration(p.random.IntN(300)) * time.Second)
	p.restore(actual, true)
	p.NovaAPI.SetFault(nil)
	p.EmptyControlPlanes++
}

// moveDrive moves a drive to a vacant slot, which another drive may have had.
func (p *simulation) moveDrive() {
	from, to := p.addresses()[p.random.IntN(len(p.drives))], fmt.Sprintf("0000:%02x:00.0", 1+p.random.IntN(4))
	if p.drives[to] != nil {
		return
	}

	p.reboot(func() {
		p.pause.begin()
		p.Must(p.Drives.Move(map[string]string{from: to}))
		p.drives[to], p.drives[from].address = p.drives[from], to
		delete(p.drives, from)
	})

	p.hadDisaster = true
	p.Moves++
}

// stopGuest shuts a guest off. Its server keeps the drive.
func (p *simulation) stopGuest(g *guest) {
	if g.running {
		p.Drives.Leave(g.disk.address)
		g.running = false
		p.Stops++
	}
}

func (p *simulation) checkGuestData() {
	for _, d := range p.drives {
		isFormerUser := func(g *guest) bool { return d.replaced != nil && d.replaced.data != nil && g.ID == d.replaced.ID }
		if slices.ContainsFunc(p.listSurvivors(), isFormerUser) && !p.holds(d, d.replaced.data) {
			p.complain(fmt.Sprintf("server %s exists and has lost its data on the replaced drive %s", d.replaced.ID, d.config.Serial))
		}
	}

	for _, g := range p.guests {
		if g.data != nil && !g.disk.isDead() && !p.Drives.Holds(g.disk.address, g.data) {
			p.complain(fmt.Sprintf("server %s exists and has lost its data on %s", g.ID, g.disk.address))
		}
	}
}

// followRecoveryProcedure acts as the operator once all servers are deleted. It removes what a backup has revived, and
// then follows the advice of each drive's status.
func (p *simulation) followRecoveryProcedure() {
	for _, s := range p.servers {
		s.Delete()
	}

	mayListFormerAddress := p.Moves > 0 || (p.hadDisaster && p.Renumberings > 0) || p.lastVacated != ""
	if mayListFormerAddress && slices.ContainsFunc(p.Inventory().Devices, p.isVacated) {
		p.killAgent()
		time.Sleep(2 * time.Minute) // leases expire
		if out := p.Manage("host", "forget", hostname); out.Code != 0 {
			p.complain(fmt.Sprintf("host forget: %+v", out))
		}
		p.StartAgent()
	}

	for range 3 {
		time.Sleep(2 * time.Minute)
		p.identifyDrives()
		if !p.followAdvice() {
			break
		}
	}

	for d := range p.Differences() { // backups of different ages disagree about providers
		if d.Cause == audit.ProviderOrphaned {
			p.Manage("host", "forget", hostname, "--orphans")
		} else {
			p.Manage("provider", "sync", d.Provider)
		}
	}
}

// isVacated reports whether the device's drive has left its address.
func (p *simulation) isVacated(d reconcile.Device) bool {
	disk := p.drives[addressOf(d)]
	return disk == nil || !strings.Contains(*d.VendorBoardInfo, `"`+disk.config.Serial+`"`)
}

// followAdvice reports whether any drive was not available.
func (p *simulation) followAdvice() (hasActed bool) {
	for _, s := range p.driver.Drives() {
		if strings.Contains(s.Reason, "bind it to the nvme driver") {
			p.Must(p.Drives.Bind(p.Context(), s.Address, "nvme"))
		}
		if strings.Contains(s.Reason, "attach it to this controller") {
			p.attachNamespace(s.Address)
		}
		if strings.Contains(s.Reason, "nvme adopt") {
			p.Must(p.driver.Adopt(p.Context(), s.Address, s.Serial))
		}

		isGood := p.drives[s.Address] != nil && p.drives[s.Address].good
		if s.State == nvme.Failed && isGood {
			p.Must(p.Store.RetryCleanup(p.Context(), s.Device))
		}

		hasActed = hasActed || s.State != nvme.Available && (s.State != nvme.Failed || isGood)
	}

	return hasActed
}

func addressOf(d reconcile.Device) string { return d.Deployables[0].Name[len(hostname)+1:] }

func (p *simulation) attachNamespace(address string) {
	p.Must(p.Drives.Tamper(address, func(d *nvmesim.Drive) {
		for range 2 { // a busy drive refuses one command
			_ = d.Admin(p.Context(), nvme.Attach(1), nvme.ControllerList(0))
		}
	}))
}
