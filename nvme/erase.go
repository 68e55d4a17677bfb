package nvme

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const defaultTimeout = 15 * time.Minute

// Erase erases the drive with serial number o.Serial and verifies the result. The drive is clean if the error is nil.
// The record describes the attempt in either case; it is the zero Record if the initial checks failed.
//
// No destructive command is sent to a different drive or while the host reports a user. The methods allowed by the
// policy are tried strongest first. If the drive rejects a method that it advertises, no weaker method is tried. A
// method that fails after starting is an error.
//
// With a Journal, another process can resume an interrupted erase: it waits for a running sanitize and restarts any
// other method.
func Erase(ctx context.Context, t Transport, h Host, o Options) (Record, error) {
	if err := o.Policy.Validate(); err != nil {
		return Record{}, err
	}
	if strings.TrimSpace(o.Serial) == "" || h == nil {
		return Record{}, errors.New("nvme.Erase needs the serial number of the drive, and a Host that knows who uses it")
	}
	if o.Timeout == 0 {
		o.Timeout = defaultTimeout
	}
	if o.Clock == nil {
		o.Clock = realClock{}
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	e := &eraser{t: t, h: h, o: o, page: make([]byte, PageSize), started: o.Clock.Now()}
	if err := e.inspect(ctx); err != nil {
		return Record{}, err
	}
	return e.close(e.run(ctx))
}

// eraser holds the state of one operation on a drive.
type eraser struct {
	t          Transport
	h          Host
	o          Options
	page       []byte // buffer for admin command data
	started    time.Time
	controller Controller
	spaces     []namespace
	unlisted   bool // the drive does not list its detached namespaces
	attempt    Attempt
	record     Record
}

// namespace is an allocated namespace.
type namespace struct {
	ID uint32
	Namespace
	Detached bool
	formats  map[uint32]uint8 // that it could have, without metadata, by block size
}

func (e *eraser) run(ctx context.Context) error {
	done, err := e.resume(ctx)
	if err != nil {
		return err
	}
	if err := e.survey(ctx); err != nil {
		return err
	}
	before := slices.DeleteFunc(slices.Clone(e.spaces), e.temporary)
	e.record.Namespaces = layout(before)
	if done {
		err := e.check(ctx)
		if isFatal(err) {
			return err
		}
		if done = err == nil; !done {
			e.note("the erase of an earlier process was done again: %v", err)
			e.record.Method, e.record.Adopted, e.record.Verification = "", false, Verified{}
		}
	}
	if !done {
		if err := e.erase(ctx); err != nil {
			return err
		}
		if err := e.check(ctx); err != nil {
			return err
		}
	}
	e.record.Assurance = e.record.Method.Assurance()
	if err := e.restore(ctx); err != nil {
		return err
	}
	if err := e.compare(ctx, before); err != nil {
		return err
	}
	return e.renew(ctx)
}

// check looks at the outcome of an erase. What a guest set goes first: it can keep erased blocks from being read.
func (e *eraser) check(ctx context.Context) error {
	if r, ok := e.t.(Resetter); ok {
		if err := r.Reset(ctx); err != nil {
			return fmt.Errorf("reset the drive after its erase: %w", err)
		}
	}
	if err := e.features(ctx); err != nil {
		return err
	}
	return e.verify(ctx)
}

// erase plans the erase, writes the canaries and tries the methods.
func (e *eraser) erase(ctx context.Context) error {
	if err := e.unprotect(ctx); err != nil {
		return err
	}
	topology, err := e.topology(ctx)
	if err != nil {
		return err
	}
	plan, err := NewPlan(e.controller, topology, e.o.Policy)
	if err != nil {
		return err
	}
	e.attempt = Attempt{Serial: e.o.Serial, Started: e.o.Clock.Now(), Known: e.attempt.Known, Detached: e.attempt.Detached}
	if err := e.uncover(ctx, plan.Attempts[0]); err != nil {
		return err
	}
	if err := e.mark(ctx); err != nil {
		return err
	}
	var floor int
	for _, m := range plan.Attempts {
		if strength(m) < floor {
			continue
		}
		err := e.try(ctx, m)
		if err == nil {
			e.record.Method = m
			return nil
		}
		status, rejected := errors.AsType[*rejectedError](err)
		if !rejected {
			return err
		}
		e.record.Rejected = append(e.record.Rejected, Rejection{m, status.Status})
		floor = max(floor, strength(m))
	}
	return &BlockedError{Model: e.controller.Model, Rejected: e.record.Rejected}
}

// uncover makes everything readable that the first method is to erase, so that it can be marked. A sanitize reaches what
// nobody can read, and the drive's layout is left alone for it.
func (e *eraser) uncover(ctx context.Context, first Method) error {
	if first != MethodSanitizeCrypto && first != MethodSanitizeBlock {
		_, err := e.reach(ctx, first)
		return err
	}
	err := e.attachAll(ctx, first)
	if err != nil && !isFatal(err) {
		e.note("not all of the drive can be verified: %v", err)
		return nil
	}
	return err
}

// strength ranks methods: a purge, then a vendor-defined format, then zeroing, which misses spare blocks.
func strength(m Method) int {
	switch {
	case m.Assurance() == Purge:
		return 2
	case m == MethodFormatUser:
		return 1
	}
	return 0
}

// inspect checks that the drive may be erased, loads the journal and starts the record.
func (e *eraser) inspect(ctx context.Context) error {
	if err := e.guard(ctx); err != nil {
		return err
	}
	attempt := Attempt{}
	if e.o.Journal != nil {
		var err error
		if attempt, err = e.o.Journal.Load(); err != nil {
			return fmt.Errorf("journal of the erase: %w", err)
		}
	}
	if attempt.Serial == e.o.Serial {
		if err := attempt.Marks.check(); err != nil {
			return fmt.Errorf("journal of the erase: %w", err)
		}
		e.attempt = attempt
	}
	policy := e.o.Policy.withDefaults()
	e.record = Record{
		Version: 1, Serial: e.controller.Serial, Model: e.controller.Model, Firmware: e.controller.FW, Subsystem: e.controller.SubsystemNQN,
		Address: e.o.Address, Action: policy.Action, Strategy: policy.Strategy, Started: e.started.UTC(), Previous: e.o.Previous,
	}
	return nil
}

// guard checks the drive's identity and that it is unused. It runs immediately before each destructive command.
func (e *eraser) guard(ctx context.Context) error {
	if err := e.t.Admin(ctx, Identify(cnsController, 0), e.page); err != nil {
		return fmt.Errorf("identify the drive: %w", err)
	}
	c, err := DecodeController(e.page)
	if err != nil {
		return err
	}
	if c.Serial != strings.TrimSpace(e.o.Serial) {
		return &IdentityError{Want: e.o.Serial, Have: c.Serial}
	}
	e.controller = c
	if h, ok := e.h.(Identifier); ok {
		there, err := h.Serial(ctx, e.o.Address)
		if err != nil {
			return fmt.Errorf("read the serial number at the address: %w", err)
		}
		if there = strings.TrimSpace(there); there != "" && there != c.Serial {
			return &IdentityError{Want: e.o.Serial, Have: there}
		}
	}
	users, err := e.h.Users(ctx, e.o.Address)
	if err != nil {
		return fmt.Errorf("list the users of the drive: %w", err)
	}
	if len(users) > 0 {
		return &InUseError{users}
	}
	return nil
}

// close completes the record and clears the journal after a success.
func (e *eraser) close(err error) (Record, error) {
	r := &e.record
	r.Finished, r.Result = e.o.Clock.Now().UTC(), ResultClean
	if err == nil && e.o.Journal != nil {
		if err = e.o.Journal.Clear(); err != nil {
			err = fmt.Errorf("journal of the erase: %w", err)
		}
	}
	if err != nil {
		r.Result, r.Reason = ResultError, err.Error()
	}
	return *r, err
}

func (e *eraser) save() error {
	if e.o.Journal == nil {
		return nil
	}
	if err := e.o.Journal.Save(e.attempt); err != nil {
		return fmt.Errorf("journal of the erase: %w", err)
	}
	return nil
}

func (e *eraser) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(e.record.Notes, text) {
		e.record.Notes = append(e.record.Notes, text)
	}
}

// left returns the time until the timeout, which is negative once it has passed.
func (e *eraser) left() time.Duration { return e.o.Timeout - e.o.Clock.Now().Sub(e.started) }

func (e *eraser) progress(p Progress) {
	if e.o.Progress != nil {
		e.o.Progress(p)
	}
}
