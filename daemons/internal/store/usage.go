package store

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Unit is an attach handle with its holder.
type Unit struct {
	ID           int64  `db:"id"`
	UUID         string `db:"uuid"`
	DeployableID int64  `db:"deployable_id"`
	Capacity     int    `db:"num_accelerators"` // number of accelerators of the handle's deployable
	Provider     string `db:"provider"`
	Device       string `db:"device_uuid"`
	// Held means that the handle is bound or awaits cleanup. ARQ and Instance are empty while the handle awaits
	// cleanup.
	Held     bool   `db:"held"`
	ARQ      string `db:"arq_uuid"`
	Instance string `db:"instance_uuid"`
	// IsFunction is true if the handle identifies a PCI function. The Use field is valid only in that case.
	IsFunction bool    `db:"-"`
	Use        pci.Use `db:"-"`
}

// Usage describes the attach handles of one host.
type Usage struct {
	Topology pci.Topology
	Units    []Unit // ordered by deployable
	// Former maps the UUID of a free handle to the instances that previously held it. The instance UUIDs are in lower
	// case.
	Former       map[string][]string
	Withholdings map[string]Withholding // by provider
}

// Blocker is a unit in use that prevents the use of another unit.
type Blocker struct {
	Unit
	Conflict pci.Conflict
}

// String names the function, the reason and the holder. It is meant for operators, not for tenants.
func (b *Blocker) String() string {
	if b.ARQ == "" {
		return fmt.Sprintf("%s (%s), which awaits cleanup", b.Use.Address, b.Conflict)
	}
	return fmt.Sprintf("%s (%s), held by instance %s with ARQ %s", b.Use.Address, b.Conflict, b.Instance, b.ARQ)
}

// FindBlocker returns the unit in use that prevents an instance from using the given unit, or nil if there is none. An
// empty instance means any new instance.
func (u Usage) FindBlocker(unit Unit, instance string) *Blocker {
	if !unit.IsFunction {
		return nil
	}
	unit.Use.Instance = strings.ToLower(instance)
	for i := range u.Units {
		if other := &u.Units[i]; other.Held && other.IsFunction && other.ID != unit.ID {
			if conflict := u.Topology.Conflict(unit.Use, other.Use); conflict != "" {
				return &Blocker{*other, conflict}
			}
		}
	}
	return nil
}

// Usage returns the usage of a host. It is empty if the host has no topology.
func (s *Store) Usage(ctx context.Context, host string) (u Usage, err error) {
	err = s.readWithoutTx(ctx, "Usage", func(t *tx) (err error) {
		if u.Topology, _, err = t.readTopology(ctx, host); err != nil || u.Topology.IsEmpty() {
			return err
		}
		if u.Units, err = t.readUnits(ctx, host); err != nil {
			return err
		}
		if u.Former, err = t.readFormerHolders(ctx, u.Units); err != nil {
			return err
		}
		u.Withholdings, err = t.readHostWithholdings(ctx, u.Units)
		return err
	})
	return u, err
}

// readUsage reads only the topology and the units.
func (t *tx) readUsage(ctx context.Context, host string) (u Usage, err error) {
	if u.Topology, _, err = t.readTopology(ctx, host); err == nil {
		u.Units, err = t.readUnits(ctx, host)
	}
	return u, err
}

// readUnits reads the attach handles of a host. It uses a single statement, so a handle never appears free between the
// deletion of its ARQ and the start of its cleanup.
func (t *tx) readUnits(ctx context.Context, host string) ([]Unit, error) {
	var rows []struct {
		Unit
		Name string         `db:"name"`
		Type arq.HandleType `db:"attach_type"`
		Info string         `db:"attach_info"`
	}
	err := t.selectAll(ctx, &rows, "SELECT h.id, h.uuid, h.deployable_id, h.attach_type, h.attach_info, p.name, p.num_accelerators,"+
		" COALESCE(p.rp_uuid, '') AS provider, d.uuid AS device_uuid, COALESCE(e.uuid, '') AS arq_uuid, COALESCE(e.instance_uuid, '') AS instance_uuid,"+
		" (COALESCE(h.in_use, FALSE) OR e.id IS NOT NULL OR "+hasLease+" OR "+awaitsCleanup+") AS held"+
		" FROM devices d JOIN deployables p ON p.device_id = d.id JOIN attach_handles h ON h.deployable_id = p.id"+
		" LEFT JOIN extended_accelerator_requests e ON e.attach_handle_id = h.id WHERE d.hostname = ? ORDER BY p.id, h.id", host)
	units := make([]Unit, len(rows))
	for i, r := range rows {
		if r.Provider == "" {
			r.Provider = reconcile.ProviderUUID(r.Name)
		}
		r.Use, r.IsFunction = arq.UseOf(r.Type, r.Info, r.Instance)
		units[i] = r.Unit
	}
	return units, err
}

func (t *tx) readFormerHolders(ctx context.Context, units []Unit) (map[string][]string, error) {
	var free []string
	for _, u := range units {
		if u.IsFunction && !u.Held {
			free = append(free, u.UUID)
		}
	}
	var rows []Assignment
	err := selectAllIn(ctx, t, &rows, "SELECT DISTINCT handle_uuid, instance_uuid FROM go_cyborg_assignments WHERE handle_uuid IN ?", free)
	former := map[string][]string{}
	for _, a := range rows {
		former[a.HandleUUID] = append(former[a.HandleUUID], strings.ToLower(a.InstanceUUID))
	}
	return former, err
}

func (t *tx) readHostWithholdings(ctx context.Context, units []Unit) (map[string]Withholding, error) {
	if extended, err := t.hasExtensions(ctx); !extended {
		return nil, err
	}
	providers := make([]string, len(units))
	for i, u := range units {
		providers[i] = u.Provider
	}
	var rows []Withholding
	err := selectAllIn(ctx, t, &rows, selectWithholdings+" WHERE provider_uuid IN ?", slices.Compact(providers))
	return indexWithholdings(rows), err
}
