package hostrecord

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/pci/sysfs"
)

// The recorder and the configuration check each have a list of the keys that the drivers' parsers accept.
func TestEveryRuleKeyIsRecordedAndHasAHint(t *testing.T) {
	t.Parallel()

	for _, section := range []string{"mdev", "nvme", "pci"} {
		for _, key := range listAcceptedKeys(t, section) {
			if !plainKey.MatchString(key) {
				t.Errorf("a recording loses the key %s of [%s] rules; extend plainKey in daemons/internal/hostrecord", key, section)
			}

			if filterValue(key, json.RawMessage("1"), newPseudonyms()) == quote(removed) {
				t.Errorf("a recording loses the value of %s in [%s] rules; add it to filterValue in daemons/internal/hostrecord", key, section)
			}

			misplaced := parseConfig(t, fmt.Sprintf("[%s]\n%s = 1\n", section, key))
			hint := strings.Join(misplaced.Ignored(), "\n")
			if !strings.Contains(hint, quote(key)+": ") {
				t.Errorf("the key %s of [%s] rules gets no hint outside a rule; add it to listRuleKeys in daemons/internal/config", key, section)
			}
		}
	}
}

// listAcceptedKeys returns the keys that a section's driver offers when it refuses an unknown one.
func listAcceptedKeys(t *testing.T, section string) []string {
	t.Helper()

	cfg := parseConfig(t, fmt.Sprintf("[agent]\nenabled_drivers = %s_driver\n[%s]\ndevice_spec = {\"unknown\": 1}\n", section, section))
	_, err := drivers.Load(drivers.OptionsOf(cfg), drivers.Host{PCI: sysfs.New(t.TempDir())})

	match := regexp.MustCompile(`allowed keys: (\w+(?:, \w+)+)`).FindStringSubmatch(fmt.Sprint(err))
	if match == nil {
		t.Fatalf("[%s]: Load() = %v, want an error that lists the allowed keys", section, err)
	}

	return strings.Split(match[1], ", ")
}

func parseConfig(t *testing.T, text string) *config.Config {
	t.Helper()

	cfg, err := config.FromText(config.Facts{Hostname: "h", FQDN: "h"}, "[DEFAULT]\nstate_path = "+t.TempDir()+"\n"+text)
	if err != nil {
		t.Fatal(err)
	}

	return cfg
}
