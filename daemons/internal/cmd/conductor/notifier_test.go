package conductor

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/openstack/nova"
)

// Development mode only logs the events. Production mode must not treat them as sent.
func TestEventsWithoutNova(t *testing.T) {
	t.Parallel()
	schema, err := config.NewSchema(config.Options(config.Facts{Hostname: "h"}))
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]error{
		"[database]\nconnection = sqlite:///c.sqlite\n": nil,
		"[DEFAULT]\ntransport_url = rabbit://u:p@h/\n[database]\nconnection = sqlite:///c.sqlite\n[placement]\nauth_type = none\nendpoint_override = http://p\n": errNoNova,
	} {
		file := filepath.Join(t.TempDir(), "cyborg.conf")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, err := config.Load(schema, config.Source{Args: []string{"--config-file", file}})
		if err != nil {
			t.Fatal(err)
		}
		notifier, err := newNotifier(cfg, nil)
		if err != nil {
			t.Fatal(err)
		}
		if err := notifier.Notify(t.Context(), []nova.Event{}); !errors.Is(err, want) {
			t.Errorf("%v, want %v\n%s", err, want, text)
		}
		if nova.Refused(want) {
			t.Error("the error counts as a rejection, so the events would be dropped")
		}
	}
}
