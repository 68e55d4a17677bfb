package nvmedriver

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/go-cyborg/cyborg/nvme"
	"github.com/go-cyborg/cyborg/nvme/pool/linuxhost"
)

// MachineOf returns the Machine for a sysfs root. A root other than /sys is assumed to be a copy from another host. All
// drive operations then fail, so that this host's drives are not touched.
func MachineOf(root string) Machine {
	if filepath.Clean(root) == "/sys" {
		return linuxhost.Machine{}
	}
	return remoteMachine{}
}

// remoteMachine is the machine of a copied sysfs tree.
type remoteMachine struct{}

var errRemote = errors.New("the drives are on another machine")

func (remoteMachine) Users(context.Context, string) ([]string, error) { return nil, errRemote }
func (remoteMachine) Driver(context.Context, string) (string, error)  { return "", errRemote }
func (remoteMachine) Bind(context.Context, string, string) error      { return errRemote }
func (remoteMachine) Find(string) (Drive, error)                      { return Drive{}, errRemote }
func (remoteMachine) Open(string, bool) (nvme.Transport, error)       { return nil, errRemote }
func (remoteMachine) Claimed(string) (bool, error)                    { return false, errRemote }
func (remoteMachine) Plugged(string) string                           { return "" }
