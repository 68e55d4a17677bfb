package manage_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/service"
)

func TestDashboardServesAHostUntilItIsStopped(t *testing.T) {
	withCloud(t, func(c cloud) {
		c.report(2)
		ctx, stop := context.WithCancel(c.Context())
		c.run("dashboard --listen 0.0.0.0:0", 1, "only loopback")
		output, stdout := io.Pipe()
		exited := make(chan int, 1)
		go func() {
			defer stdout.Close()
			args := []string{"dashboard", "--listen", "127.0.0.1:0", "--config-file", c.ConfigFile}
			exited <- c.Tool().Main(ctx, service.Invocation{Args: args, Hostname: "operator", Stdout: stdout, Stderr: c.Output()})
		}()
		defer func() {
			stop()
			if code := <-exited; code != 0 {
				c.Errorf("exit code %d", code)
			}
		}()
		var base string
		if _, err := fmt.Fscanf(output, "Dashboard: %s\n", &base); err != nil {
			c.Fatal(err)
		}
		response, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get(base + "host?name=cn1")
		if err != nil {
			c.Fatal(err)
		}
		defer response.Body.Close()
		page, _ := io.ReadAll(response.Body)
		for _, want := range []string{"Placement: 1 total", "transport_url is missing"} {
			if !strings.Contains(string(page), want) {
				c.Errorf("no %q in:\n%s", want, page)
			}
		}
	})
}
