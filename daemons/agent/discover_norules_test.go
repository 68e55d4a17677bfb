package agent_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/rpc"
	"github.com/go-cyborg/cyborg/rpc/memory"
)

// noRules returns a discovery function that sees addresses but has no selection rules.
func noRules(addresses ...pci.Address) func() ([]*cyborg.DriverDevice, error) {
	return func() ([]*cyborg.DriverDevice, error) {
		return nil, &agent.NoRulesError{Reason: "write rules", Present: addresses}
	}
}

// stored and elsewhere are two PCI addresses. The cpid of the test device refers to stored.
var (
	stored    = pci.Address{Bus: 0x25, Function: 4}
	elsewhere = pci.Address{Bus: 0x42}
)

// TestNoRulesStubsPresentDevices checks that stubs are sent for stored devices that are on the bus and that no other
// driver reports.
func TestNoRulesStubsPresentDevices(t *testing.T) {
	t.Parallel()

	const spaced = `{"domain":"0000","bus":"25","device":"00","function":"4"}`
	const nowhere = `{"serial": "0000:25:00.4"}`
	none := func() ([]*cyborg.DriverDevice, error) { return nil, nil }
	broken := func() ([]*cyborg.DriverDevice, error) { return nil, errBroken }

	for name, tt := range map[string]struct {
		drivers        []func() ([]*cyborg.DriverDevice, error)
		stored         string // cpid_info of the stored device, or ""
		reports, stubs []string
	}{
		"on the bus":                      {drivers: list(noRules(elsewhere, stored)), stored: cpid, stubs: []string{cpid}},
		"on the bus, other spelling":      {drivers: list(noRules(stored)), stored: spaced, stubs: []string{spaced}},
		"vanished from the bus":           {drivers: list(noRules(elsewhere)), stored: cpid},
		"without an address":              {drivers: list(noRules(stored)), stored: nowhere},
		"nothing was ever reported":       {drivers: list(noRules(stored))},
		"another driver has none":         {drivers: list(none, noRules(stored)), stored: cpid, stubs: []string{cpid}},
		"another driver reports it":       {drivers: list(noRules(stored), device(cpid)), stored: cpid, reports: []string{cpid + " " + cpid}},
		"it is reported, other spelling":  {drivers: list(device(cpid), noRules(stored)), stored: spaced, reports: []string{spaced + " " + cpid}},
		"two without rules":               {drivers: list(noRules(elsewhere), noRules(stored)), stored: cpid, stubs: []string{cpid}},
		"another fails, vanished":         {drivers: list(noRules(elsewhere), broken), stored: cpid, stubs: []string{cpid}},
		"another fails, without address":  {drivers: list(broken, noRules(elsewhere)), stored: nowhere, stubs: []string{nowhere}},
		"another fails, a third reports":  {drivers: list(broken, noRules(stored), device(cpid)), stored: cpid, reports: []string{cpid + " " + cpid}},
		"rules that select nothing: gone": {drivers: list(none), stored: cpid},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			sent := 0
			c := &conductor{minor: 1, cpid: tt.stored, reportFn: func() error { sent++; return nil }}
			if tt.stored != "" {
				c.info = cpid
			}

			var drivers []agent.Driver
			for _, discover := range tt.drivers {
				drivers = append(drivers, &driver{discover: discover})
			}

			a, err := agent.New(agent.Config{Hostname: "h", Drivers: drivers, Conductor: c, Inventory: c})
			if err != nil {
				t.Fatal(err)
			}

			if err := a.Report(t.Context()); err != nil || sent != 1 {
				t.Errorf("Report() = %v, sent %d", err, sent)
			}
			if diff := cmp.Diff(tt.reports, c.reports); diff != "" {
				t.Errorf("reports: %s", diff)
			}
			if diff := cmp.Diff(tt.stubs, c.stubs); diff != "" {
				t.Errorf("stubs: %s", diff)
			}
		})
	}
}

func list(discover ...func() ([]*cyborg.DriverDevice, error)) []func() ([]*cyborg.DriverDevice, error) {
	return discover
}

// TestNoRulesOverTime checks that the agent becomes ready, warns once and calls Config.NoRules on every report. All
// reports are withheld until stored devices can be read from the conductor.
func TestNoRulesOverTime(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]noRulesCase{
		"conductor can be asked": {conductor: &conductor{minor: 1}, sent: 5, words: []string{"test_driver: write rules"}},
		"cap 1.0":                {conductor: &conductor{}, words: []string{"test_driver: write rules", "nothing is reported", "[upgrade_levels] conductor = 1.0"}},
		"conductor is too old": {
			conductor: &conductor{minor: 1, readErr: &cyborgrpc.TooOldError{Operation: "DeviceList.get_by_hostname", Err: errBroken}},
			words:     []string{"test_driver: write rules", "nothing is reported", "upgrade all conductors"},
		},
		"too old for another driver's feature": {
			conductor: &conductor{minor: 1, readErr: &cyborgrpc.TooOldError{Operation: "DeviceList.get_by_hostname", Err: errBroken}},
			needs:     agent.Needs{Indirection: "managed mode"},
			words:     []string{"test_driver: write rules", "nothing is reported", "managed mode"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, tt.run)
		})
	}
}

// noRulesCase runs five reports on an agent with two drivers, one of them without rules.
type noRulesCase struct {
	conductor *conductor
	needs     agent.Needs
	sent      int      // expected number of reports
	words     []string // expected in the Config.NoRules error and the log
}

