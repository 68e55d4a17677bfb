package nvme_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/nvmesim"
)

// clock is a fake clock that advances instantly on Sleep.
type clock struct{ now time.Time }

func (c *clock) Now() time.Time { return c.now }

func (c *clock) Sleep(ctx context.Context, d time.Duration) error {
	c.now = c.now.Add(d)
	return ctx.Err()
}

// host is a Host with a fixed list of users.
type host []string

func (h host) Users(context.Context, string) ([]string, error) { return h, nil }
func (host) Driver(context.Context, string) (string, error)    { return "nvme", nil }
func (host) Bind(context.Context, string, string) error        { return nil }

// journal is an in-memory replacement for the journal file.
type journal struct{ a nvme.Attempt }

func (j *journal) Load() (nvme.Attempt, error) { return j.a, nil }
func (j *journal) Save(a nvme.Attempt) error   { j.a = a; return nil }
func (j *journal) Clear() error                { j.a = nvme.Attempt{}; return nil }

var secret = []byte("what a tenant wrote")

const serial = "S1"

// erase erases a drive on which a tenant wrote to namespace 1.
func erase(t *testing.T, d *nvmesim.Drive, change func(*nvme.Options)) (nvme.Record, error) {
	t.Helper()

	if err := d.Write(1, secret, 8192); err != nil {
		t.Fatal(err)
	}

	o := nvme.Options{Serial: serial, Clock: &clock{time.Unix(1e9, 0)}}
	if change != nil {
		change(&o)
	}

	return nvme.Erase(t.Context(), d, host{}, o)
}

// destructiveOpcodes lists the commands that erase or change namespaces.
func destructiveOpcodes(d *nvmesim.Drive) (out []uint8) {
	for _, c := range d.Sent() {
		if !slices.Contains([]uint8{nvme.OpIdentify, nvme.OpGetLog, nvme.OpGetFeatures}, c.Opcode) {
			out = append(out, c.Opcode)
		}
	}
	return out
}

