package dbsync

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

// prepareDowngrade takes out of the database what Cyborg 17.0.0 does not know, and says what else its agents need.
func (s *session) prepareDowngrade(ctx context.Context) error {
	if err := s.CheckSchema(ctx); err != nil {
		return err
	}
	n, err := s.PrepareDowngrade(ctx)
	if refused := new(store.DowngradeError); errors.As(err, &refused) {
		return fmt.Errorf("nothing was changed: %w; release them, and let an agent report without them, first", refused)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(s.out, "%d attach handle(s) have the text of Cyborg 17.0.0. Start no Go agent any more: it would describe them again.\n", n)
	entries := s.config.Entries("pci", "device_spec")
	if len(entries) > 0 {
		fmt.Fprintln(s.out, "\nThe Python agent reads these rules under their former name. Write:\n\n[pci]")
	}
	for _, e := range entries {
		fmt.Fprintln(s.out, "passthrough_whitelist =", withoutManaged(e.Value))
	}
	for i, e := range s.config.Entries("pci", "exclude_list") {
		if i == 0 {
			fmt.Fprintln(s.out, "\nThe Python agent has no exclude_list. Narrow the rules, or it hands these devices out:")
		}
		fmt.Fprintln(s.out, " ", e.Value)
	}
	return nil
}

// withoutManaged is a rule, or a list of them, without the key that 17.0.0 does not know; any other text as it is.
func withoutManaged(text string) string {
	var rule any
	if json.Unmarshal([]byte(text), &rule) != nil {
		return text
	}
	list, many := rule.([]any)
	if !many {
		list = []any{rule}
	}
	found := false
	for _, r := range list {
		if object, ok := r.(map[string]any); ok {
			_, has := object["managed"]
			found = found || has
			delete(object, "managed")
		}
	}
	if !found {
		return text
	}
	out, err := json.Marshal(rule)
	if err != nil { // it was read from JSON
		return text
	}
	return string(out)
}
