package api

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/api/policy"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
)

// policyPeriod is the interval for polling the policy files. The Python API checks them on every request.
const policyPeriod = 2 * time.Second

// FollowPolicy reloads e whenever the policy files change, until ctx ends. If they are unreadable or invalid, it logs
// the error and keeps the current policy.
func FollowPolicy(ctx context.Context, c *config.Config, e *policy.Enforcer, log *slog.Logger) error {
	ticker := time.NewTicker(policyPeriod)
	defer ticker.Stop()
	for last := policyState(c); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		now := policyState(c)
		if now == last {
			continue
		}
		last = now
		changed, err := loadPolicy(c)
		if err != nil {
			log.Error("policy reload failed; keeping the current policy", "error", err)
			continue
		}
		e.Replace(changed)
		log.Info("policy reloaded")
		AdvisePolicy(c, changed, log)
	}
}

// AdvisePolicy warns about policy settings that are ineffective or probably mistaken.
func AdvisePolicy(c *config.Config, e *policy.Enforcer, log *slog.Logger) {
	if path := c.String("oslo_policy", "policy_file"); c.IsSet("oslo_policy", "policy_file") {
		if _, ok := findConfigPath(c, path); !ok {
			log.Warn("[oslo_policy] policy_file does not exist; using the default policy", "file", path)
		}
	}
	for _, text := range e.Warnings() {
		log.Warn("[oslo_policy] " + text)
	}
}

// policyState returns a string that changes whenever a policy file changes.
func policyState(c *config.Config) string {
	files, err := policyFiles(c)
	var b strings.Builder
	fmt.Fprintln(&b, err)
	for _, path := range files {
		info, err := os.Stat(path)
		if err != nil {
			fmt.Fprintln(&b, path, err)
			continue
		}
		fmt.Fprintln(&b, path, info.Size(), info.ModTime())
	}
	return b.String()
}

// loadPolicy reads [oslo_policy] policy_file and the files of policy_dirs; relative
// paths are looked for beside the configuration files. Missing ones are fine.
func loadPolicy(c *config.Config) (*policy.Enforcer, error) {
	overrides := policy.Rules{}
	var problems []error
	files, err := policyFiles(c)
	if err != nil {
		problems = append(problems, err)
	}
	for _, path := range files {
		content, err := os.ReadFile(path)
		if err == nil {
			var rules policy.Rules
			rules, err = policy.ParseFile(content)
			maps.Copy(overrides, rules)
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("[oslo_policy] %s: %w", path, err))
		}
	}
	enforcer, err := policy.New(policy.Defaults(), overrides, policy.Config{
		EnforceNewDefaults: c.Bool("oslo_policy", "enforce_new_defaults"),
		EnforceScope:       c.Bool("oslo_policy", "enforce_scope"),
	})
	return enforcer, errors.Join(append(problems, err)...)
}

func policyFiles(c *config.Config) (out []string, err error) {
	if path, ok := findConfigPath(c, c.String("oslo_policy", "policy_file")); ok {
		out = append(out, path)
	}
	for _, dir := range c.List("oslo_policy", "policy_dirs") {
		path, ok := findConfigPath(c, dir)
		if !ok {
			continue
		}
		entries, problem := os.ReadDir(path)
		if problem != nil {
			err = errors.Join(err, fmt.Errorf("[oslo_policy] policy_dirs: %w", problem))
		}
		for _, e := range entries {
			if !e.IsDir() && !strings.HasPrefix(e.Name(), ".") {
				out = append(out, filepath.Join(path, e.Name()))
			}
		}
	}
	return out, err
}

// findConfigPath finds a relative path in the directories of the configuration files, the
// last one first.
func findConfigPath(c *config.Config, path string) (string, bool) {
	if path == "" {
		return "", false
	}
	candidates := []string{path}
	if !filepath.IsAbs(path) {
		candidates = nil
		for _, file := range slices.Backward(c.Files()) {
			candidates = append(candidates, filepath.Join(filepath.Dir(file), path))
		}
	}
	for _, candidate := range candidates {
		if _, err := os.Stat(candidate); !errors.Is(err, fs.ErrNotExist) {
			return candidate, true
		}
	}
	return "", false
}
