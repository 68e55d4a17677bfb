package store

import (
	"context"
	"database/sql"
	"errors"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/reconcile"
)

// FleetQuery selects the rows that [Store.Fleet] reads.
type FleetQuery struct {
	Host   string // empty for all hosts
	Traits bool   // read the traits in addition to the resource class
}

// Fleet is a snapshot of the stored devices and of the rows that decide whether they are schedulable.
type Fleet struct {
	Devices []*FleetDevice
	Holders map[int64][]FleetHolder // by attach handle ID
	Leases  map[int64]Step          // by attach handle ID

	HasExtensions bool
	Withholdings  map[string]Withholding // by provider
	Topologies    map[string]string      // JSON by [Fleet.HostKey]
	EraseWaits    map[string]string      // reason by device UUID

	HasHostStates bool
	HostStates    []HostState

	ignoresCase bool
}

// HostKey returns a string that is equal for the names that the database treats as one host.
func (f *Fleet) HostKey(name string) string {
	if f.ignoresCase {
		return strings.ToLower(name)
	}
	return name
}

// FleetDevice is a device with its child rows. The child rows have no UUIDs or versions, the handles have no ARQs and
// Step, and StdBoardInfo holds at most [arq.CleanerMark].
type FleetDevice struct {
	reconcile.Device
	Host      string
	ChangedAt time.Time // last change of the row; zero for a device that needs no cleanup or is available
}

// FleetHolder is an ARQ that references an attach handle.
type FleetHolder struct {
	ARQ, Instance, Project string
	State                  arq.State
}

// Fleet reads a snapshot with one query per table, whatever the number of hosts. The rows are joined in memory, so that
// the cost does not depend on a query plan.
func (s *Store) Fleet(ctx context.Context, q FleetQuery) (f Fleet, err error) {
	err = s.read(ctx, "Fleet", func(t *tx) error {
		f = Fleet{ignoresCase: s.d.name == "mysql"}
		r := fleetReader{t: t, query: q, out: &f}
		for _, read := range []func(context.Context) error{
			r.readDevices, r.readChangeTimes, r.readControlPaths, r.readDeployables, r.readAttributes, r.readHandles,
			r.readHolders, r.readLeases, r.readExtensions, r.readHostStates,
		} {
			if err := read(ctx); err != nil {
				return err
			}
		}
		return nil
	})
	return f, err
}

// fleetReader fills a [Fleet]. It skips rows whose parent is missing.
type fleetReader struct {
	t           *tx
	query       FleetQuery
	out         *Fleet
	devices     map[int64]*FleetDevice
	deployables map[int64]*reconcile.Deployable
}

// Subqueries for the IDs of one host's rows.
const (
	fleetDeviceIDs     = "(SELECT id FROM devices WHERE hostname = ?)"
	fleetDeployableIDs = "(SELECT id FROM deployables WHERE device_id IN " + fleetDeviceIDs + ")"
	fleetHandleIDs     = "(SELECT id FROM attach_handles WHERE deployable_id IN " + fleetDeployableIDs + ")"
)

// fleetSelect is a query whose hostClause applies only if one host is selected.
type fleetSelect struct{ query, hostClause, order string }

// scanRows is [tx.scanRows] for the selected hosts.
func (r *fleetReader) scanRows(ctx context.Context, s fleetSelect, columns []any, visit func()) error {
	var args []any
	if r.query.Host != "" {
		s.query, args = s.query+s.hostClause, []any{r.query.Host}
	}
	return r.t.scanRows(ctx, columns, visit, s.query+s.order, args...)
}

func (r *fleetReader) readDevices(ctx context.Context) error {
	var row FleetDevice
	var state sql.NullString
	var isMarked bool
	r.devices = map[int64]*FleetDevice{}
	return r.scanRows(ctx, fleetSelect{
		"SELECT d.id, d.uuid, d.`type`, d.vendor, d.model, d.hostname, d.status, d.device_state, " + hasCleaner + " FROM devices d",
		" WHERE d.hostname = ?", "",
	}, []any{&row.ID, &row.UUID, &row.Type, &row.Vendor, &row.Model, &row.Host, &row.Status, &state, &isMarked}, func() {
		d := row
		d.State = reconcile.DeviceState(state.String)
		if isMarked {
			d.StdBoardInfo = new(arq.CleanerMark)
		}
		r.out.Devices, r.devices[d.ID] = append(r.out.Devices, &d), &d
	})
}

// readChangeTimes is separate from readDevices, because times are costly to parse and few devices need them.
func (r *fleetReader) readChangeTimes(ctx context.Context) error {
	var device int64
	var created, updated *time.Time
	return r.scanRows(ctx, fleetSelect{
		"SELECT d.id, d.created_at, d.updated_at FROM devices d WHERE (d.device_state IS NULL OR d.device_state <> 'available') AND " + needsCleanup,
		" AND d.hostname = ?", "",
	}, []any{&device, &created, &updated}, func() {
		if d := r.devices[device]; d != nil {
			d.ChangedAt = lastChange(created, updated)
		}
	})
}

