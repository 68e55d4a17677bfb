//go:build integration

package vm_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/go-cyborg/cyborg/daemons/internal/test/testutil"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/nvme/nvmesim/tcp"
)

const (
	block  = "/dev/nvme0n1" // the drive's block device
	secret = "tenant secret data"
)

// testEraseMethods erases the machine's drive through the kernel, by each method that QEMU emulates, and reads it back.
func testEraseMethods(t *testing.T, m *machine) {
	for action, method := range map[string]string{"auto": "format-user", "zero": "zero"} {
		m.writeSecret()
		if text, code := m.run("/bin/nvmectl", "erase", drive, "--serial", "another"); code != 1 || !strings.Contains(text, `"plain0", not "another"`) {
			t.Errorf("another drive's serial number: exit code %d: %s", code, text)
		}
		if text := m.content("plain0"); !strings.HasPrefix(text, secret) {
			t.Errorf("a refused erase changed the drive: %q", text[:20])
		}

		text, code := m.run("/bin/nvmectl", "erase", drive, "--serial", "plain0", "--action", action)
		if code != 0 || !strings.Contains(text, `"method": "`+method+`"`) || !strings.Contains(text, `"result": "clean"`) {
			t.Errorf("%s: exit code %d: %s", action, code, text)
		}
		if strings.Trim(m.content("plain0"), "\x00") != "" {
			t.Errorf("%s left nonzero bytes", action)
		}
		if text, code := m.run("/bin/nvmectl", "verify", drive); code != 0 || !strings.Contains(text, `"data": 0`) {
			t.Errorf("verify: exit code %d: %s", code, text)
		}
	}

	if text, code := m.run("/bin/nvmectl", "plan", drive); code != 0 || !strings.Contains(text, `"format-user"`) {
		t.Errorf("plan: exit code %d: %s", code, text)
	}
}

// testDriveInUse checks that a drive is not erased while a host program or a guest holds it. After the guest exits, the
// drive is erased and rebound to vfio-pci.
func testDriveInUse(t *testing.T, m *machine) {
	m.writeSecret()

	refused := func(who string) {
		t.Helper()
		if text, code := m.run("/bin/nvmectl", "erase", drive, "--serial", "plain0"); code != 1 || !strings.Contains(text, who) {
			t.Errorf("held: exit code %d: %s", code, text)
		}
	}

	m.hold(block)
	refused("claim nvme namespace 1")
	m.release()
	if text := m.content("plain0"); !strings.HasPrefix(text, secret) {
		t.Errorf("the drive was changed: %q", text[:20])
	}

	m.rebind(drive, "vfio-pci")
	m.hold("/dev/vfio/" + m.group(drive))
	refused("a guest has " + drive)
	m.release()
	if text, code := m.run("/bin/nvmectl", "erase", drive, "--serial", "plain0"); code != 0 {
		t.Errorf("after the guest: exit code %d: %s", code, text)
	}
	if text := m.read(sysfsPath(drive, "uevent")); !strings.Contains(text, "DRIVER=vfio-pci") {
		t.Errorf("the drive was not rebound to vfio-pci: %s", text)
	}
}

// testFailingDrive checks that a drive that fails during the erase is not reported clean.
func testFailingDrive(t *testing.T, m *machine) {
	text, code := m.run("/bin/nvmectl", "erase", broken, "--serial", "broken0", "--timeout", "10s")
	if code != 1 || !strings.Contains(text, `"result": "error"`) {
		t.Errorf("exit code %d: %s", code, text)
	}
}

// testSanitize erases simulated drives over NVMe/TCP, because QEMU does not emulate Sanitize. The cases are a
// successful sanitize, a failed one, a detached namespace, and a timeout.
func testSanitize(t *testing.T, m *machine) {
	slow := sync.OnceFunc(func() { time.Sleep(8 * time.Second) })
	for n, tt := range []struct {
		drive   nvmesim.Config
		timeout string
		code    int
		want    []string
	}{
		{nvmesim.Config{SanitizeBlock: true, Steps: 3}, "1m", 0, []string{`"method":"sanitize-block"`, "sanitize-block 33 %"}},
		{nvmesim.Config{SanitizeBlock: true, Fail: true}, "1m", 1, []string{"it failed twice"}},
		{nvmesim.Config{Format: true, Manage: true, Namespaces: 2}, "1m", 0, []string{`"method":"format-user"`, `"nsid":2`}},
		{nvmesim.Config{
			Format: true,
			Interrupt: func(command string) error {
				if command == "before admin 0x80" {
					slow()
				}
				return nil
			},
		}, "4s", 1, []string{`"result":"error"`}},
	} {
		tt.drive.Serial = fmt.Sprintf("sim%d", n)
		d := nvmesim.New(tt.drive)
		control := connectSimulator(t, m, d, tt.drive.Serial)
		m.write(control+"n1", secret)
		if !d.Holds([]byte(secret)) {
			t.Fatal("nothing reached the simulated drive")
		}

		if tt.drive.Manage { // the tenant detached a namespace with data
			if err := d.Write(2, []byte(secret), 4096); err != nil {
				t.Fatal(err)
			}
			d.Detach(2)
		}

		text, code := m.run("/bin/drives", "erase", control, control+"n1", tt.drive.Serial, tt.timeout)
		if code != tt.code || slices.ContainsFunc(tt.want, func(word string) bool { return !strings.Contains(text, word) }) {
			t.Errorf("exit code %d, want %d and %q: %s", code, tt.code, tt.want, text)
		}
		if tt.code == 0 && d.Holds([]byte(secret)) {
			t.Error("the data is still there")
		}
	}
}

