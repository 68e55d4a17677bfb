package store_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

const lockWaitMessage = "schema change is waiting for another session's lock"

// runningUpgrade is an upgrade in the background.
type runningUpgrade struct {
	log       testutil.Buffer
	attempts  atomic.Int32 // of the latest statement
	interrupt context.CancelFunc
	result    chan error
}

func startUpgrade(t *testing.T, url string) *runningUpgrade {
	t.Helper()

	ctx, interrupt := context.WithCancel(t.Context())
	u := &runningUpgrade{interrupt: interrupt, result: make(chan error, 1)}
	var latest string

	countAttempts := func(p store.Point) error {
		if p.Stage != store.StageWrite {
			return nil
		}

		if p.SQL != latest {
			latest = p.SQL
			u.attempts.Store(0)
		}

		u.attempts.Add(1)
		return nil
	}

	s, err := store.Connect(ctx, store.Config{URL: url, Unsynced: true, Log: slog.New(slog.NewTextHandler(&u.log, nil)), Fault: countAttempts})
	testutil.Must(t, err)

	go func() { u.result <- errors.Join(s.Upgrade(ctx, ""), s.Close()) }()
	return u
}

// awaitWarning calls meanwhile until the upgrade has logged that it waits, with the wanted details.
func (u *runningUpgrade) awaitWarning(t *testing.T, meanwhile func(), wanted ...string) {
	t.Helper()

	testutil.Retry(t, 2*time.Minute, func() error {
		meanwhile()
		for _, want := range append(wanted, lockWaitMessage) {
			if u.log.Count(want) == 0 {
				return fmt.Errorf("the log lacks %q:\n%s", want, &u.log)
			}
		}
		return nil
	})
}

// openTransaction is another client's transaction that has run a statement.
type openTransaction struct {
	*sql.Tx
	t *testing.T
}

func beginWith(t *testing.T, url, statement string) openTransaction {
	t.Helper()
	tx, err := connect(t, url).Raw().BeginTx(context.Background(), &sql.TxOptions{ReadOnly: strings.HasPrefix(statement, "SELECT")})
	testutil.Must(t, err)
	t.Cleanup(func() { _ = tx.Rollback() })
	testutil.Must(t, errOf(tx.Exec(statement)))
	return openTransaction{tx, t}
}

// keepAlive prevents the server from ending the transaction as idle.
func (o openTransaction) keepAlive() { testutil.Must(o.t, errOf(o.Exec("SELECT 1"))) }

func (o openTransaction) readID(query string) (id int) {
	testutil.Must(o.t, o.QueryRow(query).Scan(&id))
	return id
}

// newOutdatedStage returns a database with one device, as an earlier release has left it.
func newOutdatedStage(t *testing.T, url string) *stage {
	t.Helper()

	s := connect(t, url)
	upgrade(t, s)
	g := newStage(t, s)
	g.addDevice(g.host, "GPU", 1, 1)
	dropIndexes(t, s)

	dropAuditIndex := "DROP INDEX go_cyborg_audit_log_subject"
	if s.Engine() == "mysql" {
		dropAuditIndex += " ON go_cyborg_audit_log"
	}

	for _, statement := range []string{dropAuditIndex, "UPDATE go_cyborg_version SET version = 6"} {
		testutil.Must(t, errOf(s.Raw().Exec(statement)))
	}

	return g
}

func wantUpgraded(t *testing.T, url string) {
	t.Helper()

	s := connect(t, url)
	indexes, err1 := s.MissingIndexes(t.Context())
	features, err2 := s.MissingFeatures(t.Context())
	if err := errors.Join(err1, err2, s.CheckSchema(t.Context())); err != nil || indexes != nil || features != nil {
		t.Errorf("after the upgrade, the indexes %v and the features %v are missing: %v", indexes, features, err)
	}
}

