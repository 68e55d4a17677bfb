package vfio

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"reflect"
	"slices"

	"github.com/go-cyborg/cyborg/internal/roster"
	"github.com/go-cyborg/cyborg/internal/statedir"
	"github.com/go-cyborg/cyborg/pci"
)

const (
	stateFile    = "bindings.json"
	stateVersion = 1
)

type state struct {
	Version  int                `json:"version"`
	Bindings map[string]binding `json:"bindings"` // by the address of the first function
	// Functions holds the evidence by which functions are recognized. Earlier releases ignore and drop it.
	Functions roster.Roster `json:"functions,omitempty"`
	// FormerAddresses lists, by owner, the addresses that the owner's functions have left.
	FormerAddresses map[string][]string `json:"former_addresses,omitempty"`
}

// clone returns a copy whose maps can be changed.
func (s *state) clone() state {
	c := state{Version: stateVersion, Bindings: map[string]binding{}, Functions: s.Functions, FormerAddresses: map[string][]string{}}
	maps.Copy(c.Bindings, s.Bindings)
	maps.Copy(c.FormerAddresses, s.FormerAddresses)
	return c
}

func (s *state) mapOwners() map[string]string {
	owners := map[string]string{}
	for _, r := range s.Bindings {
		for _, f := range r.Functions {
			owners[f.Address] = r.Owner
		}
	}
	return owners
}

// listOwned returns the addresses of owner's functions in ascending order.
func (s *state) listOwned(owner string) []string {
	owners := s.mapOwners()
	maps.DeleteFunc(owners, func(_, other string) bool { return other != owner })
	return slices.Sorted(maps.Keys(owners))
}

// binding records the owner of a group and how to restore the group.
type binding struct {
	Owner     string          `json:"owner"`
	BootID    string          `json:"boot_id"`
	Complete  bool            `json:"complete"` // false while drivers are being changed, in either direction
	Functions []savedFunction `json:"functions"`
}

// savedFunction describes a function before it was bound.
type savedFunction struct {
	Address  string `json:"address"`
	Model    string `json:"model"`  // vendor:product
	Rebind   bool   `json:"rebind"` // false if the function already had a VFIO driver
	Driver   string `json:"driver"`
	Override string `json:"driver_override"`
	Variant  string `json:"variant_driver,omitempty"` // the driver that Bind chose instead of vfio-pci
}

func (f savedFunction) address() pci.Address {
	address, _ := pci.ParseAddress(f.Address) // parseState has checked it
	return address
}

// target returns the VFIO driver that Bind chose.
func (f savedFunction) target() string { return cmp.Or(f.Variant, vfioDriver) }

func (r binding) key() string { return r.Functions[0].Address }

func (r binding) contains(address string) bool {
	return slices.ContainsFunc(r.Functions, func(f savedFunction) bool { return f.Address == address })
}

// isInEffect reports whether all functions of g are still bound as r left them.
func (r binding) isInEffect(g Group) bool {
	return r.Complete && !slices.ContainsFunc(g.Functions, func(f pci.Decision) bool {
		return !r.contains(f.Device.Address.String()) || !isReady(f.Device)
	})
}

func loadState(path string) (state, error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return state{}, nil
	}
	if err != nil {
		return state{}, err
	}
	s, err := parseState(content)
	if err != nil {
		return state{}, fmt.Errorf("cannot read %s: %w; restore the file, or remove it and reboot", path, err)
	}
	return s, nil
}

func parseState(content []byte) (state, error) {
	var s state
	if err := json.Unmarshal(content, &s); err != nil {
		return state{}, err
	}
	if s.Version != stateVersion {
		return state{}, fmt.Errorf("it has version %d, and this release reads version %d", s.Version, stateVersion)
	}
	for key, r := range s.Bindings {
		if r.Owner == "" || len(r.Functions) == 0 || r.key() != key {
			return state{}, fmt.Errorf("binding %q lacks its owner or first function", key)
		}
		for _, f := range r.Functions {
			if a, err := pci.ParseAddress(f.Address); err != nil || a.String() != f.Address {
				return state{}, fmt.Errorf("binding %q has the invalid address %q", key, f.Address)
			}
		}
	}
	return s, nil
}

// updateState applies change to a copy of the state. The copy takes effect once it is on disk.
func (b *Binder) updateState(change func(*state)) error {
	next := b.state.clone()
	change(&next)
	if reflect.DeepEqual(next, b.state.clone()) {
		return nil
	}
	content, err := json.Marshal(next)
	if err == nil {
		err = statedir.WriteFile(b.statePath, content)
	}
	if err != nil {
		return fmt.Errorf("cannot save vfio bindings: %w", err)
	}
	b.state = next
	return nil
}

func (b *Binder) save(r binding) error {
	return b.updateState(func(s *state) { s.Bindings[r.key()] = r })
}
