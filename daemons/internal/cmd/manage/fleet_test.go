package manage_test

import (
	"bytes"
	"os"
	"testing"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/internal/store"
)

func TestFleetCommandsShowDevicesAndRejectBadArguments(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	for _, command := range []string{"host list", "device list", "capacity"} {
		f.run(command+" --json", 0, "[]")
	}
	f.report(2)
	drive := f.insertFailedDrive().UUID
	f.run("host list --problems", 0, "erase_failed")
	f.run("host list --json", 0, `"device_count": 3`)
	f.run("host show cn1", 0, "`cyborg-manage nvme retry "+drive+"`")
	f.run("host show cn1", 0, "transport_url is missing")
	f.run("host show cn1 --json", 0, `"reserved": 0`)
	f.run("device list --unschedulable -o wide", 0, drive)
	f.run("device list --host cn1 --type fpga --address 25:00.1", 0, "\ncn1   0000:25:00.1  m      free   1/1")
	f.run("device list --project other --json", 0, "[]")
	f.run("capacity --by host,model --class FPGA", 0, "cn1   m      FPGA   2      2     0     0")
	f.run("host show cn2", 1, `unknown host "cn2"`)
	f.run("capacity --host cn2", 1, `unknown host "cn2"`)
	f.run("capacity --by rack", 2, "model, class or host")
	f.run("device list --state idle", 2, "free or partial")
	f.run("profile explain one", 1, `unknown device profile "one"`)
}

func TestFleetCommandsAnswerWhenPlacementFails(t *testing.T) {
	t.Parallel()
	f := newHostFixture(t)
	f.report(2)
	_, err := f.store.CreateProfile(t.Context(), store.Profile{Name: "one", Groups: []arq.Group{{{Key: "resources:FPGA", Value: "1"}}}})
	f.ok(err)
	f.run("profile explain one --group-policy isolate", 0, "compute service enabled  2          1")
	text, err := os.ReadFile(f.config)
	f.ok(err)
	f.ok(os.WriteFile(f.config, bytes.Replace(text, []byte("override = http:"), []byte("override = https:"), 1), 0o600)) // the server has no TLS
	f.run("profile explain one", 0, "1 host has")
	f.run("profile explain one --json", 0, `"source": "Placement"`)
	f.run("host show cn1", 0, "warning: missing reservations and allocations")
}
