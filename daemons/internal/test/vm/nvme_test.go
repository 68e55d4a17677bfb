package vm_test

import (
	"context"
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

	"github.com/go-cyborg/cyborg/nvme/nvmesim"
	"github.com/go-cyborg/cyborg/nvme/nvmesim/tcp"
)

const (
	block  = "/dev/nvme0n1" // of the drive
	secret = "what a tenant wrote"
)

// eraseDrive erases the machine's drive through the kernel, by each method that QEMU emulates, and reads it back.
func eraseDrive(t *testing.T, m *machine) {
	for action, method := range map[string]string{"auto": "format-user", "zero": "zero"} {
		m.write(block, secret)
		if text, code := m.run("/bin/nvmectl", "erase", drive, "--serial", "another"); code != 1 || !strings.Contains(text, `"plain0", not "another"`) {
			t.Errorf("another drive's serial number: exit code %d: %s", code, text)
		}
		if text := m.content(); !strings.HasPrefix(text, secret) {
			t.Errorf("a refused erase changed the drive: %q", text[:20])
		}
		text, code := m.run("/bin/nvmectl", "erase", drive, "--serial", "plain0", "--action", action)
		if code != 0 || !strings.Contains(text, `"method": "`+method+`"`) || !strings.Contains(text, `"result": "clean"`) {
			t.Errorf("%s: exit code %d: %s", action, code, text)
		}
		if strings.Trim(m.content(), "\x00") != "" {
			t.Errorf("%s left something behind", action)
		}
		if text, code := m.run("/bin/nvmectl", "verify", drive); code != 0 || !strings.Contains(text, `"data": 0`) {
			t.Errorf("verify: exit code %d: %s", code, text)
		}
	}
	if text, code := m.run("/bin/nvmectl", "plan", drive); code != 0 || !strings.Contains(text, `"format-user"`) {
		t.Errorf("plan: exit code %d: %s", code, text)
	}
}

// driveInUse has somebody hold the drive: a program of the host, then a guest through vfio-pci. What they wrote stays. Once
// the guest is gone the drive is erased, and given back to the driver that had it.
func driveInUse(t *testing.T, m *machine) {
	m.write(block, secret)
	refused := func(who string) {
		t.Helper()
		if text, code := m.run("/bin/nvmectl", "erase", drive, "--serial", "plain0"); code != 1 || !strings.Contains(text, who) {
			t.Errorf("held: exit code %d: %s", code, text)
		}
	}
	m.hold(block)
	refused("claim nvme namespace 1")
	m.release()
	if text := m.content(); !strings.HasPrefix(text, secret) {
		t.Errorf("the drive was changed: %q", text[:20])
	}
	m.move(drive, "vfio-pci")
	m.hold("/dev/vfio/" + m.group(drive))
	refused("a guest has " + drive)
	m.release()
	if text, code := m.run("/bin/nvmectl", "erase", drive, "--serial", "plain0"); code != 0 {
		t.Errorf("after the guest: exit code %d: %s", code, text)
	}
	if text := m.read(device(drive, "uevent")); !strings.Contains(text, "DRIVER=vfio-pci") {
		t.Errorf("the drive was not given back: %s", text)
	}
}

// brokenDrive fails in the middle of its erase.
func brokenDrive(t *testing.T, m *machine) {
	text, code := m.run("/bin/nvmectl", "erase", broken, "--serial", "broken0", "--timeout", "10s")
	if code != 1 || !strings.Contains(text, `"result": "error"`) {
		t.Errorf("exit code %d: %s", code, text)
	}
}

// sanitize has the kernel send a sanitize, which QEMU does not emulate, to a simulated drive over the network: one that
// does it, one that fails, one with a detached namespace, and one that takes longer than it may.
func sanitize(t *testing.T, m *machine) {
	slow := sync.OnceFunc(func() { <-time.After(8 * time.Second) })
	for n, tt := range []struct {
		drive   nvmesim.Config
		timeout string
		code    int
		says    []string
	}{
		{nvmesim.Config{SanitizeBlock: true, Steps: 3}, "1m", 0, []string{`"method":"sanitize-block"`, "sanitize-block 33 %"}},
		{nvmesim.Config{SanitizeBlock: true, Fail: true}, "1m", 1, []string{"it failed twice"}},
		{nvmesim.Config{Format: true, Manage: true, Namespaces: 2}, "1m", 0, []string{`"method":"format-user"`, `"nsid":2`}},
		{nvmesim.Config{Format: true, Interrupt: func(command string) error {
			if command == "before admin 0x80" {
				slow()
			}
			return nil
		}}, "4s", 1, []string{`"result":"error"`}},
	} {
		tt.drive.Serial = fmt.Sprintf("sim%d", n)
		d := nvmesim.New(tt.drive)
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		target := &tcp.Target{Drive: d, Name: "nqn.2027-01.org.go-cyborg:" + tt.drive.Serial}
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
		until(t, 20*time.Second, tt.drive.Serial, func() bool {
			for i := range 9 { // the kernel gives the names
				text, _, err := m.ask(http.MethodGet, "/file", url.Values{"path": {fmt.Sprintf("/sys/block/nvme%dn1/device/serial", i)}}, "")
				if err == nil && strings.TrimSpace(text) == tt.drive.Serial {
					control = fmt.Sprintf("/dev/nvme%d", i)
				}
			}
			return control != ""
		})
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
		if code != tt.code || slices.ContainsFunc(tt.says, func(word string) bool { return !strings.Contains(text, word) }) {
			t.Errorf("exit code %d, want %d and %q: %s", code, tt.code, tt.says, text)
		}
		if tt.code == 0 && d.Holds([]byte(secret)) {
			t.Error("the data is still there")
		}
	}
}

// virtualDrive has a virtual function of a drive whose namespace belongs to others, too: they would lose their data.
func virtualDrive(t *testing.T, m *machine) {
	const function = "0000:82:00.1"
	m.virtual(virtualCard, 1)
	control := ""
	for i := range 9 {
		text, _, err := m.ask(http.MethodGet, "/file", url.Values{"path": {fmt.Sprintf("/sys/class/nvme/nvme%d/serial", i)}}, "")
		if err == nil && strings.TrimSpace(text) == "pf0" {
			control = fmt.Sprintf("/dev/nvme%d", i)
		}
	}
	if text, code := m.run("/bin/drives", "online", control, "1"); code != 0 {
		t.Fatal(text)
	}
	m.bind(function, "nvme")
	text, code := m.run("/bin/nvmectl", "erase", function, "--serial", "pf0")
	if code != 1 || !strings.Contains(text, "belongs to other controllers") {
		t.Errorf("exit code %d: %s", code, text)
	}
}
