package agent

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/arq"
	"github.com/go-cyborg/cyborg/daemons/agent"
	"github.com/go-cyborg/cyborg/daemons/agent/nvmedriver"
	"github.com/go-cyborg/cyborg/daemons/agent/pcidriver"
	"github.com/go-cyborg/cyborg/daemons/internal/cmd/agent/explain"
	"github.com/go-cyborg/cyborg/daemons/internal/config"
	"github.com/go-cyborg/cyborg/daemons/internal/deployment"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers/cards"
	"github.com/go-cyborg/cyborg/daemons/internal/drivers/pciids"
	"github.com/go-cyborg/cyborg/ovo/cyborg"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/sysfs"
)

// view collects what there is to say of the host: its functions, what the enabled drivers make of them, and who has them.
func (d Daemon) view(ctx context.Context, cfg *config.Config) (_ *explain.Host, err error) {
	copied := cfg.String(commandExplain, "sysfs")
	d.Sysfs = cmp.Or(copied, d.Sysfs)
	tree := scanned{FS: sysfs.New(d.Sysfs)}
	if tree.devices, tree.warnings, err = tree.FS.Scan(); err != nil {
		return nil, err
	}
	devices, host := tree.devices, d.host(tree, nil)
	h := &explain.Host{Name: cfg.String("DEFAULT", "host"), At: time.Now().UTC().Truncate(time.Second), Functions: functions(tree, host.Names)}
	at := make(map[pci.Address]*explain.Function, len(devices))
	for i, device := range devices {
		at[device.Address] = &h.Functions[i]
	}
	warnings := &heard{}
	d.adviseDrivers(cfg, tree, slog.New(warnings))
	h.Warnings = warnings.texts
	made, err := drivers.Load(drivers.OptionsOf(cfg), host)
	if err != nil {
		for i := range h.Functions {
			h.Functions[i].Reason = "not known while the configuration is wrong"
		}
	}
	var held map[pci.Address][]explain.Holder
	if copied != "" {
		h.Note = "A copy of the host was read: who has the devices is not known."
	} else if held, err = holders(ctx, cfg, made); err != nil {
		h.Note = "Who has the devices is not known: " + err.Error()
	}
	apply(ctx, made, at)
	h.Problems = problems(cfg, host, copied == "")
	for address, list := range held {
		if f := at[address]; f != nil {
			f.Holders = list
			if f.Verdict == explain.Offered {
				f.Verdict = explain.Held
			}
		}
	}
	return h, nil
}

// scanned is a tree that was read once, so that all drivers speak of the same functions.
type scanned struct {
	sysfs.FS
	devices  []pci.Device
	warnings []pci.Warning
}

// Scan gives what was read.
func (s scanned) Scan() ([]pci.Device, []pci.Warning, error) {
	return slices.Clone(s.devices), s.warnings, nil
}

// problems are what keeps an agent from starting; services are left out for the copy of another host.
func problems(cfg *config.Config, host drivers.Host, services bool) []string {
	err := check(cfg, host)
	if services {
		err = errors.Join(err, deployment.Agent(cfg).Missing)
	}
	if err == nil {
		return nil
	}
	return strings.Split(err.Error(), "\n")
}

// nobody is the reason of functions that no driver speaks of.
const nobody = "no enabled driver takes it"

// functions are the facts of the host, without names where it has no pci.ids.
func functions(tree scanned, ids cards.Names) []explain.Function {
	devices := tree.devices
	names, err := ids.Find(devices)
	if err != nil {
		names = pciids.Names{}
	}
	virtual := map[pci.Address]int{}
	for _, device := range devices {
		if device.Parent != nil {
			virtual[*device.Parent]++
		}
	}
	out := make([]explain.Function, len(devices))
	for i, device := range devices {
		out[i] = explain.Function{
			Address: device.Address.String(), IDs: device.VendorID + ":" + device.ProductID, Name: names.Device(device.VendorID, device.ProductID),
			Class: names.Class(device.Class), Driver: device.Driver, IOMMUGroup: device.IOMMUGroup, NUMANode: device.NUMANode,
			VFs: virtual[device.Address], Verdict: explain.Unmatched, Reason: nobody,
		}
		if err != nil {
			out[i].Class = device.Class.String()
		}
		if device.Parent != nil {
			out[i].Parent = device.Parent.String()
		}
		if bridge, ok := tree.Bridge(device.Address); ok {
			out[i].Bridge = bridge.String()
		}
	}
	return out
}

