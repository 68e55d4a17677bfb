package cleanup_test

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/reconcile"
)

// This file simulates renumbered buses and the start of stopped servers for the randomized runs of TestInvariants.

// runRandomRestart adds an event to most steps.
func (p *simulation) runRandomRestart() {
	switch n := p.random.IntN(10); {
	case n == 0:
		p.renumber()
	case n < 5:
		p.startStoppedGuests()
	case n < 7 && !p.pause.isActive():
		p.identifyDrives()
	}
}

// renumber reboots the host with its drives on any of four buses, which includes shifts and swaps.
func (p *simulation) renumber() {
	buses := p.random.Perm(max(4, len(p.drives)))
	moves := map[string]string{}
	moved := map[string]*disk{}

	for i, from := range p.addresses() {
		to := fmt.Sprintf("0000:%02x:00.0", 1+buses[i])
		moves[from] = to
		moved[to] = p.drives[from]
	}

	p.reboot(func() {
		p.pause.begin()
		p.Must(p.Drives.Move(moves))
		for address, d := range moved {
			d.address = address
		}
		p.drives = moved
	})

	p.Renumberings++
	p.history = append(p.history, fmt.Sprint("renumbered ", moves, " until ", time.Now().UTC().Format(time.TimeOnly)))
	time.Sleep(time.Duration(1+p.random.IntN(5)) * time.Second)
	p.startStoppedGuests()
}

// startStoppedGuests acts as Nova once the agent has reported: it attaches whatever the API returns.
func (p *simulation) startStoppedGuests() {
	if p.pause.isActive() {
		return
	}

	for _, g := range p.guests {
		if g.running || g.data == nil {
			continue
		}

		addresses, err := g.Start()
		own := p.listAddressesOf(g.ID)
		isAnothers := func(address string) bool { return p.drives[address] != nil && !slices.Contains(own, address) }

		switch {
		case p.Restores > 0 && p.isBeforeReplacement(g, addresses):
		case slices.Contains(own, "") && !slices.ContainsFunc(addresses, isAnothers): // the dead drive fails the start
		case err != nil && !p.hadDisaster && len(p.listMismatches()) == 0:
			p.complain(fmt.Sprintf("server %s cannot start although its drive is at %s: %v", g.ID, g.disk.address, err))
		case err != nil, len(addresses) == 0: // a restored database may lack the ARQ
		case !slices.Equal(addresses, own):
			p.complain(fmt.Sprintf("server %s starts with %v, but its drives are at %q", g.ID, addresses, own))
		case p.Drives.Assign(g.disk.address, g.ID) == nil: // fails while the host uses a volume on the drive
			g.running = true
			p.Starts++
		}
	}
}

// isBeforeReplacement reports whether a start gives a server one of its replaced drives, and none of another server. A restored
// database does that until the operator names the new drive.
func (p *simulation) isBeforeReplacement(g *guest, addresses []string) bool {
	own := p.listAddressesOf(g.ID)
	isAnothers := func(address string) bool {
		d := p.drives[address]
		if d == nil || slices.Contains(own, address) {
			return false
		}
		isForeignData := func(secret []byte) bool { return string(secret) != "written by "+g.ID && p.holds(d, secret) }
		return !slices.Contains(p.disks[g.ID], d) || p.isUsed(d) || slices.ContainsFunc(d.secrets, isForeignData)
	}

	hasReplacement := len(p.disks[g.ID]) > len(own)
	hasOtherDrives := len(addresses) == len(own) && !slices.Equal(addresses, own)
	return hasReplacement && hasOtherDrives && !slices.ContainsFunc(addresses, isAnothers)
}

func (p *simulation) listMismatches() []hardware.Mismatch {
	record, err := p.Store.HardwareRecord(p.Context(), hostname)
	p.Must(err)
	return record.Mismatches
}

// listHeldFirst sorts the mismatches of held devices first. A moved drive can be stored twice, and only one device can keep it.
func (p *simulation) listHeldFirst(mismatches []hardware.Mismatch) []hardware.Mismatch {
	var held, free []hardware.Mismatch
	for _, m := range mismatches {
		if d := p.Provider(m.Address.String()).Device(); d.State == reconcile.StateAllocated {
			held = append(held, m)
		} else {
			free = append(free, m)
		}
	}

	return append(held, free...)
}

// identifyDrives acts as the operator, who finds each drive that a problem names. A drive that is bound to vfio-pci shows
// no serial number, and the simulated drives have no slots.
func (p *simulation) identifyDrives() {
	var found []string
	isNamed := map[string]bool{}
	for _, m := range p.listHeldFirst(p.listMismatches()) {
		if m.Kind != hardware.Unidentified {
			continue
		}

		answer := "absent"
		for _, candidate := range m.Candidates {
			d := p.drives[candidate.String()]
			if d != nil && !isNamed[d.address] && strings.Contains(m.Detail, "drive "+d.config.Serial+" ") {
				answer = d.address
				isNamed[d.address] = true
			}
		}

		found = append(found, m.Address.String()+"="+answer)
	}

	if found == nil {
		return
	}

	if out := p.Manage(append([]string{"device", "identify", hostname}, found...)...); out.Code != 0 {
		p.complain(fmt.Sprintf("device identify: %+v", out))
	}

	p.history = append(p.history, fmt.Sprint("identified ", found))
	p.Identifications++
}
