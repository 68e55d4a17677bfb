package store

import (
	"context"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/reconcile"
)

// deviceJoin is a device with its control path.
type deviceJoin struct {
	cyborg.DeviceRow
	PathID   int64  `db:"path_id"`
	PathUUID string `db:"path_uuid"`
	PathType string `db:"path_type"`
	PathInfo string `db:"path_info"`
	// Suspension is read only by readInventory.
	Suspension suspension `db:"suspension"`
}

const (
	deviceColumns     = "d.id, d.uuid, d.`type`, d.vendor, d.model, d.std_board_info, d.vendor_board_info, d.hostname, d.status, d.device_state, d.created_at, d.updated_at"
	deployableColumns = "p.id, p.uuid, p.parent_id, p.root_id, p.name, p.num_accelerators, p.device_id, p.driver_name, p.rp_uuid, p.bitstream_id, p.created_at, p.updated_at"
	handleColumns     = "h.id, h.uuid, h.deployable_id, h.cpid_id, h.attach_type, h.attach_info, COALESCE(h.in_use, FALSE) AS in_use, h.created_at, h.updated_at"
	attributeColumns  = "a.id, a.uuid, a.deployable_id, a.`key`, a.value, a.created_at, a.updated_at"

	inventoryDevices = "SELECT " + devicesWithPaths
	devicesWithPaths = deviceColumns + ", c.id AS path_id, c.uuid AS path_uuid, c.cpid_type AS path_type, c.cpid_info AS path_info" +
		" FROM devices d JOIN controlpath_ids c ON c.device_id = d.id"
)

// reference is an ARQ or a lease that references a handle.
type reference struct {
	ID     int64  `db:"id"`
	UUID   string `db:"uuid"`
	Handle int64  `db:"attach_handle_id"`
	Step   string `db:"step"`
}

// Inventory reads the devices of a host in id order, in one snapshot and five queries. Like a Python conductor, it
// skips incomplete devices that have no control path. Host has the stored spelling, because MySQL matches names
// case-insensitively.
func (s *Store) Inventory(ctx context.Context, host string) (inv reconcile.Inventory, err error) {
	err = s.read(ctx, "Inventory", func(t *tx) error {
		inv, err = t.readInventory(ctx, host)
		return err
	})
	return inv, err
}

func (t *tx) readInventory(ctx context.Context, host string) (reconcile.Inventory, error) {
	inv := reconcile.Inventory{Host: host}
	var rows []deviceJoin
	query, args := inventoryDevices, []any{host}
	if t.s.extensionVersion.Load() >= hostsVersion { // costs no statement; recording each report refreshes the version
		query, args = "SELECT "+selectSuspension+", "+devicesWithPaths, []any{host, host}
	}
	if err := t.selectAll(ctx, &rows, query+" WHERE d.hostname = ? ORDER BY d.id, c.id", args...); err != nil || len(rows) == 0 {
		return inv, err
	}
	inv.Host = rows[0].Hostname
	var err error
	inv.Devices, err = t.readChildren(ctx, rows)
	rows[0].Suspension.markDevices(inv.Devices)
	return inv, err
}

// Device returns a device with its child rows and its host, or an [*arq.NotFoundError].
func (s *Store) Device(ctx context.Context, id string) (d reconcile.Device, host string, err error) {
	err = s.read(ctx, "Device", func(t *tx) error {
		var rows []deviceJoin
		if err := t.selectAll(ctx, &rows, inventoryDevices+" WHERE d.uuid = ? ORDER BY c.id", id); err != nil {
			return err
		}
		if len(rows) == 0 {
			return notFound("Device", "uuid", id)
		}
		ds, err := t.readChildren(ctx, rows)
		if err != nil {
			return err
		}
		state, err := t.readHostState(ctx, rows[0].Hostname)
		state.suspension().markDevices(ds)
		d, host = ds[0], rows[0].Hostname
		return IgnoreNoExtensions(err)
	})
	return d, host, err
}

// readChildren reads the child rows of the devices.
func (t *tx) readChildren(ctx context.Context, rows []deviceJoin) ([]reconcile.Device, error) {
	if len(rows) == 0 {
		return nil, nil
	}
	devices := make([]reconcile.Device, 0, len(rows))
	deviceAt := make(map[int64]int, len(rows))
	for _, r := range rows {
		if i, ok := deviceAt[r.ID]; ok { // Python Cyborg uses the newest of several control paths
			devices[i].ControlPath = r.path()
			continue
		}
		deviceAt[r.ID] = len(devices)
		devices = append(devices, r.device())
	}
	at, err := t.fillDeployables(ctx, devices, deviceAt)
	if err != nil || len(at) == 0 {
		return devices, err
	}
	ids := keys(at)
	if err := t.fillAttributes(ctx, at, ids); err != nil {
		return nil, err
	}
	return devices, t.fillHandles(ctx, at, ids)
}

