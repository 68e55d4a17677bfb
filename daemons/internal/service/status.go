package service

import (
	"fmt"
	"strings"
	"time"
)

// Status sets the text that `systemctl status` shows. next is the longest time until the caller calls Status again.
// While the daemon is starting, each call extends systemd's start timeout by that time.
func (p *Process) Status(text string, next time.Duration) {
	state := "STATUS=" + strings.Join(strings.Fields(text), " ")
	if !p.Readiness.hasBeenReady() {
		state += fmt.Sprintf("\nEXTEND_TIMEOUT_USEC=%d", next.Microseconds())
	}
	p.notify(state)
}

// hasBeenReady reports whether all required conditions have ever been met at the same time.
func (r *Readiness) hasBeenReady() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.wasReady
}

// LimitStartWait limits to d how long systemd waits for startup. After that time, the process tells systemd that it has
// started, even if the daemon is not ready. /readyz is unaffected. It may be called while the process runs.
func (p *Process) LimitStartWait(d time.Duration) { p.startLimit.Reset(d) }
