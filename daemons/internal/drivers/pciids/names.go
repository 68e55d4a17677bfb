package pciids

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/go-cyborg/cyborg/pci"
)

// Names holds the names of a set of devices and their classes. Unknown IDs get the same fallback names as in lspci.
type Names struct {
	vendors, devices, classes map[string]string
}

// Device returns the vendor and device name. Both IDs are four lower-case hexadecimal digits.
func (n Names) Device(vendor, product string) string {
	name, known := n.vendors[vendor]
	if !known {
		return "Device"
	}
	if device, known := n.devices[vendor+product]; known {
		return name + " " + device
	}
	return name + " Device"
}

// Class returns the name of a class, or of its base class if the subclass is unknown.
func (n Names) Class(c pci.Class) string {
	text := fmt.Sprintf("%06x", c.Code())
	for _, key := range []string{text[:4], text[:2]} {
		if name, known := n.classes[key]; known {
			return name
		}
	}
	return "Class"
}

// Files lists candidate paths of pci.ids. The first that exists is used, and decompressed if it ends in .gz.
type Files []string

// System returns the paths used by common distributions.
func System() Files {
	return Files{"/usr/share/misc/pci.ids", "/usr/share/hwdata/pci.ids", "/usr/share/pci.ids", "/usr/share/misc/pci.ids.gz", "/usr/share/hwdata/pci.ids.gz"}
}

// Find reads the names of devices and their classes.
func (f Files) Find(devices []pci.Device) (Names, error) {
	for _, path := range f {
		file, err := os.Open(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return Names{}, fmt.Errorf("look up pci device names: %w", err)
		}
		defer func() { _ = file.Close() }()
		var content io.Reader = file
		if strings.HasSuffix(path, ".gz") {
			if content, err = gzip.NewReader(file); err != nil {
				return Names{}, fmt.Errorf("look up pci device names: %s: %w", path, err)
			}
		}
		names, err := Read(content, devices)
		if err != nil {
			return Names{}, fmt.Errorf("look up pci device names: %s: %w", path, err)
		}
		return names, nil
	}
	return Names{}, fmt.Errorf("look up pci device names: none of %s exists: install the package pci.ids or hwdata", strings.Join(f, ", "))
}

// Read finds the names of devices and their classes in the content of a pci.ids file.
func Read(r io.Reader, devices []pci.Device) (Names, error) {
	n := Names{vendors: map[string]string{}, devices: map[string]string{}, classes: map[string]string{}}
	vendors, products := map[string]bool{}, map[string]bool{}
	for i := range devices {
		vendors[devices[i].VendorID], products[devices[i].VendorID+devices[i].ProductID] = true, true
	}
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, 1<<20)
	vendor, class := "", "" // the current section; both are empty while skipping
	for lines.Scan() {
		line := lines.Text()
		switch {
		case line == "" || line[0] == '#':
		case strings.HasPrefix(line, "\t\t"): // subsystems and programming interfaces
		case line[0] == '\t':
			id, name, ok := parseEntry(line[1:])
			switch {
			case !ok:
			case class != "":
				n.classes[class+id] = name
			case products[vendor+id]:
				n.devices[vendor+id] = name
			}
		case strings.HasPrefix(line, "C "):
			id, name, ok := parseEntry(line[2:])
			vendor, class = "", ""
			if ok {
				n.classes[id], class = name, id
			}
		default:
			id, name, ok := parseEntry(line)
			vendor, class = "", ""
			if ok && vendors[id] {
				n.vendors[id], vendor = name, id
			}
		}
	}
	return n, lines.Err()
}

// parseEntry splits a line into ID and name. It replaces invalid UTF-8, which occurs in old files and cannot be
// serialized.
func parseEntry(line string) (id, name string, ok bool) {
	id, name, ok = strings.Cut(line, " ")
	return strings.ToLower(id), strings.ToValidUTF8(strings.TrimSpace(name), "\uFFFD"), ok
}
