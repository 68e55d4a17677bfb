package standalone

import (
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
)

// TestLimits: the services tell agents of drives to be erased unless the configuration has a lower cap.
func TestLimits(t *testing.T) {
	t.Parallel()
	for environ, want := range map[string]string{
		"":                                 "1.1 1.1",
		"OS_UPGRADE_LEVELS__AGENT=1.0":     "1.1 1.0",
		"OS_UPGRADE_LEVELS__AGENT=1.1":     "1.1 1.1",
		"OS_UPGRADE_LEVELS__CONDUCTOR=1.0": "1.0 1.1",
	} {
		schema, err := config.NewSchema(config.Options(config.Facts{Hostname: "h", FQDN: "h", Program: program}))
		if err != nil {
			t.Fatal(err)
		}
		cfg, err := config.Load(schema, config.Source{Program: program, Environ: []string{environ}, Root: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		limits, err := limitsOf(cfg)
		if err != nil {
			t.Fatal(err)
		}
		got := (&Services{cfg: Config{Limits: limits}}).limits()
		if text := got.Conductor.String() + " " + got.Agent.String(); text != want {
			t.Errorf("%q: conductor and agent are %s, want %s", environ, text, want)
		}
	}
}