func (tt noRulesCase) run(t *testing.T) {
	c, log := tt.conductor, &lines{}
	sent, ready, times, last := 0, 0, 0, "" // guarded by c.mu, which is held during reportFn
	c.reportFn = func() error { sent++; return nil }

	tell := func(err error) { c.change(func(*conductor) { times, last = times+1, err.Error() }) }
	a, err := agent.New(agent.Config{
		Hostname:  "h",
		Drivers:   []agent.Driver{&driver{discover: noRules(stored)}, &driver{discover: device(cpid), needs: tt.needs}},
		Conductor: c,
		Inventory: c,
		Logger:    slog.New(slog.NewTextHandler(log, nil)),
		Ready:     func() { c.change(func(*conductor) { ready++ }) },
		NoRules:   tell,
	})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- a.Run(ctx) }()
	time.Sleep(4*agent.DefaultInterval + time.Second)
	synctest.Wait()

	c.change(func(c *conductor) {
		if ready != 1 || sent != tt.sent || times != 5 {
			t.Errorf("ready %d times, %d reports, told %d times", ready, sent, times)
		}
		if log.count("level=WARN") != 1 || log.count("level=ERROR") != 0 {
			t.Errorf("log: %s", log.text.String())
		}

		for _, word := range tt.words {
			if log.count(word) != 1 || !strings.Contains(last, word) {
				t.Errorf("%q is not told: %s, log %s", word, last, log.text.String())
			}
		}

		c.readErr = nil // simulate an upgraded conductor; the version cap changes only on restart
	})

	time.Sleep(agent.DefaultInterval)
	synctest.Wait()

	c.change(func(*conductor) {
		if sent != tt.sent+c.minor {
			t.Errorf("%d reports after the upgrade of the conductor", sent)
		}
	})

	cancel()
	if err := <-ended; err != nil {
		t.Errorf("Run() = %v", err)
	}
}

// TestNoRulesAndOtherFailures checks that missing rules do not hide unrelated errors, which are logged every time.
func TestNoRulesAndOtherFailures(t *testing.T) {
	t.Parallel()

	broken := func() ([]*cyborg.DriverDevice, error) { return nil, errBroken }
	for name, tt := range map[string]struct {
		second    func() ([]*cyborg.DriverDevice, error)
		conductor *conductor
	}{
		"conductor does not answer":      {device(cpid), &conductor{minor: 1, readErr: errBroken}},
		"another driver fails, cap 1.0":  {broken, &conductor{}},
		"another driver fails, too old":  {broken, &conductor{minor: 1, readErr: &cyborgrpc.TooOldError{Err: errBroken}}},
		"another driver's configuration": {func() ([]*cyborg.DriverDevice, error) { return nil, &agent.ConfigError{Err: errBroken} }, &conductor{minor: 1}},
	} {
		a, err := agent.New(agent.Config{
			Hostname:  "h",
			Drivers:   []agent.Driver{&driver{discover: noRules(stored)}, &driver{discover: tt.second}},
			Conductor: tt.conductor,
			Inventory: tt.conductor,
		})
		if err != nil {
			t.Fatal(err)
		}

		err = a.Report(t.Context())
		if _, withheld := errors.AsType[*agent.NoRulesError](err); withheld || !errors.Is(err, errBroken) || tt.conductor.reports != nil {
			t.Errorf("%s: Report() = %v, reports %v", name, err, tt.conductor.reports)
		}
	}
}

// TestNoRulesWithRelease17 checks that an RPC 1.0 conductor gets no report even if the version cap is 1.1.
func TestNoRulesWithRelease17(t *testing.T) {
	t.Parallel()

	bus, reports := memory.New(), atomic.Int32{}
	ep := rpc.NewEndpoint("", "1.0")
	cyborgrpc.ReportData.Handle(ep, func(context.Context, cyborgrpc.ReportDataArgs) (rpc.Null, error) {
		reports.Add(1)
		return rpc.Null{}, nil
	})

	server, err := rpc.NewServer(bus, rpc.ServerConfig{Target: rpc.Target{Topic: cyborgrpc.ConductorTopic, Server: "h"}, Endpoints: []*rpc.Endpoint{ep}})
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- server.Run(ctx) }()
	conductor, err := agent.Connect(bus, agent.ConnectConfig{RouteWait: time.Minute})
	if err != nil {
		t.Fatal(err)
	}

	a, err := agent.New(agent.Config{
		Hostname:  "h",
		Drivers:   []agent.Driver{&driver{discover: noRules(stored)}},
		Conductor: conductor,
		Inventory: conductor.Inventory(),
	})
	if err != nil {
		t.Fatal(err)
	}

	if err := a.Report(t.Context()); !strings.Contains(fmt.Sprint(err), "upgrade all conductors") || reports.Load() != 0 {
		t.Errorf("Report() = %v, %d reports", err, reports.Load())
	}

	cancel()
	if err := errors.Join(<-ended, conductor.Close(context.Background())); err != nil {
		t.Error(err)
	}
}

// TestReportReadsInventoryOnce checks that a report reads the five stored lists once, even if drivers fail.
func TestReportReadsInventoryOnce(t *testing.T) {
	t.Parallel()

	broken := func() ([]*cyborg.DriverDevice, error) { return nil, errBroken }
	for name, drivers := range map[string][]func() ([]*cyborg.DriverDevice, error){
		"all is well":   list(device(cpid)),
		"without rules": list(noRules(stored)),
		"one fails":     list(broken, device(cpid)),
	} {
		c := &conductor{minor: 1, cpid: cpid, info: cpid}
		var all []agent.Driver
		for _, discover := range drivers {
			all = append(all, &driver{discover: discover})
		}

		a, err := agent.New(agent.Config{Hostname: "h", Drivers: all, Conductor: c, Inventory: c})
		if err == nil {
			err = a.Report(t.Context())
		}
		if err != nil || c.reads != 5 {
			t.Errorf("%s: %d reads, %v", name, c.reads, err)
		}
	}
}
