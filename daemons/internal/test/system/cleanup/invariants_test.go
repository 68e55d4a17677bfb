package cleanup_test

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/reconcile"
)

var (
	runs  = flag.Int("runs", 100, "seeded runs of TestInvariants")
	first = flag.Uint64("seed", 1, "seed of the first run")
)

// TestInvariants simulates guests that start, modify their drives and stop, while failures are injected. The agent and
// the conductor are killed at random points. The host reboots, activates guests' volumes, gets a stale /dev and writes
// to free drives. Placement and the message bus fail, and a Python API deletes ARQs. Drives fail or only pretend to
// erase. Servers stop and start, drives move, buses are renumbered, the database is restored with or without Placement,
// and the agent reaches an empty control plane. Drives die, also one of a server's two, and are replaced or retired. Some return.
// These invariants must hold:
//
//  1. A guest gets a drive with its baseline layout and no earlier data. The device state, the attach handle and
//     the Placement reservation each keep a dirty drive from guests, once the agent has reported after a restore.
//  2. After the recovery procedure, every drive is available, or in error if it is faulty or its erase found a stale /dev.
//  3. Placement has the desired reservations.
//  4. No destructive command reaches a drive that is in use, or one that was written while free and not adopted.
//  5. At most one erase runs on a drive.
//  6. A server keeps its data until it is deleted. Once the agent has reported, it never starts with another drive.
//  7. A server whose drive was erased and verified has a valid certificate that names no other server, unless the host and
//     the database have both lost its use, or the record of its erase. No server whose data remains has one, unless the drive
//     is dead and the database has lost its bind. The certificate then omits that drive.
//  8. The printed remedies end every problem, within [testcloud.Host.ForbidLosses]. Then every good drive is used or free, and
//     every server starts.
func TestInvariants(t *testing.T) {
	t.Parallel()

	if testing.Short() {
		*runs = min(*runs, 2)
	}

	var all tally
	for i := range uint64(*runs) {
		t.Run(fmt.Sprint("seed ", *first+i), func(t *testing.T) {
			simulate(t, *first+i, func(w *world) {
				p := newSimulation(w)
				p.hasRestarts = true
				p.hasRepairs = true
				p.run()
				p.QuietPeriods = w.CountQuietPeriods()
				all.add(p.tally)
			})
		})
	}

	t.Logf("%d runs: %+v", *runs, all)
	frequent := min(all.Guests, all.Certificates, 4*all.AgentsKilled, 4*all.ConductorsKilled)

	rare := min(all.Reboots, all.Python, all.Errors, all.Refused, all.SecondPorts, all.LayoutChanges, all.Activations, all.StaleDevs, all.OfflineWrites,
		all.Stops, all.Restores, all.EmptyControlPlanes, all.Moves, all.Renumberings, all.Identifications, all.Starts,
		all.Mirrors, all.Deaths, all.NewDrives, all.Replacements, all.Retirements, all.Spares, all.Returns)
	if *runs >= 100 && (frequent < *runs || rare == 0) {
		t.Error("the runs do not cover every kind of event")
	}
	if *runs >= 10 && all.QuietPeriods < *runs {
		t.Error("the agent hardly ever replaces a report by a check-in")
	}
}

// In this run a guest detaches the namespace from one port of its drive, and the database then loses the drive.
func TestOwnersLayoutDoesNotKeepItsDriveOutOfTheDatabase(t *testing.T) {
	inSeededWorld(t, 517, func(w *world) { newSimulation(w).run() })
}

// In this run such a drive also moves before the agent has seen its owner.
func TestMovedDriveWithDetachedNamespaceHasARemedy(t *testing.T) {
	inSeededWorld(t, 895, func(w *world) { newSimulation(w).run() })
}

// In this run a guest's layout leaves a remainder of capacity that the drive cannot allocate.
func TestUnallocatableRemainderDoesNotFailTheErase(t *testing.T) {
	inSeededWorld(t, 230, func(w *world) { newSimulation(w).run() })
}

