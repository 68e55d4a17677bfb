package agent

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

// patience is how long the agent is ready after a report: three periods, and what the third one takes.
const patience = 3*agent.DefaultInterval + agent.DefaultInterval/6

// reports makes readiness of how an agent's reports go: it is not ready before the first one was taken, and after
// patience without another.
type reports struct {
	set    func(error)  // the condition
	status func(string) // for systemd
	log    *slog.Logger

	mu     sync.Mutex
	taken  time.Time // the last one; zero before the first
	last   error     // why the last pass failed; nil when it did not
	late   bool
	timer  *time.Timer // nil before the first
	closed bool
}

func newReports(p *service.Process, status func(string), log *slog.Logger) *reports {
	return &reports{status: status, log: log, set: func(err error) {
		p.Readiness.Set(conditionReports, err)
		if err == nil {
			p.Readiness.Set(conditionFirst, nil)
		}
	}}
}

// ended is told how a pass ended. A report that is withheld for want of rules is no failure of reports: the condition
// for the rules tells of it, and systemd must not wait for an operator.
func (r *reports) ended(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	missing, noRules := errors.AsType[*agent.NoRulesError](err)
	if err != nil && !noRules {
		r.last = err
		if r.taken.IsZero() || r.late {
			r.bad(err)
		}
		return
	}
	if r.last != nil && !r.late && !r.taken.IsZero() { // else the condition says so
		r.log.Info("reports are taken again")
	}
	r.taken, r.last, r.late = time.Now(), nil, false
	if r.timer != nil {
		r.timer.Reset(patience)
	} else if !r.closed {
		r.timer = time.AfterFunc(patience, r.expire)
	}
	r.set(nil)
	if noRules {
		r.status("nothing is reported: " + missing.Reason)
		return
	}
	r.status("ready: the host's devices are reported")
}

// expire runs when no report was taken for too long.
func (r *reports) expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || time.Since(r.taken) < patience { // one was taken just now
		return
	}
	r.late = true
	err := r.last
	if err == nil {
		err = errors.New("the report that was begun does not end")
	}
	r.bad(err)
}

func (r *reports) bad(err error) {
	if r.late {
		err = fmt.Errorf("no report was taken since %s: %w", r.taken.UTC().Format(time.DateTime+"Z"), err)
	}
	r.set(err)
	r.status("not ready: " + err.Error())
}

// close ends the watch.
func (r *reports) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	if r.timer != nil {
		r.timer.Stop()
	}
}
