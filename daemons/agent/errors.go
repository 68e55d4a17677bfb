package agent

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/go-cyborg/cyborg/rpc"
)

// IndirectionVersion is the conductor RPC version that has the object operations.
var IndirectionVersion = rpc.Version{Major: 1, Minor: 1}

// ConfigError is a failure that persists until the operator changes the configuration or releases an allocation. It
// aborts startup, and makes a running agent withhold its report.
type ConfigError struct{ Err error }

func (e *ConfigError) Error() string { return e.Err.Error() }

// Unwrap returns the underlying error.
func (e *ConfigError) Unwrap() error { return e.Err }

// Unreadable classifies an error from reading the host. It wraps a permission error in a *[ConfigError], since only the
// operator can fix it, and returns other errors unchanged.
func Unreadable(err error) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	return &ConfigError{Err: fmt.Errorf("%w: run the agent as a user who may read it", err)}
}

// IndirectionError means that a configured feature needs object operations, but the RPC version cap does not allow
// them.
type IndirectionError struct {
	Feature       string
	Required, Cap rpc.Version
}

func (e *IndirectionError) Error() string {
	return fmt.Sprintf("%s needs conductor RPC version %s, but [upgrade_levels] conductor = %s does not allow it: "+
		"upgrade all conductors and raise the cap, or remove the setting", e.Feature, e.Required, e.Cap)
}
