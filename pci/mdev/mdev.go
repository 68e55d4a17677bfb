package mdev

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/go-cyborg/cyborg/internal/hwtext"
	"github.com/go-cyborg/cyborg/pci"
)

// Tree gives access to the sysfs directory of each PCI function. sysfs.FS implements it and documents the methods.
type Tree interface {
	Attribute(a pci.Address, name string) (string, error)
	Entries(a pci.Address, name string) ([]string, error)
	SetAttribute(a pci.Address, name, value string) error
}

// Type is one type of mediated device on one parent.
type Type struct {
	ID        string   // the name of the type's directory, such as "nvidia-230"
	Name      string   // such as "GRID T4-4Q"; may be empty
	DeviceAPI string   // such as "vfio-pci"
	Available int      // how many more devices can be created
	Devices   []string // the sorted UUIDs of the existing devices
	// Changing is true if a device of the parent, of any type, was still being created or removed. The capacity may then
	// be too low. A removal lasts until the guest has closed the device.
	Changing bool
}

// Capacity returns the number of existing and available devices. Types of one parent usually share its resources, so
// a device of another type can lower the capacity.
func (t Type) Capacity() int { return t.Available + len(t.Devices) }

const typesDir = "mdev_supported_types"

// Types calls [ReadType] for each type of a parent, in order of ID. A function without mediated devices has no types.
func Types(tree Tree, parent pci.Address) ([]Type, error) {
	if err := checkArguments(tree); err != nil {
		return nil, err
	}

	ids, err := tree.Entries(parent, typesDir)
	if err != nil {
		return nil, ignoreMissing(err)
	}

	types := make([]Type, len(ids))
	for i, id := range ids {
		if types[i], err = ReadType(tree, parent, id); err != nil {
			return nil, err
		}
	}

	return types, nil
}

// The attempts to read a changing type, and the pause between them.
const (
	maxAttempts = 10
	retryDelay  = 10 * time.Millisecond
)

// ReadType reads one type. If the parent does not offer it, the error matches [fs.ErrNotExist].
//
// The kernel does not update a type's files atomically. While any process creates or removes a device, ReadType
// therefore reads again, so that [Type.Capacity] stays the same. After a tenth of a second it sets [Type.Changing].
func ReadType(tree Tree, parent pci.Address, id string) (Type, error) {
	if err := checkArguments(tree, id); err != nil {
		return Type{}, err
	}

	t, isStable, err := readTwice(tree, parent, id)
	for attempt := 1; err == nil && !isStable && attempt < maxAttempts; attempt++ {
		time.Sleep(retryDelay)
		t, isStable, err = readTwice(tree, parent, id)
	}

	if err == nil {
		err = t.readDescription(tree, parent)
	}
	if err != nil {
		return Type{}, fmt.Errorf("mediated devices of %s: %w", parent, err)
	}

	t.Changing = !isStable
	return t, nil
}

// readTwice reads the counts of a type and reports whether they were the same before and after a moment in which no
// device of the parent was incomplete.
func readTwice(tree Tree, parent pci.Address, id string) (_ Type, isStable bool, _ error) {
	before, err := readCounts(tree, parent, id)
	if err != nil {
		return Type{}, false, err
	}

	if isChanging, err := hasIncompleteDevice(tree, parent, before.Devices); err != nil || isChanging {
		return before, false, err
	}

	after, err := readCounts(tree, parent, id)
	return after, before.Available == after.Available && slices.Equal(before.Devices, after.Devices), err
}

func readCounts(tree Tree, parent pci.Address, id string) (t Type, err error) {
	t.ID = id
	if t.Devices, err = tree.Entries(parent, typeFile(id, "devices")); ignoreMissing(err) != nil {
		return t, err
	}

	text, err := tree.Attribute(parent, typeFile(id, "available_instances"))
	if err != nil {
		return t, err
	}

	if t.Available, err = strconv.Atoi(text); err != nil || t.Available < 0 {
		return t, fmt.Errorf("%s has the invalid value %q", typeFile(id, "available_instances"), text)
	}

	return t, nil
}

