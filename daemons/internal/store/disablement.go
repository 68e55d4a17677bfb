package store

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/reconcile"
)

const selectStatusChanges = selectAuditEntries +
	" WHERE `action` IN ('" + ActionDisable + "', '" + ActionEnable + "', '" + ActionRetire + "')"

// memberDetail matches the detail of an audit entry that disables or enables one member of a set. The attach handle
// identifies the member, because it follows its card to a new address.
var memberDetail = regexp.MustCompile(`(?s)^member (\S+) \(attach handle (\S+)\)(?:: (.*))?$`)

func formatMemberDetail(member reconcile.Handle, reason string) string {
	address, _ := hardware.ParseAddress(member.Info)
	return strings.TrimSuffix(fmt.Sprintf("member %s (attach handle %s): %s", address, member.UUID, reason), ": ")
}

// disabledPart is a member of a set or, without a handle, a whole device.
type disabledPart struct{ handle, address, reason string }

func parseDisabledPart(detail string) disabledPart {
	if match := memberDetail.FindStringSubmatch(detail); match != nil {
		return disabledPart{address: match[1], handle: match[2], reason: match[3]}
	}
	return disabledPart{reason: detail}
}

// disablement is why a device is disabled, according to the audit log. The zero value is that of an enabled device.
type disablement struct {
	parts []disabledPart
	// hasNamedMember is true if a member has been disabled since the device was last in service. Otherwise the address of
	// any member enables the set, because earlier releases have not recorded members.
	hasNamedMember bool
}

func (d disablement) isEmpty() bool { return len(d.parts) == 0 }

func (d disablement) coversWholeDevice() bool {
	return slices.ContainsFunc(d.parts, func(p disabledPart) bool { return p.handle == "" })
}

// apply returns the state after an audit entry.
func (d disablement) apply(e AuditEntry) disablement {
	if e.Action == ActionRetire { // the next device at the address can have the same UUID
		return disablement{}
	}
	part := parseDisabledPart(e.Detail)
	isMember := part.handle != ""
	isSame := func(p disabledPart) bool { return p.handle == part.handle }
	d.parts = slices.Clone(d.parts)
	if e.Action == ActionEnable {
		d.parts = slices.DeleteFunc(d.parts, isSame)
		if !isMember || !d.hasNamedMember || d.isEmpty() {
			return disablement{}
		}
		return d
	}
	d.hasNamedMember = d.hasNamedMember || isMember
	if i := slices.IndexFunc(d.parts, isSame); i >= 0 {
		d.parts[i].reason = cmp.Or(part.reason, d.parts[i].reason)
	} else {
		d.parts = append(d.parts, part)
	}
	return d
}

// describe returns the reasons, with the current address of each member.
func (d disablement) describe(device *reconcile.Device) string {
	var texts []string
	for _, part := range d.parts {
		text := part.reason
		if part.handle != "" {
			text = "member " + part.findAddress(device) + ": " + text
		} else if d.hasNamedMember {
			text = "the whole set: " + text
		}
		texts = append(texts, strings.TrimSuffix(text, ": "))
	}
	return strings.Join(texts, "; ")
}

func (p disabledPart) findAddress(device *reconcile.Device) string {
	for _, deployable := range device.Deployables {
		for _, handle := range deployable.Handles {
			if address, ok := hardware.ParseAddress(handle.Info); ok && handle.UUID == p.handle {
				return address.String()
			}
		}
	}
	return p.address
}

// readDisablement returns the zero value without the extension tables.
func (t *tx) readDisablement(ctx context.Context, device string) (d disablement, err error) {
	if extended, err := t.hasExtensions(ctx); !extended {
		return d, err
	}
	var entries []AuditEntry
	err = t.selectAll(ctx, &entries, selectStatusChanges+" AND subject = ? ORDER BY id", device)
	for _, e := range entries {
		d = d.apply(e)
	}
	return d, err
}

func (t *tx) readDisableReasons(ctx context.Context, f *Fleet) error {
	var disabled []*reconcile.Device
	for _, h := range f.Hosts {
		for i := range h.Devices {
			if h.Devices[i].Status == reconcile.StatusMaintaining {
				disabled = append(disabled, &h.Devices[i])
			}
		}
	}
	if !f.HasExtensions || len(disabled) == 0 {
		return nil
	}
	subjects := make([]string, len(disabled))
	for i, d := range disabled {
		subjects[i] = d.UUID
	}
	var entries []AuditEntry
	if err := selectAllIn(ctx, t, &entries, selectStatusChanges+" AND subject IN ? ORDER BY id", subjects); err != nil {
		return err
	}
	byDevice := map[string]disablement{}
	for _, e := range entries {
		byDevice[e.Subject] = byDevice[e.Subject].apply(e)
	}
	f.DisableReasons = map[string]string{}
	for _, d := range disabled {
		f.DisableReasons[d.UUID] = byDevice[d.UUID].describe(d)
	}
	return nil
}
