package store

import (
	"context"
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
	Devices []FleetDevice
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
	ChangedAt time.Time // last change of the device's row
}

// FleetHolder is an ARQ that references an attach handle.
type FleetHolder struct {
	Handle   int64     `db:"attach_handle_id"`
	ARQ      string    `db:"uuid"`
	State    arq.State `db:"state"`
	Instance string    `db:"instance_uuid"`
	Project  string    `db:"project_id"`
}

// Fleet reads a snapshot with one query per table, whatever the number of hosts. The rows are joined in memory, so that
// the cost does not depend on a query plan.
func (s *Store) Fleet(ctx context.Context, q FleetQuery) (f Fleet, err error) {
	err = s.read(ctx, "Fleet", func(t *tx) error {
		f = Fleet{ignoresCase: s.d.name == "mysql"}
		r := fleetReader{t: t, query: q, out: &f}
		for _, read := range []func(context.Context) error{
			r.readDevices, r.readControlPaths, r.readDeployables, r.readAttributes, r.readHandles,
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

// selectRows runs a query. hostClause is appended only if one host is selected.
func (r *fleetReader) selectRows(ctx context.Context, dest any, query, hostClause, order string) error {
	if r.query.Host == "" {
		return r.t.selectAll(ctx, dest, query+order)
	}
	return r.t.selectAll(ctx, dest, query+hostClause+order, r.query.Host)
}

func (r *fleetReader) readDevices(ctx context.Context) error {
	var rows []*struct {
		ID         int64      `db:"id"`
		UUID       string     `db:"uuid"`
		Type       string     `db:"type"`
		Vendor     string     `db:"vendor"`
		Model      string     `db:"model"`
		Host       string     `db:"hostname"`
		Status     string     `db:"status"`
		State      *string    `db:"device_state"`
		HasCleaner bool       `db:"has_cleaner"`
		Created    *time.Time `db:"created_at"`
		Updated    *time.Time `db:"updated_at"`
	}
	err := r.selectRows(ctx, &rows, "SELECT d.id, d.uuid, d.`type`, d.vendor, d.model, d.hostname, d.status, d.created_at, d.updated_at,"+
		" d.device_state, "+hasCleaner+" AS has_cleaner FROM devices d", " WHERE d.hostname = ?", "")
	r.out.Devices, r.devices = make([]FleetDevice, len(rows)), make(map[int64]*FleetDevice, len(rows))
	for i, row := range rows {
		d := &r.out.Devices[i]
		d.Device = reconcile.Device{
			ID: row.ID, UUID: row.UUID, Type: row.Type, Vendor: row.Vendor, Model: row.Model, Status: row.Status,
			State: reconcile.DeviceState(value(row.State)),
		}
		d.Host, d.ChangedAt = row.Host, lastChange(row.Created, row.Updated)
		if row.HasCleaner {
			d.StdBoardInfo = new(arq.CleanerMark)
		}
		r.devices[row.ID] = d
	}
	return err
}

func (r *fleetReader) readControlPaths(ctx context.Context) error {
	var rows []struct {
		Device int64  `db:"device_id"`
		Info   string `db:"cpid_info"`
	}
	err := r.selectRows(ctx, &rows, "SELECT device_id, cpid_info FROM controlpath_ids", " WHERE device_id IN "+fleetDeviceIDs, " ORDER BY id")
	for _, row := range rows {
		if d := r.devices[row.Device]; d != nil {
			d.ControlPath.Info = row.Info
		}
	}
	return err
}

func (r *fleetReader) readDeployables(ctx context.Context) error {
	var rows []*struct {
		ID       int64   `db:"id"`
		Device   int64   `db:"device_id"`
		Name     string  `db:"name"`
		Units    int64   `db:"num_accelerators"`
		Provider string  `db:"provider"`
		Driver   *string `db:"driver_name"`
	}
	err := r.selectRows(ctx, &rows, "SELECT id, device_id, name, num_accelerators, driver_name, COALESCE(rp_uuid, '') AS provider FROM deployables",
		" WHERE device_id IN "+fleetDeviceIDs, " ORDER BY id")
	for _, row := range rows {
		if d := r.devices[row.Device]; d != nil {
			d.Deployables = append(d.Deployables, reconcile.Deployable{
				ID: row.ID, Name: row.Name, NumAccelerators: int(row.Units), Offer: row.Provider, DriverName: row.Driver,
			})
		}
	}
	r.deployables = make(map[int64]*reconcile.Deployable, len(rows))
	for _, d := range r.out.Devices {
		for i := range d.Deployables {
			r.deployables[d.Deployables[i].ID] = &d.Deployables[i]
		}
	}
	return err
}

func (r *fleetReader) readAttributes(ctx context.Context) error {
	var rows []struct {
		Deployable int64  `db:"deployable_id"`
		Key        string `db:"key"`
		Value      string `db:"value"`
	}
	condition := "a.`key` = 'rc'"
	if r.query.Traits {
		condition = "(" + condition + " OR a.`key` LIKE 'trait%')"
	}
	err := r.selectRows(ctx, &rows, "SELECT a.deployable_id, a.`key`, a.value FROM attributes a WHERE "+condition,
		" AND a.deployable_id IN "+fleetDeployableIDs, " ORDER BY a.id")
	for _, row := range rows {
		if p := r.deployables[row.Deployable]; p != nil {
			p.Attributes = append(p.Attributes, reconcile.Attribute{Key: row.Key, Value: row.Value})
		}
	}
	return err
}

func (r *fleetReader) readHandles(ctx context.Context) error {
	var rows []*struct {
		ID         int64  `db:"id"`
		Deployable int64  `db:"deployable_id"`
		Type       string `db:"attach_type"`
		Info       string `db:"attach_info"`
		InUse      bool   `db:"in_use"`
	}
	err := r.selectRows(ctx, &rows, "SELECT id, deployable_id, attach_type, attach_info, COALESCE(in_use, FALSE) AS in_use FROM attach_handles",
		" WHERE deployable_id IN "+fleetDeployableIDs, " ORDER BY id")
	for _, row := range rows {
		if p := r.deployables[row.Deployable]; p != nil {
			p.Handles = append(p.Handles, reconcile.Handle{ID: row.ID, Type: arq.HandleType(row.Type), Info: row.Info, InUse: row.InUse})
		}
	}
	return err
}

func (r *fleetReader) readHolders(ctx context.Context) error {
	var rows []*FleetHolder
	err := r.selectRows(ctx, &rows, "SELECT attach_handle_id, uuid, state, COALESCE(instance_uuid, '') AS instance_uuid,"+
		" COALESCE(project_id, '') AS project_id FROM extended_accelerator_requests WHERE attach_handle_id IS NOT NULL",
		" AND attach_handle_id IN "+fleetHandleIDs, " ORDER BY id")
	r.out.Holders = make(map[int64][]FleetHolder, len(rows))
	for _, row := range rows {
		r.out.Holders[row.Handle] = append(r.out.Holders[row.Handle], *row)
	}
	return err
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
	var waits, topologies []namedText
	if err := r.t.selectAll(ctx, &waits, "SELECT device_uuid AS name, reason AS content FROM go_cyborg_erase_waits WHERE reason <> ''"); err != nil {
		return err
	}
	err = r.selectRows(ctx, &topologies, "SELECT hostname AS name, topology AS content FROM go_cyborg_topologies", " WHERE hostname = ?", "")
	for i := range topologies {
		topologies[i].Name = r.out.HostKey(topologies[i].Name)
	}
	r.out.Withholdings, r.out.EraseWaits, r.out.Topologies = indexWithholdings(withholdings), indexTexts(waits), indexTexts(topologies)
	return err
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

type namedText struct {
	Name    string `db:"name"`
	Content string `db:"content"`
}

func indexTexts(rows []namedText) map[string]string {
	byName := make(map[string]string, len(rows))
	for _, row := range rows {
		byName[row.Name] = row.Content
	}
	return byName
}
