package cleanup_test

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

// This file simulates tenants and a Linux host for the randomized runs of TestInvariants.

func (p *simulation) oneIn(n int) bool { return !p.calm && p.random.IntN(n) == 0 }

func (p *simulation) addresses() []string { return slices.Sorted(maps.Keys(p.drives)) }

// plugDrive adds a drive of a random kind and format. Some drives get a second port, which device_spec does not select.
func (p *simulation) plugDrive(index int) {
	address, c := fmt.Sprintf("0000:%02x:00.0", index+1), driveKinds()[p.random.IntN(len(driveKinds()))]
	if p.calm {
		c = driveKinds()[0]
	}

	c.Serial, c.NamespaceSize = fmt.Sprint("S", index), 256<<10
	c.Manage, c.NoPassthrough, c.VolatileCounters = !c.Zoned && p.oneIn(2), p.oneIn(2), p.oneIn(2)

	if p.oneIn(2) {
		c.BlockSize = 4096
	}
	if p.oneIn(3) {
		c.Metadata, c.Protection = 8, 1
	}
	if p.oneIn(5) {
		c.BusyEvery = 37
	}
	if c.BlockSize > 0 && p.oneIn(4) {
		c.ErasedStatus = nvme.StatusUnwritten
	}

	p.Must(p.Drives.Plug(address, c))
	p.drives[address] = &disk{address: address, config: c, good: !c.Fail && !c.Stall && !c.Keep, baseline: p.readNamespace(address)}

	if p.oneIn(4) {
		p.drives[address].secondPort = fmt.Sprintf("0001:%02x:00.0", index+1)
		p.Must(p.Drives.PlugPort(p.drives[address].secondPort, address))
		p.SecondPorts++
	}
}

// readNamespace returns the size and format of namespace 1, or the zero value if it is not attached.
func (p *simulation) readNamespace(address string) (n nvme.Namespace) {
	p.Must(p.Drives.Tamper(address, func(d *nvmesim.Drive) {
		page := make([]byte, nvme.PageSize)
		for range 2 { // a busy drive refuses one command
			if d.Admin(p.Context(), nvme.Identify(0, 1), page) == nil {
				n, _ = nvme.DecodeNamespace(page) // fails for a detached namespace
			}
		}
	}))

	n.Shared = false
	return n
}

// changeLayout simulates a tenant that reformats, detaches, deletes or shrinks the namespace, if the drive supports
// that.
func (p *simulation) changeLayout(address string) {
	c := p.drives[address].config
	p.Must(p.Drives.Tamper(address, func(d *nvmesim.Drive) {
		if c.Format && p.oneIn(2) {
			formats := []nvmesim.Format{{BlockSize: 512, Metadata: 8, Extended: true}, {BlockSize: 4096}, {BlockSize: 4096, Metadata: 8}}
			p.Must(d.Reformat(1, formats[p.random.IntN(len(formats))]))
			p.LayoutChanges++
		}

		if c.Manage && !p.oneIn(4) {
			[]func(uint32){d.Detach, d.Delete, func(id uint32) { d.Shrink(id, 64<<10) }}[p.random.IntN(3)](1)
			p.LayoutChanges++
		}
	}))
}

// activateVolume simulates udev activating the volumes of a guest that has just stopped.
func (p *simulation) activateVolume(address string) {
	p.Must(p.Drives.Activate(address, "nvme0n1 is part of md127"))
	p.drives[address].held = true
	p.Activations++
}

// releaseVolumes simulates the operator stopping all activated volumes.
func (p *simulation) releaseVolumes() {
	for address, d := range p.drives {
		if d.held {
			p.Drives.Leave(address)
			d.held = false
		}
	}
}

// useStaleDev makes /dev stale for two minutes.
func (p *simulation) useStaleDev() {
	p.Drives.SetStaleDev(true)
	time.Sleep(2 * time.Minute)
	p.Drives.SetStaleDev(false)
	p.StaleDevs++
}

// writeWhileAgentIsDown writes to a free drive from a rescue system. The drive must be withdrawn and keep the data until the
// operator adopts it.
func (p *simulation) writeWhileAgentIsDown() {
	address := p.addresses()[p.random.IntN(len(p.drives))]
	if p.BusDown.Load() || p.isPlacementDown.Load() || p.pause.isActive() || p.Provider(address).Device().State != reconcile.StateAvailable {
		return
	}

	data := fmt.Append(nil, "written by rescue system ", p.OfflineWrites)
	p.reboot(func() { p.Must(p.Drives.Write(address, data, 1024)) })
	time.Sleep(4 * time.Minute)

	if state, kept := p.Provider(address).Device().State, p.Drives.Holds(address, data); state == reconcile.StateAvailable || !kept {
		p.complain(fmt.Sprintf("%s was written while free: state %s, data kept: %t", address, state, kept))
	}

	d := p.drives[address]
	d.secrets = append(d.secrets, data)
	p.Must(p.driver.Adopt(p.Context(), address, d.config.Serial))
	p.OfflineWrites++
}
