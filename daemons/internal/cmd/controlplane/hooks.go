package controlplane

import (
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
	"github.com/go-cyborg/cyborg/daemons/internal/conductor"
	"github.com/go-cyborg/cyborg/ovo"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Store lists the database operations that serve RPC calls and API requests, except for those of the host facts.
type Store interface {
	conductor.Store
	api.Store
	programs
	cyborg.Store
	cyborg.CleanupKeeper
	cyborg.DriveRecordStore
}

// Hooks holds optional wrappers for parts. Tests use them to inject faults, or to check that a broken mechanism is
// detected.
type Hooks struct {
	Store     func(Store) Store
	Placement func(reconcile.Placement) reconcile.Placement
	Agents    func(conductor.Agents) conductor.Agents
	Notifier  func(conductor.Notifier) conductor.Notifier
	Images    func(conductor.Images) conductor.Images
	// Now replaces the conductor's clock, to simulate clock skew.
	Now func() time.Time
	// Classes are served in addition to Cyborg's. Methods holds the implementations of their remotable methods.
	Classes []*ovo.Class
	Methods []any
}

func wrap[T any](hook func(T) T, part T) T {
	if hook == nil {
		return part
	}
	return hook(part)
}
