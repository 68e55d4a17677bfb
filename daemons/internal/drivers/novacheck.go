package drivers

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/pci"
)

// checkNova warns if Nova's own PCI passthrough might offer a PCI function that Cyborg reports, or a conflicting
// function. This is unsafe because neither service knows which devices the other has assigned.
func checkNova(files []string, present []pci.Device, uses []pci.Use) (warnings []pci.Warning) {
	for _, file := range files {
		info, err := os.Stat(file)
		if len(uses) == 0 || errors.Is(err, fs.ErrNotExist) {
			continue
		}
		spec, isComplete := readNovaSpec(file, err == nil && info.IsDir())
		if !isComplete { // the parser's error could quote a line with a password
			warnings = append(warnings, pci.Warning{Code: warnNova, Where: file, Message: "cannot read Nova's [pci] device_spec; " +
				"check that it selects none of the reported functions, or change [agent] nova_config_files"})
		}
		var offered []pci.Use
		for _, d := range (pci.Selector{Spec: spec, AllowUnsafe: true, MatchParent: true}).Select(present).Selected() {
			offered = append(offered, pci.Use{Address: d.Device.Address})
		}
		topology := pci.NewTopology(present)
		for _, use := range uses {
			if at, conflict := topology.FirstConflict(use, offered); at >= 0 {
				warnings = append(warnings, pci.Warning{Code: warnNova, Where: use.Address.String(), Message: fmt.Sprintf(
					"Nova's own passthrough may give %s (%s) to another guest; remove it from [pci] device_spec in %s", offered[at].Address, conflict, file)})
			}
		}
	}
	return warnings
}

// readNovaSpec returns the readable rules of a Nova configuration file or directory.
func readNovaSpec(path string, isDir bool) (spec pci.DeviceSpec, isComplete bool) {
	schema, err := config.NewSchema([]config.Option{{
		Group: "pci", Name: "device_spec", Kind: config.MultiStr,
		Deprecated: []config.Name{{Option: "passthrough_whitelist"}, {Group: "DEFAULT", Option: "pci_passthrough_whitelist"}},
	}})
	if err != nil {
		return spec, false
	}
	args := []string{"--config-file", path}
	if isDir {
		args = []string{"--config-dir", path}
	}
	cfg, err := config.Read(schema, config.Source{Args: args, Root: os.DevNull}) // this Root keeps Cyborg's default files from being read
	if err != nil {
		return spec, false
	}
	isComplete = true
	for _, entry := range cfg.Entries("pci", "device_spec") {
		parsed, err := parseNovaRules(entry.Value)
		spec.Rules, isComplete = append(spec.Rules, parsed.Rules...), isComplete && err == nil
	}
	return spec, isComplete
}

// parseNovaRules parses one value of Nova's device_spec. It ignores Nova's tags, which are arbitrary keys that do not
// affect device selection.
func parseNovaRules(text string) (pci.DeviceSpec, error) {
	var rules []map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &rules) != nil {
		if err := json.Unmarshal([]byte("["+text+"]"), &rules); err != nil {
			return pci.DeviceSpec{}, err
		}
	}
	for _, rule := range rules {
		maps.DeleteFunc(rule, func(key string, _ json.RawMessage) bool {
			return !slices.Contains([]string{"vendor_id", "product_id", "address", "devname"}, key)
		})
	}
	selecting, err := json.Marshal(rules)
	if err != nil {
		return pci.DeviceSpec{}, err
	}
	return pci.ParseDeviceSpec([]pci.OptionValue{{Option: pci.OptionDeviceSpec, Text: string(selecting)}}, nil)
}
