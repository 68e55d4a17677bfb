package api

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
)

// savedLog collects log output from several goroutines.
type savedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *savedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

// TestFollowPolicy checks that a changed policy file takes effect without a restart, and that an invalid one is
// ignored.
func TestFollowPolicy(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("cyborg.conf", "[oslo_policy]\npolicy_file = policy.yaml\n")
	schema, err := config.NewSchema(config.Options(config.Facts{Program: "cyborg-api", Hostname: "h", FQDN: "h.test"}))
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(schema, config.Source{Program: "cyborg-api", Args: []string{"--config-file", filepath.Join(dir, "cyborg.conf")}})
	if err != nil {
		t.Fatal(err)
	}
	settings, err := Settings(cfg)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		log := &savedLog{}
		ctx, cancel := context.WithCancel(t.Context())
		go func() { _ = FollowPolicy(ctx, cfg, settings.Policy, slog.New(slog.NewTextHandler(log, nil))) }()
		const rule = "cyborg:device:get_all"
		allowed := func() bool {
			time.Sleep(2 * policyPeriod)
			synctest.Wait()
			return settings.Policy.Authorize(rule, nil, map[string]any{"roles": []string{"admin"}, "is_admin": true}) == nil
		}
		if !allowed() {
			t.Error("the defaults refuse an administrator")
		}
		write("policy.yaml", `"`+rule+`": "!"`)
		if allowed() {
			t.Error("a new file had no effect")
		}
		write("policy.yaml", `"`+rule+`": [`)
		if allowed() || !strings.Contains(log.text.String(), "policy.yaml") {
			t.Errorf("a broken file took effect or was not logged: %s", &log.text)
		}
		write("policy.yaml", `"`+rule+`": "@"`)
		if !allowed() {
			t.Error("the corrected file had no effect")
		}
		cancel()
		synctest.Wait()
	})
}
