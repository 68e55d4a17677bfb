// Package specschema checks entries of [pci] device_spec against their JSON
// Schema (draft 2020-12).
//
// Pass [Check] to [pci.ParseDeviceSpec]. Most programs do not need it, because the parser rejects the same entries with
// the same messages. Use it in a service that must conform to the schema in Cyborg's specification, so that any
// divergence is noticed. It adds several modules and megabytes to the program.
//
// The schema covers keys, types and the syntax of addresses and IDs. [pci.ParseDeviceSpec] itself checks the ranges of
// address fields, the validity of regular expressions, the words of a cleanup command, and that a set has no physical_network.
package specschema
