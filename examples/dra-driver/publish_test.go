package main

import (
	"fmt"
	"slices"
	"testing"

	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/pci/vfio"
)

func TestDevicesAreSplitAtTheSliceLimit(t *testing.T) {
	free := []device{{Group: vfio.Group{Functions: make([]pci.Decision, 1)}, isFree: true}}
	for count, want := range map[int]string{0: "[0]", 128: "[128]", 300: "[128 128 44]"} {
		var sizes []int
		for _, s := range buildSlices(slices.Repeat(free, count)) {
			sizes = append(sizes, len(s.Devices))
		}
		if got := fmt.Sprint(sizes); got != want {
			t.Errorf("%d devices: got slices of %s, want %s", count, got, want)
		}
	}
}
