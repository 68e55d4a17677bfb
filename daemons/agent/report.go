package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent/internal/ledger"
	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/internal/busscan"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
)

// featureStubs is the feature name used in errors when stubs require stored state.
const featureStubs = "reading which devices are stored"

// Report discovers devices, reconciles them with stored state and sends one report. If only some drivers fail, it logs
// their errors and reports the remaining devices.
//
// An error means that nothing was reported. A *[ConfigError] persists until the operator acts. A *[NoRulesError], which
// is logged once, persists until rules are added or the conductors are upgraded. A *[NoProviderError] means that
// Placement does not know the host.
func (a *Agent) Report(ctx context.Context) error { return a.runPeriod(ctx, &period{}) }

func (a *Agent) runPeriod(ctx context.Context, p *period) error {
	err := a.addRefusal(a.reportWithFallbackName(ctx, p))
	a.endPeriod(ctx, p, err)
	if a.cfg.Reported != nil && ctx.Err() == nil {
		a.cfg.Reported(err)
	}
	return err
}

// reportOnce sends one report under the current host name. It starts again if the conductor lacks the last census, because
// the stored addresses that it has read may then be outdated.
func (a *Agent) reportOnce(ctx context.Context, p *period) error {
	err := a.discoverAndReport(ctx, p)
	if errors.Is(err, errHostRecognized) {
		err = a.discoverAndReport(ctx, p)
	}
	if errors.Is(err, errStaleCensus) {
		a.census.digest = ""
		a.census.isResent = true
		err = a.discoverAndReport(ctx, p)
		a.census.isResent = false
	}
	return err
}

// report is all that a complete period sends after its census.
type report struct {
	inspection *hardware.Inspection // nil if there is none
	topology   pci.Topology
	devices    []*cyborg.DriverDevice
}

func (a *Agent) discoverAndReport(ctx context.Context, p *period) error {
	start := time.Now()
	shared := busscan.CacheOf(a.cfg.PCI)
	shared.Open()
	defer shared.Close()
	scan := sync.OnceValue(func() (s busScan) {
		s.present, s.warnings, s.err = busscan.Scan(a.pciTree())
		return s
	})
	a.announceProtections(scan)
	watch := &cardWatch{agent: a, scan: scan, start: start}
	defer watch.finish(ctx)
	if err := a.sendCensus(ctx, scan); err != nil {
		return err
	}
	ctx = ledger.WithListing(ctx, &p.stored.drives, p.isUnchanged)
	store := &storedState{agent: a, period: p}
	if err := a.syncCustodians(ctx, scan, store); err != nil {
		return err
	}
	found, err := a.discover(ctx, start)
	if err := a.recognizeHost(ctx, scan, store, &found); err != nil {
		return err
	}
	if err != nil {
		a.restoreWithoutReport(ctx, store, err)
		return err
	}
	if a.cfg.Discovered != nil {
		a.cfg.Discovered(found.byDriver)
	}
	err = a.prepareReport(ctx, store, &found)
	a.restoreMdevs(ctx, store.last)
	if err := a.handleNoRules(&found, err); err != nil {
		return err
	}
	if found.failed != nil {
		a.log.Error("discovery failed; undiscovered devices are left unchanged in the database", "error", found.failed)
	}
	if err := a.applyCleanup(ctx, store, &found, watch); err != nil {
		return err
	}
	inspection, err := a.takeInspection(scan, store.last, &found)
	if err != nil {
		return err
	}
	r := &report{inspection: inspection, topology: a.takeTopology(scan, found.devices), devices: found.devices}
	return a.sendIfNeeded(ctx, p, r)
}

// sendIfNeeded sends a report, unless both it and the stored state are those of the baseline.
func (a *Agent) sendIfNeeded(ctx context.Context, p *period, r *report) (err error) {
	if p.conductor != nil {
		if p.sent, err = a.digestReport(r); err != nil {
			return err
		}
	}
	if p.isUnchanged() && p.sent == p.baseline.sent {
		p.isQuiet = true
		p.isInspected = true
		p.isTopologySaved = true
		a.log.Debug("checked in", "devices", len(r.devices))
		return nil
	}
	if p.isInspected, err = a.sendInspection(ctx, r.inspection); err != nil {
		return err
	}
	if p.isTopologySaved, err = a.sendTopology(ctx, r.topology, r.devices); err != nil {
		return err
	}
	switch err := a.cfg.Conductor.ReportData(ctx, a.hostname(), r.devices); {
	case isStale(err): // the report has found the devices of the host's former name
		return errStaleCensus
	case err != nil:
		return fmt.Errorf("report %d devices: %w", len(r.devices), err)
	}
	a.log.Debug("reported", "devices", len(r.devices))
	return nil
}

// prepareReport merges the discovered devices with stored state, if the RPC version cap allows reading it.
func (a *Agent) prepareReport(ctx context.Context, store *storedState, found *discovery) error {
	areSetsWithheld, err := a.prepareSets(ctx, store, found)
	if err != nil {
		return errors.Join(found.failed, err)
	}
	if areSetsWithheld {
		a.warnOnce("sets withheld from new guests", "error", errSetsUnsupported)
	}
	a.stripMetadata(found.devices, a.unsupportedKeys()...)
	if !a.cfg.Conductor.SupportsObjectIndirection() {
		a.hideNetworks(found)
		return a.checkReportableWithoutStubs(found)
	}
	feature := a.feature
	if feature == "" && found.isIncomplete() {
		feature = featureStubs
	}
	err = a.reconcile(ctx, store, found, feature)
	if err == nil && found.isIncomplete() {
		err = a.addStubs(ctx, store, found)
	}
	if err != nil {
		return errors.Join(found.failed, err)
	}
	return nil
}

// checkReportableWithoutStubs returns an error if discovery was incomplete. Such a report needs stubs, which cannot be
// built without stored state.
func (a *Agent) checkReportableWithoutStubs(found *discovery) error {
	switch {
	case found.failed != nil:
		return found.failed
	case found.noRules != nil:
		return &IndirectionError{Feature: featureStubs, Required: IndirectionVersion, Cap: a.cfg.Conductor.Cap()}
	}
	return nil
}
