package nvmecleanup_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/internal/backoff"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/sysfs"
	"github.com/go-cyborg/cyborg/reconcile"
	"github.com/go-cyborg/cyborg/rpc"
)

// cardDriver reports one simulated card at slotOne. It does not clean the card.
type cardDriver struct {
	w               *world
	kind            cyborg.DeviceType
	handle          string
	cap             rpc.Version
	cleanups        cyborg.DeviceCleanups
	isClean, isOpen atomic.Bool
	calls, failures atomic.Int64
	minutes         atomic.Int64 // duration of a cleanup
}

func (*cardDriver) Name() string { return "card" }

func (*cardDriver) InitHost(context.Context, agent.Caps) (agent.Needs, error) {
	return agent.Needs{}, nil
}

func (c *cardDriver) Discover(context.Context) ([]*cyborg.DriverDevice, error) {
	at := pci.Address{Bus: 1}
	return []*cyborg.DriverDevice{{
		Vendor: ovo.Of("10de"), Model: ovo.Of("25b6"), Type: ovo.Of(c.kind), StdBoardInfo: ovo.NullOf("{}"), VendorBoardInfo: ovo.NullOf("{}"),
		ControlpathID: ovo.Of(&cyborg.DriverControlPathID{CpidType: ovo.Of("PCI"), CpidInfo: ovo.Of(pci.CPIDInfo(at))}),
		DeployableList: ovo.Of([]*cyborg.DriverDeployable{{
			Name: ovo.Of(hostname + "_" + slotOne), NumAccelerators: ovo.Of[int64](1),
			AttributeList:    ovo.NullOf([]*cyborg.DriverAttribute{{Key: ovo.Of("rc"), Value: ovo.Of("CUSTOM_NVME")}}), // the class that the test's device profile requests
			AttachHandleList: ovo.NullOf([]*cyborg.DriverAttachHandle{{AttachType: ovo.Of(c.handle), AttachInfo: ovo.Of(pci.AttachInfo(at, nil))}}),
		}}),
	}}, nil
}

// cardCleaner adds [agent.Cleaner] to a card.
type cardCleaner struct{ *cardDriver }

func (c cardCleaner) IsInUse(context.Context, agent.CleanupTarget) (bool, error) {
	return c.isOpen.Load(), nil
}

func (c cardCleaner) CleanDevice(ctx context.Context, _ agent.CleanupTarget) error {
	c.calls.Add(1)
	if c.failures.Add(-1) >= 0 {
		return errors.New("the card does not respond")
	}
	c.isClean.Store(backoff.Sleep(ctx, time.Duration(c.minutes.Load())*time.Minute) == nil)
	return nil // report success even if interrupted; the agent must detect the interruption itself
}

// cardCustodian adds [agent.Custodian] to a card.
type cardCustodian struct{ *cardDriver }

func (cardCustodian) Start(context.Context, func()) (func(), error) { return func() {}, nil }

func (cardCustodian) Clean(context.Context, string) string { return "accepted" }

func (c cardCustodian) Stored(ctx context.Context, have reconcile.Inventory) {
	for _, d := range have.Devices {
		if attempt := uuid.NewString(); c.cleanups.Begin(ctx, d.UUID, attempt) == nil {
			c.calls.Add(1)
			c.isClean.Store(true)
			c.w.check(c.cleanups.Finish(ctx, d.UUID, attempt, cyborg.Available, ""))
		}
	}
}

func withCard(t *testing.T, play func(*world, *cardDriver)) {
	t.Helper()
	inWorld(t, func(w *world) {
		w.startConductor()
		play(w, &cardDriver{w: w, kind: cyborg.GPU, handle: "PCI"})
	})
}

// withoutFacts simulates an older conductor, which enforces cleanup only for NVMe drives.
func withoutFacts(cfg *agent.Config) { cfg.Conductor = struct{ agent.Conductor }{cfg.Conductor} }

// restartAgent replaces the agent with one that runs d, and lets it report.
func (c *cardDriver) restartAgent(d agent.Driver, options ...func(*agent.Config)) {
	w := c.w
	w.agent.end()
	remote, err := agent.Connect(w.bus, agent.ConnectConfig{Cap: c.cap, RouteWait: time.Second, Interceptors: []rpc.Interceptor{w.outage}})
	w.check(err)
	c.cleanups = remote.Cleanups()
	root := filepath.Join(w.folder, "sys")
	w.check(os.MkdirAll(filepath.Join(root, "bus/pci/devices"), 0o700))
	cfg := agent.Config{
		Hostname: hostname, Drivers: []agent.Driver{d}, Conductor: remote, Inventory: remote.Inventory(), Logger: w.log,
		PCI: sysfs.New(root), Sysfs: root, StateDir: w.folder,
	}
	for _, option := range options {
		option(&cfg)
	}
	a, err := agent.New(cfg)
	w.check(err)
	ctx, cancel := context.WithCancel(rpc.WithRequest(context.Background(), rpc.AdminContext()))
	p := &process{stop: cancel, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		w.check(errors.Join(a.Run(ctx), remote.Close(context.Background())))
	}()
	w.agent = p
	pass(5 * time.Second)
}

// runGuest binds the card, checks that it is clean and makes it dirty.
func (c *cardDriver) runGuest() (request string) {
	c.w.t.Helper()
	c.w.want(reconcile.StateAvailable, 0)
	request = c.w.bind()
	if !c.isClean.Swap(false) {
		c.w.t.Error("a guest got the card uncleaned")
	}
	c.w.want(reconcile.StateAllocated, 1)
	return request
}

func (c *cardDriver) wantUnbindable() {
	c.w.t.Helper()
	if _, state := c.w.bindOn(hostname, slotOne); state != arq.BindFailed {
		c.w.t.Fatalf("the bind is %s, want BindFailed", state)
	}
}

func (c *cardDriver) wantCalls(want int64) {
	c.w.t.Helper()
	if got := c.calls.Load(); got != want {
		c.w.t.Errorf("%d cleanups, want %d", got, want)
	}
}
