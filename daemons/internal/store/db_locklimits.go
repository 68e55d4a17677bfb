package store

import "time"

// maxLockWait is the longest time that the server lets a statement wait for a row lock.
const maxLockWait = 10 * time.Second

// lockLimits are limits that the server enforces, so that they also hold for a client that has lost power. Each is a
// whole number of seconds.
type lockLimits struct {
	// wait ends a statement that waits for a lock. It expires before the client gives up, because a server does not
	// notice that a waiting client has left.
	wait time.Duration
	// idle ends a session that sends nothing during a transaction. It exceeds wait, so that the transactions of a dead
	// client cannot take a lock one after another.
	idle time.Duration
}

// lockLimitsFor returns the limits for a client that waits for a response for the given time.
func lockLimitsFor(responseTimeout time.Duration) lockLimits {
	wait := min(max((responseTimeout/3*2).Truncate(time.Second), time.Second), maxLockWait)
	return lockLimits{wait: wait, idle: 2 * wait}
}