func TestServicesWorkWhileUpgradeWaitsForAnOpenTransactionIntegration(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		statement string
		// tables holds, by engine, the start of the name of the table for which the upgrade waits. MySQL may already wait for the
		// parent of a table. It is empty if the upgrade need not wait.
		tables map[string]string
	}{
		"reader":                    {"SELECT COUNT(*) FROM devices", map[string]string{"mysql": "devices"}},
		"writer":                    {"UPDATE devices SET model = 'm' WHERE id = 1", map[string]string{"mysql": "devices", "postgresql": "devices"}},
		"writer of a related table": {"UPDATE deployables SET bitstream_id = NULL WHERE id = 1", map[string]string{"mysql": "de", "postgresql": "deployables"}},
		"writer of an extension table": {
			"DELETE FROM go_cyborg_audit_log WHERE uuid = 'none' AND id = 0",
			map[string]string{"mysql": "go_cyborg_audit_log", "postgresql": "go_cyborg_audit_log"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			forEachRoute(t, func(t *testing.T, url string) {
				g := newOutdatedStage(t, url)
				holder := beginWith(t, url, c.statement)
				u := startUpgrade(t, url)

				serve := func() {
					holder.keepAlive()
					g.startBind(g.addDevice(g.host, "GPU", 1, 1).Deployables[0], "")
					testutil.Must(t, errOf(g.store.SearchAuditLog(t.Context(), store.AuditFilter{})))
				}

				if table := c.tables[g.store.Engine()]; table != "" {
					u.awaitWarning(t, serve, `will retry" table=`+table)
					testutil.Eventually(t, time.Minute, "a second attempt", func() bool {
						serve()
						return u.attempts.Load() > 1
					})
					testutil.Must(t, holder.Rollback())
				}

				testutil.Must(t, <-u.result)
				wantUpgraded(t, url)
			})
		})
	}
}

func TestInterruptedWaitForALockIsCompletedByARepeatIntegration(t *testing.T) {
	forEachRoute(t, func(t *testing.T, url string) {
		newOutdatedStage(t, url)
		holder := beginWith(t, url, "UPDATE deployables SET bitstream_id = NULL WHERE id = 1")
		u := startUpgrade(t, url)
		u.awaitWarning(t, holder.keepAlive)
		u.interrupt()
		if err := <-u.result; !errors.Is(err, context.Canceled) {
			t.Errorf("the interrupted upgrade returned %v, want context.Canceled", err)
		}

		testutil.Must(t, holder.Rollback())
		upgrade(t, connect(t, url))
		wantUpgraded(t, url)
	})
}

func TestOldRevisionStaysReadableWhileUpgradeWaitsIntegration(t *testing.T) {
	t.Parallel()

	url := freshDatabase(t, needs(t, "mysql"))
	old := connect(t, url)
	testutil.Must(t, old.Upgrade(t.Context(), "6c77bd6afea5"))

	holder := beginWith(t, url, "SELECT COUNT(*) FROM devices")
	u := startUpgrade(t, url)
	u.awaitWarning(t, func() {
		holder.keepAlive()
		query(t, old.Raw(), "SELECT id FROM devices")
	}, `will retry" table=devices`)

	testutil.Must(t, errors.Join(holder.Rollback(), <-u.result))
	wantUpgraded(t, url)
}

func TestUpgradeRestoresTheLockWaitsOfItsConnectionIntegration(t *testing.T) {
	t.Parallel()

	s := connect(t, freshDatabase(t, needs(t, "mysql"))+"&init_command=SET+lock_wait_timeout%3D70")
	upgrade(t, s)
	var waits string
	if err := s.Raw().QueryRow("SELECT CONCAT(@@lock_wait_timeout, ' ', @@innodb_lock_wait_timeout)").Scan(&waits); err != nil || waits != "70 10" {
		t.Errorf("lock waits %q, %v; want 70 10", waits, err)
	}
}

