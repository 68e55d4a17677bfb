//go:build integration && linux

package overload

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"go/version"
	"io"
	"net"
	"net/http"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

const (
	maxMiB   = 300
	listRows = 100_000
	arqs     = "/v2/accelerator_requests"
	headers  = " HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n"
	asBusy   = headers + "X-Auth-Token: " + busyToken + "\r\n"

	// These end the headers. If the handler does not read the body, net/http waits for a small one and refuses a large one.
	smallUpload = "Content-Length: 9\r\n\r\n"
	largeUpload = "Content-Length: 1000000\r\n\r\n"
)

func TestMemoryUnderOverloadIntegration(t *testing.T) {
	installed := install(t)
	var shortLines strings.Builder
	for i := 0; shortLines.Len() < 60000; i++ {
		shortLines.WriteString(strconv.FormatInt(int64(i), 36) + ":\r\n")
	}

	cookie := "Cookie: " + strings.Repeat("c", 60000) + "\r\n"
	longURL := arqs + "?" + strings.Repeat("q", 60000)
	denseJSON := fmt.Sprintf("%1000000s", `{"a": [`+strings.Repeat(`{"":0},`, 140000)+`{}]}`)
	for _, load := range []struct {
		name string
		run  func(*testing.T, *process)
	}{
		{"16 lists", listConcurrently},
		{"1200 unfinished uploads", flood(1200, "project_share", "POST "+arqs+asBusy+largeUpload+strings.Repeat(" ", 999000))},
		{"5000 large headers", flood(5000, "unfinished_headers", "GET /v2"+headers+cookie)},
		{"500 headers of short lines", floodWithLines(500, "unfinished_headers", "GET /v2"+headers+shortLines.String())},
		{"500 unfinished uploads without a token", floodWithLines(500, "idle_connection", "POST "+arqs+headers+shortLines.String()+smallUpload)},
		{"500 refused large uploads", floodWithLines(500, "idle_connection", "POST "+arqs+headers+shortLines.String()+largeUpload)},
		{"500 unfinished uploads without a path", floodWithLines(500, "idle_connection", "OPTIONS *"+headers+shortLines.String()+smallUpload)},
		{"5000 unfinished uploads with large headers", flood(5000, "idle_connection", "POST "+arqs+headers+cookie+smallUpload)},
		{"5000 unfinished uploads with long URLs", flood(5000, "idle_connection", "POST "+longURL+headers+smallUpload)},
		{"32 dense bodies", flood(32, "", "PATCH "+arqs+asBusy+largeUpload+denseJSON)},
		{"slow readers", retryRefusedList},
		{"1000 hosts with new service tokens", deleteFromEveryHost},
		{"5000 invalid service tokens", floodWithServiceTokens},
		{"the largest tokens and headers", sendLargestHeaders},
	} {
		t.Run(load.name, func(t *testing.T) {
			p := start(t, installed)
			load.run(t, p)
			testutil.Eventually(t, time.Minute, "the budget is released", func() bool { return p.metric(t, "cyborg_api_budget_used_bytes") == 0 })
			peak := p.peakMiB(t)
			fmt.Printf("api memory: %s: %.0f MiB\n", load.name, peak)
			if peak > maxMiB {
				t.Errorf("the peak exceeds %d MiB", maxMiB)
			}
		})
	}
}

// checkOthersServed checks the requests that must succeed at the first attempt while one project overloads the API.
func checkOthersServed(t *testing.T, p *process) {
	ctx := t.Context()
	got := [...]int{
		p.status(ctx, http.MethodGet, "/healthcheck"), p.status(ctx, http.MethodGet, arqs, otherToken),
		p.status(ctx, http.MethodDelete, arqs+"?instance=11111111-0000-4000-8000-000000000000", busyToken, serviceToken),
	}
	if got != [...]int{200, 200, 204} {
		t.Errorf("the health check, another project and Nova got %v", got)
	}
}

// flood returns a load that sends text on n connections and holds them open. If reason is not empty, the API must count
// refusals for it. Otherwise it must answer or close every connection.
func flood(n int, reason, text string) func(*testing.T, *process) {
	data := []byte(text)
	return floodEach(n, reason, func(int) []byte { return data })
}

// floodWithLines is like flood, for a text with more than 500 header lines. Since Go 1.27, net/http refuses such a
// request before it can fill the budget.
func floodWithLines(n int, reason, text string) func(*testing.T, *process) {
	if version.Compare(runtime.Version(), "go1.27") >= 0 {
		reason = ""
	}

	return flood(n, reason, text)
}

