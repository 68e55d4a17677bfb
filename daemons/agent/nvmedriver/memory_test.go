package nvmedriver

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme"
)

// TestRecords: each record names the one before it. A file that somebody has changed has no last record, and half a line at its
// end costs nothing but itself.
func TestRecords(t *testing.T) {
	t.Parallel()
	m := memory{t.TempDir()}
	k := kept{Address: "0000:01:00.0", Drive: Drive{Serial: "S/1"}}
	add := func(minute int) {
		t.Helper()
		r := Erasure{Record: nvme.Record{
			Version: 1, Serial: k.Serial, Result: nvme.ResultClean, Previous: m.previous(k), Finished: time.Date(2027, 1, 1, 0, minute, 0, 0, time.UTC),
		}}
		if err := m.record(k, r); err != nil {
			t.Fatal(err)
		}
		if last := m.last(k.Drive); last == nil || !last.Finished.Equal(r.Finished) || !last.clean() {
			t.Fatalf("after minute %d: %+v", minute, last)
		}
	}
	if err := m.save(k); err != nil {
		t.Fatal(err)
	}
	add(1)
	add(2)
	path := filepath.Join(m.of(k.Serial, k.Address), fileRecords)
	change := func(f func([]byte) []byte) {
		t.Helper()
		text, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, f(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	change(func(text []byte) []byte { return append(text, `{"attempt": "half`...) })
	add(3)
	change(func(text []byte) []byte { return text[len(text)/3:] })
	add(4)
	change(func(text []byte) []byte {
		text[bytes.LastIndex(text, []byte(`sha256":"`))+9] ^= 1
		return text
	})
	if last := m.last(k.Drive); last != nil {
		t.Errorf("a changed record counts: %+v", last)
	}
	if m.last(Drive{Serial: "S"}) != nil || m.last(Drive{Serial: "S/1", Model: "another"}) != nil {
		t.Error("the records of another drive count")
	}
}

// TestDamagedMemory: what cannot be read is an error that names the file, and no drive that was never seen.
func TestDamagedMemory(t *testing.T) {
	t.Parallel()
	m := memory{t.TempDir()}
	k := kept{Address: "0000:01:00.0", Drive: Drive{Serial: "S1"}, Seen: seenZeroes, Attempt: &attempt{ID: "a", Device: "d"}}
	if err := m.save(k); err != nil {
		t.Fatal(err)
	}
	if got, err := m.load("S1", k.Address); err != nil || got.Seen != seenZeroes || got.Attempt == nil || got.Attempt.ID != "a" {
		t.Errorf("%+v, %v", got, err)
	}
	if err := os.WriteFile(filepath.Join(m.of("S1", k.Address), fileDrive), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := m.load("S1", k.Address); err == nil {
		t.Error("a damaged file says nothing")
	}
}

// TestFormat holds the names in a drive's file: a later release opens the folder that this one leaves.
func TestFormat(t *testing.T) {
	t.Parallel()
	const text = `{"address":"0000:01:00.0","serial":"S1","model":"M","firmware":"1.0","driver":"vfio-pci",` +
		`"baseline":{"firmware":"1.0","next":"2.0","namespaces":[{"nsid":1,"blocks":8,"block_size":512,"attached":true}]},` +
		`"seen":"an earlier erase is on record","waits":"w","refused":"r","policy":{"Action":"sanitize","Strategy":"crypto"},"timeout_ns":900000000000,` +
		`"since":"2027-01-01T00:00:00Z","clean":"2027-01-02T00:00:00Z","doubted":"2027-01-03T00:00:00Z","updated":"2.0","failed":true,"plugged":"b/1",` +
		`"attempt":{"attempt":"a","device":"d","began":"2027-01-04T00:00:00Z","result":"error","reason":"x"}}`
	var k kept
	if err := json.Unmarshal([]byte(text), &k); err != nil {
		t.Fatal(err)
	}
	if got, err := json.Marshal(k); err != nil || string(got) != text {
		t.Errorf("%v\nhave %s\nwant %s", err, got, text)
	}
}

// TestOverrule: the host's use of a drive takes back what an operator has said before it, and nothing that he says after it.
func TestOverrule(t *testing.T) {
	t.Parallel()
	m, seen := memory{t.TempDir()}, time.Now()
	for _, later := range []time.Duration{0, time.Minute} {
		if err := m.adopt("S1", "0000:01:00.0"); err != nil {
			t.Fatal(err)
		}
		if err := m.overrule("S1", "0000:01:00.0", seen.Add(later)); err != nil {
			t.Fatal(err)
		}
		if got := m.adopted("S1", "0000:01:00.0"); got != (later == 0) {
			t.Errorf("%s later it counts: %t", later, got)
		}
	}
}

func TestStoredSentencesNeverChange(t *testing.T) {
	t.Parallel()
	for got, want := range map[seen]string{
		seenZeroes: "all of it read as zeroes", seenRecord: "an earlier erase is on record", seenAdopted: "an operator adopted it",
		seenOption: "[nvme] adopt_nonempty is set", seenStored: "the conductor knew it",
	} {
		if string(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
