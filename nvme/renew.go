package nvme

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

const logHealth = 0x02

// renew makes the erased drive what the next guest expects: the namespaces and the firmware of the baseline, and no warning
// of its health.
func (e *eraser) renew(ctx context.Context) error {
	if b := e.o.Baseline; b != nil {
		if err := e.firmware(ctx, b); err != nil {
			return err
		}
		if err := e.rebuild(ctx, b.Namespaces); err != nil {
			return err
		}
	}
	return e.health(ctx)
}

// health fails if the drive reports a critical warning. A drive that is only too hot gets time to cool down.
func (e *eraser) health(ctx context.Context) error {
	const (
		hot     = 1 << 1
		coolers = 10
	)
	page := e.page[:512]
	for try := 0; ; try++ {
		err := e.t.Admin(ctx, GetLog(logHealth, 512), page)
		switch {
		case isFatal(err):
			return err
		case err != nil:
			e.note("cannot read the health log: %v", err)
			return nil
		case page[0] == 0:
			return nil
		case page[0] != hot || try == coolers:
			return &ChangedError{fmt.Sprintf("it is unhealthy (critical warning 0x%02x)", page[0])}
		}
		if err := e.o.Clock.Sleep(ctx, time.Minute); err != nil {
			return err
		}
	}
}

// features takes back what a guest set for good.
func (e *eraser) features(ctx context.Context) error {
	t, able := e.t.(Resulter)
	if !able {
		return nil
	}
	for _, s := range append([]namespace{{}}, e.spaces...) {
		id := FeatureErrorRecovery
		if s.ID == 0 {
			id = FeatureWriteCache
		}
		now, err := t.AdminResult(ctx, GetFeature(id, s.ID, false), nil)
		if err == nil {
			var before uint32
			if before, err = t.AdminResult(ctx, GetFeature(id, s.ID, true), nil); err == nil && now != before {
				err = e.t.Admin(ctx, SetFeature(id, s.ID, before, true), nil)
				e.note("feature 0x%02x of namespace %d was 0x%x, and is 0x%x again", id, s.ID, now, before)
			}
		}
		if isFatal(err) {
			return err
		}
		if _, answered := errors.AsType[*StatusError](err); err != nil && !answered {
			return fmt.Errorf("feature 0x%02x: %w", id, err)
		}
	}
	return nil
}

// rebuild gives the drive the namespaces that it had in the beginning. Nothing is deleted while they are as they were. A
// drive may give a little less than it had.
func (e *eraser) rebuild(ctx context.Context, want []Layout) error {
	same := func() bool {
		return slices.EqualFunc(want, layout(e.spaces), func(a, b Layout) bool {
			return a.ID == b.ID && a.BlockSize == b.BlockSize && a.Metadata == b.Metadata && a.Protection == b.Protection && near(b.Blocks, a.Blocks)
		})
	}
	failed := func(err error) error {
		return errors.Join(&LayoutError{Before: describe(want), After: describe(layout(e.spaces))}, err)
	}
	if err := e.reformat(ctx, want); err != nil {
		return failed(err)
	}
	if same() {
		for i, l := range want {
			if s := &e.spaces[i]; l.Attached && s.Detached {
				if err := e.attach(ctx, s.ID); err != nil {
					return failed(err)
				}
				s.Detached = false
				e.note("namespace %d was detached, and is attached again", s.ID)
			}
		}
		return nil
	}
	if !e.controller.NamespaceMgmt {
		return failed(nil)
	}
	formats, err := e.common(ctx)
	if err != nil {
		return failed(err)
	}
	for _, s := range e.spaces {
		maps.Copy(formats, s.formats)
		if err := e.manage(ctx, DeleteNamespace(s.ID), nil); err != nil {
			return failed(err)
		}
	}
	for _, l := range want {
		if err := e.create(ctx, l.Blocks, formats[l.BlockSize]); err != nil {
			return failed(err)
		}
	}
	allocated, err := e.list(ctx, cnsAllocated)
	if err != nil {
		return failed(err)
	}
	for _, id := range allocated {
		if err := e.attach(ctx, id); err != nil {
			return failed(err)
		}
	}
	was := describe(layout(e.spaces))
	if err := e.survey(ctx); err != nil {
		return failed(err)
	}
	if !same() {
		return failed(nil)
	}
	e.note("the namespaces were %s, and are %s again", was, describe(layout(e.spaces)))
	return nil
}

// common are the formats that every namespace could have, by block size; none when the drive does not say.
func (e *eraser) common(ctx context.Context) (map[uint32]uint8, error) {
	err := e.t.Admin(ctx, Identify(0, AllNamespaces), e.page)
	if _, answered := errors.AsType[*StatusError](err); answered {
		return map[uint32]uint8{}, nil
	}
	if err != nil {
		return nil, err
	}
	return formats(e.page), nil
}

// reformat gives namespaces the block size back that a guest changed.
func (e *eraser) reformat(ctx context.Context, want []Layout) error {
	changed := slices.DeleteFunc(slices.Clone(e.spaces), func(s namespace) bool {
		return !slices.ContainsFunc(want, func(l Layout) bool { return l.ID == s.ID && l.BlockSize != s.BlockSize })
	})
	if len(changed) == 0 || !e.controller.Format {
		return nil
	}
	topology, err := e.topology(ctx)
	if err != nil || !topology.Exclusive && (e.controller.FormatAll || e.controller.EraseAll) {
		return err
	}
	for _, s := range changed {
		size := want[slices.IndexFunc(want, func(l Layout) bool { return l.ID == s.ID })].BlockSize
		index, able := s.formats[size]
		if !able || s.Detached {
			continue
		}
		if err := e.formatOne(ctx, MethodFormatUser, s.ID, Namespace{FormatIndex: index}, EraseUserData); err != nil {
			return err
		}
		e.note("namespace %d had blocks of %d bytes, and has %d again", s.ID, s.BlockSize, size)
	}
	return e.survey(ctx)
}

// near allows a namespace to be up to 1 % smaller than it was: drives do not give all back.
func near(blocks, want uint64) bool { return blocks <= want && blocks >= want-want/100 }

// create makes a namespace of a size, or of a little less.
func (e *eraser) create(ctx context.Context, blocks uint64, format uint8) error {
	want := blocks
	for less := max(blocks>>17, 1); ; less *= 2 { // 64 MiB of 8 TiB at first
		err := e.manage(ctx, CreateNamespace(), NewNamespace(blocks, format))
		if err == nil {
			return nil
		}
		answer, ok := errors.AsType[*StatusError](err)
		if !ok || answer.Status.Code() != StatusNoCapacity || less >= blocks || !near(blocks-less, want) {
			return err
		}
		blocks -= less
	}
}
