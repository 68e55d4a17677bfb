package agent_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/agent/internal/ledger"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
)

// tracingConductor adds host facts, drive records and cleanups to the fake conductor. It records each RPC call that
// [agent.Remote] would make. The conductor's mutex guards its fields.
type tracingConductor struct {
	conductor
	agent.CallCounter

	trace    []string
	failures map[string]error // by call; each occurs once
	census   hardware.CensusResult

	// The columns of the stored device, and its drive record.
	kind       cyborg.DeviceType
	boardInfo  string
	state      cyborg.DeviceState
	savedState string
}

func newTracingConductor() *tracingConductor {
	return &tracingConductor{conductor: conductor{minor: 1, cpid: cpid, info: managed}, kind: cyborg.GPU, failures: map[string]error{}}
}

func (c *tracingConductor) record(call string) error {
	c.Calls.Add(1)

	c.mu.Lock()
	defer c.mu.Unlock()

	c.trace = append(c.trace, call)
	err := c.failures[call]
	delete(c.failures, call)
	return err
}

func (c *tracingConductor) failOnce(call string, err error) {
	c.change(func(*conductor) { c.failures[call] = err })
}

func (c *tracingConductor) setState(state cyborg.DeviceState) {
	c.change(func(*conductor) { c.state = state })
}

func (c *tracingConductor) ReportData(ctx context.Context, host string, devices []*cyborg.DriverDevice) error {
	if err := c.record("report"); err != nil {
		return err
	}
	return c.conductor.ReportData(ctx, host, devices)
}

func (c *tracingConductor) Devices(ctx context.Context, host string) (*cyborg.DeviceList, error) {
	if err := c.record("devices"); err != nil {
		return nil, err
	}

	list, err := c.conductor.Devices(ctx, host)

	c.mu.Lock()
	defer c.mu.Unlock()

	for _, d := range list.All() {
		d.UUID = ovo.Of("card")
		d.Type = ovo.Of(c.kind)
		d.StdBoardInfo = ovo.NullOf(c.boardInfo)
		d.DeviceState.Set(c.state)
	}

	return list, err
}

func (c *tracingConductor) ControlpathIDs(ctx context.Context, host string) (*cyborg.ControlpathIDList, error) {
	c.record("controlpaths")
	return c.conductor.ControlpathIDs(ctx, host)
}

func (c *tracingConductor) Deployables(ctx context.Context, host string) (*cyborg.DeployableList, error) {
	c.record("deployables")
	return c.conductor.Deployables(ctx, host)
}

func (c *tracingConductor) AttachHandles(ctx context.Context, host string) (handles, referenced *cyborg.AttachHandleList, err error) {
	c.record("handles")
	c.record("referenced_handles")
	return c.conductor.AttachHandles(ctx, host)
}

func (c *tracingConductor) UpdateAttachInfo(ctx context.Context, u cyborg.AttachInfoUpdate) (*cyborg.AttachHandle, error) {
	if err := c.record("update_handle"); err != nil {
		return nil, err
	}
	return c.conductor.UpdateAttachInfo(ctx, u)
}

func (c *tracingConductor) HostFacts() cyborg.HostFacts {
	save := func(_ context.Context, _, kind, _ string) error { return c.record("save:" + kind) }
	return cyborg.HostFacts{Save: save, Read: c.readFact}
}

func (c *tracingConductor) readFact(_ context.Context, _, kind string) (string, error) {
	c.record("read:" + kind)

	c.mu.Lock()
	defer c.mu.Unlock()

	switch kind {
	case hardware.FactCensus:
		return encodeJSON(c.census)
	case hardware.FactCheckIn:
		return encodeJSON(hardware.CheckIn{Digest: c.info + string(c.state) + c.savedState, Receipt: strconv.Itoa(len(c.reports))})
	}

	return "true", nil
}

func encodeJSON(value any) (string, error) {
	text, err := json.Marshal(value)
	return string(text), err
}

