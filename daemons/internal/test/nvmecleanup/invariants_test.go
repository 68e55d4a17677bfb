package nvmecleanup_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/reconcile/reconciletest"
	"github.com/go-cyborg/cyborg/rpc"
)

var (
	runs  = flag.Int("runs", 100, "seeded runs of TestInvariants")
	first = flag.Uint64("seed", 1, "seed of the first run")
)

// TestInvariants plays guests that come and go while agent and conductor are killed at any point, the host starts again,
// Placement and the bus go away, a Python API deletes requests, and drives fail and lie. Whatever happens:
//
//  1. no guest gets a drive that holds what another one wrote, and while one does, state, handle and reservation each keep it
//     from everybody;
//  2. every drive ends available or in error;
//  3. Placement has reserved what it shall;
//  4. nothing is destroyed of a drive that somebody uses;
//  5. one erase at a time runs on a drive.
func TestInvariants(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		*runs = min(*runs, 20)
	}
	var all tally
	for i := range uint64(*runs) {
		synctest.Test(t, func(t *testing.T) {
			p := newPlay(t, *first+i)
			p.run()
			all.add(p.tally)
		})
		if t.Failed() {
			t.Fatalf("seed %d: go test ./daemons/internal/test/nvmecleanup -run TestInvariants -v -args -runs 1 -seed %d", *first+i, *first+i)
		}
	}
	t.Logf("%d runs: %+v", *runs, all)
	if *runs >= 100 && (all.Guests < *runs || all.AgentsKilled < *runs/4 || all.ConductorsKilled < *runs/4 || all.Reboots == 0 || all.Python == 0 || all.Errors == 0 || all.Refused == 0) {
		t.Error("the runs do not cover what they shall")
	}
}

// TestLocks takes each of the three locks out: the runs notice.
func TestLocks(t *testing.T) {
	t.Parallel()
	for name, open := range map[string]func(*play){
		"reservation": func(p *play) { p.unreserved = true },
		"state": func(p *play) {
			p.sql("CREATE TRIGGER unstated AFTER UPDATE ON devices WHEN NEW.device_state = 'pending_cleaning' BEGIN UPDATE devices SET device_state = 'available' WHERE id = NEW.id; END")
		},
		"handle": func(p *play) {
			p.sql("CREATE TRIGGER unheld AFTER UPDATE ON attach_handles WHEN NEW.in_use = 1 AND NOT EXISTS" +
				" (SELECT 1 FROM extended_accelerator_requests e WHERE e.attach_handle_id = NEW.id) BEGIN UPDATE attach_handles SET in_use = 0 WHERE id = NEW.id; END")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			broken := ""
			for seed := uint64(1); seed <= 20 && broken == ""; seed++ {
				synctest.Test(t, func(t *testing.T) {
					p := newPlay(t, seed)
					p.calm = true
					p.without = open
					p.complain = func(text string) {
						if broken == "" {
							broken = text
						}
					}
					p.run()
				})
			}
			if broken == "" {
				t.Error("nobody noticed")
			}
			t.Log(broken)
		})
	}
}

// tally is what happened in the runs.
type tally struct {
	Guests, Refused, AgentsKilled, ConductorsKilled, Reboots, Outages, Python, Available, Errors int
}

func (a *tally) add(b tally) {
	a.Guests += b.Guests
	a.Refused += b.Refused
	a.AgentsKilled += b.AgentsKilled
	a.ConductorsKilled += b.ConductorsKilled
	a.Reboots += b.Reboots
	a.Outages += b.Outages
	a.Python += b.Python
	a.Available += b.Available
	a.Errors += b.Errors
}

// play is one run.
type play struct {
	*world
	tally
	drives   map[string]*disk // by address
	guests   []*guest
	complain func(string)
	without  func(*play) // takes a lock out
	calm     bool        // nothing fails
}

// disk is a drive with what its guests wrote.
type disk struct {
	secrets [][]byte
	freed   bool // by a Python service, since its last erase
	good    bool // it does what it says
}

// guest is an instance with a drive.
type guest struct {
	id, request, address string
	running, allocated   bool
}

// kinds are drives that erase in different ways, and some that do not.
func kinds() []nvmesim.Config {
	return []nvmesim.Config{
		{SanitizeCrypto: true, Steps: 4},
		{SanitizeBlock: true, Steps: 9},
		{Format: true, FormatCrypto: true, Busy: 1},
		{Format: true, Cut: 1},
		{},
		{SanitizeBlock: true, Fail: true},
		{SanitizeBlock: true, Stall: true},
		{SanitizeCrypto: true, Keep: true},
	}
}

func newPlay(t *testing.T, seed uint64) *play {
	p := &play{world: newWorld(t, seed), drives: map[string]*disk{}}
	p.complain = func(text string) {
		t.Errorf("%s after %s", text, time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)))
	}
	return p
}

