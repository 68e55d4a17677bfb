//go:build !linux

package linux

import (
	"errors"
	"fmt"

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
	return false, fmt.Errorf("check for exclusive use of an nvme drive: %w", errors.ErrUnsupported)
}

// Instance is not available on this system.
func (Host) Instance(string) string { return "" }
