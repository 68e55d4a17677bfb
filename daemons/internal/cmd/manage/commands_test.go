package manage_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/reconcile"
)

// writeEmptyReport returns the path of a report without devices.
func (f *hostFixture) writeEmptyReport() string {
	path := filepath.Join(f.TempDir(), "report.json")
	f.ok(os.WriteFile(path, []byte("[]"), 0o600))
	return path
}

// insertFailedDrive stores an NVMe drive whose erase failed and returns it.
func (f *hostFixture) insertFailedDrive() reconcile.Device {
	const address = `{"domain": "0000", "bus": "0a", "device": "00", "function": "0"}`
	devices, err := f.store.Insert(f.Context(), "cn1", []reconcile.Device{{
		Type: arq.DeviceTypeNVMe, State: reconcile.StateError, ControlPath: reconcile.ControlPath{Type: "PCI", Info: address},
		Deployables: []reconcile.Deployable{{Name: "cn1_drive", NumAccelerators: 1, Handles: []reconcile.Handle{{Type: arq.HandlePCI, Info: address}}}},
	}})
	f.ok(err)
	return devices[0]
}

func TestHostCommandsRejectUnknownHost(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	f.report(1)
	for _, command := range []string{"plan cn2", "plan cn2 --report " + f.writeEmptyReport(), "forget cn2", "forget cn2 --orphans"} {
		f.run("host "+command, 1, `unknown host "cn2"`)
	}
}

func TestHostPlanPreviewsAndHostForgetRemovesDevices(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	f.report(2)
	plan := "host plan cn1 --json --report " + f.writeEmptyReport()
	f.run(plan, 0, `"verdict": "remove"`)
	f.run("host forget cn1", 0, "removed 2 devices")
	f.run(plan, 0, `"devices": []`) // the host is still known, because Nova's root provider remains
}

func TestRetriedEraseAppearsAsOperationAndCanBeReleased(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	drive := f.insertFailedDrive()
	handle := drive.Deployables[0].Handles[0].UUID
	f.run("nvme list", 0, drive.UUID+"  error")
	f.run("nvme retry "+drive.UUID, 0, "scheduled for another erase")
	f.run("nvme list --json", 0, `"state": "pending_cleaning"`)
	f.ok(f.store.BeginCleanup(t.Context(), drive.UUID, "attempt"))
	f.run("operation list", 0, handle)
	f.run("operation release "+handle, 1, "--force")
	f.run("operation release --force "+handle, 0, "the drive stays reserved")
	f.run("operation list -o json", 0, "[]")
}

func TestForceAvailableAppearsInAuditLog(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	text, err := os.ReadFile(f.config)
	f.ok(err)
	f.ok(os.WriteFile(f.config, fmt.Appendf(text, "[DEFAULT]\nstate_path = %s\n", t.TempDir()), 0o600))
	drive := f.insertFailedDrive().UUID
	f.run("nvme force-available "+drive, 1, "needs --force")
	f.run("audit-log --json", 0, "[]")
	f.run("nvme force-available --force "+drive, 0, "unverified")
	f.run("nvme list -o json", 0, `"state": "available"`)
	f.run("audit-log", 0, "nvme force-available  "+drive)
}
