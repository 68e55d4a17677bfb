package nvme

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// Data structures of Identify.
const (
	cnsNamespace      = 0x00
	cnsController     = 0x01
	cnsActive         = 0x02
	cnsAllocated      = 0x10
	cnsAllocatedSpace = 0x11
	cnsAttachedTo     = 0x12
	cnsSubsystem      = 0x13
)

// survey reads the namespaces from the drive itself, because the kernel hides some that hold data.
func (e *eraser) survey(ctx context.Context) error {
	active, err := e.list(ctx, cnsActive)
	if err != nil {
		return fmt.Errorf("namespaces of the drive: %w", err)
	}
	allocated, err := e.list(ctx, cnsAllocated)
	if _, answered := errors.AsType[*StatusError](err); answered {
		allocated = nil // a drive without namespace management has no such list and no detached namespaces
	} else if err != nil {
		return fmt.Errorf("namespaces of the drive: %w", err)
	}
	e.unlisted = err != nil && e.controller.NamespaceMgmt
	ids := slices.Compact(slices.Sorted(slices.Values(append(slices.Clone(active), allocated...))))
	e.spaces = make([]namespace, 0, len(ids))
	for _, id := range ids {
		s := namespace{ID: id, Detached: !slices.Contains(active, id)}
		cns := uint8(cnsNamespace)
		if s.Detached {
			cns = cnsAllocatedSpace
		}
		if err := e.t.Admin(ctx, Identify(cns, id), e.page); err != nil {
			return fmt.Errorf("namespace %d: %w", id, err)
		}
		if s.Namespace, err = DecodeNamespace(e.page); err != nil {
			return fmt.Errorf("namespace %d: %w", id, err)
		}
		s.formats = formats(e.page)
		if s.BlockSize > largestBlock || s.Size > math.MaxInt64/uint64(max(s.BlockSize, 1)) {
			return fmt.Errorf("namespace %d reports an impossible size: %d blocks of %d bytes", id, s.Size, s.BlockSize)
		}
		e.spaces = append(e.spaces, s)
	}
	return nil
}

func (e *eraser) list(ctx context.Context, cns uint8) ([]uint32, error) {
	if err := e.t.Admin(ctx, Identify(cns, 0), e.page); err != nil {
		return nil, err
	}
	return DecodeNamespaceList(e.page), nil
}

// unprotect takes a protection away that a guest set. One that lasts stays, and the plan knows it.
func (e *eraser) unprotect(ctx context.Context) error {
	for i := range e.spaces {
		s := &e.spaces[i]
		if !s.WriteProtected {
			continue
		}
		if err := e.guard(ctx); err != nil {
			return err
		}
		err := e.t.Admin(ctx, SetFeature(FeatureWriteProtect, s.ID, 0, false), nil)
		if isFatal(err) {
			return err
		}
		s.WriteProtected = err != nil
	}
	return nil
}

// topology is how far commands may reach. A namespace that a controller of others has, too, is refused.
func (e *eraser) topology(ctx context.Context) (Topology, error) {
	c := e.controller
	t := Topology{Writable: true, Detached: e.unlisted, Unallocated: c.FreeCapacity > 0 && !c.NamespaceMgmt}
	others, named, err := e.others(ctx, cnsSubsystem, 0)
	if _, answered := errors.AsType[*StatusError](err); answered {
		t.Exclusive = !c.Shared
	} else if err != nil {
		return t, err
	} else {
		t.Exclusive = len(others) == 0 && (named || !c.Shared) // a list without this controller says nothing
	}
	for _, s := range e.spaces {
		t.Writable = t.Writable && !s.WriteProtected && s.BlockSize > 0
		t.Detached = t.Detached || s.Detached && !c.NamespaceMgmt
		if t.Exclusive || !s.Shared && !s.Detached {
			continue
		}
		others, _, err := e.others(ctx, cnsAttachedTo, s.ID)
		if err != nil && s.Shared || len(others) > 0 {
			return t, errors.Join(&InUseError{[]string{fmt.Sprintf("namespace %d belongs to other controllers of the subsystem, too", s.ID)}}, err)
		}
	}
	return t, nil
}

// others are the controllers in a list that are neither this one nor known to be idle; named tells that this one is there.
func (e *eraser) others(ctx context.Context, cns uint8, id uint32) (others []uint16, named bool, err error) {
	if err := e.t.Admin(ctx, Identify(cns, id), e.page); err != nil {
		return nil, false, err
	}
	ids, err := DecodeControllerList(e.page)
	named = slices.Contains(ids, e.controller.ID)
	return slices.DeleteFunc(ids, func(id uint16) bool { return id == e.controller.ID || slices.Contains(e.o.Idle, id) }), named, err
}

// reach makes the whole drive accessible to Format and zeroing and returns its namespaces. It attaches detached
// namespaces and creates a temporary one over unallocated capacity.
func (e *eraser) reach(ctx context.Context, m Method) ([]namespace, error) {
	if err := e.attachAll(ctx, m); err != nil {
		return nil, err
	}
	if e.controller.FreeCapacity > 0 {
		if err := e.cover(ctx); err != nil {
			return nil, &EraseError{Method: m, Reason: outside, Err: err}
		}
	}
	if len(e.spaces) == 0 {
		return nil, &EraseError{Method: m, Reason: "the drive has no namespace, so there is nothing that the command would erase"}
	}
	return e.spaces, nil
}

