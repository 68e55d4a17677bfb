package api

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"unicode"

	"github.com/go-cyborg/cyborg/daemons/internal/api/policy"
)

// counted is an endless body that counts the bytes read.
type counted struct{ read int }

func (c *counted) Read(p []byte) (int, error) {
	c.read += len(p)
	for i := range p {
		p[i] = '['
	}
	return len(p), nil
}

// A body with an excessive Content-Length is not read. Any other body is read only up to the limit.
func TestLargeBodyIsRefused(t *testing.T) {
	t.Parallel()

	w := newWorld(t, Config{}, policy.Config{})
	for length, most := range map[int64]int{maxBody + 1: 0, -1: 2 * maxBody} {
		body := &counted{}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v2/device_profiles", io.NopCloser(body))
		r.ContentLength = length
		r.Header.Set("Content-Type", "application/json")
		out := httptest.NewRecorder()
		w.ServeHTTP(out, r)
		if out.Code != http.StatusRequestEntityTooLarge || body.read > most {
			t.Errorf("length %d: status %d, %d bytes were read", length, out.Code, body.read)
		}
	}
}

func TestRequestsAtTheLimitsAreServed(t *testing.T) {
	t.Parallel()

	w := newWorld(t, Config{}, policy.Config{})
	ids := make([]string, 1500) // fill most of the 64 KiB for headers
	for i := range ids {
		ids[i] = w.newRequest(t)
	}

	body := bindBody(ids[0])
	w.must(t, http.StatusAccepted, "PATCH", "/v2/accelerator_requests", body+strings.Repeat(" ", maxBody-len(body)))
	w.must(t, http.StatusNoContent, "DELETE", "/v2/accelerator_requests?arqs="+strings.Join(ids, ","), "")
	w.must(t, http.StatusNotFound, "GET", "/v2/accelerator_requests/"+ids[len(ids)-1], "")
}

func TestNesting(t *testing.T) {
	t.Parallel()

	w := newWorld(t, Config{}, policy.Config{})
	nested := func(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }
	for _, tc := range []struct {
		path, body, want string
		status           int
	}{
		{"device_profiles", nested(maxNesting + 1), "nested deeper than 100 levels", 400},
		{"device_profiles", strings.Repeat("[", maxBody), "nested deeper", 400},
		{"device_profiles", nested(maxNesting), "not an object", 500},
		{"device_profiles", `[{"name": "` + nested(200) + `"}]`, "must be of the form", 400},
		{"device_profiles", `["\"` + nested(200) + `"]`, "not an object", 500},
		{"devices/" + recordedDevice + "/enable", nested(maxNesting + 1), "nested deeper", 400},
	} {
		if got := w.must(t, tc.status, "POST", "/v2/"+tc.path, tc.body); !strings.Contains(got, tc.want) {
			t.Errorf("%.40s: %.200s, want %s", tc.body, got, tc.want)
		}
	}
}

// Client input cannot inject newlines or control characters into the log, and long input is truncated.
func TestClientInputIsEscapedInLog(t *testing.T) {
	t.Parallel()

	var log bytes.Buffer
	address := ""
	w := newWorld(t, Config{
		Log:      slog.New(slog.NewJSONHandler(&log, nil)),
		Answered: func(_ context.Context, r *http.Request, _ Answer) { address = r.URL.RequestURI() },
	}, policy.Config{})

	const odd = "x\n2026 ERROR \x1b[31m \u009b31m \u202e \u2028é"
	text, err := json.Marshal(odd)
	if err != nil {
		t.Fatal(err)
	}

	w.must(t, 500, "POST", "/v2/attributes", `{"deployable_id": `+string(text)+`, "key": "k", "value": "v"}`)
	w.must(t, 500, "POST", "/v2/attributes/%0a%1b%c2%9b", `{"deployable_id": "`+strings.Repeat("é", maxText)+`"}`)

	for line := range strings.Lines(log.String()) {
		var record map[string]any
		if err := json.Unmarshal([]byte(line), &record); err != nil {
			t.Fatal(err)
		}

		for key, value := range record {
			s, ok := value.(string)
			if ok && (len(s) > maxText+10 || strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })) {
				t.Errorf("%s is %q", key, s)
			}
		}
	}

	if !strings.Contains(log.String(), `\\x1b[31m \\u009b31m \\u202e \\u2028é`) {
		t.Errorf("the log does not show the text: %s", &log)
	}

	w.must(t, 200, "GET", "/v2/devices?vendor=\u009bé", "")
	if address != "/v2/devices?vendor=%C2%9B%C3%A9" {
		t.Errorf("address %q", address)
	}
	if got := w.must(t, 404, "DELETE", "/v2/device_profiles?value="+strings.Repeat("x", 2*maxText), ""); len(got) > maxText+200 {
		t.Errorf("an error of %d bytes", len(got))
	}

	got := w.must(t, 406, "GET", "/v2/devices", "", "Accept", "text/html<script>")
	if strings.Contains(got, "<script>") {
		t.Errorf("the response repeats the Accept header unescaped: %s", got)
	}
}

func TestOnlyLongRequestsAreTruncatedForTheAccessLog(t *testing.T) {
	t.Parallel()

	var logged string
	w := newWorld(t, Config{
		Answered: func(_ context.Context, _ *http.Request, a Answer) { logged = a.Request },
	}, policy.Config{})

	longest := "/healthcheck?" + strings.Repeat("q", maxText-len("GET /healthcheck?"))
	for path, want := range map[string]string{longest: "GET " + longest, longest + "q": "GET " + longest + "…"} {
		w.must(t, 200, "GET", path, "")
		if logged != want {
			t.Errorf("a URL of %d bytes is logged as %q, want %q", len(path), logged, want)
		}
	}
}