// floodEach is like flood, with a different text for each connection.
func floodEach(n int, reason string, textOf func(int) []byte) func(*testing.T, *process) {
	return func(t *testing.T, p *process) {
		var writers errgroup.Group
		writers.SetLimit(200)

		for i := range n {
			c, err := net.Dial("tcp", p.address)
			testutil.Must(t, err)
			defer c.Close()

			writers.Go(func() error {
				_, err := c.Write(textOf(i))
				if err == nil && reason == "" {
					_, err = c.Read(make([]byte, 1))
				}
				return err
			})

			if i == n/2 {
				checkOthersServed(t, p)
			}
		}

		writers.Wait() // writes to refused connections fail
		if reason != "" {
			testutil.Eventually(t, time.Minute, "refusals are counted", func() bool { return p.metric(t, `cyborg_api_refusals_total{reason="`+reason+`"}`) > 0 })
		}

		checkOthersServed(t, p)
	}
}

// deleteFromEveryHost is the largest legitimate burst. Each call has its own user token and service token.
func deleteFromEveryHost(t *testing.T, p *process) {
	var hosts sync.WaitGroup
	var served atomic.Int32
	start := time.Now()

	for i := range 1000 {
		hosts.Go(func() {
			path := fmt.Sprintf("%s?instance=11111111-0000-4000-8000-%012d", arqs, i)
			if p.status(t.Context(), http.MethodDelete, path, fmt.Sprintf("slow%0240d:member", i), fmt.Sprintf("slow%0240d:service", i)) == http.StatusNoContent {
				served.Add(1)
			}
		})
	}

	hosts.Wait()
	fmt.Printf("api burst: %d of 1000 hosts served in %.0f s\n", served.Load(), time.Since(start).Seconds())
	if served.Load() != 1000 {
		t.Error("a DELETE was refused")
	}
}

func floodWithServiceTokens(t *testing.T, p *process) {
	checkOthersServed(t, p) // only a service token that was valid before avoids the flooded queue
	floodEach(5000, "token_validation", func(i int) []byte {
		return fmt.Appendf(nil, "GET %s%sX-Service-Token: slow%d:invalid\r\n\r\n", arqs, asBusy, i)
	})(t, p)
}

func sendLargestHeaders(t *testing.T, p *process) {
	token := fmt.Sprintf("%07993d:member", 0)
	if got := p.status(t.Context(), http.MethodGet, "/v2/device_profiles?name="+strings.Repeat("name,", 11000)+"name", token); got != http.StatusOK {
		t.Errorf("status %d", got)
	}
}

func listConcurrently(t *testing.T, p *process) {
	var readers sync.WaitGroup
	defer readers.Wait()

	var responses []*http.Response
	for range 16 {
		responses = append(responses, beginList(t, p))
	}

	for _, response := range responses {
		readers.Go(func() { checkCompleteList(t, response) })
	}

	checkOthersServed(t, p)
}

// retryRefusedList fills the busy project's share with lists that are never read.
func retryRefusedList(t *testing.T, p *process) {
	var stalled []*http.Response
	for refused := false; !refused; {
		if len(stalled) == 200 {
			t.Fatal("no list was refused")
		}
		response, err := p.send(t.Context(), http.MethodGet, arqs, busyToken)
		testutil.Must(t, err)
		stalled = append(stalled, response)
		refused = response.StatusCode == http.StatusServiceUnavailable && response.Header.Get("Retry-After") != ""
	}

	checkOthersServed(t, p)
	for _, response := range stalled {
		response.Body.Close()
	}

	checkCompleteList(t, beginList(t, p))
}

// beginList requests the busy project's ARQs, and retries as Retry-After says.
func beginList(t *testing.T, p *process) (response *http.Response) {
	testutil.Eventually(t, time.Minute, "the list is admitted", func() bool {
		var err error
		response, err = p.send(t.Context(), http.MethodGet, arqs, busyToken)
		testutil.Must(t, err)

		if response.StatusCode != http.StatusServiceUnavailable {
			return true
		}

		response.Body.Close()
		delay, err := time.ParseDuration(response.Header.Get("Retry-After") + "s")
		testutil.Must(t, err)
		time.Sleep(delay)
		return false
	})

	return response
}

// checkCompleteList counts the rows of a response. Decoding the JSON would cost more than serving it.
func checkCompleteList(t *testing.T, response *http.Response) {
	defer response.Body.Close()

	for body, rows := bufio.NewReaderSize(response.Body, 64<<10), 0; ; {
		text, err := body.ReadSlice('{')
		if bytes.HasPrefix(text, []byte(`"uuid"`)) {
			rows++
		}

		if err == nil {
			continue
		}
		if !errors.Is(err, io.EOF) || rows != listRows || !bytes.HasSuffix(text, []byte("}]}")) {
			t.Errorf("status %d: the list ended after %d rows with %q: %v", response.StatusCode, rows, text, err)
		}

		return
	}
}
