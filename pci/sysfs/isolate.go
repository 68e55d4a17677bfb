package sysfs

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"sync"
	"time"

	"github.com/go-cyborg/cyborg/pci"
)

// ErrHung means that a read of a function, or of another function of its card, has not returned.
var ErrHung = errors.New("the card does not respond")

// Isolated returns a tree in which one faulty card cannot fail or block the reads of the others. A read that exceeds
// timeout fails with [ErrHung], as do all reads of that card until it returns. Writes have no timeout.
//
// [FS.Scan] then skips hung and unreadable functions with a warning. Use [FS.Faults] to tell them from absent ones.
func (f FS) Isolated(timeout time.Duration) FS {
	f.guard = &guard{timeout: timeout, hung: map[pci.Address]int{}, faults: map[pci.Address]fault{}}
	return f
}

// Faults returns the functions that an [FS.Isolated] tree has failed to read since the given time, and their physical
// functions.
func (f FS) Faults(since time.Time) map[pci.Address]error {
	faults := map[pci.Address]error{}
	if f.guard == nil {
		return faults
	}
	f.guard.mu.Lock()
	defer f.guard.mu.Unlock()
	for address, last := range f.guard.faults {
		if !last.at.Before(since) {
			faults[address] = last.err
		}
	}
	return faults
}

type guard struct {
	timeout time.Duration

	mu     sync.Mutex
	hung   map[pci.Address]int // overdue reads by card
	faults map[pci.Address]fault
}

type fault struct {
	err error
	at  time.Time
}

// findCard returns the physical function of a, or a itself. Reading a link does not access the hardware.
func (f FS) findCard(a pci.Address) pci.Address {
	target, _ := withRoot(f, func(root directory) (string, error) { return root.link(path.Join(devicesDir, a.String(), "physfn")) })
	if parent, err := pci.ParseAddress(path.Base(target)); err == nil {
		return parent
	}
	return a
}

func (f FS) recordFault(a pci.Address, err error) {
	f.guard.mu.Lock()
	defer f.guard.mu.Unlock()
	f.guard.faults[f.findCard(a)] = fault{fmt.Errorf("virtual function %s: %w", a, err), time.Now()}
	f.guard.faults[a] = fault{err, time.Now()}
}

func (f FS) isHung(a pci.Address) bool {
	f.guard.mu.Lock()
	defer f.guard.mu.Unlock()
	return len(f.guard.hung) > 0 && f.guard.hung[f.findCard(a)] > 0
}

func (g *guard) addHung(card pci.Address, n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.hung[card] += n; g.hung[card] == 0 {
		delete(g.hung, card)
	}
}

func withRoot[T any](f FS, read func(root directory) (T, error)) (none T, err error) {
	root, err := f.open(f.root)
	if err != nil {
		return none, err
	}
	defer func() { _ = root.close() }()
	return read(root)
}

// readFunction runs a read of function a, under the guard if the tree has one. The kernel cannot cancel a sysfs read, so
// an overdue one keeps its goroutine until it returns.
func readFunction[T any](f FS, a pci.Address, read func(root directory) (T, error)) (none T, _ error) {
	if f.guard == nil {
		return withRoot(f, read)
	}
	if !f.isHung(a) {
		var value T
		done := make(chan error, 1)
		go func() {
			var err error
			value, err = withRoot(f, read)
			done <- err
		}()
		select {
		case err := <-done:
			return value, err
		case <-time.After(f.guard.timeout):
		}
		card := f.findCard(a)
		f.guard.addHung(card, 1)
		go func() {
			<-done
			f.guard.addHung(card, -1)
		}()
	}
	f.recordFault(a, ErrHung)
	return none, ErrHung
}

// scanIsolated reads one function. A permission error is no fault of the card and still fails the scan.
func (f FS) scanIsolated(name string, a pci.Address) scanResult {
	result, err := readFunction(f, a, func(root directory) (r scanResult, err error) {
		r.device, r.warnings, err = readDevice(root, devicesDir+"/"+name, a)
		return r, err
	})
	if err == nil && !result.device.Class.Known() {
		err = errors.New("its pci class cannot be read")
	}
	result.err = err
	if result.isFaulty = err != nil && !isGone(err) && !errors.Is(err, fs.ErrPermission); result.isFaulty {
		f.recordFault(a, err)
	}
	return result
}
