package capacity_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/control/capacity"
	"github.com/go-cyborg/cyborg/reconcile"
)

func TestUsedProviderWithWithheldUnitsIsNotSteady(t *testing.T) {
	for name, test := range map[string]struct {
		used, withheld      int
		isBlocked, isSteady bool
	}{
		"used and withheld": {used: 1, withheld: 1},
		"only used":         {used: 1, isSteady: true},
		"only withheld":     {withheld: 1, isSteady: true},
		"blocked":           {used: 1, withheld: 1, isBlocked: true, isSteady: true},
	} {
		var c reconcile.Capacity
		c.Used = test.used
		c.Withholding.Units = test.withheld
		c.Blocked = test.isBlocked
		if got := capacity.IsSteady([]reconcile.Capacity{c}); got != test.isSteady {
			t.Errorf("%s: steady is %t, want %t", name, got, test.isSteady)
		}
	}
}
