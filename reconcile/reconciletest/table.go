package reconciletest

import (
	"iter"
	"slices"

	"github.com/go-cyborg/cyborg/reconcile"
)

type row struct {
	host    string
	device  reconcile.Device
	deleted bool
}

// table holds the device rows of a [Store] with the indexes that a database would have. The zero value is empty.
type table struct {
	rows         []*row // in insertion order; deleted rows stay until the next scan
	byID         map[int64]*row
	byUUID       map[string][]*row // seeded rows can share a UUID
	byDeployable map[int64]*row
}

// all iterates over the rows in insertion order.
func (t *table) all() iter.Seq[*row] {
	t.rows = slices.DeleteFunc(t.rows, func(r *row) bool { return r.deleted })
	return slices.Values(t.rows)
}

func (t *table) insert(r *row) {
	if t.byID == nil {
		t.byID, t.byUUID, t.byDeployable = map[int64]*row{}, map[string][]*row{}, map[int64]*row{}
	}
	t.rows = append(t.rows, r)
	t.index(r)
}

// update changes a row. The edit may change indexed fields.
func (t *table) update(r *row, edit func(*reconcile.Device)) {
	t.unindex(r)
	edit(&r.device)
	t.index(r)
}

func (t *table) delete(r *row) {
	t.unindex(r)
	r.deleted = true
}

// findDeployable returns the stored deployable with the given ID, or nil.
func (t *table) findDeployable(id int64) *reconcile.Deployable {
	r := t.byDeployable[id]
	if r == nil {
		return nil
	}
	all := r.device.Deployables
	return &all[slices.IndexFunc(all, func(p reconcile.Deployable) bool { return p.ID == id })]
}

func (t *table) index(r *row) {
	d := &r.device
	t.byID[d.ID], t.byUUID[d.UUID] = r, append(t.byUUID[d.UUID], r)
	for i := range d.Deployables {
		t.byDeployable[d.Deployables[i].ID] = r
	}
}

func (t *table) unindex(r *row) {
	d := &r.device
	delete(t.byID, d.ID)
	t.byUUID[d.UUID] = slices.DeleteFunc(t.byUUID[d.UUID], func(other *row) bool { return other == r })
	for i := range d.Deployables {
		delete(t.byDeployable, d.Deployables[i].ID)
	}
}
