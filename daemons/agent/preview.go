package agent

import (
	"context"
	"errors"
	"time"

	"github.com/go-cyborg/cyborg/internal/busscan"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// Preview returns the devices that a report would contain now, or the error that would prevent the report. Unlike a
// report, it does not update attach handles. It may be called while the agent runs.
func (a *Agent) Preview(ctx context.Context) ([]*cyborg.DriverDevice, error) {
	start := time.Now()
	busscan.CacheOf(a.cfg.PCI).Discard() // a running report's scan precedes start
	found, err := a.discover(ctx, start)
	if err == nil {
		_, err = a.prepareSets(ctx, &storedState{agent: a, period: &period{}}, &found)
	}
	removeAttachInfoKeys(found.devices, a.unsupportedKeys()...)
	if err == nil {
		err = a.previewCleanup(ctx, &found)
	}
	if err != nil || !found.isIncomplete() {
		return found.devices, err
	}
	if !a.cfg.Conductor.SupportsObjectIndirection() {
		return nil, errors.Join(found.noRules, a.checkReportableWithoutStubs(&found))
	}
	if err := a.addStubs(ctx, &storedState{agent: a, period: &period{}}, &found); err != nil {
		return nil, errors.Join(found.failed, found.noRules, err)
	}
	return found.devices, nil
}
