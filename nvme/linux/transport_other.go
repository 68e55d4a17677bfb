//go:build !linux

package linux

import (
	"errors"
	"fmt"
	"io"

	"github.com/go-cyborg/cyborg/nvme"
)

// Open is not available on this system.
func Open(string, map[uint32]string) (nvme.Transport, error) {
	return nil, fmt.Errorf("nvme ioctls: %w", errors.ErrUnsupported)
}

// Open is not available on this system.
func (Host) Open(string, bool) (nvme.Transport, error) { return Open("", nil) }

// Claimed is not available on this system.
func (Host) Claimed(string) (bool, error) {
	return false, fmt.Errorf("claims: %w", errors.ErrUnsupported)
}

// Instance is not available on this system.
func (Host) Instance(string) string { return "" }

// ErrLocked reports that another process holds the lock on a directory.
var ErrLocked = errors.New("another process has it")

// Lock is not available on this system.
func Lock(string) (io.Closer, error) { return nil, fmt.Errorf("lock: %w", errors.ErrUnsupported) }