// testSharedVirtualFunction checks that a virtual function is not erased if other controllers share its namespace.
func testSharedVirtualFunction(t *testing.T, m *machine) {
	const function = "0000:82:00.1"
	m.enableVFs(virtualCard, 1)

	control := ""
	for i := range 9 {
		text, _, err := m.request(http.MethodGet, "/file", url.Values{"path": {fmt.Sprintf("/sys/class/nvme/nvme%d/serial", i)}}, "")
		if err == nil && strings.TrimSpace(text) == "pf0" {
			control = fmt.Sprintf("/dev/nvme%d", i)
		}
	}

	if text, code := m.run("/bin/drives", "online", control, "1"); code != 0 {
		t.Fatalf("bring the virtual function online: exit code %d, want 0: %s", code, text)
	}

	// nvmectl binds the function to nvme and waits until its controller is live.
	text, code := m.run("/bin/nvmectl", "erase", function, "--serial", "pf0")
	if code != 1 || !strings.Contains(text, "belongs to other controllers") {
		t.Errorf("exit code %d: %s", code, text)
	}
}

// connectSimulator attaches a simulated drive to the machine over NVMe/TCP and returns its character device.
func connectSimulator(t *testing.T, m *machine, d *nvmesim.Drive, serial string) string {
	t.Helper()

	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}

	target := &tcp.Target{Drive: d, Name: "nqn.2027-01.org.go-cyborg:" + serial}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	ended := make(chan error, 1)
	go func() { ended <- target.Serve(ctx, l) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})

	id := uuid.NewString()
	m.write("/dev/nvme-fabrics", fmt.Sprintf("transport=tcp,traddr=10.0.2.2,trsvcid=%d,nqn=%s,hostnqn=nqn.2014-08.org.nvmexpress:uuid:%s,hostid=%s,nr_io_queues=1",
		l.Addr().(*net.TCPAddr).Port, target.Name, id, id))

	control := ""
	testutil.Eventually(t, waitLimit, serial, func() bool {
		for i := range 9 { // the kernel chooses the controller number
			text, _, err := m.request(http.MethodGet, "/file", url.Values{"path": {fmt.Sprintf("/sys/block/nvme%dn1/device/serial", i)}}, "")
			if err == nil && strings.TrimSpace(text) == serial {
				control = fmt.Sprintf("/dev/nvme%d", i)
			}
		}
		return control != ""
	})
	m.waitForDisk(control + "n1")

	return control
}

// testNamespaceRecreation checks that an erase restores a drive's original namespaces. The tenant has shrunk one
// namespace, deleted the other and changed the block size. The kernel replaces the drive's block devices during the
// restore. QEMU cannot create namespaces, so the drive is simulated.
func testNamespaceRecreation(t *testing.T, m *machine) {
	const baseline = `{"namespaces": [{"nsid": 1, "blocks": 64, "block_size": 4096, "attached": true},
		{"nsid": 2, "blocks": 64, "block_size": 4096, "attached": true}]}`

	d := nvmesim.New(nvmesim.Config{
		Serial:        "shrunk",
		SanitizeBlock: true,
		Format:        true,
		Manage:        true,
		Namespaces:    2,
		NamespaceSize: 256 << 10,
		BlockSize:     4096,
		ErasedStatus:  0x4000 | nvme.StatusUnwritten,
	})

	if err := errors.Join(d.Write(2, []byte(secret), 5000), d.Reformat(1, nvmesim.Format{BlockSize: 512})); err != nil {
		t.Fatal(err)
	}

	d.Shrink(1, 64<<10)
	d.Delete(2)

	control := connectSimulator(t, m, d, "shrunk")
	text, code := m.run("/bin/drives", "erase", control, control+"n1", "shrunk", "3m", baseline)
	for _, want := range []string{"2 with 64 blocks of 4096 bytes again", `"bytes_read":524288`, "reports erased blocks as unwritten"} {
		if code != 0 || !strings.Contains(text, want) {
			t.Errorf("exit code %d, want 0 and %q: %s", code, want, text)
		}
	}

	if d.Holds([]byte(secret)) {
		t.Error("the data is still there")
	}
}
