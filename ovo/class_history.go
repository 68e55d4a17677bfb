package ovo

import "slices"

// History is the change log of a class, oldest version first. Its last entry is the current version. An object is
// converted for an older peer by undoing the entries above the peer's version, newest first.
type History []Entry

// Entry is one version of a class and its changes. Create it with [V].
type Entry struct {
	version string
	changes []Change
}

// V returns the history entry for a version such as "1.2".
func V(version string, changes ...Change) Entry { return Entry{version, changes} }

// Version is the version of the entry.
func (e Entry) Version() string { return e.version }

// Blank reports whether the entry lists no changes.
func (e Entry) Blank() bool { return len(e.changes) == 0 }

// Adds reports whether this version added the field.
func (e Entry) Adds(field string) bool {
	return slices.ContainsFunc(e.changes, func(c Change) bool { return c.kind == addsFields && slices.Contains(c.names, field) })
}

// Change is one change made in a version.
type Change struct {
	kind   changeKind
	name   string   // name of the affected field or method
	names  []string // names of the added fields, for addsFields
	to     string   // new field name, or version of a nested object
	values []string // enum values
	fn     func(*Data) error
}

type changeKind uint8

const (
	addsFields changeKind = iota
	addsValues
	addsMethod
	renamesField
	membersAt
	partAt
	rewritesData
	sameFields
)

// Adds declares that the version added these fields. They are omitted for older peers.
func Adds(fields ...string) Change { return Change{kind: addsFields, names: fields} }

// AddsValue declares that the version added these values to an enum field. Converting an object that holds such a value
// for an older peer fails with an [*ActionError].
func AddsValue[T ~string](field string, values ...T) Change {
	c := Change{kind: addsValues, name: field}
	for _, v := range values {
		c.values = append(c.values, string(v))
	}
	return c
}

// AddsMethod declares that the version added a remotable method. It does not affect the data; the registry checks that
// the method exists.
func AddsMethod(name string) Change { return Change{kind: addsMethod, name: name} }

// SameFields declares that the version changed no fields, so older peers get the same data. Use it in an entry that is
// otherwise empty or has only [Part] and [Members]. Package ovotest reports such entries as incomplete unless they
// include SameFields.
func SameFields() Change { return Change{kind: sameFields} }

// Renames declares that the version renamed a field. The old name is used whenever an object is read or written at an
// older version.
func Renames(old, name string) Change { return Change{kind: renamesField, name: old, to: name} }

// Members sets the version of a list object's members from this version on, like Python's child_versions.
func Members(version string) Change { return Change{kind: membersAt, to: version} }

// Part declares the version of the nested objects in a field, like Python's obj_relationships. The declaration holds
// from this history entry onwards. The field is omitted for versions before the first Part entry for that field. Part
// applies only when there is no manifest.
func Part(field, version string) Change { return Change{kind: partAt, name: field, to: version} }

// Rewrites declares a change that needs custom code to undo. undo receives the data after nested objects are converted
// and all newer versions are undone. It must transform the data to the previous version.
func Rewrites(undo func(*Data) error) Change { return Change{kind: rewritesData, fn: undo} }