// apply adds what the drivers say of the functions: first the decisions of the one with rules, then what is reported,
// since a function that the rules leave out may be another driver's.
func apply(ctx context.Context, made []agent.Driver, at map[pci.Address]*explain.Function) {
	for _, driver := range made {
		rules, ok := driver.(*pcidriver.Driver)
		if !ok {
			continue
		}
		selection, _ := rules.Select() // the host was read
		for _, decision := range selection.Decisions {
			decide(at[decision.Device.Address], decision)
		}
	}
	var failed []string
	for _, driver := range made {
		found, err := driver.Discover(ctx)
		_, noRules := errors.AsType[*agent.NoRulesError](err)
		if err != nil && !noRules && !isConfig(err) { // the warnings say why
			failed = append(failed, driver.Name())
		}
		for _, device := range found {
			report(driver.Name(), device, at)
		}
		if drives, ok := driver.(*nvmedriver.Driver); ok {
			waiting(drives, at)
		}
	}
	if failed == nil {
		return
	}
	unknown := strings.Join(failed, " and ") + " failed, see the warnings"
	for _, f := range at {
		switch {
		case f.Reason == nobody:
			f.Reason = "not known: " + unknown
		case f.Verdict == explain.Unmatched:
			f.Reason += "; " + unknown
		}
	}
}

// waiting says of the drives that the rules select and nobody is given why that is.
func waiting(drives *nvmedriver.Driver, at map[pci.Address]*explain.Function) {
	for _, s := range drives.Drives() {
		address, err := pci.ParseAddress(s.Address)
		if f := at[address]; err == nil && f != nil && s.Reason != "" && f.Verdict == explain.Unmatched {
			f.Verdict, f.Reason = explain.Refused, nvmedriver.Name+": "+s.Reason
		}
	}
}

func decide(f *explain.Function, decision pci.Decision) {
	verdicts := map[pci.Verdict]explain.Verdict{
		pci.Selected: explain.Offered, pci.Excluded: explain.Excluded, pci.Refused: explain.Refused, pci.Unmatched: explain.Unmatched,
	}
	f.Verdict, f.Reason = verdicts[decision.Verdict], decision.Reason
	if decision.Unsafe {
		f.Verdict = explain.Unsafe
	}
	if decision.Rule != nil {
		f.Rule = decision.Rule.String()
	}
}

// report adds what a report says of a device to the function of each of its handles.
func report(driver string, device *cyborg.DriverDevice, at map[pci.Address]*explain.Function) {
	for _, deployable := range device.DeployableList.Or(nil) {
		class := ""
		for _, attribute := range deployable.AttributeList.Or(nil) {
			if attribute.Key.Or("") == "rc" {
				class = attribute.Value.Or("")
			}
		}
		for _, handle := range deployable.AttachHandleList.Or(nil) {
			info, address, ok := infoOf(handle.AttachInfo.Or(""))
			f := at[address]
			if !ok || f == nil {
				continue
			}
			if device.Stub.Or(false) {
				if f.Verdict == explain.Unmatched {
					f.Reason = driver + " takes it for no new device; one that is stored stays as it is"
				}
				continue
			}
			switch f.Verdict {
			case explain.Unmatched:
				f.Verdict, f.Reason = explain.Offered, "taken by "+driver
			case explain.Excluded: // from the generic driver alone
				f.Verdict, f.Reason = explain.Offered, "taken by "+driver+", though "+f.Reason
			}
			if keepsData, _ := info.Stateful(); keepsData && f.Verdict == explain.Offered && driver != nvmedriver.Name {
				f.Verdict = explain.Unsafe
			}
			f.Reports = append(f.Reports, explain.Report{
				Driver: driver, Provider: deployable.Name.Or(""), ResourceClass: class, AttachInfo: handle.AttachInfo.Or(""),
			})
		}
	}
}

// infoOf reads an attach_info; ok tells that it has an address.
func infoOf(text string) (info arq.HandleInfo, address pci.Address, ok bool) {
	info, err := arq.ParseHandleInfo(text)
	if err == nil {
		address, err = info.Address()
	}
	return info, address, err == nil
}

// heard keeps the warnings that drivers log.
type heard struct{ texts []string }

// Enabled implements [slog.Handler].
func (*heard) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

// Handle implements [slog.Handler].
func (h *heard) Handle(_ context.Context, r slog.Record) error {
	text := r.Message
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "where", "device":
			text = a.Value.String() + ": " + text
		case "error":
			text += ": " + a.Value.String()
		}
		return true
	})
	h.texts = append(h.texts, text)
	return nil
}

// WithAttrs implements [slog.Handler].
func (h *heard) WithAttrs([]slog.Attr) slog.Handler { return h }

// WithGroup implements [slog.Handler].
func (h *heard) WithGroup(string) slog.Handler { return h }
