package store

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
)

var _ cyborg.HostFactStore = (*Store)(nil)

// SaveHostFact implements [cyborg.HostFactStore].
func (s *Store) SaveHostFact(ctx context.Context, host, kind, value string) error {
	switch kind {
	case cyborg.FactTopology:
		var topology pci.Topology
		if err := decodeFact(value, &topology); err != nil {
			return err
		}
		return s.SaveTopology(ctx, host, topology)
	default:
		return fmt.Errorf("save host fact %q: %w", kind, errors.ErrUnsupported)
	}
}

func decodeFact(value string, into any) error {
	if err := json.Unmarshal([]byte(value), into); err != nil {
		return &cyborg.InvalidArgumentError{Method: cyborg.NameHostFact + ".save", Argument: "value", Reason: "is invalid: " + err.Error()}
	}
	return nil
}

// HostFact implements [cyborg.HostFactStore].
func (s *Store) HostFact(ctx context.Context, host, kind string) (string, error) {
	var fact any
	err := s.read(ctx, "HostFact", func(t *tx) (err error) {
		switch kind {
		case cyborg.FactTopology:
			fact, _, err = t.readTopology(ctx, host)
		case cyborg.FactCleanup:
			fact = true
		case cyborg.FactHandles:
			fact, err = t.readHandleStatus(ctx, host)
		default:
			err = fmt.Errorf("read host fact %q: %w", kind, errors.ErrUnsupported)
		}
		return err
	})
	if err != nil {
		return "", err
	}
	value, err := json.Marshal(fact)
	return string(value), err
}

func (t *tx) readHandleStatus(ctx context.Context, host string) ([]cyborg.HandleStatus, error) {
	usage, err := t.readUsage(ctx, host)
	if err == nil {
		usage.Withholdings, err = t.readHostWithholdings(ctx, usage.Units)
	}
	statuses := make([]cyborg.HandleStatus, len(usage.Units))
	for i, u := range usage.Units {
		status := cyborg.HandleStatus{Handle: u.UUID, Held: u.Held, Instance: u.Instance, ARQ: u.ARQ, Withheld: usage.Withholdings[u.Provider].Units > 0}
		if u.IsFunction {
			status.Address = u.Use.Address.String()
		}
		if blocker := usage.FindBlocker(u, u.Instance); blocker != nil {
			status.Conflict = blocker.String()
		}
		statuses[i] = status
	}
	return statuses, err
}
