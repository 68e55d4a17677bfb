// Package teardown ends accelerator requests: the one way for the REST API, which deletes in its own process, and for
// the conductor.
//
// A deletion that owes something on a compute host is stored before the host is asked, and then the request is gone:
// Nova ignores a deletion that fails, so nothing but the database may remember what is owed. The attach handle stays
// in use until the host has done it. [Leaver.Delete] asks at once; what it does not get done [Leaver.Run] repeats, in
// every process that has one, and so do the sweeps of the conductors. Of a drive that has to be erased the agent is only
// told: it also looks by itself, every minute.
package teardown
