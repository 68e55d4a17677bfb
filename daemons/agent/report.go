package agent

import (
	"context"
	"errors"
	"fmt"
	"sync"
)

// featureStubs is the feature name used in errors when stubs require stored state.
const featureStubs = "reading which devices are stored"

// Report discovers devices, reconciles them with stored state and sends one report. If only some drivers fail, it logs
// their errors and reports the remaining devices.
//
// An error means that nothing was reported. A *[ConfigError] persists until the operator acts. A *[NoRulesError], which
// is logged once, persists until rules are added or the conductors are upgraded. A *[NoProviderError] means that
// Placement does not know the host.
func (a *Agent) Report(ctx context.Context) error {
	err := a.reportWithFallbackName(ctx)
	if a.cfg.Reported != nil && ctx.Err() == nil {
		a.cfg.Reported(err)
	}
	return err
}

// reportOnce sends one report under the current host name. It starts again if the conductor lacks the last census, because
// the stored addresses that it has read may then be outdated.
func (a *Agent) reportOnce(ctx context.Context) error {
	err := a.discoverAndReport(ctx)
	if errors.Is(err, errStaleCensus) {
		a.census.digest = ""
		err = a.discoverAndReport(ctx)
	}
	return err
}

func (a *Agent) discoverAndReport(ctx context.Context) error {
	scan := sync.OnceValue(func() (s busScan) {
		s.present, s.warnings, s.err = a.pciTree().Scan()
		return s
	})
	if err := a.sendCensus(ctx, scan); err != nil {
		return err
	}
	store := &storedState{agent: a}
	if err := a.syncCustodians(ctx, store); err != nil {
		return err
	}
	found, err := a.discover(ctx)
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
	if err := a.applyCleanup(ctx, store.last, &found); err != nil {
		return err
	}
	if err := a.sendInspection(ctx, scan, store.last, found.devices); err != nil {
		return err
	}
	if err := a.sendTopology(ctx, scan, found.devices); err != nil {
		return err
	}
	if err := a.cfg.Conductor.ReportData(ctx, a.hostname(), found.devices); err != nil {
		return fmt.Errorf("report %d devices: %w", len(found.devices), err)
	}
	a.log.Debug("reported", "devices", len(found.devices))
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