func (e *eraser) attachAll(ctx context.Context, m Method) error {
	for i := range e.spaces {
		s := &e.spaces[i]
		if !s.Detached {
			continue
		}
		e.attempt.Detached = append(e.attempt.Detached, s.ID)
		if err := e.attach(ctx, s.ID); err != nil {
			return &EraseError{Method: m, Reason: fmt.Sprintf("namespace %d cannot be attached", s.ID), Err: err}
		}
		s.Detached = false
	}
	return nil
}

func (e *eraser) attach(ctx context.Context, id uint32) error {
	if err := e.save(); err != nil {
		return err
	}
	err := e.manage(ctx, Attach(id), ControllerList(e.controller.ID))
	if answer, ok := errors.AsType[*StatusError](err); ok && answer.Status.Code() == StatusAttached {
		return nil
	}
	return err
}

// manage changes the drive's namespaces, with a look at the drive before.
func (e *eraser) manage(ctx context.Context, c Command, page []byte) error {
	if err := e.guard(ctx); err != nil {
		return err
	}
	return e.t.Admin(ctx, c, page)
}

// cover makes a namespace of the free capacity. Drives promise more than they give, so a little less is tried, too.
func (e *eraser) cover(ctx context.Context) error {
	size, format := uint32(512), uint8(0)
	if i := slices.IndexFunc(e.spaces, func(s namespace) bool { return s.BlockSize > 0 }); i >= 0 {
		size, format = e.spaces[i].BlockSize, e.spaces[i].FormatIndex
	}
	if len(e.attempt.Known) == 0 {
		e.attempt.Known = ids(e.spaces)
	}
	if err := e.save(); err != nil { // from now on there may be one that the journal does not know
		return err
	}
	if err := e.create(ctx, e.controller.FreeCapacity/uint64(size), format); err != nil {
		return err
	}
	known := ids(e.spaces)
	allocated, err := e.list(ctx, cnsAllocated)
	if err != nil {
		return err
	}
	for _, id := range allocated {
		if slices.Contains(known, id) {
			continue
		}
		if err := e.attach(ctx, id); err != nil {
			return err
		}
		if err := e.t.Admin(ctx, Identify(cnsNamespace, id), e.page); err != nil {
			return err
		}
		n, err := DecodeNamespace(e.page)
		if err != nil {
			return err
		}
		e.spaces = append(e.spaces, namespace{ID: id, Namespace: n})
	}
	e.controller.FreeCapacity = 0
	return nil
}

// restore gives the drive the namespaces back that it had.
func (e *eraser) restore(ctx context.Context) error {
	for _, s := range e.spaces {
		if !e.temporary(s) {
			continue
		}
		if err := e.gone(e.manage(ctx, DeleteNamespace(s.ID), nil)); err != nil {
			return fmt.Errorf("delete the temporary namespace %d: %w", s.ID, err)
		}
	}
	for _, id := range e.attempt.Detached {
		if err := e.gone(e.manage(ctx, Detach(id), ControllerList(e.controller.ID))); err != nil {
			return fmt.Errorf("detach namespace %d again: %w", id, err)
		}
	}
	if len(e.attempt.Known)+len(e.attempt.Detached) == 0 {
		return nil
	}
	e.attempt.Known, e.attempt.Detached = nil, nil // a later erase finds what a guest made since
	return e.save()
}

// gone takes a namespace that is not there, or not attached, for what was wanted.
func (*eraser) gone(err error) error {
	if _, answered := errors.AsType[*StatusError](err); answered {
		return nil
	}
	return err
}

// compare makes sure that the drive has the namespaces that it had. One whose firmware had given up shows them again.
func (e *eraser) compare(ctx context.Context, before []namespace) error {
	if err := e.survey(ctx); err != nil {
		return err
	}
	old, now := describe(layout(before)), describe(layout(e.spaces))
	if len(before) == 0 && len(e.spaces) > 0 {
		e.note("the drive had no namespace, and has %s", now)
		return nil
	}
	if old != now || len(e.spaces) == 0 && e.o.Baseline == nil {
		return &LayoutError{Before: old, After: now}
	}
	return nil
}

// temporary reports whether this erase or an interrupted one created the namespace. A namespace created on a drive that
// had none is kept.
func (e *eraser) temporary(s namespace) bool {
	return len(e.attempt.Known) > 0 && !slices.Contains(e.attempt.Known, s.ID)
}

func ids(spaces []namespace) []uint32 {
	out := make([]uint32, len(spaces))
	for i, s := range spaces {
		out[i] = s.ID
	}
	return out
}

func layout(spaces []namespace) []Layout {
	out := make([]Layout, len(spaces))
	for i, s := range spaces {
		out[i] = Layout{ID: s.ID, Blocks: s.Size, BlockSize: s.BlockSize, Metadata: s.MetadataSize, Protection: s.Protection, Attached: !s.Detached}
	}
	return out
}

func describe(list []Layout) string {
	parts := make([]string, len(list))
	for i, l := range list {
		parts[i] = fmt.Sprintf("%d with %d blocks of %d bytes", l.ID, l.Blocks, l.BlockSize)
	}
	if len(parts) == 0 {
		return "none"
	}
	return strings.Join(parts, ", ")
}
