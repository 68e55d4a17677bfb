// Package inventory converts between versioned objects and the plain values of package reconcile. [Reported] converts a
// driver's report, [Stored] converts a host's stored objects, and [Stub] builds a report entry that leaves a stored
// device unchanged. The agent and the conductor share the package, so both interpret reports the same way.
package inventory