// fillDeployables appends the deployables to their devices and returns them by id.
func (t *tx) fillDeployables(ctx context.Context, devices []reconcile.Device, deviceAt map[int64]int) (map[int64]*reconcile.Deployable, error) {
	ids := make([]int64, len(devices))
	for i := range devices {
		ids[i] = devices[i].ID
	}
	var rows []cyborg.DeployableRow
	query := "SELECT " + deployableColumns + " FROM deployables p WHERE p.device_id IN ? ORDER BY p.id"
	if err := selectAllIn(ctx, t, &rows, query, ids); err != nil {
		return nil, err
	}
	for _, r := range rows {
		d := &devices[deviceAt[r.DeviceID]]
		d.Deployables = append(d.Deployables, deployable(r))
	}
	at := make(map[int64]*reconcile.Deployable, len(rows))
	for i := range devices {
		for j := range devices[i].Deployables {
			p := &devices[i].Deployables[j]
			at[p.ID] = p
		}
	}
	return at, nil
}

func (t *tx) fillAttributes(ctx context.Context, at map[int64]*reconcile.Deployable, ids []int64) error {
	var rows []struct {
		Deployable int64  `db:"deployable_id"`
		ID         int64  `db:"id"`
		UUID       string `db:"uuid"`
		Key        string `db:"key"`
		Value      string `db:"value"`
	}
	query := "SELECT a.deployable_id, a.id, a.uuid, a.`key`, a.value FROM attributes a WHERE a.deployable_id IN ? ORDER BY a.id"
	if err := selectAllIn(ctx, t, &rows, query, ids); err != nil {
		return err
	}
	for _, r := range rows {
		p := at[r.Deployable]
		p.Attributes = append(p.Attributes, reconcile.Attribute{ID: r.ID, UUID: r.UUID, Key: r.Key, Value: r.Value})
	}
	return nil
}

func (t *tx) fillHandles(ctx context.Context, at map[int64]*reconcile.Deployable, ids []int64) error {
	var rows []cyborg.AttachHandleRow
	query := "SELECT " + handleColumns + " FROM attach_handles h WHERE h.deployable_id IN ? ORDER BY h.id"
	if err := selectAllIn(ctx, t, &rows, query, ids); err != nil || len(rows) == 0 {
		return err
	}
	handles := make([]int64, len(rows))
	for i, r := range rows {
		handles[i] = r.ID
	}
	var refs []reference
	query = "SELECT e.id, e.uuid, e.attach_handle_id, '' AS step FROM extended_accelerator_requests e WHERE e.attach_handle_id IN ?" +
		" UNION ALL " + selectLeaseReferences + " ORDER BY id"
	if err := selectAllIn(ctx, t, &refs, query, handles); err != nil {
		return err
	}
	owners, steps := make(map[int64][]string, len(refs)), map[int64]string{}
	for _, r := range refs {
		switch kind := leaseKind(r.Step); kind { // leases are few, so the query reads those of all hosts
		case "":
			owners[r.Handle] = append(owners[r.Handle], r.UUID)
		case arq.StepReserve: // a reservation changes nothing on the host
		default:
			steps[r.Handle] = string(kind)
		}
	}
	for _, r := range rows {
		p := at[r.DeployableID]
		p.Handles = append(p.Handles, reconcile.Handle{
			ID: r.ID, UUID: r.UUID, Type: arq.HandleType(r.AttachType), Info: r.AttachInfo, InUse: r.InUse, ARQs: owners[r.ID], Step: steps[r.ID],
		})
	}
	return nil
}

func (r deviceJoin) device() reconcile.Device {
	d := reconcile.Device{
		ID: r.ID, UUID: r.UUID, Type: r.Type, Vendor: r.Vendor, Model: r.Model,
		StdBoardInfo: r.StdBoardInfo, VendorBoardInfo: r.VendorBoardInfo, Status: r.Status, ControlPath: r.path(),
	}
	if r.DeviceState != nil {
		d.State = reconcile.DeviceState(*r.DeviceState)
	}
	return d
}

func (r deviceJoin) path() reconcile.ControlPath {
	return reconcile.ControlPath{ID: r.PathID, UUID: r.PathUUID, Type: r.PathType, Info: r.PathInfo}
}

func deployable(r cyborg.DeployableRow) reconcile.Deployable {
	return reconcile.Deployable{
		ID: r.ID, UUID: r.UUID, Name: r.Name, NumAccelerators: int(r.NumAccelerators),
		DriverName: r.DriverName, BitstreamID: r.BitstreamID, Offer: value(r.RPUUID), UpdatedAt: utc(r.UpdatedAt),
	}
}

// value returns *p, or the zero value for NULL.
func value[T any](p *T) T {
	if p == nil {
		var zero T
		return zero
	}
	return *p
}

// utc returns t in UTC, or the zero time for NULL.
func utc(t *time.Time) time.Time {
	if t == nil {
		return time.Time{}
	}
	return t.UTC()
}

// null returns a pointer to v, or NULL for the zero value.
func null[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return &v
}

func keys[V any](m map[int64]V) []int64 {
	ids := make([]int64, 0, len(m))
	for id := range m {
		ids = append(ids, id)
	}
	return ids
}
