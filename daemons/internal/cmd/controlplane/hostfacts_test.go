package controlplane

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/go-cyborg/cyborg/ovo/cyborg"
)

// An agent continues without a fact that the conductor does not support, so a lost row would fail no call.
func TestReleasedHostFactsKeepTheirHandlers(t *testing.T) {
	t.Parallel()

	facts := new(Plane).listHostFacts()
	kinds := slices.Sorted(maps.Keys(facts))

	for _, kind := range []string{"census", "cleanup_cause", "cleanup_wait", "inspection", "topology"} {
		if facts[kind].save == nil {
			t.Errorf("the fact %s cannot be saved; the table has %q", kind, kinds)
		}
	}

	for _, kind := range []string{"census", "check_in", "cleanup", "handles", "machine", "sets", "topology"} {
		if facts[kind].read == nil {
			t.Errorf("the fact %s cannot be read; the table has %q", kind, kinds)
		}
	}
}

func TestHostFactWithoutAHandlerIsUnsupported(t *testing.T) {
	t.Parallel()

	facts := cyborg.Local(agentCalls{hostFacts: new(Plane).listHostFacts()}).HostFact

	for _, kind := range []string{"later", cyborg.FactHandles} {
		if err := facts.Save(t.Context(), "compute-1", kind, "1"); !cyborg.IsHostFactsUnsupported(err) {
			t.Errorf("Save(%q) = %v, want an unsupported fact", kind, err)
		}
	}

	for _, kind := range []string{"later", cyborg.FactInspection} {
		if _, err := facts.Read(t.Context(), "compute-1", kind); !cyborg.IsHostFactsUnsupported(err) {
			t.Errorf("Read(%q) = %v, want an unsupported fact", kind, err)
		}
	}
}

func TestMalformedHostFactIsAnInvalidArgument(t *testing.T) {
	t.Parallel()

	facts := new(Plane).listHostFacts()

	err := facts.SaveHostFact(t.Context(), "compute-1", cyborg.FactTopology, `[{"functions": ["x"]}]`)
	if !errors.As(err, new(*cyborg.InvalidArgumentError)) {
		t.Errorf("SaveHostFact() = %v, want an invalid argument", err)
	}
}

func TestHostFactsTravelAsJSON(t *testing.T) {
	t.Parallel()

	stored := map[string][]cyborg.HandleStatus{}
	save := func(_ context.Context, host string, handles []cyborg.HandleStatus) error {
		stored[host] = handles
		return nil
	}
	read := func(_ context.Context, host string) ([]cyborg.HandleStatus, error) { return stored[host], nil }

	table := hostFacts{cyborg.FactHandles: {save: decodeFor(save), read: answerFromStore(read)}}
	facts := cyborg.Local(agentCalls{hostFacts: table}).HostFact

	if err := facts.Save(t.Context(), "compute-1", cyborg.FactHandles, `[{"handle_uuid": "h1", "held": true}]`); err != nil {
		t.Fatal(err)
	}

	got, err := facts.Handles(t.Context(), "compute-1")
	if want := []cyborg.HandleStatus{{Handle: "h1", Held: true}}; !slices.Equal(got, want) {
		t.Errorf("Handles() = %+v, %v, want %+v", got, err, want)
	}
}
