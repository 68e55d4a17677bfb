package service

import (
	"fmt"
	"strings"
	"time"
)

// Status sets the text that `systemctl status` shows. The caller promises to call again within next; until the daemon
// is ready, systemd's start timeout is extended by that time.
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

// LimitStartWait ends systemd's wait for the start after d, even if the daemon is not ready. /readyz is not affected. Call
// it before the parts run.
func (p *Process) LimitStartWait(d time.Duration) { p.startLimit = time.After(d) }
