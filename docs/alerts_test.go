package docs_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// promtool accepts a rule on a misspelled metric, although it can never fire.
func TestAlertRulesUseDeclaredMetrics(t *testing.T) {
	t.Parallel()
	var source strings.Builder
	goFiles(t, func(path string) {
		if strings.HasPrefix(path, filepath.Join("..", "daemons")) && !strings.HasSuffix(path, "_test.go") {
			source.WriteString(read(t, path))
		}
	})
	metrics := regexp.MustCompile(`cyborg_\w+`).FindAllString(read(t, "../daemons/prometheus/alerts.yml"), -1)
	if len(metrics) == 0 {
		t.Fatal("the rules use no metric")
	}
	for _, metric := range metrics {
		if !strings.Contains(source.String(), `"`+metric+`"`) {
			t.Errorf("no daemon declares the metric %s", metric)
		}
	}
}
