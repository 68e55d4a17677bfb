package pool_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/pool"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// mixedChain returns two legacy lines followed by two sealed ones.
func mixedChain(t testing.TB) (lines [][]byte) {
	t.Helper()

	r := pool.Record{Attempt: "a", Device: "d", Host: "h", Record: nvme.Record{Version: 1, Serial: "S1", Result: nvme.ResultClean}}
	for range 2 {
		line, err := json.Marshal(r)
		must(t, err)
		lines = append(lines, line)
		r.Previous, err = r.Hash()
		must(t, err)
	}

	r.Owner = pool.Owner{Instance: "i", Project: "p", ARQ: "q"}
	for range 2 {
		line, err := r.Seal(lines[len(lines)-1])
		must(t, err)
		lines = append(lines, line)
	}

	return lines
}

func TestChangingAnyByteBreaksTheChain(t *testing.T) {
	t.Parallel()

	lines := mixedChain(t)
	must(t, pool.VerifyChain(lines))

	for _, line := range lines[1:] { // the hash in the following line protects the last legacy line
		for i := range line {
			line[i] ^= 1
			if pool.VerifyChain(lines) == nil {
				t.Errorf("change of byte %d was not detected: %s", i, line)
			}
			line[i] ^= 1
		}
	}
}

func TestRemovingALineBreaksTheChain(t *testing.T) {
	t.Parallel()

	for i := range 3 {
		err := pool.VerifyChain(slices.Delete(mixedChain(t), i, i+1))
		if broken, ok := errors.AsType[*pool.ChainError](err); !ok || broken.Index != i {
			t.Errorf("without line %d: got %v", i, err)
		}
	}
}

func TestSealedLineDoesNotDependOnTheGoRelease(t *testing.T) {
	t.Parallel()

	// Release 9 computes this value with Go 1.26.
	const want = "cb573b163ca86e7491a4c5b153fdc2091f090ae8e3e73e4e0a6856f87faa1558"

	r := pool.Record{Record: nvme.Record{Version: 1, Reason: "<&>\"\\\b\x00\x7f é \u2028 \ufffd \U0001fae9"}}
	line, err := r.Seal(mixedChain(t)[3])
	must(t, err)

	if got := pool.HashLine(line); got != want {
		t.Errorf("the hash of %s is %s, want %s", line, got, want)
	}
}

func TestChainContinuesAfterEitherSpellingOfAnInvalidByte(t *testing.T) {
	t.Parallel()

	for release, spelling := range map[string]string{"Go 1.26": `\ufffd`, "Go 1.27": "\ufffd"} {
		fields := `"record_version":1,"reason":"` + spelling + `"}`
		hash := pool.HashLine([]byte("{" + fields))
		first := []byte(`{"line_sha256":"` + hash + `",` + fields)

		second, err := pool.Record{Record: nvme.Record{Version: 1, Reason: "\xff"}}.Seal(first)
		must(t, err)

		if err := pool.VerifyChain([][]byte{first, second}); err != nil {
			t.Errorf("the chain after a line of %s is invalid: %v", release, err)
		}
	}
}

func FuzzRecord(f *testing.F) {
	for _, line := range mixedChain(f) {
		f.Add(line)
	}

	f.Fuzz(func(t *testing.T, line []byte) {
		r, err := pool.ParseRecord(line)
		if err != nil {
			return
		}

		next, err := r.Seal(line)
		if err != nil { // a time that JSON can decode but not encode
			return
		}

		if err := pool.VerifyLink(line, next); err != nil || bytes.ContainsRune(next, '\n') {
			t.Errorf("sealed line %q: %v", next, err)
		}
	})
}