func TestRestoredDatabaseAfterARenumbering(t *testing.T) {
	for name, seed := range map[string]uint64{
		"lists the addresses of two renumberings ago":            111,
		"gives the UUID of a drive under erase to another drive": 249,
		"gives a drive under erase a new UUID":                   406,
		"loses records while it lists no drive":                  812,
		"replaces the state of a drive that waits for adoption":  914,
		"has allocations of a provider that was removed since":   930,
	} {
		t.Run(name, func(t *testing.T) {
			inSeededWorld(t, seed, func(w *world) {
				p := newSimulation(w)
				p.hasRestarts = true
				p.run()
			})
		})
	}
}

// TestLocks checks that the simulation detects a missing safeguard. Three safeguards keep a dirty drive from guests:
// the Placement reservation, the device state and the attach handle. The test disables each in turn.
func TestLocks(t *testing.T) {
	t.Parallel()

	for name, open := range map[string]func(*simulation){
		"reservation": func(p *simulation) { p.unreserved.Store(true) },
		"state": func(p *simulation) {
			p.Exec("CREATE TRIGGER open_lock AFTER UPDATE ON devices WHEN NEW.device_state = 'pending_cleaning' BEGIN UPDATE devices SET device_state = 'available' WHERE id = NEW.id; END")
		},
		"handle": func(p *simulation) {
			p.Exec("CREATE TRIGGER open_lock AFTER UPDATE ON attach_handles WHEN NEW.in_use = 1 AND NOT EXISTS" +
				" (SELECT 1 FROM extended_accelerator_requests e WHERE e.attach_handle_id = NEW.id) BEGIN UPDATE attach_handles SET in_use = 0 WHERE id = NEW.id; END")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			broken := ""
			for seed := uint64(1); seed <= 20 && broken == ""; seed++ {
				simulate(t, seed, func(w *world) {
					p := newSimulation(w)
					p.calm = true
					p.complain = func(text string) { broken = cmp.Or(broken, text) }
					p.start()
					open(p)

					for i := 0; i < events && broken == ""; i++ {
						p.step()
					}

					p.restoreLocks()
					p.recoverAll()
				})
			}

			if broken == "" {
				t.Error("no run detected the missing lock")
			}

			t.Log(broken)
		})
	}
}

// restoreLocks enables all safeguards again, and repairs the states that a disabled one has left.
func (p *simulation) restoreLocks() {
	p.unreserved.Store(false)
	p.Exec("DROP TRIGGER IF EXISTS open_lock")
	p.Exec("UPDATE devices SET device_state = 'pending_cleaning' WHERE device_state = 'available' AND id IN" +
		" (SELECT p.device_id FROM deployables p JOIN attach_handles h ON h.deployable_id = p.id WHERE h.in_use)")
}

// forgetful is a Placement that drops reservations while w.unreserved is set.
type forgetful struct {
	reconcile.Placement
	w *world
}

func (f forgetful) Sync(ctx context.Context, s reconcile.ProviderState) (int, error) {
	return f.Placement.Sync(ctx, f.open(s))
}

func (f forgetful) Reserve(ctx context.Context, s reconcile.ProviderState) (int, error) {
	return f.Placement.Reserve(ctx, f.open(s))
}

func (f forgetful) HasInventory(ctx context.Context, provider string) (bool, error) {
	return f.Placement.(reconcile.InventoryChecker).HasInventory(ctx, provider)
}

func (f forgetful) open(s reconcile.ProviderState) reconcile.ProviderState {
	if f.w.unreserved.Load() {
		s.Reserved, s.Refresh = 0, nil
	}
	return s
}

