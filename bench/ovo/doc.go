// Command ovo measures decoding and encoding of a large inventory report. The report is 1.1 MB of JSON and holds 512
// DriverDevices of Cyborg 17.0.0. Each device has one control path, one deployable, three attributes and one attach
// handle.
//
// The implementations alternate within one run, and the median of the rounds is reported:
//
//   - ours: [ovo.DecodeList] into structs of cells and [ovo.AppendList] into a reused buffer
//   - encoding/json on plain structs that hold the data alone: no class names, versions or changes, a third of the bytes
//   - the Python library: json.loads and obj_from_primitive, obj_to_primitive and json.dumps
//
// Usage:
//
//	ovo [-peer CHROOT] [-rounds 7] [-seconds 0.5]
//
// -peer names a chroot with oslo.versionedobjects (see .ci/peer-chroot); without it the Python column stays empty.
// The Python classes are checked by fingerprint against the Go ones before anything is measured. Output is a section
// of docs/benchmarks.md.
package main
