package sysfs_test

import (
	"errors"
	"io/fs"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/sysfs"
	"github.com/go-cyborg/cyborg/pci/sysfs/recorded"
)

func TestDeviceEqualsItsEntryInAScan(t *testing.T) {
	t.Parallel()
	indexed := 0
	for _, name := range []string{"q35-igb-nvme-vfs", "q35-igb-nvme-vfio", "q35-nvme-pf-gone"} {
		plain := sysfs.New(expand(t, recordedTree(t, name)))
		for _, host := range []sysfs.FS{plain, plain.Isolated(time.Hour)} {
			devices, _, err := host.Scan()
			if err != nil {
				t.Fatal(err)
			}
			for _, want := range devices {
				got, _, err := host.Device(want.Address)
				if err != nil || !reflect.DeepEqual(got, want) {
					t.Errorf("%s: got %+v, %v, want %+v", name, got, err, want)
				}
				if got.VFIndex != nil {
					indexed++
				}
			}
		}
	}
	if indexed == 0 {
		t.Error("no virtual function was compared")
	}
}

// checkLookupError checks that err contains text, and that it matches fs.ErrNotExist only if text is empty.
func checkLookupError(t *testing.T, name string, err error, text string) {
	t.Helper()
	isAbsent := text == ""
	if err == nil || errors.Is(err, fs.ErrNotExist) != isAbsent || !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got %v, want an error with %q; absent: %t", name, err, text, isAbsent)
	}
}

func TestDeviceIsAbsentOnlyIfAReadableTreeLacksIt(t *testing.T) {
	t.Parallel()
	card := pci.Address{Bus: 0x3b}
	offBus := recorded.Tree{cardDir + "/config": {Content: []byte(strings.Repeat("\xff", 64))}}
	dangling := recorded.Tree{"bus/pci/devices/" + card.String(): {Link: "../../../" + cardDir}}
	for name, test := range map[string]struct{ root, text string }{
		"another card":  {expand(t, table(t, "0000:01:00.0  10de  1eb8  0302  nvidia  0")), ""},
		"off the bus":   {expand(t, recorded.Merge(newVGPUTree(), offBus)), "does not answer"},
		"dangling link": {expand(t, dangling), card.String()},
		"empty bus":     {expand(t, recorded.Tree{"bus/pci/devices": {Dir: true}}), "no pci device is listed"},
		"not mounted":   {t.TempDir(), "bus/pci/devices"},
		"missing root":  {filepath.Join(t.TempDir(), "typo"), "typo"},
	} {
		_, _, err := sysfs.New(test.root).Device(card)
		checkLookupError(t, name, err, test.text)
	}
}

func TestMdevIsFoundInEitherCaseAndWithoutAGroup(t *testing.T) {
	t.Parallel()
	tree := newVGPUTree()
	delete(tree, vgpuDir+"/iommu_group")
	got, err := sysfs.New(expand(t, tree)).Mdev(strings.ToUpper(vgpuUUID))
	if want := (sysfs.Mdev{UUID: vgpuUUID, Parent: pci.Address{Bus: 0x3b}, TypeID: "nvidia-230"}); err != nil || got != want {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func TestMdevIsAbsentOnlyIfAReadableTreeLacksIt(t *testing.T) {
	t.Parallel()
	complete := expand(t, newVGPUTree())
	incomplete := newVGPUTree()
	delete(incomplete, vgpuDir+"/mdev_type")
	virtual := recorded.Tree{"bus/mdev/devices/" + vgpuUUID: {Link: "../../../devices/virtual/mtty/mtty/" + vgpuUUID}}
	for name, test := range map[string]struct{ root, uuid, text string }{
		"another UUID":      {complete, strings.Replace(vgpuUUID, "4b", "5b", 1), ""},
		"module not loaded": {expand(t, table(t, "0000:01:00.0  10de  1eb8  0302  nvidia  0")), vgpuUUID, ""},
		"being removed":     {expand(t, incomplete), vgpuUUID, "creation and removal"},
		"parent is not PCI": {expand(t, virtual), vgpuUUID, "mtty"},
		"not mounted":       {t.TempDir(), vgpuUUID, "bus/pci/devices"},
		"empty name":        {complete, "", "not a UUID"},
		"path":              {complete, "../devices/" + vgpuUUID, "not a UUID"},
	} {
		_, err := sysfs.New(test.root).Mdev(test.uuid)
		checkLookupError(t, name, err, test.text)
	}
}
