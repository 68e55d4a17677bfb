package standalone

import (
	"context"

	"github.com/go-cyborg/cyborg/daemons/internal/evacuation"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
	"github.com/go-cyborg/cyborg/daemons/internal/teardown"
)

// gatedStore wraps the store for calls from agents. It refuses to begin an erase while the drive's last instance may
// still need the data.
type gatedStore struct {
	Store
	gate *evacuation.Gate
}

// BeginCleanup implements cyborg.CleanupKeeper.
func (s gatedStore) BeginCleanup(ctx context.Context, device, attempt string) error {
	if err := s.gate.Check(ctx, device); err != nil {
		return err
	}
	return s.Store.BeginCleanup(ctx, device, attempt)
}

// addEraseGate wraps db in a [gatedStore], and registers the store's erase gate to run with the services.
func (s *Services) addEraseGate(db Store) Store {
	notifier := &teardown.Leaver{Agents: s.agents, Log: s.log}
	gate := &evacuation.Gate{Store: s.store, Cloud: s.cloud(), Notify: notifier.Clean, Log: s.log}
	s.parts = append(s.parts, service.Part{Name: "erase gate", Run: gate.Run})
	return gatedStore{db, gate}
}

func (s *Services) newHostGuard() evacuation.Guard {
	return evacuation.Guard{Store: s.store, Cloud: s.cloud()}
}

func (s *Services) cloud() evacuation.Cloud {
	return evacuation.Cloud{Placement: s.client, Standalone: true}
}
