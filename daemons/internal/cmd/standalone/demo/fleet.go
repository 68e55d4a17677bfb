package demo

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/go-cyborg/cyborg/daemons/internal/cmd/standalone"
	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/internal/backoff"
)

const (
	reportInterval = 2 * time.Second
	setupTimeout   = 5 * time.Minute
)

// simulation runs real agents on simulated hosts, and acts as Nova and the operator.
type simulation struct {
	*fleet.Reader
	services *standalone.Services
	api      rest
	dir      string
	group    *errgroup.Group // owns the goroutines that outlive startFleet
	log      *slog.Logger
}

// startFleet returns when all hosts have their instances and incidents. The agents run until ctx ends.
func (s *simulation) startFleet(ctx context.Context, hosts []fleetHost) error {
	for name, groups := range fleetProfiles(hosts) {
		body := []any{map[string]any{"name": name, "groups": groups}}
		if _, err := s.api.want(ctx, http.StatusCreated, http.MethodPost, "/v2/device_profiles", body); err != nil {
			return err
		}
	}
	limited, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	setup, settingUp := errgroup.WithContext(limited)
	for _, h := range hosts {
		setup.Go(func() error {
			agent, err := s.startAgent(ctx, h)
			if err == nil {
				err = s.populateHost(settingUp, h)
			}
			if err == nil {
				err = s.causeIncident(settingUp, h, agent)
			}
			if err != nil {
				return fmt.Errorf("host %s: %w", h.name, err)
			}
			for slot := range h.drives {
				s.group.Go(func() error { return s.keepErasing(ctx, h, slot) })
			}
			return nil
		})
	}
	return setup.Wait()
}

// runningAgent is the agent of a simulated host.
type runningAgent struct {
	stop    func()
	cleanup simulatedCleanup
}

// startAgent returns after the agent's first report.
func (s *simulation) startAgent(ctx context.Context, h fleetHost) (*runningAgent, error) {
	agent := &runningAgent{}
	cfg, err := h.buildMachine(filepath.Join(s.dir, h.name), &agent.cleanup)
	if err != nil {
		return nil, err
	}
	ready := make(chan struct{})
	cfg.Ready = func() { close(ready) }
	switch {
	case h.incident == agentStops:
		cfg.Interval = time.Hour // a report in flight would revive the host
	case h.incident == cardDisappears, h.incident == cardsWearOut, h.hasDrives():
		cfg.Interval = reportInterval
	}
	ctx, agent.stop = context.WithCancel(ctx)
	s.group.Go(func() error { return s.services.RunAgent(ctx, cfg) })
	select {
	case <-ready:
	case <-ctx.Done():
	}
	return agent, ctx.Err()
}

func (s *simulation) waitForDevice(ctx context.Context, h fleetHost, slot int, isReady func(fleet.Device) bool) error {
	return pollUntil(ctx, func() (bool, error) {
		host, err := s.Host(ctx, h.name)
		if err != nil {
			return false, err
		}
		return slices.ContainsFunc(host.Devices, func(d fleet.Device) bool { return d.Address == slotAddress(slot) && isReady(d) }), nil
	})
}

// pollUntil calls isDone with growing pauses until it returns true or an error.
func pollUntil(ctx context.Context, isDone func() (bool, error)) error {
	for try := 0; ; try++ {
		if done, err := isDone(); done || err != nil {
			return err
		}
		if err := (backoff.Policy{Initial: 50 * time.Millisecond, Max: time.Second}).Wait(ctx, try); err != nil {
			return err
		}
	}
}
