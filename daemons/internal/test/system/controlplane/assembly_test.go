package controlplane_test

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/cmd/controlplane"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
	"github.com/go-cyborg/cyborg/daemons/internal/store/simclock"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
	"github.com/go-cyborg/cyborg/reconcile"
)

func TestMain(m *testing.M) {
	simclock.Use()
	m.Run()
}

func TestDriveIsErasedOnlyAfterItsServerIsGone(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		host, secret := c.AddHost("cn1", testcloud.Drives(testcloud.Drive)), []byte("data of a stopped server")
		drive := host.Provider(testcloud.Drive)
		server := c.Boot(drive)
		c.Must(host.Drives.Write(drive.Address, secret, 8192))
		c.Must(server.DeleteARQs()) // as at the start of an evacuation
		c.Pass(3 * time.Minute)
		if !host.Drives.Holds(drive.Address, secret) {
			c.Fatal("the drive of an existing server was erased")
		}

		server.Delete()
		c.Pass(15 * time.Second)
		if host.Drives.Holds(drive.Address, secret) || drive.Units().Free() != 1 {
			c.Errorf("the drive is %s with %+v, want it erased and free", drive.Device().State, drive.Units())
		}
	})
}

// No job may repair a missing reservation here.
func withoutSweep() testcloud.Options {
	return testcloud.Options{Conductor: testcloud.ProcessOptions{Manual: []string{"check-instances"}}}
}

func TestBindReservesAndRefusesConflictingDevices(t *testing.T) {
	testcloud.Run(t, withoutSweep(), func(c *testcloud.Cloud) {
		host := c.AddHost("cn1", testcloud.StandardHardware())
		parent := host.Provider(testcloud.PhysicalFunction)
		c.Boot(host.Provider(testcloud.VirtualFunction1))
		if units := parent.Units(); units.Free() != 0 {
			c.Errorf("the physical function is schedulable while a guest has its virtual function: %+v", units)
		}

		loser := c.NewServer()
		if err := loser.Bind(parent); err == nil {
			c.Error("the physical function was bound")
		}
	})
}

func TestEnabledDeviceIsNeverSchedulableDuringAConflict(t *testing.T) {
	testcloud.Run(t, withoutSweep(), func(c *testcloud.Cloud) {
		host := c.AddHost("cn1", testcloud.StandardHardware())
		parent := host.Provider(testcloud.PhysicalFunction)
		c.Must(c.Client.DisableDevice(c.Context(), parent.Device().UUID))
		c.Boot(host.Provider(testcloud.VirtualFunction1))

		checkReserved := func(*http.Request) int {
			if units := parent.Units(); units.Free() != 0 {
				c.Errorf("the physical function is schedulable: %+v", units)
			}
			return 0
		}

		c.PlacementAPI.SetFault(checkReserved)
		c.Must(c.Client.EnableDevice(c.Context(), parent.Device().UUID))
		checkReserved(nil)
	})
}

func TestARQsOnAnotherHostAreNotListed(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		host := c.AddHost("cn1", testcloud.StandardHardware())
		server := c.Boot(host.Provider(testcloud.GPU))
		server.RunOn(c.NewHost("cn2", testcloud.Hardware{}))
		if listed, err := c.Client.ListInstanceARQs(c.Context(), server.ID); err == nil {
			c.Errorf("a guest on cn2 would get %+v", listed)
		}
		server.RunOn(host)
	})
}

// abandonBind leaves a bind as a Python conductor does that stopped a day ago.
func abandonBind(c *testcloud.Cloud, s *testcloud.Server) {
	c.Exec("UPDATE extended_accelerator_requests SET state = 'BindStarted', updated_at = '1999-12-31 00:00:00.000000' WHERE instance_uuid = ?", s.ID)
}