var uuidForm = regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// hasIncompleteDevice reports whether a device is being created or removed. Its directory then exists without the
// links to its type, for as long as the vendor's driver takes. Meanwhile it may be neither available nor listed.
func hasIncompleteDevice(tree Tree, parent pci.Address, complete []string) (bool, error) {
	names, err := tree.Entries(parent, ".")
	for _, name := range names {
		if !uuidForm.MatchString(name) || slices.Contains(complete, name) {
			continue
		}
		if _, err := tree.Entries(parent, name+"/mdev_type"); err != nil {
			return true, ignoreMissing(err)
		}
	}

	return false, ignoreMissing(err)
}

func (t *Type) readDescription(tree Tree, parent pci.Address) error {
	var nameErr, apiErr error
	t.Name, nameErr = tree.Attribute(parent, typeFile(t.ID, "name"))
	t.DeviceAPI, apiErr = tree.Attribute(parent, typeFile(t.ID, "device_api"))
	t.Name = hwtext.Escape(t.Name)
	t.DeviceAPI = hwtext.Escape(t.DeviceAPI)
	return errors.Join(ignoreMissing(nameErr), ignoreMissing(apiErr))
}

// Create creates a mediated device. The error matches [fs.ErrExist] if a device with that UUID exists on any parent,
// unless this parent is still creating or removing it.
func Create(tree Tree, parent pci.Address, typeID, uuid string) error {
	if err := checkArguments(tree, typeID, uuid); err != nil {
		return err
	}

	_, err := tree.Entries(parent, typeFile(typeID, "devices/"+strings.ToLower(uuid)))
	if err != nil {
		if err = tree.SetAttribute(parent, typeFile(typeID, "create"), uuid); !errors.Is(err, syscall.EEXIST) {
			return err
		}
		if err := checkSettled(tree, parent, uuid); err != nil {
			return err
		}
	}

	return fmt.Errorf("mediated device %s of %s: %w", uuid, parent, fs.ErrExist)
}

// Remove removes a mediated device. The error matches [fs.ErrNotExist] if the parent has no such device of that type.
// The kernel blocks the call while a guest has the device open. Another call fails meanwhile, with a different error.
func Remove(tree Tree, parent pci.Address, typeID, uuid string) error {
	if err := checkArguments(tree, typeID, uuid); err != nil {
		return err
	}

	err := tree.SetAttribute(parent, typeFile(typeID, "devices/"+strings.ToLower(uuid)+"/remove"), "1")
	if errors.Is(err, fs.ErrNotExist) {
		return cmp.Or(checkSettled(tree, parent, uuid), err)
	}

	return err
}

// checkSettled returns an error if a device is incomplete, as hasIncompleteDevice describes. The write that creates or
// removes it is then outstanding, perhaps in another process.
func checkSettled(tree Tree, parent pci.Address, uuid string) error {
	name := strings.ToLower(uuid)
	if _, err := tree.Entries(parent, name+"/mdev_type"); !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	if _, err := tree.Entries(parent, name); err != nil {
		return ignoreMissing(err)
	}

	return fmt.Errorf("mediated device %s of %s is still being created or removed; stop the guest that has it open, and try again", uuid, parent)
}

func typeFile(id, name string) string { return typesDir + "/" + id + "/" + name }

// checkArguments rejects a nil tree, and names that would allow path traversal.
func checkArguments(tree Tree, names ...string) error {
	if tree == nil {
		return errors.New(`mdev: the Tree is nil; pass sysfs.New("/sys")`)
	}

	for _, name := range names {
		if name == "" || name == "." || name == ".." || strings.ContainsAny(name, "/\x00\n") {
			return fmt.Errorf("%q is not a valid mediated device name or type", name)
		}
	}

	return nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