// TestErase checks that each method removes the data and is named in the record.
func TestErase(t *testing.T) {
	t.Parallel()

	for name, tt := range map[string]struct {
		drive  nvmesim.Config
		policy nvme.Policy
		before func(*nvmesim.Drive)
		want   nvme.Method
		notes  string
	}{
		"crypto":                     {drive: nvmesim.Config{SanitizeCrypto: true, SanitizeBlock: true, Steps: 5}, want: nvme.MethodSanitizeCrypto},
		"block by policy":            {drive: nvmesim.Config{SanitizeCrypto: true, SanitizeBlock: true}, policy: nvme.Policy{Strategy: nvme.StrategyBlock}, want: nvme.MethodSanitizeBlock},
		"format":                     {drive: nvmesim.Config{Format: true, FormatCrypto: true, Namespaces: 3}, want: nvme.MethodFormatCrypto},
		"format reaches all at once": {drive: nvmesim.Config{Format: true, FormatAll: true, Namespaces: 3}, want: nvme.MethodFormatUser},
		"zeroes":                     {drive: nvmesim.Config{}, want: nvme.MethodZero},
		"busy at first":              {drive: nvmesim.Config{Format: true, Busy: 3}, want: nvme.MethodFormatUser},
		"a format that is cut off":   {drive: nvmesim.Config{Format: true, Cut: 2}, want: nvme.MethodFormatUser, notes: "cut off"},
		"siblings in use":            {drive: nvmesim.Config{SanitizeCrypto: true, Format: true, Siblings: []uint16{7}}, want: nvme.MethodFormatUser},
		"a detached namespace":       {drive: nvmesim.Config{Format: true, Manage: true, Namespaces: 2}, before: func(d *nvmesim.Drive) { d.Detach(1) }, want: nvme.MethodFormatUser},
		"all detached":               {drive: nvmesim.Config{Format: true, Manage: true}, before: func(d *nvmesim.Drive) { d.Detach(1) }, want: nvme.MethodFormatUser},
		"a reservation":              {drive: nvmesim.Config{Format: true, Reserved: true}, want: nvme.MethodFormatUser, notes: "reservations"},
		"a hidden namespace":         {drive: nvmesim.Config{Format: true, Namespaces: 2, Hidden: []uint32{1}}, want: nvme.MethodFormatUser},
		"free capacity":              {drive: nvmesim.Config{Format: true, Manage: true, Namespaces: 2}, before: func(d *nvmesim.Drive) { d.Delete(1) }, want: nvme.MethodFormatUser},
		"free capacity, sanitized":   {drive: nvmesim.Config{SanitizeBlock: true, Manage: true, Namespaces: 2}, before: func(d *nvmesim.Drive) { d.Delete(1) }, want: nvme.MethodSanitizeBlock},
		"one sanitize is refused":    {drive: nvmesim.Config{SanitizeCrypto: true, Format: true, FormatCrypto: true, Reject: map[uint8]nvme.Status{nvme.OpSanitize: 0x4002}}, want: nvme.MethodFormatCrypto},
		"zeroes by policy":           {drive: nvmesim.Config{Format: true}, policy: nvme.Policy{Action: nvme.ActionZero}, want: nvme.MethodZero},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			tt.drive.Serial = serial
			d := nvmesim.New(tt.drive)
			if err := d.Write(1, secret, 0); err != nil {
				t.Fatal(err)
			}

			if tt.before != nil {
				tt.before(d)
			}

			r, err := nvme.Erase(t.Context(), d, host{}, nvme.Options{Serial: serial, Policy: tt.policy, Clock: &clock{}})
			if err != nil {
				t.Fatalf("Erase: %v", err)
			}

			if r.Method != tt.want {
				t.Errorf("method = %q, want %q", r.Method, tt.want)
			}
			if r.Result != nvme.ResultClean {
				t.Errorf("result = %q, want %q", r.Result, nvme.ResultClean)
			}
			if r.Assurance != tt.want.Assurance() {
				t.Errorf("assurance = %q, want %q", r.Assurance, tt.want.Assurance())
			}

			if d.Holds(secret) {
				t.Error("the tenant's data is still there")
			}
			if !strings.Contains(strings.Join(r.Notes, "\n"), tt.notes) {
				t.Errorf("notes %q", r.Notes)
			}
			if r.Verification.Patterns == 0 {
				t.Errorf("nothing was verified: %+v", r.Verification)
			}
		})
	}
}

// A namespace that cannot be zeroed must fail the erase.
func TestHiddenNamespaceWithoutFormat(t *testing.T) {
	t.Parallel()
	d := nvmesim.New(nvmesim.Config{Serial: serial, Namespaces: 2, Hidden: []uint32{1}})
	if _, err := erase(t, d, nil); err == nil || !strings.Contains(err.Error(), "namespace 1 could not be written") {
		t.Errorf("erase error = %v, want it to say that namespace 1 could not be written", err)
	}
}

// An erase is refused if the serial number differs, the drive is in use, or the drive cannot satisfy the policy.
func TestNothingIsSentToADriveThatMustNotBeErased(t *testing.T) {
	t.Parallel()

	able := nvmesim.Config{Serial: serial, SanitizeBlock: true, Format: true}
	for name, tt := range map[string]struct {
		drive  nvmesim.Config
		host   nvme.Host
		serial string
		policy nvme.Policy
		says   string
	}{
		"another drive":     {able, host{}, "S2", nvme.Policy{}, `the serial number "S1", not "S2"`},
		"mounted":           {able, host{"/dev/nvme0n1p1 is mounted on /srv"}, serial, nvme.Policy{}, "is mounted on /srv"},
		"no crypto erase":   {able, host{}, serial, nvme.Policy{Strategy: nvme.StrategyCrypto}, "the drive has no such sanitize"},
		"no serial number":  {able, host{}, "", nvme.Policy{}, "needs the serial number"},
		"no host":           {able, nil, serial, nvme.Policy{}, "a Host that reports its users"},
		"invalid policy":    {able, host{}, serial, nvme.Policy{Action: nvme.ActionZero, Strategy: nvme.StrategyCrypto}, "has no meaning"},
		"known not to work": {nvmesim.Config{Serial: serial, Model: "INTEL SSDPEKNW512G8", SanitizeBlock: true}, host{}, serial, nvme.Policy{Action: nvme.ActionSanitize}, "stalls for days"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			d := nvmesim.New(tt.drive)
			if err := d.Write(1, secret, 0); err != nil {
				t.Fatal(err)
			}

			_, err := nvme.Erase(t.Context(), d, tt.host, nvme.Options{Serial: tt.serial, Policy: tt.policy, Clock: &clock{}})
			if err == nil || !strings.Contains(err.Error(), tt.says) {
				t.Errorf("%v does not say %q", err, tt.says)
			}
			if sent := destructiveOpcodes(d); len(sent) > 0 || !d.Holds(secret) {
				t.Errorf("sent %x", sent)
			}
		})
	}
}

