package cyborg

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/go-cyborg/cyborg/ovo"
)

// HostFact is the class through which an agent and the conductor exchange data that has no place in a report. Reports
// therefore stay the same for conductors that lack the class. It has no fields.
//
// Versions: 1.0 save, read.
type HostFact struct{ Object }

// Kinds of host facts.
const (
	// FactTopology is a pci.Topology. The conductor merges it with the stored one.
	FactTopology = "topology"
	// FactHandles is a list of [HandleStatus]. It is read-only.
	FactHandles = "handles"
	// FactCleanup is true if the conductor enforces cleanup for devices of any type. It is read-only.
	FactCleanup = "cleanup"
)

// MaxHostFactSize is the maximum size in bytes of a saved fact.
const MaxHostFactSize = 1 << 20

// HostFacts are the remotable methods of [HostFact]. Values are JSON. Use [IsHostFactsUnsupported] to tell a conductor
// that does not support a kind from a temporary failure.
type HostFacts struct {
	// Save stores a fact. It is idempotent, and the host need not have stored devices.
	Save func(ctx context.Context, host, kind, value string) error `ovo:"save(cls, context, hostname, kind, value)"`
	// Read returns a fact.
	Read func(ctx context.Context, host, kind string) (string, error) `ovo:"read(cls, context, hostname, kind)" reads:"only"`
}

// HandleStatus is the conductor's view of an attach handle. Unknown values are empty.
type HandleStatus struct {
	Handle  string `json:"handle_uuid"`
	Address string `json:"address"`
	// Held means that the handle is bound, or that its cleanup has not finished.
	Held     bool   `json:"held"`
	Instance string `json:"instance_uuid"`
	ARQ      string `json:"arq_uuid"`
	// Conflict names a held function that excludes this one, with the reason and the holder.
	Conflict string `json:"conflict"`
	// Withheld means that units of the handle's provider are reserved because of conflicts or orphaned ARQs.
	Withheld bool `json:"withheld"`
}

// Handles returns the status of a host's attach handles.
func (f HostFacts) Handles(ctx context.Context, host string) (handles []HandleStatus, err error) {
	text, err := f.Read(ctx, host, FactHandles)
	if err == nil {
		err = json.Unmarshal([]byte(text), &handles)
	}
	return handles, err
}

// HostFactStore is an optional interface of a [Store] that implements [HostFacts]. For a kind that it does not support,
// it returns an error that matches [errors.ErrUnsupported].
type HostFactStore interface {
	SaveHostFact(ctx context.Context, host, kind, value string) error
	HostFact(ctx context.Context, host, kind string) (string, error)
}

// IsHostFactsUnsupported reports whether an error of [HostFacts] means that the conductor lacks object operations, the
// class, the kind or the tables. Another conductor, or the same one later, may support the call.
func IsHostFactsUnsupported(err error) bool {
	unsupported, ok := errors.AsType[*ovo.UnsupportedObjectError](err)
	return ok && unsupported.Object == NameHostFact || errors.Is(err, errors.ErrUnsupported)
}

func localHostFacts(db any) HostFacts {
	store, supported := db.(HostFactStore)
	run := func(body func() error) error {
		if supported {
			if err := body(); !errors.Is(err, errors.ErrUnsupported) {
				return err
			}
		}
		return &ovo.UnsupportedObjectError{Object: NameHostFact} // the answer of a conductor without the class
	}
	return HostFacts{
		Save: func(ctx context.Context, host, kind, value string) error {
			if len(value) > MaxHostFactSize {
				return &InvalidArgumentError{Method: NameHostFact + ".save", Argument: "value", Reason: fmt.Sprintf("exceeds %d bytes", MaxHostFactSize)}
			}
			return run(func() error { return store.SaveHostFact(ctx, host, kind, value) })
		},
		Read: func(ctx context.Context, host, kind string) (value string, err error) {
			err = run(func() error {
				value, err = store.HostFact(ctx, host, kind)
				return err
			})
			return value, err
		},
	}
}

func hostFactClass() *ovo.Class {
	return ovo.NewClass[HostFact](NameHostFact, ovo.History{ovo.V("1.0")}, ovo.Methods[HostFacts]())
}
