package reconcile_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/reconcile"
)

func TestDeviceUUIDWithoutAddressIsStable(t *testing.T) {
	for info, want := range map[string]string{
		`{"b":1,"a":2}`: "05f74074-47e0-5fc5-a56a-7ecfe4b1055a",
		"card 1":        "14a38b93-acd0-5724-a61b-56138460eb7a",
	} {
		if got := reconcile.DeviceUUID("h", reconcile.ControlPath{Type: "PCI", Info: info}); got != want {
			t.Errorf("UUID of %s = %s, want %s", info, got, want)
		}
	}
}
