// Package teardown deletes accelerator requests for the REST API and the conductor.
//
// A deletion can need an operation on the compute host. Nova ignores failed deletions, so the pending operation is
// stored and the request deleted before the host is called. The attach handle stays in use until the operation is done.
// [Leaver.Delete] calls the host at once; [Leaver.Run] and the conductor's sweeps retry failures. For an erase the
// agent is only notified, because it also polls every minute.
package teardown
