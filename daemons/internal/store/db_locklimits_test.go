package store_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// forEachRoute runs a parallel test with an empty database on each server, directly and through a pooler.
func forEachRoute(t *testing.T, test func(t *testing.T, url string)) {
	t.Parallel()

	for name, create := range map[string]func(*testing.T) string{
		"mysql":     func(t *testing.T) string { return freshDatabase(t, needs(t, "mysql")) },
		"postgres":  func(t *testing.T) string { return freshDatabase(t, needs(t, "postgres")) + "&sslmode=disable" },
		"pgbouncer": func(t *testing.T) string { return pooledDatabase(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, create(t))
		})
	}
}

// shortLimits makes the server wait 2 s for a lock and 4 s for a silent client.
func shortLimits(c *store.Config) { c.ResponseTimeout = 3 * time.Second }

func TestLocksOfDeadClientExpireIntegration(t *testing.T) {
	forEachRoute(t, func(t *testing.T, url string) {
		s := connect(t, url)
		upgrade(t, s)
		binds := raceBinds(t, s)
		power := testutil.NewPowerCut(t, url)
		dead := opener(power.URL)(t, shortLimits)
		power.CutAt("UPDATE attach_handles")

		ctx, kill := context.WithCancel(t.Context())
		lost := make(chan error)
		go func() { lost <- errOf(dead.BeginBind(ctx, binds[0])) }()
		testutil.Eventually(t, time.Minute, "the power cut", power.IsCut)
		kill()

		for _, b := range binds[:2] {
			if q, err := s.BeginBind(t.Context(), b); err != nil || q.Handle == nil {
				t.Errorf("bind after the power cut: %s, %v", q.State, err)
			}
		}

		if err := <-lost; err == nil {
			t.Error("the dead client's bind succeeded")
		}
	})
}

// A client pauses before COMMIT, as in a live migration. Only a pause beyond the idle limit needs a second attempt.
func TestPausedClientCommitsOnceIntegration(t *testing.T) {
	forEachRoute(t, func(t *testing.T, url string) {
		upgrade(t, connect(t, url))

		for name, c := range map[string]struct {
			responseTimeout, pause time.Duration
			isRepeated             bool
		}{"within 20 s": {0, 15 * time.Second, false}, "beyond 2 s": {2 * time.Second, 5 * time.Second, true}} {
			attempts := 0
			s := opener(url)(t, func(cfg *store.Config) {
				cfg.ResponseTimeout = c.responseTimeout

				cfg.Fault = func(p store.Point) error {
					if p.Op == "CreateProfile" && p.Stage == store.StageCommit {
						if attempts++; attempts == 1 {
							time.Sleep(c.pause)
						}
					}
					return nil
				}
			})

			if _, err := s.CreateProfile(t.Context(), store.Profile{Name: name}); err != nil || attempts > 1 != c.isRepeated {
				t.Errorf("pause %s: %d attempts, %v", name, attempts, err)
			}
		}

		if profiles, err := connect(t, url).Profiles(t.Context()); err != nil || len(profiles) != 2 {
			t.Errorf("%d profiles, %v", len(profiles), err)
		}
	})
}

// Another program holds a lock for longer than the client waits. RecordReport uses no transaction, and RenameHost does.
func TestLongLockWaitLeavesNoSessionsIntegration(t *testing.T) {
	forEachRoute(t, func(t *testing.T, url string) {
		other := connect(t, url)
		upgrade(t, other)
		testutil.Must(t, errOf(other.RecordReport(t.Context(), "host", store.ReportSummary{})))
		holder, err := opener(url)(t, func(c *store.Config) { c.ResponseTimeout = time.Minute }).Raw().Begin()
		testutil.Must(t, err)
		defer holder.Rollback()
		testutil.Must(t, errOf(holder.Exec("UPDATE go_cyborg_hosts SET version = version + 1")))

		attempts := make(chan struct{}, 100)
		s := opener(url)(t, func(c *store.Config) {
			c.ResponseTimeout = 2 * time.Second
			c.Fault = func(p store.Point) error {
				if p.Stage == store.StageWrite {
					attempts <- struct{}{}
				}
				return nil
			}
		})

		results := make(chan error, 2)
		go func() { results <- errOf(s.RecordReport(t.Context(), "host", store.ReportSummary{})) }()
		go func() { results <- s.RenameHost(t.Context(), "host", "host") }()

		for range 7 {
			<-attempts
		}

		count := "SELECT COUNT(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'"
		if s.Engine() == "mysql" {
			count = "SELECT COUNT(*) FROM information_schema.processlist WHERE db = DATABASE() AND info LIKE '%go\\_cyborg\\_hosts%' AND id != CONNECTION_ID()"
		}

		var waiting int
		if err := other.Raw().QueryRow(count).Scan(&waiting); err != nil || waiting > 2 {
			t.Errorf("%d sessions wait for two calls: %v", waiting, err)
		}

		testutil.Must(t, errors.Join(holder.Rollback(), <-results, <-results))
	})
}

func TestLockLimitsAreInEffectIntegration(t *testing.T) {
	forEachRoute(t, func(t *testing.T, url string) {
		check := func(s *store.Store, wait, idle time.Duration) {
			t.Helper()
			got, err := s.ServerSettings(t.Context())
			if want := (store.ServerSettings{LockWait: wait, Idle: idle, IdleOption: got.IdleOption}); err != nil || got != want {
				t.Errorf("got %+v, %v; want %+v", got, err, want)
			}
		}

		s := connect(t, url)
		check(s, 10*time.Second, 20*time.Second)

		if s.Engine() == "mysql" {
			settings, _ := s.ServerSettings(t.Context())
			check(connect(t, url+"&init_command=SET+innodb_lock_wait_timeout%3D70,"+settings.IdleOption+"%3D90"), 70*time.Second, 90*time.Second)
			return
		}

		testutil.Must(t, s.Migrate(t.Context(), "DO 'BEGIN ASSERT current_setting(''lock_timeout'') = ''1s''; END'"))

		name, _, _ := strings.Cut(url[strings.LastIndex(url, "/")+1:], "?")
		for _, setting := range []string{"lock_timeout = 0", "idle_in_transaction_session_timeout = '90s'"} {
			testutil.Must(t, errOf(s.Raw().Exec("ALTER DATABASE "+name+" SET "+setting)))
		}

		server := needs(t, "postgres") // only new server sessions get the settings
		check(connect(t, testutil.StartPgBouncer(t, server[:strings.LastIndex(server, "/")+1]+name)), 0, 90*time.Second)
	})
}
