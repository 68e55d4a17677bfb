package nvmecleanup_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"

	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver/simhost"
	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/rpc"
)

var errDead = errors.New("this process is dead")

// life is that of one agent: it ends at its n-th effect on the world, before or after it, and from then on nothing of it
// reaches anybody. What it had written to its folder until then is there for the next one.
type life struct {
	mu     sync.Mutex
	left   int // effects; below 0 for a process that nobody kills
	dead   bool
	folder string
	files  map[string][]byte // at its death
	kill   func()
	count  int
}

// step is one effect, or the moment after it.
func (l *life) step() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.count++
	if !l.dead && l.left == 0 {
		l.dead, l.files = true, readAll(l.folder)
		l.kill()
	}
	if l.dead {
		return errDead
	}
	l.left--
	return nil
}

// do is an effect that may be the last one.
func (l *life) do(effect func() error) error {
	if err := l.step(); err != nil {
		return err
	}
	if err := effect(); err != nil {
		return err
	}
	return l.step()
}

// bury leaves the folder as it was at the death of the process, which has ended.
func (l *life) bury() error {
	if !l.dead {
		return nil
	}
	if err := os.RemoveAll(l.folder); err != nil {
		return err
	}
	for path, text := range l.files {
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(path, text, 0o600); err != nil {
			return err
		}
	}
	return nil
}

func readAll(folder string) map[string][]byte {
	files := map[string][]byte{}
	_ = filepath.WalkDir(folder, func(path string, d os.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			if text, err := os.ReadFile(path); err == nil {
				files[path] = text
			}
		}
		return nil
	})
	return files
}

// calls are those of the agent to the conductor.
func (l *life) calls(ctx context.Context, _ rpc.CallInfo, next func(context.Context) error) error {
	return l.do(func() error { return next(ctx) })
}

// mortal is the machine as a process that can die has it.
type mortal struct {
	*simhost.Host
	life *life
}

func (m mortal) Users(ctx context.Context, address string) (users []string, err error) {
	err = m.life.do(func() error { users, err = m.Host.Users(ctx, address); return err })
	return users, err
}

func (m mortal) Bind(ctx context.Context, address, driver string) error {
	return m.life.do(func() error { return m.Host.Bind(ctx, address, driver) })
}

func (m mortal) Find(address string) (d nvmedriver.Drive, err error) {
	if err := m.life.step(); err != nil {
		return d, err
	}
	return m.Host.Find(address)
}

func (m mortal) Claimed(address string) (bool, error) {
	if err := m.life.alive(); err != nil { // which changes nothing
		return false, err
	}
	return m.Host.Claimed(address)
}

func (m mortal) Open(address string, claim bool) (nvme.Transport, error) {
	if err := m.life.step(); err != nil {
		return nil, err
	}
	t, err := m.Host.Open(address, claim)
	if err != nil {
		return nil, err
	}
	return mortalDrive{t.(drive), m.life}, nil
}

// drive is everything that a simulated drive can.
type drive interface {
	nvme.Transport
	nvme.Writer
	nvme.Resetter
	nvme.Resulter
	nvme.Unreserver
}

// mortalDrive is a drive that a process has open.
type mortalDrive struct {
	drive
	life *life
}

func (d mortalDrive) Admin(ctx context.Context, c nvme.Command, buf []byte) error {
	return d.life.do(func() error { return d.drive.Admin(ctx, c, buf) })
}

func (d mortalDrive) AdminResult(ctx context.Context, c nvme.Command, buf []byte) (result uint32, err error) {
	err = d.life.do(func() error { result, err = d.drive.AdminResult(ctx, c, buf); return err })
	return result, err
}

func (d mortalDrive) Zero(ctx context.Context, namespace uint32, offset, length int64) error {
	return d.life.do(func() error { return d.drive.Zero(ctx, namespace, offset, length) })
}

func (d mortalDrive) ReadAt(ctx context.Context, namespace uint32, buf []byte, offset int64) error {
	if err := d.life.alive(); err != nil { // which changes nothing, so it is no point of its own
		return err
	}
	return d.drive.ReadAt(ctx, namespace, buf, offset)
}

func (d mortalDrive) WriteAt(ctx context.Context, namespace uint32, buf []byte, offset int64) error {
	if err := d.life.alive(); err != nil { // one of many patterns
		return err
	}
	return d.drive.WriteAt(ctx, namespace, buf, offset)
}

func (d mortalDrive) Reset(ctx context.Context) error {
	return d.life.do(func() error { return d.drive.Reset(ctx) })
}

func (l *life) alive() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dead {
		return errDead
	}
	return nil
}
