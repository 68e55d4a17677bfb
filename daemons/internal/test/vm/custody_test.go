package vm_test

import (
	"database/sql"
	"encoding/json"
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cmd/agent/explain"
)

// folder is where the agent keeps what it knows of the drive.
const folder = "/tmp/nvme/plain0@" + drive + "/"

// fill writes to the drive what a tenant would.
func (m *machine) fill() {
	m.t.Helper()
	m.move(drive, "nvme")
	until(m.t, 20*time.Second, block, func() bool { return strings.Contains(m.read("/proc/partitions"), filepath.Base(block)) })
	m.write(block, secret)
}

// filled reports whether that is on the drive.
func (m *machine) filled() bool {
	m.t.Helper()
	return strings.Contains(m.content(), secret)
}

// state is how the drive is stored, "" for one that is not. All but an available one have their attach handle in use.
func (c *cloud) state() (state string) {
	c.t.Helper()
	var used bool
	err := c.database.QueryRowContext(c.t.Context(), "SELECT v.device_state, h.in_use FROM devices v JOIN deployables d ON d.device_id = v.id"+
		" JOIN attach_handles h ON h.deployable_id = d.id WHERE d.name = ?", host+"_"+drive).Scan(&state, &used)
	if errors.Is(err, sql.ErrNoRows) {
		return ""
	}
	if err != nil {
		c.t.Fatal(err)
	}
	if used == (state == "available") {
		c.t.Errorf("the drive is %s, and its attach handle in use: %t", state, used)
	}
	return state
}

// offered waits until the next guest can have the drive, and nothing is on it then.
func offered(t *testing.T, m *machine, outside *cloud) {
	t.Helper()
	until(t, time.Minute, "the drive", func() bool { return outside.state() == "available" && outside.provider(drive) != "" })
	if m.filled() {
		t.Error("the drive is offered with the data of a tenant")
	}
	if records := m.read(folder + "records.jsonl"); strings.Contains(records, `"patterns":0`) {
		t.Errorf("nobody looked whether the drive was erased: %s", records)
	}
}

// adopted has the agent find a drive with data, which it takes after an operator's word alone.
func adopted(t *testing.T, m *machine, outside *cloud) {
	m.fill()
	m.drivers("pci_driver,nvme_driver", "[pci]\n"+variant+"[nvme]\ndevice_spec = {\"address\": \""+drive+"\"}\n")
	m.start()
	m.says("run cyborg-agent nvme adopt " + drive + " --serial plain0")
	if state := outside.state(); state != "" || !m.filled() {
		t.Errorf("a drive that was never seen is stored as %q, with its data: %t", state, m.filled())
	}
	if text, code := m.agent("nvme", "adopt", drive, "--serial", "another"); code != 1 || !strings.Contains(text, `"plain0", not "another"`) {
		t.Errorf("another drive's serial number: exit code %d: %s", code, text)
	}
	if text, code := m.agent("nvme", "adopt", drive, "--serial", "plain0"); code != 0 {
		t.Errorf("exit code %d: %s", code, text)
	}
	m.end()
	m.start() // looks at once
	offered(t, m, outside)
}

// outlive gives the drive to a guest and deletes its request while the guest still runs. The agent has ended, and then the
// guest, when it returns.
func outlive(t *testing.T, m *machine, outside *cloud) {
	t.Helper()
	request, _ := outside.bind(drive, "CUSTOM_NVME")
	m.fill()
	m.move(drive, "vfio-pci")
	m.hold("/dev/vfio/" + m.group(drive))
	if f := m.explained(drive); f.Verdict != explain.Held || len(f.Holders) != 1 {
		t.Errorf("a drive with a guest is explained as %s, %s, with %d holders", f.Verdict, f.Reason, len(f.Holders))
	}
	outside.delete(request)
	m.says("a guest has " + drive)
	if state := outside.state(); state != "pending_cleaning" || !m.filled() {
		t.Errorf("the drive is %s, with its data: %t", state, m.filled())
	}
	m.end()
	m.release()
}

// givenBack waits until the driver has the drive again which had it before the erase, and keeps it: an agent that has just
// started borrows such a drive for a moment, to find out which one it is.
func givenBack(t *testing.T, m *machine) {
	t.Helper()
	seen := 0
	until(t, 30*time.Second, "vfio-pci to have the drive again", func() bool {
		if seen++; !strings.Contains(m.read(device(drive, "uevent")), "DRIVER=vfio-pci") {
			seen = 0
		}
		return seen == 20
	})
}

// guestStays has a drive erased as soon as its guest is gone, and given back to the driver that had it.
func guestStays(t *testing.T, m *machine, outside *cloud) {
	outlive(t, m, outside)
	m.start()
	offered(t, m, outside)
	givenBack(t, m)
}

// killed ends an agent without notice in the middle of an erase, which the next one brings to its end.
func killed(t *testing.T, m *machine, outside *cloud) {
	outlive(t, m, outside)
	m.start()
	m.kill(folder+"erase.json", `"method":`)
	if state := outside.state(); state != "cleaning" {
		t.Errorf("the drive is %s after the agent was killed", state)
	}
	var kept struct{ Attempt struct{ Attempt string } }
	if err := json.Unmarshal([]byte(m.read(folder+"drive.json")), &kept); err != nil || kept.Attempt.Attempt == "" {
		t.Fatalf("the killed agent has left no attempt: %v", err)
	}
	m.start()
	offered(t, m, outside)
	givenBack(t, m)
	if records := m.read(folder + "records.jsonl"); !strings.Contains(records, kept.Attempt.Attempt) {
		t.Errorf("another attempt than %s has erased the drive: %s", kept.Attempt.Attempt, records)
	}
	m.end()
}
