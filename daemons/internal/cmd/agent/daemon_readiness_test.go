package agent

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

// monitorFixture is a report monitor with its captured log and systemd status.
type monitorFixture struct {
	reportMonitor
	readiness *service.Readiness
	log       strings.Builder
	told      string
}

func newMonitorFixture() *monitorFixture {
	s := &monitorFixture{}
	log := slog.New(slog.NewTextHandler(&s.log, nil))
	s.readiness = service.NewReadiness(log)
	s.readiness.Require(conditionReports)

	s.reportMonitor.log, s.reportMonitor.set = log, func(err error) { s.readiness.Set(conditionReports, err) }
	s.reportMonitor.status = func(text string) { s.told = text }
	return s
}

// expect checks the readiness and the systemd status.
func (s *monitorFixture) expect(t *testing.T, when string, ready bool, says string) {
	t.Helper()

	reasons := s.readiness.Reasons()
	if (len(reasons) == 0) != ready || strings.HasPrefix(s.told, "ready") != ready {
		t.Errorf("%s: reasons %v, systemd is told %q", when, reasons, s.told)
	}
	if !strings.Contains(s.told, says) || (!ready && !strings.Contains(reasons[0].Reason, says)) {
		t.Errorf("%s: %q is missing: %v, %q", when, says, reasons, s.told)
	}
}

var errAway = errors.New("placement is away")

// The agent becomes ready with its first successful report. It becomes unready after three intervals without a
// successful report. Recovery is logged once.
func TestReadinessFollowsReports(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		s := newMonitorFixture()
		defer s.close()

		s.recordResult(errAway)
		s.expect(t, "the first one failed", false, "placement is away")

		s.recordResult(nil)
		s.expect(t, "the first one was taken", true, "")

		s.log.Reset()

		for period := 1; period <= 2; period++ {
			time.Sleep(agent.DefaultInterval)
			s.recordResult(errAway)
			s.expect(t, "fewer than three failures", true, "")
		}

		time.Sleep(agent.DefaultInterval)
		s.recordResult(errAway)
		time.Sleep(agent.DefaultInterval / 2)
		synctest.Wait()
		s.expect(t, "three periods without one", false, "placement is away")
		if n := strings.Count(s.log.String(), "\n"); n != 1 || !strings.Contains(s.log.String(), "no report has succeeded since") {
			t.Errorf("log:\n%s", s.log.String())
		}

		s.log.Reset()
		s.recordResult(nil)
		s.expect(t, "recovered", true, "")
		if n := strings.Count(s.log.String(), "\n"); n != 1 || !strings.Contains(s.log.String(), "condition recovered") {
			t.Errorf("log:\n%s", s.log.String())
		}

		s.log.Reset()
		s.recordResult(errAway)
		s.recordResult(nil)
		s.recordResult(nil)
		if n := strings.Count(s.log.String(), "\n"); n != 1 || !strings.Contains(s.log.String(), "reporting recovered") {
			t.Errorf("log after one failure:\n%s", s.log.String())
		}
	})
}

// A report that hangs never delivers an error, so only the timer can detect it.
func TestHangingReportMakesAgentUnready(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		s := newMonitorFixture()
		defer s.close()
		s.recordResult(nil)
		time.Sleep(4 * agent.DefaultInterval)
		synctest.Wait()
		s.expect(t, "a pass hangs", false, "has not finished")
	})
}

// Missing device rules must not delay the ready notification to systemd. A separate readiness condition reports them.
func TestMissingRulesAreNotAReportFailure(t *testing.T) {
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		s := newMonitorFixture()
		defer s.close()
		s.recordResult(&agent.NoRulesError{Reason: "write rules"})
		if reasons := s.readiness.Reasons(); len(reasons) != 0 || !strings.Contains(s.told, "nothing is reported: write rules") {
			t.Errorf("reasons %v, systemd is told %q", reasons, s.told)
		}
	})
}