func (c *tracingConductor) DriveRecords() cyborg.DriveRecords {
	return cyborg.DriveRecords{
		ListJSON: func(context.Context, string) (string, error) {
			c.record("drive_records")
			c.mu.Lock()
			defer c.mu.Unlock()
			return encodeJSON([]cyborg.StoredDrive{{Device: "card", State: c.savedState, Binding: cyborg.NeverBound}})
		},
		SaveState: func(_ context.Context, _, state string) error {
			c.change(func(*conductor) { c.savedState = state })
			return c.record("save_state")
		},
	}
}

func (c *tracingConductor) Cleanups() cyborg.DeviceCleanups {
	return cyborg.DeviceCleanups{
		Begin: func(context.Context, string, string) error { return c.beginCleanup("begin_cleanup") },
		Finish: func(_ context.Context, _, _ string, outcome cyborg.DeviceState, _ string) error {
			c.setState(outcome)
			return c.record("finish_cleanup")
		},
		Doubt: func(context.Context, string, string) error {
			c.setState("pending_cleaning")
			return c.record("mark_dirty")
		},
	}
}

func (c *tracingConductor) OwnerChecks() cyborg.OwnerChecks {
	begin := func(context.Context, string, string, string) error { return c.beginCleanup("check_owners") }
	return cyborg.OwnerChecks{BeginJSON: begin}
}

// beginCleanup takes simulated time, so that the calls of a cleanup follow those of the report that has started it.
func (c *tracingConductor) beginCleanup(call string) error {
	time.Sleep(time.Second)
	c.setState("cleaning")
	return c.record(call)
}

// driveDriver is a Custodian that reads the drive records as the NVMe driver does.
type driveDriver struct {
	custodian
	records cyborg.DriveRecords
}

func (d *driveDriver) Stored(ctx context.Context, have reconcile.Inventory) {
	reader := ledger.Reader{Records: d.records, Log: slog.New(slog.DiscardHandler)}
	reader.Read(ctx, have.Host)
}

// newAgent returns an agent on a host whose bus has the test device.
func (c *tracingConductor) newAgent(t *testing.T, drivers ...agent.Driver) *agent.Agent {
	t.Helper()

	a, err := agent.New(agent.Config{
		Hostname:  "h",
		Drivers:   drivers,
		Conductor: c,
		Inventory: c,
		StateDir:  t.TempDir(),
		Sysfs:     writeSysfs(t, strings.Replace(testFunction, "vfio-pci", "nvidia", 1)), // a cleanup then needs no VFIO group file
	})
	if err != nil {
		t.Fatal(err)
	}

	return a
}

// runAgent runs an agent until the test ends. It returns halfway between the first period and the second.
func (c *tracingConductor) runAgent(t *testing.T, drivers ...agent.Driver) {
	t.Helper()

	a := c.newAgent(t, drivers...)
	ended := make(chan error)
	go func() { ended <- a.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Errorf("Run() = %v", err)
		}
	})

	time.Sleep(agent.DefaultInterval / 2)
	synctest.Wait()
}

// wantCalls checks the calls since the last check. Each element of want holds calls that are separated by spaces.
func (c *tracingConductor) wantCalls(t *testing.T, situation string, want ...string) {
	t.Helper()

	c.mu.Lock()
	defer c.mu.Unlock()

	if diff := cmp.Diff(strings.Fields(strings.Join(want, " ")), c.trace); diff != "" {
		t.Errorf("%s: calls differ (-want +got):\n%s", situation, diff)
	}

	c.trace = nil
}

// wantNextPeriod lets one period pass and checks its calls.
func (c *tracingConductor) wantNextPeriod(t *testing.T, situation string, want ...string) {
	t.Helper()
	time.Sleep(agent.DefaultInterval)
	synctest.Wait()
	c.wantCalls(t, situation, want...)
}