// tally counts the events of the runs.
type tally struct {
	Guests, Refused, AgentsKilled, ConductorsKilled, Reboots, Outages, Python, Available, Errors int
	SecondPorts, LayoutChanges, Activations, StaleDevs, OfflineWrites                            int
	Certificates, QuietPeriods                                                                   int
	Stops, Restores, EmptyControlPlanes, Moves                                                   int
	Renumberings, Identifications, Starts                                                        int
	Mirrors, Deaths, NewDrives, Replacements, Retirements, Spares, Returns                       int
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
	a.SecondPorts += b.SecondPorts
	a.LayoutChanges += b.LayoutChanges
	a.Activations += b.Activations
	a.StaleDevs += b.StaleDevs
	a.OfflineWrites += b.OfflineWrites
	a.Stops += b.Stops
	a.Restores += b.Restores
	a.EmptyControlPlanes += b.EmptyControlPlanes
	a.Moves += b.Moves
	a.Renumberings += b.Renumberings
	a.Identifications += b.Identifications
	a.Starts += b.Starts
	a.Certificates += b.Certificates
	a.QuietPeriods += b.QuietPeriods
	a.Mirrors += b.Mirrors
	a.Deaths += b.Deaths
	a.NewDrives += b.NewDrives
	a.Replacements += b.Replacements
	a.Retirements += b.Retirements
	a.Spares += b.Spares
	a.Returns += b.Returns
}

// simulation is one seeded run.
type simulation struct {
	*world
	tally
	drives          map[string]*disk // by address
	dead            []*disk          // those that can return
	guests          []*guest
	complain        func(string)
	servers         []*testcloud.Server // including the deleted ones
	recordedUses    []use               // those whose owners the host has recorded
	lostRecords     []byte              // the erase records that were lost with the state directory
	backups         []backup
	pause           bindPause
	history         []string           // the events so far
	lastVacated     string             // the address of the last drive that was removed
	disks           map[string][]*disk // all that each server has had
	hadDisaster     bool
	isPlacementDown atomic.Bool
	hasRestarts     bool // optional, so that the events of older fixed seeds stay the same
	hasRepairs      bool // likewise
	calm            bool // if true, no failures are injected
}

// disk is the expected state of a drive.
type disk struct {
	address    string // empty once the drive is dead
	secondPort string
	secrets    [][]byte
	freed      bool // a Python service has freed the handle since the last erase
	good       bool // the drive is not faulty
	held       bool // the host has activated a volume on it
	config     nvmesim.Config
	baseline   nvme.Namespace
	// adoptedLayout may have become the baseline: an operator has adopted the drive with it, and the host knew of no owner.
	adoptedLayout *nvme.Namespace
	// replaced is the guest whose data the drive must keep after a replacement, or nil.
	replaced *guest
	binds    map[string]store.BindRecord // by server

	// These fields apply only to a dead drive.
	medium      *nvmesim.Drive
	lastAddress string
	diedClean   bool // its device was available
}

// guest is an instance with a drive. A server with two drives has two.
type guest struct {
	*testcloud.Server
	disk      *disk
	data      []byte // what the drive must keep; nil once the server is deleted
	running   bool
	isDeleted bool
}

// driveKinds returns a drive for each erase method, and some faulty ones.
func driveKinds() []nvmesim.Config {
	return []nvmesim.Config{
		{SanitizeCrypto: true, Steps: 4},
		{SanitizeBlock: true, Steps: 9},
		{Format: true, FormatCrypto: true, Busy: 1},
		{Format: true, Cut: 1},
		{},
		{SanitizeBlock: true, Format: true},
		{SanitizeBlock: true, Zoned: true},
		{SanitizeBlock: true, Fail: true},
		{SanitizeBlock: true, Stall: true},
		{SanitizeCrypto: true, Keep: true},
	}
}

func newSimulation(w *world) *simulation {
	p := &simulation{world: w, drives: map[string]*disk{}, disks: map[string][]*disk{}}
	p.complain = func(text string) {
		w.Errorf("%s after %s", text, time.Since(time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)))
	}
	return p
}

// events is the length of a run.
const events = 16

func (p *simulation) run() {
	defer func() {
		if p.Failed() {
			p.dump()
		}
	}()

	p.start()
	for range events {
		p.step()
	}

	if p.hasRepairs {
		p.repair()
		if p.restoreSometimes() {
			p.repair()
		}
		if len(p.dead) > 0 && p.oneIn(3) {
			p.returnDrive()
			p.repair()
		}
	}

	p.recoverAll()
	p.checkInvariants(true)
	p.checkCertificates()
	p.checkCertificatesWithoutHistory()
}

