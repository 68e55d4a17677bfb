package memory_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/reconcile/placement/memory"
)

func TestListingsFollowRenamesAndDeletions(t *testing.T) {
	var p memory.Placement
	create := func(id, name, parent string) error {
		_, err := p.CreateProvider(id, name, parent)
		return err
	}

	err := errors.Join(
		create("1", "root", ""), create("2", "old", "1"), create("3", "leaf", "2"), create("4", "deleted", "1"), create("5", "child", "4"),
		p.DeleteProvider("5"), p.DeleteProvider("4"), p.RenameProvider("2", "new"), create("6", "old", ""))
	if err != nil {
		t.Fatal(err)
	}

	for filter, want := range map[[3]string][]string{ // name, UUID, tree
		{"", "", ""}:        {"1", "2", "3", "6"},
		{"", "", "3"}:       {"1", "2", "3"},
		{"new", "2", "1"}:   {"2"},
		{"old", "", ""}:     {"6"},
		{"old", "2", ""}:    nil,
		{"", "6", "1"}:      nil,
		{"deleted", "", ""}: nil,
	} {
		var got []string
		for _, q := range p.Providers(filter[0], filter[1], filter[2]) {
			got = append(got, q.UUID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("Providers(%q) = %q, want %q", filter, got, want)
		}
	}
}

// A further request for each provider would make the listing of a large cloud time out on a busy machine.
func TestListingByResourcesIsOneRequest(t *testing.T) {
	var p memory.Placement
	for name, reserved := range map[string]int{"free": 0, "reserved": 1} {
		created, err := p.CreateProvider("", name, "")
		if err != nil {
			t.Fatal(err)
		}

		inventory := memory.NewResourceInventory()
		inventory.Total = 1
		inventory.Reserved = reserved
		_, err = p.PutInventories(created.UUID, created.Generation, map[string]memory.ResourceInventory{"PGPU": inventory}, true)
		if err != nil {
			t.Fatal(err)
		}
	}

	var requests []string
	p.Before = func(op string) { requests = append(requests, op) }

	answer := httptest.NewRecorder()
	memory.New(&p).ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/resource_providers?resources=PGPU:1", nil))

	body := answer.Body.String()
	if !strings.Contains(body, `"free"`) || strings.Contains(body, `"reserved"`) {
		t.Errorf("the listing is %s, want only the free provider", body)
	}
	if want := []string{"Providers"}; !slices.Equal(requests, want) {
		t.Errorf("the listing made the requests %q, want %q", requests, want)
	}
}
