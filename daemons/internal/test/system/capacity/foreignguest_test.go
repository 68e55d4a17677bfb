package capacity_test

import (
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testcloud"
)

// The agent keeps running, so no census opens a window in the instant in which the set is marked dirty.
func TestSetWithAForeignGuestIsReservedInThePeriodThatMarksItDirty(t *testing.T) {
	testcloud.Run(t, testcloud.Options{}, func(c *testcloud.Cloud) {
		host := c.AddHost("cn1", testcloud.StandardHardware())
		host.AwaitQuietPeriod()
		c.Pass(time.Second)
		checkWindows(c, host)
		set := host.Set(testcloud.Set)
		if units := set.Units(); units.Free() != 2 {
			c.Fatalf("the unused set has %+v, want it free", units)
		}

		c.NewServer().DefineGuestWith(host, testcloud.Set)
		host.AwaitPeriod()
		if units := set.Units(); units.Free() != 0 {
			c.Errorf("the set has %+v, want it reserved", units)
		}
		if c.NewServer().Bind(set) == nil {
			c.Error("the set was bound although a guest has it")
		}
	})
}
