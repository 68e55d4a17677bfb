package nvmecleanup_test

import (
	"fmt"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

// This file simulates drives that die, and their repair, for the randomized runs of TestInvariants.

// initialDrives leaves one of the four slots vacant.
const initialDrives = 3

// runRandomFailure adds an event to some steps.
func (p *simulation) runRandomFailure() {
	switch n := p.random.IntN(24); {
	case n < 2 && len(p.drives) > 1:
		p.pause.begin() // until the next report, a server can be bound to the dead drive
		p.removeDrive(p.pickVictim())
		p.Deaths++
	case n == 2 && len(p.drives) < initialDrives:
		p.pause.begin()
		p.fitDrive()
	case n == 3 && len(p.drives) < initialDrives:
		p.repair()
	}
}

func (p *simulation) pickVictim() *disk {
	for _, g := range p.listSurvivors() {
		if !g.disk.isDead() && p.oneIn(2) {
			return g.disk
		}
	}
	return p.drives[p.addresses()[p.random.IntN(len(p.drives))]]
}

func (d *disk) isDead() bool { return d.address == "" }

// removeDrive takes a drive off the bus for good.
func (p *simulation) removeDrive(d *disk) {
	p.Pass(0)
	p.note("removed ", d.config.Serial, " from ", d.address)
	p.Drives.Pull(d.address)
	p.Drives.Pull(d.secondPort)
	delete(p.drives, d.address)
	p.lastVacated = d.address
	d.address = ""
}

// fitDrive puts a good drive into the slot of the last dead one, or into another.
func (p *simulation) fitDrive() {
	address := p.lastVacated
	for address == "" || p.drives[address] != nil || p.oneIn(3) {
		address = fmt.Sprintf("0000:%02x:00.0", 1+p.random.IntN(4))
	}
	p.fitDriveAt(address)
}

func (p *simulation) fitDriveAt(address string) {
	p.NewDrives++
	c := nvmesim.Config{Serial: fmt.Sprint("N", p.NewDrives), SanitizeBlock: true, Steps: 3, NamespaceSize: 256 << 10}
	p.Must(p.Drives.Plug(address, c))
	p.drives[address] = &disk{address: address, config: c, good: true, baseline: p.readNamespace(address)}
	p.note("fitted ", c.Serial, " at ", address)
}

func (p *simulation) note(words ...any) {
	p.history = append(p.history, fmt.Sprint(words...)+" at "+time.Now().UTC().Format(time.TimeOnly))
}

// listSurvivors returns the guests whose servers are not deleted.
func (p *simulation) listSurvivors() []*guest {
	return slices.DeleteFunc(slices.Clone(p.guests), func(g *guest) bool { return g.isDeleted })
}

// listGuestsOf returns one guest for each drive of a server.
func (p *simulation) listGuestsOf(server string) []*guest {
	return slices.DeleteFunc(slices.Clone(p.guests), func(g *guest) bool { return g.ID != server })
}

// listAddressesOf returns the sorted addresses of a server's drives. That of a dead drive is empty.
func (p *simulation) listAddressesOf(server string) (addresses []string) {
	for _, g := range p.listGuestsOf(server) {
		addresses = append(addresses, g.disk.address)
	}
	slices.Sort(addresses)
	return addresses
}

func (p *simulation) isUsed(d *disk) bool {
	return slices.ContainsFunc(p.listSurvivors(), func(g *guest) bool { return g.disk == d })
}

// repair ends all outages and follows the printed remedies. The servers survive.
func (p *simulation) repair() {
	p.note("began a repair")
	p.BusDown.Store(false)
	p.setPlacementDown(false)
	for _, g := range slices.Clone(p.guests) {
		if g.isDeleted { // Nova completes the deletion
			p.deleteGuest(g, 0)
		}
	}
	p.releaseVolumes()
	p.Pass(3 * time.Minute)
	if p.Restores > 0 {
		p.completeRestore()
	}
	p.FollowRemedies(p.newOperator())
	if p.isErasing() { // an erase that will fail is no problem yet
		p.awaitErases()
		p.FollowRemedies(p.newOperator())
	}
	p.checkRepaired()
	if len(p.drives) == 0 {
		p.fitDrive()
	}
}

// completeRestore takes the steps of the manual that give the servers their ARQs back.
func (p *simulation) completeRestore() {
	p.identifyDrives()
	for _, s := range p.servers {
		if len(p.listGuestsOf(s.ID)) == 0 {
			s.Delete() // the backup may have revived its ARQs and its allocation
		}
	}
	p.Pass(2 * time.Minute)
	p.Manage("arq", "restore", "--all") // restoreByHand deals with its failures
	for _, s := range p.servers {
		if guests := p.listGuestsOf(s.ID); len(s.ARQs()) < len(guests) {
			p.restoreByHand(guests[0])
		}
	}
	p.Pass(2 * time.Minute)
}

// restoreByHand follows the advice of an "arq restore" that has found too little evidence.
func (p *simulation) restoreByHand(g *guest) {
	addresses := p.listAddressesOf(g.ID)
	command := []string{"arq", "restore", g.ID}
	for _, address := range addresses {
		command = append(command, "--device", address)
	}
	if slices.Contains(addresses, "") { // "device replace" needs the dead drive's ARQ
		p.note("gave up ", g.ID)
		p.deleteGuest(g, 0)
		p.releaseVolumes()
		p.LostServers++
		return
	}
	for _, part := range p.listGuestsOf(g.ID) {
		p.stopGuest(part) // so that the drive shows its serial number
	}
	p.Pass(3 * time.Minute)
	p.identifyDrives()
	p.Pass(2 * time.Minute)
	if out := p.Manage(command...); out.Code != 0 {
		p.Fatalf("%s gives %q, want success; the drives are %+v", command, out.Stderr, p.driver.Drives())
	}
}

func (p *simulation) isErasing() bool {
	return slices.ContainsFunc(p.Inventory().Devices, func(d reconcile.Device) bool { return d.State == reconcile.StateCleaning })
}

func (p *simulation) awaitErases() {
	for deadline := time.Now().Add(3 * time.Hour); p.isErasing() && time.Now().Before(deadline); {
		p.Pass(time.Minute)
	}
}

// useReplacements gives a server the drives that the API now lists in place of its dead ones.
func (p *simulation) useReplacements(server *testcloud.Server) {
	addresses, _ := server.Start() // refused while another of its drives is dead
	for _, address := range addresses {
		guests := p.listGuestsOf(server.ID)
		i := slices.IndexFunc(guests, func(g *guest) bool { return g.disk.isDead() })
		if d := p.drives[address]; i >= 0 && d != nil && !p.isUsed(d) {
			guests[i].disk = d
			guests[i].data = nil
			p.useDrive(guests[i])
			p.Replacements++
		}
	}
	p.backups = []backup{p.backups[0], p.takeBackup()} // the manual asks for a new backup
}

// checkRepaired checks that every good drive is used or free, and that every server starts with its drives and their data.
func (p *simulation) checkRepaired() {
	for address, d := range p.drives {
		if units := p.Provider(address).Units(); d.good && !p.isUsed(d) && units.Free() == 0 {
			p.complain(fmt.Sprintf("the good drive at %s has %+v, want it used or free", address, units))
		}
	}
	for _, g := range p.listSurvivors() {
		got, err := g.Start()
		if want := p.listAddressesOf(g.ID); !slices.Equal(got, want) {
			p.complain(fmt.Sprintf("server %s starts with %q (%v), want %q", g.ID, got, err, want))
		}
	}
	p.checkInvariants(false)
}
