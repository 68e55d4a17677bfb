package sysfs

import (
	"path"

	"github.com/go-cyborg/cyborg/pci"
)

// Bridge returns the upstream bridge of a function, which is its parent directory in sysfs. ok is false if the function
// is not behind a bridge.
func (f FS) Bridge(a pci.Address) (bridge pci.Address, ok bool) {
	root, err := f.open(f.root)
	if err != nil {
		return pci.Address{}, false
	}
	defer func() { _ = root.close() }()
	target, err := root.link(path.Join(devicesDir, a.String()))
	if err != nil {
		return pci.Address{}, false
	}
	bridge, err = pci.ParseAddress(path.Base(path.Dir(target)))
	return bridge, err == nil
}