// If a drive rejects the commands it advertises, no weaker method is tried, and the error says how to fix the drive.
func TestFrozenDriveIsReportedAsBlocked(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]nvmesim.Config{
		"format alone":     {Format: true},
		"format and crypt": {Format: true, FormatCrypto: true},
		"everything":       {Format: true, FormatCrypto: true, SanitizeCrypto: true, SanitizeBlock: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()

			c.Serial, c.Reject = serial, map[uint8]nvme.Status{nvme.OpFormat: 0x4001, nvme.OpSanitize: 0x4001}
			d := nvmesim.New(c)
			r, err := erase(t, d, nil)
			blocked, ok := errors.AsType[*nvme.BlockedError](err)
			if !ok {
				t.Fatalf("erase error = %v, want a BlockedError", err)
			}
			if !strings.Contains(err.Error(), "off and on again") {
				t.Errorf("erase error = %v, want the advice to switch off and on again", err)
			}
			if r.Result != nvme.ResultError {
				t.Errorf("result = %q, want %q", r.Result, nvme.ResultError)
			}

			counts := map[nvme.Method]int{}
			for _, rejected := range blocked.Rejected {
				counts[rejected.Method]++
			}

			if sent := destructiveOpcodes(d); len(sent) != len(counts) {
				t.Errorf("each method is tried once: %x sent, %v", sent, counts)
			}
		})
	}
}

// Verification must catch an erase command that succeeds without erasing.
func TestIneffectiveEraseFailsVerification(t *testing.T) {
	t.Parallel()

	for name, c := range map[string]nvmesim.Config{"sanitize": {SanitizeBlock: true}, "format": {Format: true}, "zeroes": {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.Serial, c.Keep = serial, true
			r, err := erase(t, nvmesim.New(c), nil)
			if _, ok := errors.AsType[*nvme.VerifyError](err); !ok || r.Result != nvme.ResultError {
				t.Errorf("Erase() = %+v, %v; want result %q and a VerifyError", r, err, nvme.ResultError)
			}
		})
	}
}

// A sanitize that stalls across a restart times out without a second Sanitize command.
func TestStalledSanitizeTimesOut(t *testing.T) {
	t.Parallel()

	d := nvmesim.New(nvmesim.Config{Serial: serial, SanitizeBlock: true, Steps: 100, Stall: true})
	j, stalled := &journal{}, false
	for range 2 {
		_, err := eraseWithJournal(t, d, j, func(p nvme.Progress) { stalled = stalled || p.Stalled })
		if _, ok := errors.AsType[*nvme.TimeoutError](err); !ok {
			t.Fatalf("erase error = %v, want a TimeoutError", err)
		}
	}

	if !stalled {
		t.Error("the stall was not reported")
	}
	if sent := destructiveOpcodes(d); !slices.Equal(sent, []uint8{nvme.OpSanitize}) {
		t.Errorf("sent %x", sent)
	}
}

