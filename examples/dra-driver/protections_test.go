package main

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver/simhost"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/nvme/pool"
	"github.com/go-cyborg/cyborg/pci/sysfs"
	"github.com/go-cyborg/cyborg/pci/vfio"
	"github.com/go-cyborg/cyborg/pci/vfio/vfiotest"
)

const bus1, bus2, bus3 = "0000:01:00.0", "0000:02:00.0", "0000:03:00.0"

// bootedHost is the driver's inventory on a host whose devices can change at each boot.
type bootedHost struct {
	*testing.T
	*inventory
	machine simhost.Host
	flags   []string
}

func newBootedHost(t *testing.T, rule string) *bootedHost {
	return &bootedHost{T: t, flags: []string{"--node-name=n", "--state-dir=" + t.TempDir(), rule}}
}

func (h *bootedHost) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

// boot starts the driver with one function of a model at each address.
func (h *bootedHost) boot(model string, addresses ...string) {
	h.Helper()

	var table strings.Builder
	for i, address := range addresses {
		fmt.Fprintf(&table, "%s  %s  0  iommu=%d\n", address, model, i)
	}

	kernel, err := vfiotest.New(h.TempDir(), table.String())
	h.must(err)

	h.must(os.WriteFile(filepath.Join(kernel.Root, "proc/sys/kernel/random/boot_id"), []byte(kernel.Root), 0o600))
	cfg := config{
		binder: vfio.Config{Root: kernel.Root, Kernel: kernel},
		drives: pool.Config{Scanner: sysfs.New(kernel.Sysfs()), Machine: &h.machine},
	}

	h.must(cfg.parseFlags(h.flags))
	h.inventory, err = openInventory(h.Context(), cfg, slog.New(slog.DiscardHandler))
	h.must(err)
	h.Cleanup(h.close)
}

func (h *bootedHost) prepare(claim claimRef, address string) ([]string, error) {
	h.Helper()

	devices, _, err := h.scan()
	h.must(err)

	i := slices.IndexFunc(devices, func(d device) bool { return d.Address().String() == address })
	if i < 0 {
		h.Fatalf("got %+v, want a device at %s", devices, address)
	}

	return h.assign(h.Context(), claim, devices[i])
}

func (h *bootedHost) wantPublished(want int) {
	h.Helper()
	devices, _, err := h.scan()
	h.must(err)
	if got := len(buildSlices(devices)[0].Devices); got != want {
		h.Fatalf("%d devices are published, want %d; drives: %+v", got, want, h.drives.List())
	}
}

func TestRenumberedDriveIsRefusedAndReturnsAfterItsClaim(t *testing.T) {
	const model = "144d  a824  010802  "
	synctest.Test(t, func(t *testing.T) {
		h := newBootedHost(t, "--nvme-device-spec={}")
		claims := map[string]claimRef{bus1: {"default", "first", "1"}, bus2: {"default", "second", "2"}}
		for address, claim := range claims {
			h.must(h.machine.Plug(address, nvmesim.Config{Serial: claim.name, SanitizeBlock: true}))
		}

		h.boot(model+"nvme", bus1, bus2)
		time.Sleep(5 * time.Minute)

		for address, claim := range claims {
			_, err := h.prepare(claim, address)
			h.must(err)
			h.must(h.machine.Write(address, []byte("secret"), 0))
		}

		h.close()
		h.machine.Reboot()
		h.must(h.machine.Move(map[string]string{bus1: bus2, bus2: bus3}))
		h.boot(model+"vfio-pci", bus2, bus3)
		_, err := h.prepare(claims[bus2], bus2)
		if _, ok := errors.AsType[*vfio.RefusedError](err); !ok {
			t.Fatalf("got %v, want a RefusedError", err)
		}

		for _, claim := range claims {
			h.must(h.release(t.Context(), claim))
		}

		h.wantPublished(0)

		h.close()
		h.boot(model+"nvme", bus2, bus3)
		time.Sleep(5 * time.Minute)
		h.wantPublished(2)
		for _, address := range []string{bus2, bus3} {
			if h.machine.Holds(address, []byte("secret")) {
				t.Errorf("%s is published with a claim's data", address)
			}
		}
	})
}

func TestRenumberedCardIsRefusedAndReturnsAfterItsClaim(t *testing.T) {
	const model = "10de  2204  0300  nouveau"
	h := newBootedHost(t, "--device-spec={}")
	claim := claimRef{"default", "claim", "1"}
	h.boot(model, bus1, bus2)

	_, err := h.prepare(claim, bus2)
	h.must(err)

	h.close()
	h.boot(model, bus2, bus3)
	_, err = h.prepare(claim, bus2)
	if _, ok := errors.AsType[*vfio.RefusedError](err); !ok {
		t.Fatalf("got %v, want a RefusedError", err)
	}
	h.wantPublished(0)

	h.must(h.release(t.Context(), claim))
	h.wantPublished(2)
}

func TestSetIsOneDevice(t *testing.T) {
	h := newBootedHost(t, `--device-spec={"set": "host", "set_size": 2}`)
	h.boot("10de  2204  0300  nouveau", bus1, bus2)
	h.wantPublished(1)

	nodes, err := h.prepare(claimRef{"default", "claim", "1"}, bus1)
	h.must(err)
	if want := []string{"/dev/vfio/vfio", "/dev/vfio/0", "/dev/vfio/1"}; !slices.Equal(nodes, want) {
		t.Errorf("got the nodes %v, want %v", nodes, want)
	}
	h.wantPublished(0)
}

func TestCleanupRuleIsRefusedAtStartup(t *testing.T) {
	var cfg config
	err := cfg.parseFlags([]string{"--node-name=n", `--device-spec={"cleanup_command": ["/bin/true"]}`})
	if err == nil || !strings.Contains(err.Error(), "does not run the cleanup_command") {
		t.Errorf("got %v, want a refusal of the command", err)
	}
}