func (p *simulation) start() {
	p.selectDrives(`{"address": "0000:*:*.*"}`)
	for i := range 2 {
		p.plugDrive(i)
	}

	if p.hasRepairs {
		p.fitDrive()
		p.createMirrorProfile()
	}

	p.backups = []backup{p.takeBackup()}
	p.beforeList, p.afterReport = p.pause.noteStart, func() {
		if !p.isPlacementDown.Load() {
			p.pause.noteEnd()
		}
	}

	p.StartAgent()
	time.Sleep(2 * time.Minute)

	if p.hasRepairs && p.oneIn(2) {
		p.createGuest()
	}

	p.backups = append(p.backups, p.takeBackup())
}

// step simulates one event and the time after it, and checks the invariants.
func (p *simulation) step() {
	p.runRandomEvent()
	if p.hasRestarts {
		p.runRandomRestart()
	}
	if p.hasRepairs {
		p.runRandomFailure()
	}

	time.Sleep(time.Duration(p.random.IntN(100)) * time.Second)
	p.checkInvariants(false)
	p.noteOwners()

	if p.oneIn(2) {
		p.releaseVolumes()
	}
}

// runRandomEvent simulates one event.
func (p *simulation) runRandomEvent() {
	n := p.random.IntN(25)
	if p.calm {
		n = min(n, 6)
	}
	defer func() {
		p.history = append(p.history, fmt.Sprint(n, " until ", time.Now().UTC().Format(time.TimeOnly)))
	}()

	switch {
	case n > 20:
		p.runRandomDisaster()
	case n > 18 && len(p.guests) > 0:
		p.stopGuest(p.guests[p.random.IntN(len(p.guests))])
	case n < 4 || n >= 18:
		p.createGuest()
	case n < 8 && len(p.guests) > 0:
		p.deleteGuest(p.guests[p.random.IntN(len(p.guests))], p.random.IntN(4))
	case n < 8:
	case n < 11:
		p.crashAgent(p.random.IntN(60))
	case n < 13:
		p.crashConductor(p.random.IntN(40))
	case n == 13:
		p.reboot(func() {})
	case n == 16:
		p.useStaleDev()
	case n == 17:
		p.writeWhileAgentIsDown()
	case n == 14:
		p.BusDown.Store(!p.BusDown.Load())
		p.Outages++
	default:
		p.setPlacementDown(!p.isPlacementDown.Load())
		p.Outages++
	}
}

func (p *simulation) setPlacementDown(isDown bool) {
	p.isPlacementDown.Store(isDown)
	if p.PlacementAPI.SetFault(nil); isDown {
		p.PlacementAPI.SetFault(testcloud.Always(testcloud.Refuse))
	}
}

// crashAgent kills the agent, either immediately or after a few more side effects, and starts a new agent.
func (p *simulation) crashAgent(effects int) {
	p.life.killAfter(effects)
	time.Sleep(time.Duration(p.random.IntN(90)) * time.Second)
	p.killAgent()
	p.StartAgent()
	p.AgentsKilled++
}

// crashConductor kills the conductor at some statement or commit, and starts the next one. The frequent poll for
// released drives does not count, because it would use up most of the points.
func (p *simulation) crashConductor(points int) {
	var passed atomic.Int64
	p.Conductor.SetDatabaseFault(func(at store.Point) error {
		if at.Op != "ListReleasedDevices" && passed.Add(1) > int64(points) {
			p.Conductor.Crash()
		}
		return nil
	})

	time.Sleep(time.Duration(p.random.IntN(90)) * time.Second)
	p.Conductor.Crash()
	p.Conductor.Restart()
	p.ConductorsKilled++
}

// reboot restarts the host, calling whileDown in between. Guests stop but keep their ARQs.
func (p *simulation) reboot(whileDown func()) {
	p.killAgent()
	p.releaseVolumes()
	whileDown()
	p.Drives.Reboot()

	for _, g := range p.guests {
		g.running = false
	}

	time.Sleep(time.Duration(p.random.IntN(120)) * time.Second)
	p.StartAgent()
	p.Reboots++
}

