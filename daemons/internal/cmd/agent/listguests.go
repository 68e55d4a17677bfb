package agent

import (
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/cyborgrpc"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/rpc"
)

// handleListGuests registers the handler of list_guests. dir holds libvirt's persistent guest definitions, which Nova
// keeps while a server is stopped.
func handleListGuests(ep *rpc.Endpoint, names []string, dir string) {
	cyborgrpc.ListGuests.Handle(ep, func(_ context.Context, a cyborgrpc.ListGuestsArgs) ([]cyborgrpc.Guest, error) {
		if err := checkOwnHost(names, a.Hostname); err != nil {
			return nil, toRemoteError(err)
		}
		return readGuests(dir, time.Time{}), nil
	})
}

// readGuests skips the definitions that were last written before since, and returns no guests if dir is "". One bad
// definition does not hide the others.
func readGuests(dir string, since time.Time) []cyborgrpc.Guest {
	guests := []cyborgrpc.Guest{}
	files, err := os.ReadDir(dir)
	if err != nil && dir != "" {
		return []cyborgrpc.Guest{{Problem: "read [agent] libvirt_guest_dir: " + err.Error()}}
	}
	for _, file := range files {
		path := filepath.Join(dir, file.Name())
		if filepath.Ext(path) != ".xml" {
			continue
		}
		if info, err := os.Stat(path); err == nil && info.ModTime().Before(since) {
			continue
		}
		var guest cyborgrpc.Guest
		text, err := os.ReadFile(path)
		if err == nil {
			guest, err = parseDomain(text)
		}
		if err != nil {
			guest.Problem = fmt.Sprintf("read guest definition %s: %v", path, err)
		}
		guests = append(guests, guest)
	}
	return guests
}

// findGuest returns the instance that has been defined with a PCI function since a given time, or "" unless there is
// exactly one. An unreadable definition may have the function too. Older definitions are ignored, because that of a
// deleted or evacuated server stays while nova-compute is down.
func findGuest(dir string, address pci.Address, since time.Time) string {
	guests := slices.DeleteFunc(readGuests(dir, since), func(g cyborgrpc.Guest) bool {
		return g.Problem == "" && !slices.Contains(g.Devices, address.String())
	})
	if len(guests) != 1 {
		return ""
	}
	return guests[0].Instance
}

// domainDevice is a hostdev or interface element of libvirt's domain XML. Only its source is on the host.
type domainDevice struct {
	Source struct {
		Domain   string `xml:"domain,attr"`
		Bus      string `xml:"bus,attr"`
		Slot     string `xml:"slot,attr"`
		Function string `xml:"function,attr"`
		UUID     string `xml:"uuid,attr"`
	} `xml:"source>address"`
}

// parseDomain reads a definition as libvirt writes it, with hexadecimal addresses of fixed width.
func parseDomain(text []byte) (cyborgrpc.Guest, error) {
	var domain struct {
		UUID       string         `xml:"uuid"`
		HostDevs   []domainDevice `xml:"devices>hostdev"`
		Interfaces []domainDevice `xml:"devices>interface"`
	}
	if err := xml.Unmarshal(text, &domain); err != nil {
		return cyborgrpc.Guest{}, err
	}
	guest := cyborgrpc.Guest{Instance: strings.ToLower(strings.TrimSpace(domain.UUID)), Devices: []string{}}
	for _, device := range slices.Concat(domain.HostDevs, domain.Interfaces) {
		switch s := device.Source; {
		case s.UUID != "":
			guest.Devices = append(guest.Devices, strings.ToLower(s.UUID))
		case s.Slot != "": // USB and SCSI addresses have none
			guest.Devices = append(guest.Devices, strings.ReplaceAll(s.Domain+":"+s.Bus+":"+s.Slot+"."+s.Function, "0x", ""))
		}
	}
	return guest, nil
}