func TestHangingNovaAndPlacementDelayNoDatabaseJob(t *testing.T) {
	testcloud.Run(t, testcloud.Options{Config: "[nova]\ntimeout = 3600\n[placement]\ntimeout = 3600\n"}, func(c *testcloud.Cloud) {
		host := c.AddHost("cn1", testcloud.StandardHardware())
		first, second := c.Boot(host.Provider(testcloud.GPU)), c.Boot(host.Provider(testcloud.MdevParent))
		drive := host.Provider(testcloud.Drive)
		third := c.Boot(drive)
		c.NovaAPI.SetFault(testcloud.Always(testcloud.Hang))
		c.PlacementAPI.SetFault(testcloud.Always(testcloud.Hang))
		c.Conductor.Restart() // resends the events of the binds

		for _, server := range []*testcloud.Server{first, second} {
			abandonBind(c, server)
			c.Pass(time.Minute)
			if state := server.ARQs()[0].State; state != arq.BindFailed {
				c.Errorf("the abandoned bind is %s after one interval", state)
			}
		}

		c.Exec("UPDATE attach_handles SET in_use = FALSE WHERE id = ?", third.ARQs()[0].Handle.ID) // as the Python API does
		c.Exec("DELETE FROM extended_accelerator_requests WHERE instance_uuid = ?", third.ID)
		c.Pass(5 * time.Second)
		if state := drive.Device().State; state != reconcile.StatePendingCleaning {
			c.Errorf("the released drive is %s after 5 seconds", state)
		}

		c.Pass(10 * time.Minute)

		for _, job := range []string{"resend-events", "send-events", "check-instances", "check-placement"} {
			if c.Conductor.Metric("cyborg_job_runs_total", job, "timeout") == 0 {
				c.Errorf("job %s did not time out", job)
			}
		}

		c.NovaAPI.SetFault(nil)
		c.PlacementAPI.SetFault(nil)
		c.Conductor.Restart()

		for _, server := range []*testcloud.Server{first, second, third} {
			server.Delete()
		}
	})
}

func TestNovaHearsOfAnAbandonedBindAsSoonAsItFails(t *testing.T) {
	testcloud.Run(t, testcloud.Options{Conductor: testcloud.ProcessOptions{Manual: []string{"fail-abandoned-binds"}}}, func(c *testcloud.Cloud) {
		server := c.Boot(c.AddHost("cn1", testcloud.StandardHardware()).Provider(testcloud.GPU))
		abandonBind(c, server)
		c.Must(c.Conductor.RunJob("fail-abandoned-binds"))
		c.Pass(0)
		if got := c.Nova.Notifications(); len(got) != 2 || got[1].Events[0].Status != "failed" {
			c.Errorf("Nova received %+v", got)
		}

		server.Delete()
	})
}

func TestEveryJobSucceedsInAHealthyCloud(t *testing.T) {
	t.Parallel()

	for name, options := range map[string]testcloud.Options{
		"current":                  {AsShipped: true},
		"without extension tables": {AsShipped: true, WithoutExtensions: true},
	} {
		t.Run(name, func(t *testing.T) {
			testcloud.Run(t, options, func(c *testcloud.Cloud) {
				c.Boot(c.AddHost("cn1", testcloud.StandardHardware()).Provider(testcloud.Drive))
				c.Pass(2 * time.Minute)

				for _, p := range []*testcloud.Process{c.Conductor, c.API} {
					for _, job := range p.Jobs {
						runs, successes := p.Metric("cyborg_job_runs_total", job.Name), p.Metric("cyborg_job_runs_total", job.Name, "success")
						age := float64(time.Now().Unix()) - p.Metric("cyborg_job_last_success_timestamp_seconds", job.Name)
						if successes == 0 || successes != runs || age > p.Metric("cyborg_job_max_age_seconds", job.Name) {
							c.Errorf("job %s: %v of %v runs succeeded, the last %v s ago", job.Name, successes, runs, age)
						}
					}
				}
			})
		})
	}
}

