package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/internal/placeholder"
	"github.com/go-cyborg/cyborg/internal/statedir"
	"github.com/go-cyborg/cyborg/pci"
	"github.com/go-cyborg/cyborg/reconcile"
)

// followCleanedDevices moves the owner records of the devices whose addresses have changed.
// It does nothing unless the agent runs a [Cleaner] and has read the stored devices.
func (a *Agent) followCleanedDevices(have *reconcile.Inventory) error {
	store := a.cleanups.findStore()
	if store == nil || have == nil || !slices.ContainsFunc(a.cfg.Drivers, isCleaner) {
		return nil
	}
	return store.followDevices(have)
}

// followDevices moves the records of the devices that are stored at new addresses. It reads the state directory only if the
// stored addresses have changed. After an error no record may be used, because it could be another device's.
func (s *ownerStore) followDevices(have *reconcile.Inventory) error {
	devices := map[pci.Address]string{}
	addresses := map[string]pci.Address{}
	for key, row := range indexDevices(have) {
		if key.text == "" {
			devices[key.pci] = row.UUID
			addresses[row.UUID] = key.pci
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.devices != nil && maps.Equal(devices, s.devices) {
		return nil
	}

	s.devices = nil
	moves, err := s.planMoves(addresses)
	if err == nil {
		records := statedir.Names[pci.Address]{Exists: s.hasRecord, Rename: s.moveRecord, Spare: placeholder.Next}
		err = records.Rearrange(moves)
	}
	if err != nil {
		return fmt.Errorf("move the owners of devices to their new addresses: %w", err)
	}

	s.devices = devices
	return nil
}

// planMoves returns the new address of each record that must move. It unlinks the records of devices that are no longer
// stored, because another card can get the UUID of such a device.
func (s *ownerStore) planMoves(addresses map[string]pci.Address) (map[pci.Address]pci.Address, error) {
	moves := map[pci.Address]pci.Address{}
	for _, from := range s.listRecords() {
		encoded, err := s.load(from)
		if err != nil {
			return nil, err
		}

		r := decodeRecord(encoded)
		to, isStored := addresses[r.Device]
		if isStored && to != from {
			moves[from] = to
		}

		if !isStored && r.Device != "" {
			r.Device = ""
			if err := s.save(from, r.encode()); err != nil {
				return nil, err
			}
		}
	}

	return moves, nil
}

func (s *ownerStore) listRecords() []pci.Address {
	if s.dir == "" {
		return slices.Collect(maps.Keys(s.encoded))
	}

	var addresses []pci.Address
	files, _ := os.ReadDir(s.dir) // the agent has created and locked it
	for _, file := range files {
		name, isRecord := strings.CutSuffix(file.Name(), recordFile)
		if address, err := pci.ParseAddress(name); isRecord && err == nil {
			addresses = append(addresses, address)
		}
	}

	return addresses
}

func (s *ownerStore) hasRecord(address pci.Address) bool {
	encoded, err := s.load(address)
	return encoded != "" || err != nil
}

func (s *ownerStore) moveRecord(from, to pci.Address) error {
	if s.dir != "" {
		if err := statedir.Rename(s.path(from, recordFile), s.path(to, recordFile)); err != nil {
			return err
		}
		if err := statedir.Rename(s.path(from, attemptFile), s.path(to, attemptFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	if encoded, isCached := s.encoded[from]; isCached {
		s.encoded[to] = encoded
		delete(s.encoded, from)
	}

	return nil
}
