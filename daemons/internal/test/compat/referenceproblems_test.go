package compat_test

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

const alertRules = "daemons/prometheus/alerts.yml"

const problemsIntro = "\n## Problems\n\n[`cyborg-manage health`](../health.md) prints each problem with complete commands, and omits those that another explains.\n" +
	"The alert is `CyborgProblem`, unless the table names another or the severity is `info`.\n" +
	"A device is *held* while it is in use. The stored rows of a refused device stay unchanged.\n"

func renderProblems() string {
	var rows []string
	for _, kind := range fleet.ListKinds() {
		var explained []string
		for _, code := range kind.Explains {
			explained = append(explained, string(code))
		}
		severity := strings.TrimSpace(string(kind.Severity) + " " + formatCode(kind.Alert))
		rows = append(rows, formatRow(formatCode(string(kind.Code)), severity, kind.Meaning, kind.Remedy, formatCode(explained...)))
	}
	slices.Sort(rows)
	return problemsIntro + formatHeader("code", "severity and alert", "meaning", "remedy", "explains") + strings.Join(rows, "")
}

var excludedCodes = regexp.MustCompile(`code!~"[^"]*"`)

// renderAlertRules excludes the problems that have their own rule from CyborgProblem.
func renderAlertRules(t *testing.T) string {
	content, err := os.ReadFile(filepath.Join(moduleRoot, alertRules))
	testutil.Must(t, err)
	rules := string(content)
	var codes []string
	for _, kind := range fleet.ListKinds() {
		if alert := cmp.Or(kind.Alert, "CyborgProblem"); !strings.Contains(rules, "alert: "+alert+"\n") {
			t.Errorf("the alert %s of %s has no rule", alert, kind.Code)
		}
		if kind.Alert != "" {
			codes = append(codes, string(kind.Code))
		}
	}
	return excludedCodes.ReplaceAllLiteralString(rules, `code!~"`+strings.Join(codes, "|")+`"`)
}