func eraseWithJournal(t *testing.T, d *nvmesim.Drive, j nvme.Journal, progress func(nvme.Progress)) (nvme.Record, error) {
	return nvme.Erase(t.Context(), d, host{}, nvme.Options{Serial: serial, Journal: j, Progress: progress, Clock: &clock{}})
}

// A failed sanitize is repeated once before the erase fails.
func TestFailedSanitize(t *testing.T) {
	t.Parallel()

	d := nvmesim.New(nvmesim.Config{Serial: serial, SanitizeBlock: true, Fail: true})
	_, err := erase(t, d, nil)
	if failed, ok := errors.AsType[*nvme.EraseError](err); !ok || !strings.Contains(failed.Error(), "failed twice") {
		t.Errorf("erase error = %v, want an EraseError saying that it failed twice", err)
	}
	if sent := destructiveOpcodes(d); len(sent) != 2 {
		t.Errorf("sent %x", sent)
	}
}

// An interrupted format is repeated after a restart, regardless of how far it had progressed.
func TestPowerLossDuringFormat(t *testing.T) {
	t.Parallel()

	crash := ""
	c := nvmesim.Config{
		Serial:     serial,
		Format:     true,
		Namespaces: 2,
		Interrupt: func(command string) error {
			if command == crash {
				return context.Canceled
			}
			return nil
		},
	}

	d, j := nvmesim.New(c), &journal{}
	crash = "after admin 0x80"
	if _, err := erase(t, d, func(o *nvme.Options) { o.Journal = j }); !errors.Is(err, context.Canceled) {
		t.Fatalf("interrupted erase: error = %v, want context.Canceled", err)
	}

	crash = ""
	if err := d.Write(1, secret, 4096); err != nil { // a write between the two processes
		t.Fatal(err)
	}

	r, err := eraseWithJournal(t, d, j, nil)
	if err != nil {
		t.Fatalf("second erase: %v", err)
	}

	if d.Holds(secret) {
		t.Error("the tenant's data is still there")
	}
	if r.Adopted {
		t.Error("the interrupted format was adopted, want it repeated")
	}
	if j.a.Serial != "" {
		t.Errorf("journal = %+v, want it cleared", j.a)
	}
}

// leftSanitizing is a drive whose first erase is cancelled while the drive still sanitizes.
func leftSanitizing() *nvmesim.Drive {
	reads := 0
	return nvmesim.New(nvmesim.Config{
		Serial:         serial,
		SanitizeCrypto: true,
		Steps:          10,
		Interrupt: func(command string) error {
			if command == "after admin 0x02" {
				if reads++; reads == 5 {
					return context.Canceled
				}
			}
			return nil
		},
	})
}

// A new process waits for the sanitize that its predecessor started.
func TestRunningSanitizeIsAdopted(t *testing.T) {
	t.Parallel()

	d, j := leftSanitizing(), &journal{}
	if _, err := erase(t, d, func(o *nvme.Options) { o.Journal = j }); !errors.Is(err, context.Canceled) {
		t.Fatalf("interrupted erase: error = %v, want context.Canceled", err)
	}

	r, err := eraseWithJournal(t, d, j, nil)
	if err != nil {
		t.Fatalf("second erase: %v", err)
	}

	if !r.Adopted {
		t.Errorf("the running sanitize was not adopted: %+v", r)
	}
	if d.Holds(secret) {
		t.Error("the tenant's data is still there")
	}
	if r.Verification.Patterns == 0 {
		t.Errorf("verification = %+v, want at least one pattern", r.Verification)
	}
	if sent := destructiveOpcodes(d); !slices.Equal(sent, []uint8{nvme.OpSanitize}) {
		t.Errorf("sent %x", sent)
	}
}

