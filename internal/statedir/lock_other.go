//go:build !linux

package statedir

import (
	"errors"
	"fmt"
	"io"
)

// Lock returns [errors.ErrUnsupported] on systems other than Linux.
func Lock(dir string) (io.Closer, error) {
	return nil, fmt.Errorf("lock %s: %w", dir, errors.ErrUnsupported)
}
