package ovo

import (
	"context"
	"iter"
	"log/slog"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/ovo/pytext"
)

// View provides reflection-like access to an object's fields by wire name, using the value model. It is meant for
// serializers, tools and tests; ordinary code uses the cells directly. A View refers to the object and has the same
// concurrency rules.
type View struct {
	c  *Class
	o  Object
	st slot
}

// Loader is implemented by objects that can load unset fields. LoadField sets the field, which marks it changed as in
// Python.
type Loader interface {
	LoadField(ctx context.Context, name string) error
}

// State reports whether a field has a value, whether that is null, and whether the field is marked changed.
type State struct{ Set, Null, Changed bool }

// View returns a view of o, or an [*UnsupportedObjectError] if its class is not registered.
func (r *Registry) View(o Object) (View, error) {
	c, err := r.classOf(o)
	if err != nil {
		return View{}, err
	}
	return c.view(c.address(o)), nil
}

func (c *Class) view(o slot) View { return View{c: c, o: c.object(o), st: c.storage(o)} }

// Class returns the object's class.
func (v View) Class() *Class { return v.c }

// Version returns the version that the object was received with, or else its class's version.
func (v View) Version() string {
	if received := VersionOf(v.o); received != "" {
		return received
	}
	return v.c.version
}

// findField finds a field by name.
func (v View) findField(name string) (*field, error) {
	i, ok := v.c.byName[name]
	if !ok {
		return nil, &AttributeError{v.c.name + " object has no attribute " + pytext.Repr(name)}
	}
	return &v.c.fields[i], nil
}

func (v View) state(f *field) *state { return as[state](v.st.plus(f.state)) }

func (v View) isSet(f *field) bool { return f.alwaysSet || *v.state(f)&stateSet != 0 }

// load returns the value of a set field.
func (v View) load(f *field) any {
	if *v.state(f)&stateNull != 0 {
		return nil
	}
	return f.codec.load(v.st.plus(f.offset))
}

// storeValue stores a coerced value without affecting the changed flag.
func (v View) storeValue(f *field, value any) error {
	s := v.state(f)
	if value == nil {
		*s = *s&stateChanged | stateSet | stateNull
		return nil
	}

	if err := f.codec.store(v.st.plus(f.offset), value); err != nil {
		return withPath("."+f.name, err)
	}

	*s = *s&stateChanged | stateSet
	return nil
}

// Fields yields the names of all fields in wire order, and their states.
func (v View) Fields() iter.Seq2[string, State] {
	return func(yield func(string, State) bool) {
		for i := range v.c.fields {
			f := &v.c.fields[i]
			s := *v.state(f)
			if !yield(f.name, State{v.isSet(f), s&stateNull != 0, s&stateChanged != 0}) {
				return
			}
		}
	}
}

// IsSet reports whether a field has a value. It returns an [*AttributeError] for an unknown field.
func (v View) IsSet(name string) (bool, error) {
	f, err := v.findField(name)
	if err != nil {
		return false, err
	}
	return v.isSet(f), nil
}

// Get returns the value of a field, or nil for null. For an unset field it returns a [*NotImplementedError], as Python
// does if the object cannot load the field; see [View.Load].
func (v View) Get(name string) (any, error) {
	f, err := v.findField(name)
	if err != nil {
		return nil, err
	}
	if !v.isSet(f) {
		return nil, &NotImplementedError{"Cannot load " + pytext.Repr(name) + " in the base class"}
	}

	return v.load(f), nil
}

// Load is like [View.Get], but first loads an unset field if the object is a [Loader].
func (v View) Load(ctx context.Context, name string) (any, error) {
	f, err := v.findField(name)
	if err != nil {
		return nil, err
	}

	if l, ok := v.o.(Loader); ok && !v.isSet(f) {
		if err := l.LoadField(ctx, name); err != nil {
			return nil, err
		}
	}

	return v.Get(name)
}

// Assign sets a field as Python does: it coerces the value, enforces read-only fields and marks the field changed. On
// error, the object is unchanged.
func (v View) Assign(name string, value any) error {
	f, err := v.findField(name)
	if err != nil {
		return err
	}
	return v.assign(f, value)
}

func (v View) assign(f *field, value any) error {
	where := location{object: v.c.name, field: f.name, objects: v.c.reg, isSet: v.isSet(f)}
	if where.isSet {
		where.current = v.load(f)
	}

	value, err := f.coerce(where, value)
	if err != nil {
		return withPath("."+f.name, err)
	}

	if f.readOnly && where.isSet {
		if !pyEqual(where.current, value) {
			return &ReadOnlyError{f.name}
		}
		return nil
	}

	if err := v.storeValue(f, value); err != nil {
		return err
	}

	*v.state(f) |= stateChanged
	return nil
}

// Delete unsets a field. As in Python, it keeps the changed flag and returns an [*AttributeError] if the field is
// already unset.
func (v View) Delete(name string) error {
	i, ok := v.c.byName[name]
	if !ok || !v.isSet(&v.c.fields[i]) {
		return &AttributeError{"No such attribute `" + name + "'"}
	}

	f := &v.c.fields[i]
	*v.state(f) &= stateChanged
	f.clear(v.st)
	return nil
}