// pass lets simulated time pass.
func pass(d time.Duration) { <-time.After(d) }

func (p *play) run() {
	defer p.close()
	for i := range 2 {
		address, kind := fmt.Sprintf("0000:%02x:00.0", i+1), kinds()[p.random.IntN(len(kinds()))]
		if p.calm {
			kind = kinds()[0]
		}
		kind.Serial, kind.NamespaceSize = fmt.Sprint("S", i), 256<<10
		p.check(p.host.Plug(address, kind))
		p.drives[address] = &disk{good: !kind.Fail && !kind.Stall && !kind.Keep}
	}
	p.startConductor()
	p.startAgent()
	pass(2 * time.Minute)
	if p.without != nil {
		p.without(p)
	}
	for range 14 {
		p.act()
		pass(time.Duration(p.random.IntN(100)) * time.Second)
		p.look(false)
	}
	p.heal()
	p.look(true)
	if p.t.Failed() {
		p.dump()
	}
}

// act lets one thing happen.
func (p *play) act() {
	n := p.random.IntN(16)
	if p.calm {
		n = min(n, 6)
	}
	switch {
	case n < 4:
		p.arrive()
	case n < 8 && len(p.guests) > 0:
		p.leave(p.guests[p.random.IntN(len(p.guests))], p.random.IntN(4))
	case n < 8:
	case n < 11:
		p.killAgent(p.random.IntN(60))
	case n < 13:
		p.killConductor(p.random.IntN(40))
	case n == 13:
		p.reboot()
	case n == 14:
		p.down.Store(!p.down.Load())
		p.Outages++
	default:
		p.away.Store(!p.away.Load())
		p.Outages++
	}
}

// admin is a caller of the conductor who waits for a while.
func (p *play) admin() (context.Context, context.CancelFunc) {
	return context.WithTimeout(rpc.WithRequest(context.Background(), rpc.AdminContext()), 20*time.Second)
}

// arrive is Nova: it allocates a drive in Placement, binds a request, and starts the guest.
func (p *play) arrive() {
	ctx, cancel := p.admin()
	defer cancel()
	g := &guest{id: uuid.NewString()}
	provider := ""
	for address := range p.drives {
		id := reconcile.ProviderUUID(hostname + "_" + address)
		if p.placement.PutAllocations(g.id, nil, reconciletest.Consumer{Project: "p", User: "u", Allocations: map[string]map[string]int{id: {"CUSTOM_NVME": 1}}}) == nil {
			g.address, provider = address, id
			break
		}
	}
	if provider == "" {
		p.Refused++
		return
	}
	var state arq.State
	g.request, state = p.ask(ctx, provider, hostname, g.id)
	g.allocated = true
	p.guests = append(p.guests, g)
	if state != arq.Bound { // Nova gives up
		p.Refused++
		p.leave(g, 0)
		return
	}
	p.Guests++
	d := p.drives[g.address]
	for _, secret := range d.secrets {
		if p.host.Holds(g.address, secret) {
			p.complain(fmt.Sprintf("a guest got %s with what another one wrote", g.address))
		}
	}
	if err := p.host.Assign(g.address, g.id); err != nil {
		p.complain(fmt.Sprintf("a guest does not get its drive: %v", err))
		return
	}
	g.running, d.freed = true, false
	secret := []byte("written by " + g.id)
	p.check(p.host.Write(g.address, secret, int64(p.random.IntN(60))*4096))
	d.secrets = append(d.secrets, secret)
}

// leave ends a guest in one of the ways that Nova has: the guest first, or its request; through our conductor, or through a
// Python API, which frees the handle.
func (p *play) leave(g *guest, way int) {
	if way != 1 && g.running {
		p.host.Leave(g.address)
		g.running = false
	}
	ctx, cancel := p.admin()
	defer cancel()
	if way == 2 {
		p.sql("UPDATE attach_handles SET in_use = 0 WHERE id = (SELECT attach_handle_id FROM extended_accelerator_requests WHERE uuid = '" + g.request + "')")
		p.sql("DELETE FROM extended_accelerator_requests WHERE uuid = '" + g.request + "'")
		p.drives[g.address].freed = true
		p.Python++
	} else if err := p.api.ARQDeleteByUUID(ctx, []string{g.request}); err != nil {
		if _, gone := errors.AsType[*arq.NotFoundError](err); !gone { // Nova ignores it, and an operator deletes the request later
			return
		}
	}
	if g.allocated {
		if p.placement.DeleteAllocations(g.id) != nil { // Placement is away
			return
		}
		g.allocated = false
	}
	if g.running { // it has not noticed yet
		return
	}
	for i := range p.guests {
		if p.guests[i] == g {
			p.guests = append(p.guests[:i:i], p.guests[i+1:]...)
			return
		}
	}
}

func (p *play) sql(statement string) {
	if _, err := p.db.Exec(statement); err != nil {
		p.t.Fatal(err)
	}
}

