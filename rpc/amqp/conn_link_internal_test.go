package amqp

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"
	"pgregory.net/rapid"

	"github.com/go-cyborg/cyborg/rpc"
)

// TestReconnectBackoffMatchesPython checks the delays measured from oslo.messaging: 1, 2, 4 … 30 s, plus up to 10%
// jitter.
func TestReconnectBackoffMatchesPython(t *testing.T) {
	t.Parallel()

	s := newReconnectBackoff(Options{})
	for range 2 {
		for i, want := range []float64{1, 2, 4, 6, 8, 10} {
			if got := s.nextDelay().Seconds(); got < want || got > want*1.1 {
				t.Errorf("wait %d is %.2f s, want %.0f", i, got, want)
			}
		}

		for range 20 {
			s.nextDelay()
		}

		if got := s.nextDelay().Seconds(); got < 30 || got > 33 {
			t.Errorf("the longest wait is %.2f s", got)
		}

		s.reset()
	}
}

// TestMismatchIsExplained checks that recorded broker errors are parsed into a MismatchError.
func TestMismatchIsExplained(t *testing.T) {
	t.Parallel()

	data, err := os.ReadFile(filepath.Join("..", "testdata", "vectors", "rpc", "topology", "precondition-failures.json"))
	if err != nil {
		t.Fatal(err)
	}

	var file struct {
		Lines []string `json:"amqp091_go_v1_16_redeclaring_python_objects"`
	}
	if err := json.Unmarshal(data, &file); err != nil {
		t.Fatal(err)
	}

	exception := regexp.MustCompile(`Exception \((\d+)\) Reason: (".*")$`)
	explained := 0
	for _, line := range file.Lines {
		m := exception.FindStringSubmatch(line)
		if m == nil {
			continue
		}

		code, err1 := strconv.Atoi(m[1])
		reason, err2 := strconv.Unquote(m[2])
		if err := errors.Join(err1, err2); err != nil {
			t.Fatalf("parse %q: %v", line, err)
		}

		mismatch := asMismatch(&amqp091.Error{Code: code, Reason: reason})
		if (mismatch == nil) != (code == amqp091.NotFound) {
			t.Errorf("asMismatch(%s) = %v, want nil for NOT_FOUND and a mismatch otherwise", line, mismatch)
		}

		if mismatch == nil {
			continue
		}

		explained++
		if mismatch.Object == "" || mismatch.Field == "" || mismatch.Ours == mismatch.Theirs {
			t.Errorf("asMismatch(%s) = %+v, want an object, a field and two different values", line, mismatch)
		}
	}

	if explained < 10 {
		t.Errorf("%d mismatches in the recording", explained)
	}

	m := asMismatch(&amqp091.Error{Code: amqp091.PreconditionFailed, Reason: "PRECONDITION_FAILED - inequivalent arg 'durable' for exchange 'cyborg' in vhost '/': received 'true' but current is 'false'"})
	want := MismatchError{Object: "exchange 'cyborg'", Field: "durable", Ours: "true", Theirs: "false", Option: "amqp_durable_queues (or rabbit_quorum_queue)"}
	if *m != want {
		t.Errorf("asMismatch() = %+v, want %+v", *m, want)
	}
	if !m.isDurabilityOf("cyborg") {
		t.Error("isDurabilityOf(cyborg) = false, want true")
	}
	if m.isDurabilityOf("openstack") {
		t.Error("isDurabilityOf(openstack) = true, want false")
	}
}

// TestOutboxCompletesOnce checks that each message is completed exactly once under any sequence of operations.
func TestOutboxCompletesOnce(t *testing.T) {
	t.Parallel()

	property := func(t *rapid.T) {
		o := newOutbox()
		var mu sync.Mutex
		completed, taken := map[int]int{}, map[*item]bool{}
		var items []*item
		var cancels []context.CancelFunc
		closed := false

		for i := range rapid.IntRange(1, 30).Draw(t, "steps") {
			switch step := rapid.SampledFrom([]string{"put", "put", "take", "cancel", "watch", "unwatch", "close"}).Draw(t, "step"); step {
			case "put":
				ctx, cancel := context.WithCancel(context.Background())
				it := &item{
					ctx: ctx,
					done: func(error) {
						mu.Lock()
						defer mu.Unlock()
						completed[i]++
					},
				}

				items, cancels = append(items, it), append(cancels, cancel)
				o.put(it)
			case "take":
				if it := o.take(); it != nil {
					if taken[it] || closed {
						t.Fatal("taken twice or after the end")
					}
					taken[it] = true
					it.done(nil)
				}
			case "cancel":
				if len(cancels) > 0 {
					cancels[rapid.IntRange(0, len(cancels)-1).Draw(t, "which")]()
				}
			case "watch", "unwatch":
				o.watchContexts(step == "watch")
			case "close":
				o.close(rpc.ErrClosed)
				closed = true
			}
		}

		o.close(rpc.ErrClosed)
		for _, cancel := range cancels {
			cancel()
		}

		synctest.Wait() // cancelled items complete asynchronously

		mu.Lock()
		defer mu.Unlock()

		if len(completed) != len(items) {
			t.Fatalf("%d of %d completed", len(completed), len(items))
		}

		for i, n := range completed {
			if n != 1 {
				t.Fatalf("message %d completed %d times", i, n)
			}
		}
	}

	rapid.Check(t, func(t *rapid.T) { rapid.SyncTest(t, property) })
}

