package linux

import (
	"io"

	"github.com/go-cyborg/cyborg/internal/statedir"
)

// ErrLocked reports that another process holds the lock on a directory.
var ErrLocked = statedir.ErrLocked

// Lock locks a directory until the result is closed or the process exits. The error wraps [ErrLocked] if another process
// holds the lock.
func Lock(dir string) (io.Closer, error) { return statedir.Lock(dir) }