// Each case also follows the advice.
func TestUpgradeNamesTheSessionThatItWaitsForIntegration(t *testing.T) {
	t.Parallel()

	t.Run("postgres", func(t *testing.T) {
		t.Parallel()

		url := freshDatabase(t, needs(t, "postgres"))
		g := newOutdatedStage(t, url)
		holder := beginWith(t, url, "UPDATE devices SET model = 'm'")
		pid := holder.readID("SELECT pg_backend_pid()")
		u := startUpgrade(t, url)
		u.awaitWarning(t, holder.keepAlive, fmt.Sprintf(`holders="pid %d,`, pid), "SELECT pg_terminate_backend(PID)")
		query(t, g.store.Raw(), fmt.Sprintf("SELECT pg_terminate_backend(%d)", pid))
		testutil.Must(t, <-u.result)
	})

	t.Run("mariadb", func(t *testing.T) {
		t.Parallel()

		needs(t, "mysql")

		server := testutil.StartMariaDB(t, "--performance-schema=ON")
		root := "mysql://root@/mysql?unix_socket=" + strings.TrimSuffix(strings.TrimPrefix(server.DSN, "root@unix("), ")/mysql")
		for attribute, showsLocks := range map[string]string{"holders": "YES", "open_transactions": "NO"} {
			url := freshDatabase(t, root)
			db := newOutdatedStage(t, url).store.Raw()
			testutil.Must(t, errOf(db.Exec("UPDATE performance_schema.setup_instruments SET enabled = ? WHERE name = 'wait/lock/metadata/sql/mdl'", showsLocks)))
			holder := beginWith(t, url, "SELECT COUNT(*) FROM devices")
			id := holder.readID("SELECT CONNECTION_ID()")
			u := startUpgrade(t, url)
			u.awaitWarning(t, holder.keepAlive, fmt.Sprintf(`%s="id %d, root@`, attribute, id), "KILL ID")
			testutil.Must(t, errOf(db.Exec(fmt.Sprint("KILL ", id))))
			testutil.Must(t, <-u.result)
		}
	})
}

// Python Cyborg's files are not in WAL mode, and the switch needs the whole file.
func TestSQLiteStaysReadableWhileUpgradeWaitsForAReader(t *testing.T) {
	t.Parallel()

	url := "sqlite:///" + filepath.Join(t.TempDir(), "c.sqlite")
	service := newOutdatedStage(t, url).store
	testutil.Must(t, errOf(service.Raw().Exec("PRAGMA journal_mode = DELETE")))
	holder := beginWith(t, url, "SELECT COUNT(*) FROM devices")
	u := startUpgrade(t, url)
	impatient := connect(t, url+"?timeout=2").Raw()
	u.awaitWarning(t, func() { query(t, impatient, "SELECT id FROM devices") }, "fuser")
	testutil.Must(t, errors.Join(holder.Rollback(), <-u.result))
	wantUpgraded(t, url)
}

func TestUpgradeWaitsForASQLiteWriter(t *testing.T) {
	t.Parallel()

	url := "sqlite:///" + filepath.Join(t.TempDir(), "c.sqlite")
	service := newOutdatedStage(t, url).store
	holder := beginWith(t, url, "UPDATE devices SET model = 'm'")
	u := startUpgrade(t, url+"?timeout=1")
	u.awaitWarning(t, func() { query(t, service.Raw(), "SELECT id FROM devices") }, "table=devices advice=", "fuser")
	testutil.Must(t, errors.Join(holder.Rollback(), <-u.result))
	wantUpgraded(t, url)
}

// checkUpgradeAbortsReader shows that Galera does not wait for the metadata lock of a transaction.
func checkUpgradeAbortsReader(t *testing.T) {
	first, second := galeraDatabase(t)
	g := newOutdatedStage(t, first)
	holder := beginWith(t, second, "SELECT COUNT(*) FROM devices")
	upgrade(t, g.store)
	wantUpgraded(t, second)
	if _, err := holder.Exec("SELECT COUNT(*) FROM devices"); err == nil || !strings.Contains(err.Error(), "1213") {
		t.Errorf("the reader's next statement: %v, want error 1213", err)
	}
}