func TestExpiration(t *testing.T) {
	t.Parallel()

	for text, want := range map[string]time.Duration{
		"":                          0,
		"60000":                     time.Minute,
		"1":                         time.Millisecond,
		"-5":                        0,
		"x":                         0,
		"0":                         0,
		strconv.Itoa(math.MaxInt64): maxTTL,
	} {
		if got := parseTTL(text); got != want {
			t.Errorf("%q is %s, want %s", text, got, want)
		}
	}
}

// TestErrorsAreLoggedOncePerBroker checks that alternating between failing brokers does not log their errors
// repeatedly.
func TestErrorsAreLoggedOncePerBroker(t *testing.T) {
	t.Parallel()

	var log bytes.Buffer
	l := newLink("publish", &resolvedConfig{Config: Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}}, nil)
	one, two := Host{Name: "one", Port: 5672}, Host{Name: "two", Port: 5672}
	for range 3 {
		l.logError(t.Context(), one, "cannot connect", errors.New("one is down"))
		l.logError(t.Context(), two, "cannot connect", errors.New("two is down"))
	}

	l.logRecovery(t.Context(), one)
	l.logError(t.Context(), one, "cannot connect", errors.New("one is down"))
	if got := strings.Count(log.String(), "cannot connect"); got != 3 {
		t.Errorf("%d lines:\n%s", got, &log)
	}
	if got := strings.Count(log.String(), "again"); got != 1 {
		t.Errorf("%d times connected again:\n%s", got, &log)
	}
}

// TestOperatorErrorsAreLoggedRepeatedly checks that errors that need an operator are repeated, while transient errors
// are logged once.
func TestOperatorErrorsAreLoggedRepeatedly(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]struct {
		err  error
		want int
	}{
		"a queue that the broker refuses": {&TransientQueueError{Queue: "q", Options: Options{}.missingDurabilityOptions()}, 5},
		"a queue of other properties":     {&MismatchError{Object: "queue 'q'", Field: "durable"}, 5},
		"a queue on a dead node":          {&UnavailableQueueError{Queue: "q", VHost: "/"}, 5},
		"a log-in":                        {&loginError{"refused", errLost}, 5},
		"an unreachable broker":           {errLost, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			synctest.Test(t, func(t *testing.T) {
				var log bytes.Buffer
				mismatches := 0
				config, err := Config{
					URL:     "rabbit://",
					Logger:  slog.New(slog.NewTextHandler(&log, nil)),
					Observe: func(rpc.Event) { mismatches++ },
				}.resolve()
				if err != nil {
					t.Fatal(err)
				}

				l, host := newLink("publish", &config, nil), Host{Name: "one"}
				for range 10 { // five minutes in total
					l.logError(t.Context(), host, "cannot use the broker", c.err)
					time.Sleep(30 * time.Second)
				}

				if got := strings.Count(log.String(), "cannot use"); got != c.want || mismatches > 1 {
					t.Errorf("%d lines, %d events:\n%s", got, mismatches, &log)
				}
			})
		})
	}
}

// TestTableOfBrokerVersions checks that docs/operator/deploy/rabbitmq.md mentions the options that TransientQueueError recommends.
func TestTableOfBrokerVersions(t *testing.T) {
	t.Parallel()

	text, err := os.ReadFile(filepath.Join("..", "..", "docs", "operator", "deploy", "rabbitmq.md"))
	if err != nil {
		t.Fatal(err)
	}

	_, section, _ := strings.Cut(string(text), "## Versions of RabbitMQ\n")
	section, _, _ = strings.Cut(section, "\n## ")
	words := append(Options{}.missingDurabilityOptions(), "4.3", "[oslo_messaging_rabbit]", transientFeature)

	for _, word := range words {
		if name, _, _ := strings.Cut(word, " "); !strings.Contains(section, name) {
			t.Errorf("the table does not mention %s:\n%s", name, section)
		}
	}
}
