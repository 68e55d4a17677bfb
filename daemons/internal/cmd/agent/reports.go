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

// patience is how long the agent stays ready after a successful report: three intervals, plus time for the third
// attempt.
const patience = 3*agent.DefaultInterval + agent.DefaultInterval/6

// reports derives readiness from report results. The agent is unready before its first successful report, and after
// maxReportAge without another.
type reports struct {
	set    func(error)  // updates the readiness condition
	status func(string) // sets the systemd status
	log    *slog.Logger

	mu     sync.Mutex
	taken  time.Time // time of the last successful report; zero if none
	last   error     // error of the last attempt, if any
	late   bool
	timer  *time.Timer // nil until the first successful report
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

// ended records the result of a report attempt. A report withheld for lack of rules counts as a success: conditionRules
// covers that case, and systemd must not wait for an operator.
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
	if r.last != nil && !r.late && !r.taken.IsZero() { // otherwise the readiness condition logs the recovery
		r.log.Info("reporting recovered")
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

// expire marks the agent unready when no report has succeeded for maxReportAge.
func (r *reports) expire() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || time.Since(r.taken) < patience { // a report may have succeeded just as the timer fired
		return
	}
	r.late = true
	err := r.last
	if err == nil {
		err = errors.New("the current report has not finished")
	}
	r.bad(err)
}

func (r *reports) bad(err error) {
	if r.late {
		err = fmt.Errorf("no report has succeeded since %s: %w", r.taken.UTC().Format(time.DateTime+"Z"), err)
	}
	r.set(err)
	r.status("not ready: " + err.Error())
}

// close stops the timer.
func (r *reports) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	if r.timer != nil {
		r.timer.Stop()
	}
}