func (r *fleetReader) readControlPaths(ctx context.Context) error {
	var device int64
	var info string
	return r.scanRows(ctx, fleetSelect{
		"SELECT device_id, cpid_info FROM controlpath_ids",
		" WHERE device_id IN " + fleetDeviceIDs, " ORDER BY id",
	}, []any{&device, &info}, func() {
		if d := r.devices[device]; d != nil {
			d.ControlPath.Info = info
		}
	})
}

func (r *fleetReader) readDeployables(ctx context.Context) error {
	var device int64
	var p reconcile.Deployable
	err := r.scanRows(ctx, fleetSelect{
		"SELECT device_id, id, name, num_accelerators, driver_name, COALESCE(rp_uuid, '') FROM deployables",
		" WHERE device_id IN " + fleetDeviceIDs, " ORDER BY id",
	}, []any{&device, &p.ID, &p.Name, &p.NumAccelerators, &p.DriverName, &p.Offer}, func() {
		if d := r.devices[device]; d != nil {
			d.Deployables = append(d.Deployables, p)
		}
	})
	r.deployables = make(map[int64]*reconcile.Deployable, len(r.devices))
	for _, d := range r.out.Devices {
		for i := range d.Deployables {
			r.deployables[d.Deployables[i].ID] = &d.Deployables[i]
		}
	}
	return err
}

func (r *fleetReader) readAttributes(ctx context.Context) error {
	var deployable int64
	var a reconcile.Attribute
	condition := "a.`key` = 'rc'"
	if r.query.Traits {
		condition = "(" + condition + " OR a.`key` LIKE 'trait%')"
	}
	return r.scanRows(ctx, fleetSelect{
		"SELECT a.deployable_id, a.`key`, a.value FROM attributes a WHERE " + condition,
		" AND a.deployable_id IN " + fleetDeployableIDs, " ORDER BY a.id",
	}, []any{&deployable, &a.Key, &a.Value}, func() {
		if p := r.deployables[deployable]; p != nil {
			p.Attributes = append(p.Attributes, a)
		}
	})
}

func (r *fleetReader) readHandles(ctx context.Context) error {
	var deployable int64
	var h reconcile.Handle
	return r.scanRows(ctx, fleetSelect{
		"SELECT deployable_id, id, attach_type, attach_info, COALESCE(in_use, FALSE) FROM attach_handles",
		" WHERE deployable_id IN " + fleetDeployableIDs, " ORDER BY id",
	}, []any{&deployable, &h.ID, &h.Type, &h.Info, &h.InUse}, func() {
		if p := r.deployables[deployable]; p != nil {
			p.Handles = append(p.Handles, h)
		}
	})
}

func (r *fleetReader) readHolders(ctx context.Context) error {
	var handle int64
	var h FleetHolder
	r.out.Holders = map[int64][]FleetHolder{}
	return r.scanRows(ctx, fleetSelect{
		"SELECT attach_handle_id, uuid, state, COALESCE(instance_uuid, ''), COALESCE(project_id, '')" +
			" FROM extended_accelerator_requests WHERE attach_handle_id IS NOT NULL",
		" AND attach_handle_id IN " + fleetHandleIDs, " ORDER BY id",
	}, []any{&handle, &h.ARQ, &h.State, &h.Instance, &h.Project}, func() {
		r.out.Holders[handle] = append(r.out.Holders[handle], h)
	})
}

func (r *fleetReader) readLeases(ctx context.Context) error {
	rows, err := r.t.listLeases(ctx)
	r.out.Leases = make(map[int64]Step, len(rows))
	for _, row := range rows {
		r.out.Leases[value(row.HandleID)] = row.step()
	}
	return err
}

func (r *fleetReader) readExtensions(ctx context.Context) (err error) {
	if r.out.HasExtensions, err = r.t.hasExtensions(ctx); !r.out.HasExtensions {
		return err
	}
	var withholdings []Withholding
	if err := r.t.selectAll(ctx, &withholdings, selectWithholdings); err != nil {
		return err
	}
	r.out.Withholdings, r.out.EraseWaits, r.out.Topologies = indexWithholdings(withholdings), map[string]string{}, map[string]string{}
	var waits []struct {
		Device string `db:"device_uuid"`
		Reason string `db:"reason"`
	}
	if err := r.t.selectAll(ctx, &waits, "SELECT device_uuid, reason FROM go_cyborg_erase_waits WHERE reason <> ''"); err != nil {
		return err
	}
	for _, w := range waits {
		r.out.EraseWaits[w.Device] = w.Reason
	}
	var host, topology string
	return r.scanRows(ctx, fleetSelect{
		"SELECT hostname, topology FROM go_cyborg_topologies",
		" WHERE hostname = ?", "",
	}, []any{&host, &topology}, func() {
		r.out.Topologies[r.out.HostKey(host)] = topology
	})
}

func (r *fleetReader) readHostStates(ctx context.Context) (err error) {
	if r.query.Host == "" {
		r.out.HostStates, err = r.t.readHostStates(ctx, "")
	} else {
		r.out.HostStates, err = r.t.readHostStates(ctx, " WHERE hostname = ?", r.query.Host)
	}
	if r.out.HasHostStates = err == nil; errors.Is(err, ErrNoExtensions) {
		return nil
	}
	return err
}
