package vfio_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/pci/vfio"
	"github.com/go-cyborg/cyborg/pci/vfio/vfiotest"
)

// blockingKernel blocks the unbind of the first GPU as Linux does: after it has removed the link to the driver.
type blockingKernel struct {
	vfiotest.Kernel
	isArmed atomic.Bool
	blocked atomic.Int64
	release chan struct{}

	unbindTime time.Duration // of every function
}

func (k *blockingKernel) WriteAttribute(path, text string) error {
	err := k.Kernel.WriteAttribute(path, text)
	if filepath.Base(path) != "unbind" {
		return err
	}

	time.Sleep(k.unbindTime)
	if text == gpu && k.isArmed.Load() {
		k.blocked.Add(1)
		<-k.release
	}

	return err
}

// blockingRig has two GPUs, and runs in simulated time.
type blockingRig struct {
	*rig
	kernel *blockingKernel
}

func withBlockingRig(t *testing.T, test func(blockingRig)) {
	t.Helper()
	t.Parallel()

	synctest.Test(t, func(t *testing.T) {
		r := blockingRig{rig: newPairRig(t, "", "")}
		r.kernel = &blockingKernel{Kernel: r.Kernel, release: make(chan struct{})}
		r.reopen()
		test(r)
	})
}

func (r blockingRig) reopen() {
	r.Helper()
	r.must(r.Close())
	var err error
	r.Binder, err = vfio.Open(vfio.Config{Dir: filepath.Join(r.Root, "state"), Root: r.Root, Kernel: r.kernel})
	r.must(err)
}

func (r blockingRig) wantBlocked(call func(context.Context) error) {
	r.Helper()

	ctx, cancel := context.WithTimeout(r.Context(), 5*time.Second)
	defer cancel()

	started := time.Now()
	err := call(ctx)
	r.wantError(err, "nvidia-persistenced")
	if !errors.Is(err, vfio.ErrBlocked) || !errors.Is(err, context.DeadlineExceeded) || time.Since(started) != 5*time.Second {
		r.Fatalf("got %v after %s, want ErrBlocked at the deadline", err, time.Since(started))
	}
}

func (r blockingRig) bindFirst(ctx context.Context) error {
	_, err := r.Bind(ctx, "a", r.groups(selectAddress(gpu))[0])
	return err
}

func (r blockingRig) restoreFirst(ctx context.Context) error { return r.Restore(ctx, "a") }

func (r blockingRig) endWrite() {
	r.kernel.isArmed.Store(false)
	close(r.kernel.release)
	time.Sleep(time.Second)
	synctest.Wait()
}

// wantOnlyFirstWithheld checks every call while the first GPU is blocked.
func (r blockingRig) wantOnlyFirstWithheld() {
	r.Helper()

	r.want("/vfio-pci nouveau/", "a")
	checked := r.Check(r.groups(wholeCard))
	r.wantRefused(checked[0].Err, "being changed")

	r.must(checked[1].Err)
	r.wantRefused(r.bind("b", selectAddress(gpu)), `belongs to "a"`)

	r.must(r.bind("b", selectAddress(secondGPU)))
	r.must(r.Restore(r.Context(), "b"))
	r.wantBlocked(r.bindFirst)
	r.wantBlocked(r.restoreFirst)
	if n := r.kernel.blocked.Load(); n != 1 {
		r.Fatalf("%d writes are blocked, want 1", n)
	}
}

func TestBlockedBindAffectsOnlyItsGroupAndIsUndone(t *testing.T) {
	withBlockingRig(t, func(r blockingRig) {
		r.kernel.isArmed.Store(true)
		r.wantBlocked(r.bindFirst)
		r.wantOnlyFirstWithheld()
		r.endWrite()
		r.want("nouveau/ nouveau/", "")
		r.must(r.bindFirst(r.Context()))
	})
}

func TestBlockedGroupStaysOwnedInTheNextBinder(t *testing.T) {
	withBlockingRig(t, func(r blockingRig) {
		r.kernel.isArmed.Store(true)
		r.wantBlocked(r.bindFirst)

		r.reopen()
		r.reopen()
		r.wantOnlyFirstWithheld()

		r.must(r.bind("b", selectAddress(secondGPU)))
		r.endWrite()
		r.want("nouveau/ vfio-pci/vfio-pci", "")

		r.reopen()
		if owner := r.Owners()[secondGPU]; owner != "b" {
			r.Errorf("got the owner %q, want b; the closed Binder must not write the state", owner)
		}
	})
}

func TestBlockedRestoreIsFinishedAndSparesTheOwnersOtherGroups(t *testing.T) {
	withBlockingRig(t, func(r blockingRig) {
		r.must(r.bindFirst(r.Context()))
		r.must(r.bind("a", selectAddress(secondGPU)))
		r.kernel.isArmed.Store(true)
		r.wantBlocked(r.restoreFirst)
		r.wantBlocked(r.restoreFirst)
		r.wantOnlyFirstWithheld()

		r.endWrite()
		r.want("nouveau/ nouveau/", "")
	})
}

func TestSlowBindWithinItsDeadlineSucceeds(t *testing.T) {
	withBlockingRig(t, func(r blockingRig) {
		r.kernel.isArmed.Store(true)
		time.AfterFunc(59*time.Minute, func() { close(r.kernel.release) })
		ctx, cancel := context.WithTimeout(r.Context(), time.Hour)
		defer cancel()
		r.must(r.bindFirst(ctx))
		r.want("vfio-pci/vfio-pci nouveau/", "a")
	})
}

// A FIFO without a writer blocks its reader, as the device lock blocks a read of driver_override.
func TestAnotherProgramsBlockedUnbindAffectsOnlyItsGroup(t *testing.T) {
	t.Parallel()
	r := newPairRig(t, "", "")
	override := filepath.Join(r.Sysfs(), "bus/pci/devices", gpu, "driver_override")
	r.must(os.Remove(override))
	r.must(syscall.Mkfifo(override, 0o600))
	checked := r.Check(r.groups(wholeCard))
	r.wantRefused(checked[0].Err, "another program")
	r.must(checked[1].Err)
	r.wantRefused(r.bind("a", selectAddress(gpu)), "another program")
	r.must(r.bind("b", selectAddress(secondGPU)))

	r.must(os.Rename(override, override+".fifo"))
	r.must(os.WriteFile(override, []byte("(null)\n"), 0o600))
	r.must(os.WriteFile(override+".fifo", nil, 0o600))
	for r.Check(r.groups(wholeCard))[0].Err != nil { // until the stuck read has returned
		runtime.Gosched()
	}
	r.must(r.bind("a", selectAddress(gpu)))
}

func TestCheckWaitsForAHealthyBind(t *testing.T) {
	withBlockingRig(t, func(r blockingRig) {
		groups := r.groups(wholeCard)
		r.kernel.isArmed.Store(true)
		time.AfterFunc(500*time.Millisecond, func() { close(r.kernel.release) })
		result := make(chan error)
		go func() { result <- r.bindFirst(r.Context()) }()
		synctest.Wait()

		checked := r.Check(groups)
		r.must(<-result)
		r.must(checked[0].Err)
	})
}
