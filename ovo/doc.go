// Package ovo implements OpenStack's versioned objects. Services of different releases exchange these objects over RPC
// and convert them to a version that the receiver supports. The serialized form of an object, called its primitive, is
// the same as in oslo.versionedobjects 3.12.
//
// Most callers need only [Base] and [Field] to declare an object, [NewClass] and [NewRegistry] to register it, and
// [Registry.Append] and [Decode] to write and read it.
//
// # Declaring objects
//
// An object is a struct of cells. A cell, [Field] or [Null], holds a value and records whether it is unset, null or
// changed. Its tag sets the wire name. Its Go type determines the wire type and whether the field is nullable:
//
//	type Volume struct {
//		ovo.Base
//		UUID     ovo.Field[string]      `ovo:"uuid,UUID"`
//		Hostname ovo.Null[string]       `ovo:"hostname"`
//		Status   ovo.Field[Status]      `ovo:"status,default=enabled"`
//		Parts    ovo.Field[[]*Part]     `ovo:"parts,default=[]"`
//	}
//
// A class consists of a name, such a struct and a [History] that lists the changes in each version. The history
// determines the class's version and how objects are converted for older peers:
//
//	var class = ovo.NewClass[Volume]("Volume", ovo.History{
//		ovo.V("1.0"),
//		ovo.V("1.1", ovo.Adds("status")),            // left out for a 1.0 peer
//		ovo.V("1.2", ovo.AddsValue("status", Lost)), // refused for a 1.1 peer
//	})
//
// A tag holds the field's name, followed by any of these options. In a container, types apply to the innermost element.
//
//	WireType      overrides the usual wire type of the Go type
//	type=NAME     a project's own wire type, such as Nova's USBAddress; values follow the rules of WireType
//	plain         omits an enum's values from the fingerprint
//	naive         makes a datetime drop its zone
//	readonly      makes a Null cell read-only; View.Assign enforces that, while the cell's own methods do not
//	of=CLASS      the class, including subclasses, that an Object or []Object cell accepts
//	default=TEXT  must come last and is written as Python's str() prints the value, such as set() or {1, 2}
//
//	Go type                        wire type (the usual one first)
//	string                         String, UUID, SensitiveString, VersionPredicate, MACAddress, PCIAddress
//	named string with Values()     Enum
//	int64, *big.Int                Integer, NonNegativeInteger
//	float64                        Float, NonNegativeFloat
//	bool                           Boolean, FlexibleBoolean
//	time.Time                      DateTime
//	netip.Addr                     IPAddress, IPV4Address, IPV6Address, IPV4AndV6Address
//	netip.Prefix                   IPNetwork, IPV4Network, IPV6Network
//	*X, an object                  Object
//	[]T, map[string]T              List, Dict; *T makes elements nullable
//	map[T]struct{}                 Set
//	any                            raw values, kept as they are
//
// Embedded structs are base classes: their cells come last on the wire. A list object embeds both [Base] and [List].
//
// # Using objects
//
// A [Registry] holds a set of classes and encodes and decodes their objects. Most programs need only [Registry.Append],
// [Registry.AppendAt] and [Decode]. Access cells directly, as in d.Hostname.Set("h") or d.Hostname.Get(). An assignment
// marks the field changed even if the value is the same; modifying a slice or map in place does not. Unset, null and
// the zero value are distinct states. Value returns the zero value for all three, while Get also reports whether there
// is a value.
//
// With fmt and slog, a cell shows its value, <null> or <unset>. Print whole objects and sensitive fields through
// [Registry.View], which masks passwords as Python does. encoding/json refuses both cells and objects.
//
// Where a value has type any, it uses the value model, which has one Go type for each Python type: nil, bool, int64,
// *big.Int, float64, string, time.Time, netip.Addr, netip.Prefix, []any, [Tuple], [*Set], [*Dict] and [Object].
//
// # Remotable methods
//
// The methods that peers may call are declared as a struct of functions, each tagged with its Python signature. A
// client fills the struct with remote calls using [Registry.Bind] and an [Indirection]; a service fills it with
// implementations. Calling code is the same for both. [Dispatcher] is the server side, and [Serializer] encodes
// arguments and results for package rpc.
//
// # Old peers
//
// An object records the version it was received with and is written back at that version. [Registry.AppendAt] converts
// it to an older version; a [Manifest] selects the versions of nested objects. A received object that is too new is
// sent once to a peer that can convert it. [Class.Fingerprint] hashes the fields and methods of a class. Use package
// ovotest to check fingerprints and conversions in your tests.
//
// # Errors and limits
//
// Errors with a Python counterpart have a PythonClass method. A [FieldError] gives the location of an error in an
// object, such as "Volume.parts[3].name". Unlike Python, this package rejects duplicate keys ([DuplicateKeyError]),
// nesting deeper than 200 levels ([ErrDepth]) and invalid Unicode ([TextError]).
//
// # Classes as data
//
// A [Definition] describes a class at run time. Its objects are [*Record] values, accessed through [Registry.View], and
// use the same encoder and decoder as structs.
//
// # Concurrency
//
// Classes, registries, dispatchers and serializers are immutable and safe for concurrent use. An object allows
// concurrent readers or a single writer. The package has no global state and does not log.
//
// # Differences from Python
//
// Objects do not store a context; methods take one. There is no global registry, and all remote calls go through an
// Indirection.
package ovo

// A file's name begins with its subject:
//
//   - cell: the fields of an object and their memory layout.
//   - object: objects, lists and access to fields by name.
//   - class, definition, registry: classes declared as structs or as data, and their registration.
//   - type: Python's field types.
//   - value: Python's values, with their equality, literals and repr.
//   - encode, decode, codec, serializer: the wire format.
//   - encoding: support for package encoding/json.
//   - backlevel, version: version numbers and conversion to older versions.
//   - method, argcodec: remotable methods and their arguments.