// A record's hash depends on its own content and on the previous record.
func TestRecordsAreAChain(t *testing.T) {
	t.Parallel()

	first, err := erase(t, nvmesim.New(nvmesim.Config{Serial: serial, Format: true}), nil)
	if err != nil {
		t.Fatal(err)
	}

	hash, err := first.Hash()
	if err != nil {
		t.Fatal(err)
	}

	second, err := erase(t, nvmesim.New(nvmesim.Config{Serial: serial, Format: true}), func(o *nvme.Options) { o.Previous = hash })
	if err != nil {
		t.Fatal(err)
	}
	if other, _ := second.Hash(); second.Previous != hash || other == hash {
		t.Errorf("%s, then %s after %s", hash, other, second.Previous)
	}
}

// latin1Journal fails with a message that is not UTF-8.
type latin1Journal struct{ journal }

func (*latin1Journal) Clear() error { return errors.New("remove caf\xe9") }

// Go 1.26 and 1.27 encode an invalid byte differently, which would change the record's hash.
func TestRecordedReasonIsValidUTF8(t *testing.T) {
	t.Parallel()

	drive := nvmesim.New(nvmesim.Config{Serial: serial, Format: true})
	record, _ := erase(t, drive, func(o *nvme.Options) { o.Journal = &latin1Journal{} })

	if want := "clear the erase journal: remove caf\ufffd"; record.Reason != want {
		t.Errorf("the reason is %+q, want %+q", record.Reason, want)
	}
}

// drives returns a random drive with tenant data in its namespaces and unallocated capacity.
func drives(r *rand.Rand, interrupt func(string) error) *nvmesim.Drive {
	half := func() bool { return r.IntN(2) == 0 }
	c := nvmesim.Config{
		Serial:         serial,
		Namespaces:     1 + r.IntN(3),
		NamespaceSize:  64 << 10,
		SanitizeCrypto: half(),
		SanitizeBlock:  half(),
		Format:         half(),
		FormatCrypto:   half(),
		FormatAll:      half(),
		Manage:         half(),
		Steps:          1 + r.IntN(6),
		Busy:           r.IntN(3),
		Cut:            r.IntN(4),
		Keep:           r.IntN(10) == 0,
		Fail:           r.IntN(12) == 0,
		Stall:          r.IntN(12) == 0,
		Interrupt:      interrupt,
		BlockSize:      pick(r, 512, 4096),
		Metadata:       pick(r, 0, 0, 8),
		Extended:       half(),
		NoPassthrough:  half(),
		Zoned:          r.IntN(12) == 0,
		BusyEvery:      pick(r, 0, 0, 11),
		ErasedStatus:   pick(r, 0, 0, 0, nvme.StatusUnwritten, nvme.StatusGuardCheck),
	}

	if r.IntN(4) == 0 {
		c.Siblings = []uint16{9}
	}
	if r.IntN(6) == 0 {
		c.Reject = map[uint8]nvme.Status{nvme.OpFormat: 0x4001}
	}

	d := nvmesim.New(c)
	for id := 1; id <= c.Namespaces; id++ {
		for range 1 + r.IntN(3) {
			_ = d.Write(uint32(id), secret, int64(r.IntN(64<<10-len(secret)))) // cannot fail: the offset is within the namespace
		}
	}

	if c.Manage && half() {
		d.Detach(uint32(1 + r.IntN(c.Namespaces)))
	}
	if c.Manage && c.Namespaces > 1 && half() {
		d.Delete(uint32(1 + r.IntN(c.Namespaces)))
	}

	return d
}

// play erases a random drive, crashing at random commands, until a run completes.
func play(ctx context.Context, seed uint64, change func(*nvme.Options) nvme.Host) (clean bool, d *nvmesim.Drive, err error) {
	r := rand.New(rand.NewPCG(seed, 1))
	crashes := r.IntN(4)
	next := r.IntN(400)

	d = drives(r, func(string) error {
		if next--; next == 0 && crashes > 0 {
			crashes--
			next = r.IntN(400)
			return context.Canceled
		}
		return nil
	})

	j := &journal{}
	for range 8 {
		o := nvme.Options{Serial: serial, Journal: j, Clock: &clock{}, Random: rand.NewChaCha8([32]byte{byte(seed)})}
		var h nvme.Host = host{}
		if change != nil {
			h = change(&o)
		}

		if _, err = nvme.Erase(ctx, d, h, o); !errors.Is(err, context.Canceled) {
			return err == nil, d, err
		}
	}

	return false, d, fmt.Errorf("no end after 8 runs: %w", err)
}

