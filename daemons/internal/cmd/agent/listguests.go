package agent

import (
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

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
		return readGuests(dir), nil
	})
}

// readGuests returns no guests if dir is "". One bad definition does not hide the others.
func readGuests(dir string) []cyborgrpc.Guest {
	guests := []cyborgrpc.Guest{}
	files, err := os.ReadDir(dir)
	if err != nil && dir != "" {
		return []cyborgrpc.Guest{{Problem: "read [agent] libvirt_guest_dir: " + err.Error()}}
	}
	for _, file := range files {
		if filepath.Ext(file.Name()) != ".xml" {
			continue
		}
		var guest cyborgrpc.Guest
		path := filepath.Join(dir, file.Name())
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

// findGuest returns the instance that is defined with a PCI function, or "" unless there is exactly one.
func findGuest(guests []cyborgrpc.Guest, address pci.Address) string {
	guests = slices.DeleteFunc(guests, func(g cyborgrpc.Guest) bool { return !slices.Contains(g.Devices, address.String()) })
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