// Changes returns the sorted names of the fields that are marked changed or hold an object with changes. For a list
// object, it includes "objects" if any member has changes.
func (v View) Changes() []string { return v.c.namesOf(v.c.changedFields(v.st)) }

// Reset clears the changed flags of the named fields, or of all fields if no names are given. If recursive is true,
// Reset first descends into each of these fields that has changes and resets its nested objects. As in Python, a
// recursive reset fails if a changed field is unset.
func (v View) Reset(recursive bool, names ...string) error { return v.reset(recursive, 0, names) }

func (v View) reset(recursive bool, depth int, names []string) error {
	if depth > maxObjects {
		return ErrDepth
	}

	named := func(f *field) bool { return len(names) == 0 || slices.Contains(names, f.name) }
	if recursive {
		if err := v.resetChanged(named, depth); err != nil {
			return err
		}
	}

	for i := range v.c.fields {
		if f := &v.c.fields[i]; named(f) {
			*v.state(f) &^= stateChanged
		}
	}

	return nil
}

// resetChanged resets the nested objects in the selected changed fields. If any changed field is unset, it fails
// without resetting anything.
func (v View) resetChanged(named func(*field) bool, depth int) error {
	changed := v.c.namesOf(v.c.changedFields(v.st))
	for _, name := range changed {
		if _, err := v.Get(name); err != nil {
			return err
		}
	}

	for _, name := range changed {
		f := &v.c.fields[v.c.byName[name]]
		if err := v.resetParts(f, named(f), depth); err != nil {
			return err
		}
	}

	return nil
}

func (v View) resetParts(f *field, named bool, depth int) error {
	if !named || f.kind == kindValue || *v.state(f)&stateNull != 0 {
		return nil
	}
	return f.codec.(objectCodec).visit(v.c.reg, v.st.plus(f.offset), func(c *Class, o slot) error {
		return c.view(o).reset(true, depth+1, nil)
	})
}

// SetDefaults assigns the default to each named field that is unset and marks it changed. With no names, it applies to
// all fields that have a default. It returns an [*ActionError] for a named field without a default and a [*KeyError]
// for an unknown name.
func (v View) SetDefaults(names ...string) error {
	if len(names) == 0 {
		for i := range v.c.fields {
			if v.c.fields[i].hasDefault {
				names = append(names, v.c.fields[i].name)
			}
		}
	}

	for _, name := range names {
		i, ok := v.c.byName[name]
		if !ok {
			return &KeyError{name}
		}

		f := &v.c.fields[i]
		if !f.hasDefault {
			return &ActionError{"set_defaults", "No default set for field " + name}
		}

		if !v.isSet(f) {
			if err := v.assign(f, f.copyDefault(location{objects: v.c.reg})); err != nil {
				return err
			}
		}
	}

	return nil
}

// Clone returns a deep copy, including nested objects and changed flags. The copy has its class's version, not the
// received version.
func (v View) Clone() (Object, error) { return cloner{}.clone(v) }

// cloner maps objects to their copies, so that an object referenced twice is copied once.
type cloner map[Object]Object

func (m cloner) clone(v View) (Object, error) {
	if done, ok := m[v.o]; ok {
		return done, nil
	}

	o := v.c.create()
	to := v.c.view(o)
	m[v.o] = to.o

	for i := range v.c.fields {
		f := &v.c.fields[i]
		*to.state(f) = *v.state(f)

		if !v.isSet(f) || *v.state(f)&stateNull != 0 {
			continue
		}

		value, err := m.cloneValue(v.c.reg, v.load(f))
		if err == nil {
			err = f.codec.store(to.st.plus(f.offset), value)
		}
		if err != nil {
			return nil, withPath("."+f.name, err)
		}
	}

	return to.o, nil
}

// cloneValue copies a value and the objects in it.
func (m cloner) cloneValue(r *Registry, value any) (any, error) {
	switch value := value.(type) {
	case Object:
		v, err := r.View(value)
		if err != nil {
			return nil, err
		}
		return m.clone(v)
	case []any:
		return eachItem(value, func(e any) (any, error) { return m.cloneValue(r, e) })
	case *Dict:
		d := &Dict{}
		for k, e := range value.All() {
			e, err := m.cloneValue(r, e)
			if err != nil {
				return nil, err
			}
			if err := d.Set(k, e); err != nil {
				return nil, err
			}
		}

		return d, nil
	}

	return copyValue(value), nil
}

// String formats the object as Python does: "Name(field=value,…)", sorted by field. Unset fields and values that print
// as nothing appear as <?>. Passwords in a SensitiveString are masked.
func (v View) String() string {
	names := v.c.fieldNames()
	for i, name := range names {
		names[i] = name + "=" + v.fieldText(&v.c.fields[v.c.byName[name]])
	}
	return v.c.name + "(" + strings.Join(names, ",") + ")"
}

// LogValue implements [slog.LogValuer] with the text of [View.String].
func (v View) LogValue() slog.Value { return slog.StringValue(v.String()) }

func (v View) fieldText(f *field) string {
	const unknown = "<?>"
	if !v.isSet(f) {
		return unknown
	}

	text, err := f.stringify(location{object: v.c.name, field: f.name, objects: v.c.reg}, v.load(f))
	if err != nil || text == "" {
		return unknown
	}

	return text
}