// recoverAll ends all outages, deletes the guests and waits until every drive has reached a final state.
func (p *simulation) recoverAll() {
	p.releaseVolumes()
	p.BusDown.Store(false)
	p.setPlacementDown(false)
	time.Sleep(3 * time.Minute)
	p.identifyDrives()

	for len(p.guests) > 0 {
		p.deleteGuest(p.guests[0], 0)
		time.Sleep(time.Second)
	}

	p.releaseVolumes()
	if p.hadDisaster || p.Renumberings > 0 { // a renumbering cancels an adoption
		p.followRecoveryProcedure()
	}

	settled := func() bool {
		have := p.Inventory()
		return !slices.ContainsFunc(have.Devices, func(d reconcile.Device) bool {
			return d.State != reconcile.StateAvailable && d.State != reconcile.StateError
		})
	}

	for range 60 { // three hours
		time.Sleep(3 * time.Minute)
		if settled() {
			break
		}
	}

	time.Sleep(2 * time.Minute)
}

// checkInvariants reports violations. During an outage Placement may lag, but must never offer a dirty drive.
func (p *simulation) checkInvariants(settled bool) {
	for _, text := range p.Drives.Wrong() {
		p.complain(text)
	}

	if p.checkGuestData(); p.pause.isActive() && !settled {
		return
	}

	have := p.Inventory()
	for address, disk := range p.drives {
		if settled && disk.good && p.Provider(address).Device().UUID == "" {
			p.complain(fmt.Sprintf("%s is a good drive, and is not reported: %+v", address, p.driver.Drives()))
		}
	}

	for _, d := range have.Devices {
		row, address := d.Deployables[0], addressOf(d)
		disk := p.drives[address]
		if disk == nil {
			continue
		}

		dirty := false
		for _, secret := range disk.secrets {
			dirty = dirty || p.Drives.Holds(address, secret)
		}

		inventory := p.Provider(address).Units()
		if dirty && inventory.Reserved < inventory.Total {
			p.complain(fmt.Sprintf("%s holds data, and Placement offers it: %+v", address, inventory))
		}

		if dirty && p.hadDisaster && !settled && d.State == reconcile.StateAvailable && row.Offer == "" {
			continue // no longer reported and not bindable, but kept for the allocation of a server that the agent never saw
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
			if disk.good && !p.failedOnStaleDev(address) {
				p.complain(fmt.Sprintf("%s is a good drive, and ends in error: %+v", address, p.driver.Drives()))
			}
		default:
			p.complain(fmt.Sprintf("%s ended as %s", address, d.State))
		}

		if inventory.Total != 1 || inventory.Reserved != reserved || (row.Offer != "") != (d.State == reconcile.StateAvailable) {
			p.complain(fmt.Sprintf("%s is %s, offer %q, and Placement has %+v", address, d.State, row.Offer, inventory))
		}
	}
}

// dump logs the events, and the ARQ, device state and lease of each attach handle.
func (p *simulation) dump() {
	p.Logf("events: %q; %+v", p.history, p.tally)
	rows, err := p.DB.Query("SELECT e.uuid, e.state, e.attach_handle_id, d.device_state, h.in_use, IFNULL((SELECT u.resource||u.user_id FROM quota_usages u WHERE u.reserved=h.id),'') FROM attach_handles h JOIN deployables p ON p.id=h.deployable_id JOIN devices d ON d.id=p.device_id LEFT JOIN extended_accelerator_requests e ON e.attach_handle_id=h.id")
	p.Must(err)
	defer rows.Close()

	for rows.Next() {
		var v [6]any
		_ = rows.Scan(&v[0], &v[1], &v[2], &v[3], &v[4], &v[5])
		p.T.Log(v[:]...)
	}
}

// failedOnStaleDev reports whether the agent gives a stale /dev as the reason for a drive's state.
func (p *simulation) failedOnStaleDev(address string) bool {
	for _, d := range p.driver.Drives() {
		if d.Address == address && strings.Contains(d.Reason, "/dev is stale") {
			return true
		}
	}
	return false
}
