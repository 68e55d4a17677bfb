package standalone

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/cli"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/sysfs"
)

// PCI base classes of accelerators.
const (
	classDisplay     = 0x03
	classProcessor   = 0x0b // coprocessors are among them
	classAccelerator = 0x12 // processing accelerators
)

// assume says what a trial without any configuration serves: the accelerators of this machine, or a fake one where it has
// none. It returns the text of a configuration file, and what to tell the user; both are empty when somebody has
// configured something.
func (f serveFlags) assume(ctx context.Context, call *cli.Call) (text, said string) {
	cfg, err := call.LoadConfig(ctx)
	if err != nil || len(cfg.Files()) > 0 || cfg.IsSet("agent", "enabled_drivers") || cfg.IsSet("pci", "device_spec") {
		return "", ""
	}
	const more = "write a configuration file to choose others (cyborg-agent sample-config)"
	var rules []map[string]string
	var names []string
	devices, _, err := sysfs.New(f.sysfs).Scan() // an error is that of the start
	for i := range devices {
		if d := &devices[i]; err == nil && d.Parent == nil && accelerates(d.Class) { // virtual functions are somebody's choice
			rules = append(rules, map[string]string{"address": d.Address.String()})
			names = append(names, d.Address.String())
		}
	}
	if len(rules) == 0 {
		return "", "no configuration file, and no accelerator on this machine: a fake one stands in; " + more
	}
	spec, err := json.Marshal(rules)
	if err != nil {
		return "", ""
	}
	return "[agent]\nenabled_drivers = pci_driver\n[pci]\ndevice_spec = " + string(spec) + "\n",
		fmt.Sprintf("no configuration file: serving the accelerators of this machine, %s; %s", strings.Join(names, ", "), more)
}

// accelerates reports whether functions of a class are what a user of accelerators looks for.
func accelerates(c pci.Class) bool {
	switch c.Code() >> 16 {
	case classDisplay, classAccelerator:
		return c.Known()
	case classProcessor:
		return c.Code()>>8&0xff == 0x40
	}
	return false
}
