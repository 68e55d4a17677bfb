package manage_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/pool"
)

// cleanRecord returns the nth erase record of a drive whose last owner was instance i1.
func cleanRecord(n int) pool.Record {
	return pool.Record{Attempt: fmt.Sprint("attempt-", n), Device: "d", Host: "cn1", Owner: pool.Owner{Instance: "i1", ARQ: "q1"}, Record: nvme.Record{
		Version: 1, Serial: "S1", Result: nvme.ResultClean, Finished: time.Unix(int64(n), 0).UTC(),
		Namespaces:   []nvme.Layout{{ID: 1, Metadata: 8, MetadataMode: nvme.MetadataSeparate}},
		Verification: nvme.Verified{Mode: "sample", Patterns: 64, Samples: 9, BytesRead: 4096, BytesTotal: 8192},
	}}
}

func seal(t *testing.T, r pool.Record, previous string) string {
	t.Helper()
	line, err := r.Seal([]byte(previous))
	if err != nil {
		t.Fatal(err)
	}
	return string(line)
}

func TestChainSurvivesARollbackOfTheAgent(t *testing.T) {
	t.Parallel()
	// An agent of release ca6cf3a drops unknown fields from the previous record before hashing that record.
	old := cleanRecord(1)
	old.Owner, old.Namespaces[0].MetadataMode, old.Verification = pool.Owner{}, "", nvme.Verified{Mode: "sample", Patterns: 64}
	old.Previous, _ = old.Hash()
	legacy, err := json.Marshal(old)
	if err != nil {
		t.Fatal(err)
	}
	run := toolWithRecords(t, seal(t, cleanRecord(1), ""), string(legacy), seal(t, cleanRecord(3), string(legacy)))
	if code, out := run("nvme certificate --instance i1"); code != 0 || !strings.Contains(out, "intact (records: 3, chains: 1)") {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}

func TestCertificateUsesTheDecisiveRecord(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change        func(first, second *pool.Record)
		args, attempt string
		isValid       bool
	}{
		"nothing was read back": {
			func(_, r *pool.Record) { r.Verification = nvme.Verified{Mode: "sample"} }, "--serial S1", "attempt-2", false,
		},
		"failure after the clock was set back": {
			func(_, r *pool.Record) { r.Result, r.Finished = nvme.ResultError, time.Unix(0, 0) }, "--serial S1", "attempt-2", false,
		},
		"failure after the drive was registered again": {
			func(_, r *pool.Record) { r.Result, r.Device = nvme.ResultError, "d2" }, "--serial S1", "attempt-2", false,
		},
		"failure after a second use by the instance": {
			func(_, r *pool.Record) { r.Result = nvme.ResultError }, "--instance i1", "attempt-2", false,
		},
		"failed repeat, by instance": {
			func(_, r *pool.Record) { r.Result, r.IsRepeat = nvme.ResultError, true }, "--instance i1", "attempt-1", true,
		},
		"failed repeat, by drive": {
			func(_, r *pool.Record) { r.Result, r.IsRepeat = nvme.ResultError, true }, "--serial S1", "attempt-2", false,
		},
		"repeat on a drive that was forced available": {
			func(first, r *pool.Record) { first.Result, r.IsRepeat = nvme.ResultError, true }, "--instance i1", "attempt-2", true,
		},
	} {
		first, second := cleanRecord(1), cleanRecord(2)
		c.change(&first, &second)
		line := seal(t, first, "")
		code, out := toolWithRecords(t, line, seal(t, second, line))("nvme certificate " + c.args)
		if (code == 0) != c.isValid || strings.Contains(out, "Certificate of") != c.isValid || !strings.Contains(out, c.attempt) {
			t.Errorf("%s: exit code %d, want %s with validity %t:\n%s", name, code, c.attempt, c.isValid, out)
		}
	}
}

func TestCertificateReportsAnUnerasedDriveOfAForgottenHost(t *testing.T) {
	t.Parallel()
	admission := cleanRecord(0)
	admission.Device, admission.Serial, admission.Host, admission.Owner = "lost-drive", "S2", "cn2", pool.Owner{}
	run := toolWithRows(t, `INSERT INTO go_cyborg_assignments (created_at, instance_uuid, project_id, arq_uuid, hostname, device_uuid,
		handle_uuid, provider_uuid, profile_id, group_id, bitstream_id, set_size, erases) VALUES
		('2026-01-01', 'i1', 'p', 'q2', 'cn2', 'lost-drive', '', '', 1, 0, '', 2, 0),
		('2026-01-01', 'i1', 'p', 'q3', 'cn2', 'lost-gpu', '', '', 1, 1, '', 2, 0),
		('2026-01-02', 'i1', 'p', 'q1', 'cn1', 'd', '', '', 1, 0, '', 1, 1)`, seal(t, admission, ""), seal(t, cleanRecord(1), ""))
	if code, out := run("nvme certificate --instance i1"); code != 1 || !strings.Contains(out, "lost-drive") || strings.Count(out, "has no erase record") != 1 {
		t.Errorf("exit code %d:\n%s", code, out)
	}
}