func TestManualListsEveryJob(t *testing.T) {
	testcloud.Run(t, testcloud.Options{AsShipped: true}, func(c *testcloud.Cloud) {
		page, err := os.ReadFile("../../../../../docs/contributor/control-plane.md")
		c.Must(err)

		var want []string
		for _, job := range slices.Concat(c.Conductor.Jobs, c.API.Jobs) {
			want = append(want, fmt.Sprintf("| `%s` | %g s | %g s |", job.Name, job.Every.Seconds(), job.Timeout.Seconds()))
		}

		slices.Sort(want)
		got := regexp.MustCompile("(?m)^\\| `[a-z-]+` \\| [0-9.]+ s \\| [0-9.]+ s \\|").FindAllString(string(page), -1)
		if slices.Sort(got); !slices.Equal(got, slices.Compact(want)) {
			c.Errorf("the page lists\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}

func TestReadinessAndCountsFollowOutages(t *testing.T) {
	testcloud.Run(t, testcloud.Options{AsShipped: true}, func(c *testcloud.Cloud) {
		c.AddHost("cn1", testcloud.StandardHardware())

		want := func(p *testcloud.Process, devices float64, conditions ...string) {
			c.Helper()

			c.Pass(30 * time.Second) // one period and the timeout of a check

			var got []string
			for _, r := range p.Readiness.Reasons() {
				got = append(got, r.Condition)
			}

			hasUnits := p.Metric("cyborg_units") > 0
			if !slices.Equal(got, conditions) || p.Metric("cyborg_devices") != devices || hasUnits != (p == c.Conductor) {
				c.Errorf("unmet %v, %v devices, units exported: %t; want %v and %v", got, p.Metric("cyborg_devices"), hasUnits, conditions, devices)
			}
		}

		want(c.Conductor, 9)
		c.PlacementAPI.SetFault(testcloud.Always(testcloud.Hang))
		want(c.Conductor, 9, "placement")

		c.PlacementAPI.SetFault(nil)
		c.Conductor.SetDatabaseFault(func(store.Point) error { return errors.New("gone") })
		want(c.Conductor, 9, "database")

		c.Conductor.SetDatabaseFault(nil)
		want(c.Conductor, 9)

		var db *store.Store
		api := c.StartAPI(testcloud.ProcessOptions{Adjust: func(d *controlplane.Dependencies) { db = d.Store }})
		want(api, 0)
		c.Must(db.Close())
		want(api, 0, "database")
	})
}

func TestSlowOrFailingCountKeepsItsGauges(t *testing.T) {
	testcloud.Run(t, testcloud.Options{AsShipped: true}, func(c *testcloud.Cloud) {
		c.AddHost("cn1", testcloud.StandardHardware())
		c.Pass(time.Minute)

		units := c.Conductor.Metric("cyborg_units")
		check := func(situation string, read func() error, wantOverdue bool) {
			c.Helper()

			c.Conductor.SetDatabaseFault(func(at store.Point) error {
				if at.Op == "ReadUnresolvedFailures" && at.Stage == store.StageBegin { // only the count reads them
					return read()
				}
				return nil
			})

			for range 20 {
				c.Pass(30 * time.Second)
				if got := c.Conductor.Metric("cyborg_units"); got != units || units == 0 {
					c.Fatalf("%s: %v units, want %v", situation, got, units)
				}
			}

			if isOverdue := isCountOverdue(c); isOverdue != wantOverdue {
				c.Errorf("%s: CyborgJobOverdue applies: %t, want %t", situation, isOverdue, wantOverdue)
			}
		}

		check("slow", func() error { time.Sleep(time.Minute); return nil }, false)
		check("failing", func() error { return errors.New("gone") }, true)
		check("recovered", func() error { return nil }, false)
		if failed, recovered := c.Log.Count("periodic job failed"), c.Log.Count("periodic job recovered"); failed != 1 || recovered != 1 {
			c.Errorf("%d failures and %d recoveries are logged, want one of each", failed, recovered)
		}
	})
}

func TestSlowCountOfRowsIsSpacedOutAndLeavesTheConductorReady(t *testing.T) {
	testcloud.Run(t, testcloud.Options{AsShipped: true}, func(c *testcloud.Cloud) {
		c.AddHost("cn1", testcloud.StandardHardware())

		var counts atomic.Int32
		c.Conductor.SetDatabaseFault(func(at store.Point) error {
			if at.Op == "Counts" && at.Stage == store.StageBegin {
				counts.Add(1)
				time.Sleep(20 * time.Second)
			}
			return nil
		})

		c.Pass(2 * time.Minute)
		reasons, devices := c.Conductor.Readiness.Reasons(), c.Conductor.Metric("cyborg_devices")
		if len(reasons) != 0 || devices != 9 || counts.Load() != 1 {
			c.Errorf("unmet %v and %v devices after %d counts; want none and 9 after 1", reasons, devices, counts.Load())
		}

		c.Conductor.SetDatabaseFault(nil)
		c.Pass(time.Minute)
	})
}

func TestPauseAfterASlowCountDoesNotHideAFailureOfTheHistory(t *testing.T) {
	testcloud.Run(t, testcloud.Options{AsShipped: true}, func(c *testcloud.Cloud) {
		var reads atomic.Int32
		c.Pass(time.Second) // ends the first run

		c.Conductor.SetDatabaseFault(func(at store.Point) error {
			if at.Op != "ReadProblemStarts" || at.Stage != store.StageBegin {
				return nil
			}

			if isCount := reads.Add(1)%2 == 1; isCount { // a run reads them for the count, and again to update the history
				time.Sleep(4 * time.Second)
				return nil
			}

			return errors.New("gone")
		})

		c.Pass(9 * time.Minute)
		if !isCountOverdue(c) {
			c.Errorf("CyborgJobOverdue does not apply after %d reads", reads.Load())
		}
	})
}

func isCountOverdue(c *testcloud.Cloud) bool {
	age := float64(time.Now().Unix()) - c.Conductor.Metric("cyborg_job_last_success_timestamp_seconds", "count-units")
	return age > c.Conductor.Metric("cyborg_job_max_age_seconds", "count-units")
}

func TestSuspendedPolicyIsNotReady(t *testing.T) {
	suspend := func(d *controlplane.Dependencies) { d.API.Policy.Suspend(fs.ErrPermission) }
	testcloud.Run(t, testcloud.Options{API: testcloud.ProcessOptions{Adjust: suspend}}, func(c *testcloud.Cloud) {
		if got := c.API.Readiness.Reasons(); len(got) != 1 || got[0].Reason != "cannot load the policy: permission denied" {
			c.Errorf("reasons %v", got)
		}
	})
}

func TestAbandonedBindFailsEvenIfItsOperationIsResolvedFirst(t *testing.T) {
	options := testcloud.Options{Config: "[DEFAULT]\nbind_timeout = 600\n", Conductor: testcloud.ProcessOptions{Periodic: []string{}}}
	testcloud.Run(t, options, func(c *testcloud.Cloud) {
		host, server := c.NewHost("cn1", testcloud.Hardware{}), c.NewServer()
		c.Must(host.Report(testcloud.Card{Type: arq.DeviceTypeNVMe}))
		server.StoreBinding(host.Card(0), testcloud.Project, arq.PinNone) // by a conductor that then stops
		c.Pass(store.LeaseExpiry + time.Second)
		c.Must(c.Conductor.RunJob("resolve-operations"))
		c.Must(c.Conductor.RunJob("fail-abandoned-binds"))
		c.Must(c.Conductor.RunJob("send-events"))
		if state, sent := server.ARQs()[0].State, c.Nova.Notifications(); state != arq.BindFailed || len(sent) != 1 || sent[0].Events[0].Status != nova.StatusFailed {
			c.Errorf("the bind is %s, and Nova received %+v", state, sent)
		}

		server.Delete()
		c.Must(host.Report(testcloud.Card{Type: arq.DeviceTypeNVMe}))
	})
}

func TestResendIsRetriedAndDelaysNoNewEvent(t *testing.T) {
	testcloud.Run(t, testcloud.Options{Conductor: testcloud.ProcessOptions{Periodic: []string{}}}, func(c *testcloud.Cloud) {
		host := c.NewHost("cn1", testcloud.Hardware{})
		c.Must(host.Report(testcloud.Card{}, testcloud.Card{}))
		earlier, abandoned := c.Boot(host.Card(0)), c.Boot(host.Card(1))
		abandonBind(c, abandoned)
		seen := len(c.Nova.Notifications())
		wantEvent := func(job string, s *testcloud.Server) {
			c.Helper()
			c.Must(c.Conductor.RunJob(job))
			if sent := c.Nova.Notifications()[seen:]; len(sent) != 1 || sent[0].Events[0].ServerUUID != s.ID {
				c.Fatalf("%s sent %+v, want only the event of %s", job, sent, s.ID)
			}
			seen++
		}

		c.Exec("ALTER TABLE extended_accelerator_requests RENAME TO unreadable")
		withoutDatabase := c.Conductor.RunJob("resend-events")
		c.Exec("ALTER TABLE unreadable RENAME TO extended_accelerator_requests")
		c.NovaAPI.SetFault(testcloud.Always(testcloud.Refuse))
		if withoutNova := c.Conductor.RunJob("resend-events"); withoutDatabase == nil || withoutNova == nil {
			c.Errorf("without the database: %v; without Nova: %v", withoutDatabase, withoutNova)
		}
		c.NovaAPI.SetFault(nil)
		c.Must(c.Conductor.RunJob("fail-abandoned-binds"))
		wantEvent("send-events", abandoned)
		wantEvent("resend-events", earlier)
		earlier.Delete()
		abandoned.Delete()
	})
}
