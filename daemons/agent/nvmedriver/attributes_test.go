package nvmedriver

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver/simhost"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

func TestDriveReportsItsClassAndCapabilities(t *testing.T) {
	t.Parallel()

	const common = " CUSTOM_NVME_144D CUSTOM_NVME_PRODUCT_ID_A824 OWNER_CYBORG"
	for _, c := range []struct {
		rule       string
		perProduct bool
		drive      nvmesim.Config
		want       string
	}{
		{`{"clear_strategy": "block"}`, false, nvmesim.Config{}, "CUSTOM_NVME" + common + " HW_NVME_WZS"},
		{`{"clear_action": "zero", "clear_strategy": "block"}`, true, nvmesim.Config{SanitizeCrypto: true}, "CUSTOM_NVME_144D_A824" + common + " HW_NVME_CES HW_NVME_WZS"},
		{`{"resource_class": "fast", "traits": "gold"}`, true, nvmesim.Config{SanitizeBlock: true}, "CUSTOM_FAST" + common + " HW_NVME_BES HW_NVME_WZS CUSTOM_GOLD"},
	} {
		synctest.Test(t, func(t *testing.T) {
			host := &simhost.Host{}
			c.drive.Serial = "S1"
			if err := host.Plug("0000:01:00.0", c.drive); err != nil {
				t.Fatal(err)
			}

			got := reportedAttributes(t, Config{
				Host:            "h",
				DeviceSpec:      []pci.OptionValue{{Text: c.rule}},
				ClassPerProduct: c.perProduct,
				Folder:          t.TempDir(),
				Scanner:         host,
				Machine:         host,
			})
			if got != c.want {
				t.Errorf("%s: got %q, want %q", c.rule, got, c.want)
			}
		})
	}
}

// reportedAttributes runs a driver until it reports a drive, and returns the values of the drive's attributes.
func reportedAttributes(t *testing.T, cfg Config) string {
	t.Helper()

	d, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	wait, err := d.manager.Start(ctx, func() {})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(wait)

	var values []string
	for pass := 0; pass < 3 && values == nil; pass++ {
		d.Stored(ctx, reconcile.Inventory{})
		devices, err := d.Discover(ctx)
		if err != nil {
			t.Fatal(err)
		}

		for _, device := range devices {
			for _, a := range device.DeployableList.Value()[0].AttributeList.Value() {
				values = append(values, a.Value.Value())
			}
		}

		time.Sleep(time.Minute)
	}

	return strings.Join(values, " ")
}