// killAgent kills the agent after some more effects, or at once, and starts the next one.
func (p *play) killAgent(effects int) {
	p.life.mu.Lock()
	p.life.left = effects
	p.life.mu.Unlock()
	pass(time.Duration(p.random.IntN(90)) * time.Second)
	p.burial()
	p.startAgent()
	p.AgentsKilled++
}

// burial ends the agent.
func (p *play) burial() {
	p.life.mu.Lock()
	p.life.left = 0
	p.life.mu.Unlock()
	_ = p.life.step() // if it lives
	p.agent.end()
	p.check(p.life.bury())
	p.host.Die()
}

// killConductor kills the conductor at some statement or commit, and starts the next one.
func (p *play) killConductor(points int) {
	p.statements.Store(int64(points))
	pass(time.Duration(p.random.IntN(90)) * time.Second)
	p.statements.Store(0)
	p.conductor.end()
	p.statements.Store(-1)
	p.startConductor()
	p.ConductorsKilled++
}

// reboot starts the host again: its guests are gone, their requests are not.
func (p *play) reboot() {
	p.burial()
	p.host.Reboot()
	for _, g := range p.guests {
		g.running = false
	}
	pass(time.Duration(p.random.IntN(120)) * time.Second)
	p.startAgent()
	p.Reboots++
}

// heal brings everything back, ends the guests, and waits until all has settled.
func (p *play) heal() {
	p.down.Store(false)
	p.away.Store(false)
	pass(3 * time.Minute)
	for len(p.guests) > 0 {
		p.leave(p.guests[0], 0)
		pass(time.Second)
	}
	settled := func() bool {
		have, err := p.store.Inventory(context.Background(), hostname)
		p.check(err)
		return !slices.ContainsFunc(have.Devices, func(d reconcile.Device) bool {
			return d.State != reconcile.StateAvailable && d.State != reconcile.StateError
		})
	}
	for range 60 { // three hours
		pass(3 * time.Minute)
		if settled() {
			break
		}
	}
	pass(2 * time.Minute)
}

// look checks the invariants. While something is down Placement may be behind, but never with a drive that holds data.
func (p *play) look(settled bool) {
	for _, text := range p.host.Wrong() {
		p.complain(text)
	}
	have, err := p.store.Inventory(context.Background(), hostname)
	if err != nil {
		p.t.Fatal(err)
	}
	for _, d := range have.Devices {
		row := d.Deployables[0]
		address := row.Name[len(hostname)+1:]
		disk := p.drives[address]
		dirty := false
		for _, secret := range disk.secrets {
			dirty = dirty || p.host.Holds(address, secret)
		}
		inventories, _, err := p.placement.Inventories(reconcile.ProviderUUID(row.Name))
		inventory, there := inventories["CUSTOM_NVME"]
		if there && dirty && inventory.Reserved < inventory.Total {
			p.complain(fmt.Sprintf("%s holds data, and Placement offers it: %+v", address, inventory))
		}
		if dirty && d.State == reconcile.StateAvailable {
			p.complain(fmt.Sprintf("%s holds data and is available", address))
		}
		if dirty && !row.Handles[0].InUse && (settled || !disk.freed) {
			p.complain(fmt.Sprintf("%s holds data, and its handle is free", address))
		}
		if !settled {
			continue
		}
		_, reserved := reconcile.DesiredReserved(&d, &row, true, 0)
		switch d.State {
		case reconcile.StateAvailable:
			p.Available++
		case reconcile.StateError:
			p.Errors++
			if disk.good {
				p.complain(fmt.Sprintf("%s is a good drive, and ends in error: %+v", address, p.world.drives.Drives()))
			}
		default:
			p.complain(fmt.Sprintf("%s ended as %s", address, d.State))
		}
		if err != nil || inventory.Total != 1 || inventory.Reserved != reserved || (row.Offer != "") != (d.State == reconcile.StateAvailable) {
			p.complain(fmt.Sprintf("%s is %s, offer %q, and Placement has %+v, %v", address, d.State, row.Offer, inventory, err))
		}
	}
}

// dump shows for each handle its request, the device's state, and who erases it.
func (p *play) dump() {
	rows, err := p.db.Query("SELECT e.uuid, e.state, e.attach_handle_id, d.device_state, h.in_use, IFNULL((SELECT u.resource||u.user_id FROM quota_usages u WHERE u.reserved=h.id),'') FROM attach_handles h JOIN deployables p ON p.id=h.deployable_id JOIN devices d ON d.id=p.device_id LEFT JOIN extended_accelerator_requests e ON e.attach_handle_id=h.id")
	if err != nil {
		p.t.Fatal(err)
	}
	defer rows.Close()
	for rows.Next() {
		var v [6]any
		_ = rows.Scan(&v[0], &v[1], &v[2], &v[3], &v[4], &v[5])
		p.t.Log(v[:]...)
	}
}
