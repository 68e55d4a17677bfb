package manage_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/cmd/manage"
	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

func TestDashboardServesAHostUntilItIsStopped(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	f.report(2)
	f.run("dashboard --listen 0.0.0.0:0", 1, "only loopback")
	output, stdout := io.Pipe()
	exited := make(chan int, 1)
	go func() {
		defer stdout.Close()
		args := []string{"dashboard", "--listen", "127.0.0.1:0", "--config-file", f.config}
		exited <- manage.Tool{}.Main(t.Context(), service.Invocation{Args: args, Stdout: stdout, Stderr: t.Output()})
	}()
	t.Cleanup(func() {
		if code := <-exited; code != 0 {
			t.Errorf("exit code %d", code)
		}
	})
	var base string
	if _, err := fmt.Fscanf(output, "Dashboard: %s\n", &base); err != nil {
		t.Fatal(err)
	}
	response, err := http.Get(base + "host?name=cn1")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, _ := io.ReadAll(response.Body)
	for _, want := range []string{"Placement: 1 total", "transport_url is missing"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("no %q in:\n%s", want, page)
		}
	}
}
