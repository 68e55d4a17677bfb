//go:build integration

package vm_test

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/fleet"
	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
)

// TestVMBrokenCards has QEMU unplug one card and inject an uncorrectable error into another. That card is a
// virtio device, because QEMU's igb does not signal its errors.
func TestVMBrokenCards(t *testing.T) {
	t.Parallel()
	const erring, unplugged = "0000:01:00.0", "0000:02:00.0"
	m, socket := newMachine(t), filepath.Join(t.TempDir(), "monitor")
	m.startQEMU(append(strings.Fields(`-cpu max -m 512 -no-reboot
 -device pcie-root-port,id=rp0,bus=pcie.0,addr=4,chassis=1,slot=1 -device virtio-net-pci,aer=on,id=erring,bus=rp0,addr=0,romfile=
 -device pcie-root-port,id=rp1,bus=pcie.0,addr=5,chassis=2,slot=2 -device igb,id=unplugged,bus=rp1,addr=0,romfile=
 -device e1000,netdev=out,bus=pcie.0,addr=9,romfile=`),
		"-monitor", "unix:"+socket+",server=on,wait=off", "-kernel", os.Getenv("CYBORG_VM_KERNEL"), "-initrd", os.Getenv("CYBORG_VM_INITRD"),
		"-append", "console=ttyS0 rdinit=/init panic=-1 net.ifnames=0 quiet no_timer_check"))
	readHost := func() fleet.Host {
		var hosts []fleet.Host
		testutil.Must(t, json.Unmarshal([]byte(m.cloud.manage("host", "list", "--json")), &hosts))
		return append(hosts, fleet.Host{})[0]
	}
	m.configure(`device_spec = {"vendor_id": "8086", "product_id": "10c9"}
device_spec = {"vendor_id": "1af4"}
`)
	m.start()
	testutil.Eventually(t, waitLimit, "the first report", func() bool { h := readHost(); return h.Units.Free == 2 && !h.ReportedAt.IsZero() })
	if problems := readHost().Problems; len(problems) > 0 {
		t.Fatalf("problems of a healthy machine: %+v", problems)
	}

	monitor, err := net.Dial("unix", socket)
	testutil.Must(t, err)
	defer monitor.Close()
	_, err = fmt.Fprint(monitor, "pcie_aer_inject_error erring POISON_TLP\ndevice_del unplugged\n")
	testutil.Must(t, err)
	testutil.Eventually(t, waitLimit, "the kernel to notice both faults", func() bool {
		return strings.Contains(m.read(sysfsPath(erring, "aer_dev_nonfatal")), "TOTAL_ERR_NONFATAL 1") &&
			!strings.Contains(m.tryGet("/file?path="+sysfsPath(unplugged, "vendor")), "0x8086")
	})
	before := readHost().ReportedAt
	testutil.Eventually(t, waitLimit, "the next report", func() bool { return readHost().ReportedAt.After(before) })
	var got []string
	h := readHost()
	for _, p := range h.Problems {
		got = append(got, string(p.Code)+" "+p.Address)
	}
	if !slices.Equal(got, []string{"card_lost " + unplugged, "pci_errors " + erring}) || h.Units.Free != 1 {
		t.Errorf("after one report: %+v", h)
	}
	m.stopCleanly()
}
