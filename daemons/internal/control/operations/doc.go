// Package operations tracks operations on compute hosts for the REST API and the conductor. [Leases] keeps the leases of
// running operations from expiring, and [Teardown] deletes accelerator requests and rolls back abandoned operations.
//
// A deletion can need an operation on the compute host. Nova ignores failed deletions, so the pending operation is
// stored and the request deleted before the host is called. The attach handle stays in use until the operation is done.
// [Teardown.Delete] calls the host at once; [Teardown.Sweep] and the conductor's jobs retry failures. For an erase the
// agent is only notified, because it also polls every minute.
package operations