// TestCleanDrivesHoldNothing checks that a drive reported as clean holds no tenant data, for random drive faults and
// crash points.
func TestCleanDrivesHoldNothing(t *testing.T) {
	t.Parallel()

	runs := uint64(1000)
	if testing.Short() {
		runs = 100
	}

	clean := 0
	for seed := range runs {
		ok, d, err := play(t.Context(), seed, nil)
		if ok {
			clean++
		}
		if ok && d.Holds(secret) {
			t.Errorf("seed %d: clean, and the data is there", seed)
		}
		if err != nil && strings.Contains(err.Error(), "no end") {
			t.Errorf("seed %d: %v", seed, err)
		}
	}

	if clean < int(runs)/3 {
		t.Errorf("only %d of %d drives were erased", clean, runs)
	}
}

// The seeded runs must find a violation when verification is off; otherwise they prove nothing.
func TestWithoutVerification(t *testing.T) {
	t.Parallel()

	for seed := range uint64(1000) {
		ok, d, _ := play(t.Context(), seed, func(o *nvme.Options) nvme.Host { o.Verify = nvme.VerifyNone; return host{} })
		if ok && d.Holds(secret) {
			return
		}
	}

	t.Error("no run shows what verification is for")
}

// guests is a Host and Clock on which a guest may take the drive during any sleep.
type guests struct {
	clock
	r      *rand.Rand
	inside bool
	blind  bool // Users hides the guest
}

func (g *guests) Sleep(ctx context.Context, d time.Duration) error {
	g.inside = g.r.IntN(8) == 0
	return g.clock.Sleep(ctx, d)
}

func (g *guests) Users(context.Context, string) ([]string, error) {
	if g.inside && !g.blind {
		return []string{"a guest"}, nil
	}
	return nil, nil
}
func (*guests) Driver(context.Context, string) (string, error) { return "nvme", nil }
func (*guests) Bind(context.Context, string, string) error     { return nil }

// disturbed counts the destructive commands sent while a guest had the drive.
func disturbed(ctx context.Context, seeds uint64, blind bool) (n int) {
	for seed := range seeds {
		g := &guests{r: rand.New(rand.NewPCG(seed, 2)), blind: blind}
		d := drives(rand.New(rand.NewPCG(seed, 1)), func(command string) error {
			if g.inside && slices.Contains([]string{"before admin 0x80", "before admin 0x84", "before admin 0x0d", "before admin 0x15", "before write", "before zero"}, command) {
				n++
			}
			return nil
		})

		_, _ = nvme.Erase(ctx, d, g, nvme.Options{Serial: serial, Clock: g, Random: rand.NewChaCha8([32]byte{byte(seed)})}) // only the commands matter
	}

	return n
}

// No destructive command may reach a drive in use, even if the guest arrives during the erase.
func TestGuestsKeepTheirData(t *testing.T) {
	t.Parallel()

	if n := disturbed(t.Context(), 300, false); n > 0 {
		t.Errorf("%d commands reached a drive in use", n)
	}
	if disturbed(t.Context(), 300, true) == 0 {
		t.Error("the runs do not show what asking the host is for")
	}
}

// Without a journal, a running sanitize cannot be attributed to this erase.
func TestSanitizeIsRepeatedWithoutJournal(t *testing.T) {
	t.Parallel()

	d := leftSanitizing()
	if _, err := erase(t, d, nil); !errors.Is(err, context.Canceled) {
		t.Fatalf("interrupted erase: error = %v, want context.Canceled", err)
	}

	if r, err := eraseWithJournal(t, d, nil, nil); err != nil || r.Adopted || len(destructiveOpcodes(d)) != 2 {
		t.Errorf("%v; %+v; sent %x", err, r, destructiveOpcodes(d))
	}
}
