package store

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/go-cyborg/cyborg/pci"
)

func topologyTable() extensionTable {
	return extensionTable{
		name:    "go_cyborg_topologies",
		columns: []string{"hostname VARCHAR(255) NOT NULL PRIMARY KEY", "topology {text} NOT NULL", "version BIGINT NOT NULL"},
		feature: "refusing binds of conflicting PCI functions",
	}
}

// SaveTopology merges a host's topology with the stored one. It writes nothing if the result is unchanged.
func (s *Store) SaveTopology(ctx context.Context, host string, topology pci.Topology) error {
	var isCurrent bool
	err := s.readWithoutTx(ctx, "SaveTopology", func(t *tx) error {
		if err := t.requireExtensions(ctx); err != nil {
			return err
		}
		stored, text, err := t.readTopology(ctx, host)
		if err != nil {
			return err
		}
		merged, err := json.Marshal(topology.Merge(stored))
		isCurrent = string(merged) == text
		return err
	})
	if err != nil || isCurrent {
		return err
	}
	return s.write(ctx, "SaveTopology", func(t *tx) error { return t.updateTopology(ctx, host, topology.Merge) })
}

func (t *tx) updateTopology(ctx context.Context, host string, update func(stored pci.Topology) pci.Topology) error {
	if _, err := t.exec(ctx, "INSERT INTO go_cyborg_topologies (hostname, topology, version) VALUES (?, '[]', 0)"+
		t.s.d.onConflict("hostname"), host); err != nil { // locks an existing row
		return err
	}
	stored, _, err := t.readTopology(ctx, host)
	if err != nil {
		return err
	}
	text, err := json.Marshal(update(stored))
	if err == nil {
		_, err = t.exec(ctx, "UPDATE go_cyborg_topologies SET topology = ?, version = version + 1 WHERE hostname = ?", string(text), host)
	}
	return err
}

// readTopology returns a host's topology and its JSON. Both are empty if the host has none.
func (t *tx) readTopology(ctx context.Context, host string) (topology pci.Topology, text string, err error) {
	found, err := t.hasExtensions(ctx)
	if found {
		found, err = t.selectOne(ctx, &text, "SELECT topology FROM go_cyborg_topologies WHERE hostname = ?", host)
	}
	if !found {
		return topology, "", err
	}
	if err := json.Unmarshal([]byte(text), &topology); err != nil {
		return topology, "", fmt.Errorf("go_cyborg_topologies row of host %s: %w", host, err)
	}
	return topology, text, nil
}

// lockTopology serializes the binds on a host, and reports whether the host has a topology. It changes the row, because
// Galera does not replicate plain locks.
func (t *tx) lockTopology(ctx context.Context, host string) (found bool, err error) {
	if extended, err := t.hasExtensions(ctx); !extended {
		return false, err
	}
	n, err := t.exec(ctx, "UPDATE go_cyborg_topologies SET version = version + 1 WHERE hostname = ?", host)
	return n > 0, err
}

// moveTopology carries the stored PCI topology over to a host's new name, so that functions which are currently absent
// are not forgotten.
func (t *tx) moveTopology(ctx context.Context, from, to string) error {
	older, _, err := t.readTopology(ctx, from)
	if err != nil || older.IsEmpty() {
		return err
	}
	if _, err := t.exec(ctx, "DELETE FROM go_cyborg_topologies WHERE hostname = ?", from); err != nil {
		return err
	}
	return t.updateTopology(ctx, to, func(stored pci.Topology) pci.Topology { return stored.Merge(older) })
}

// TopologyHosts returns the hosts that have a topology. It returns [ErrNoExtensions] without the extension tables.
func (s *Store) TopologyHosts(ctx context.Context) (hosts []string, err error) {
	err = s.readWithoutTx(ctx, "TopologyHosts", func(t *tx) error {
		hosts = nil
		if err := t.requireExtensions(ctx); err != nil {
			return err
		}
		return t.selectAll(ctx, &hosts, "SELECT hostname FROM go_cyborg_topologies")
	})
	return hosts, err
}

// DeviceHost returns the host of a device, or "" if the device does not exist.
func (s *Store) DeviceHost(ctx context.Context, device string) (host string, err error) {
	err = s.readWithoutTx(ctx, "DeviceHost", func(t *tx) error {
		_, err := t.selectOne(ctx, &host, "SELECT hostname FROM devices WHERE uuid = ?", device)
		return err
	})
	return host, err
}

// RemoveTopology deletes the topology of a host, unless the host still has devices.
func (s *Store) RemoveTopology(ctx context.Context, host string) error {
	return s.write(ctx, "RemoveTopology", func(t *tx) error {
		if extended, err := t.hasExtensions(ctx); !extended {
			return err
		}
		_, err := t.exec(ctx, "DELETE FROM go_cyborg_topologies WHERE hostname = ? AND NOT EXISTS (SELECT 1 FROM devices d WHERE d.hostname = ?)", host, host)
		return err
	})
}

// FindConflictCandidate returns the device and host of the named deployable. Both results are empty if none of the
// host's handles has a current or former holder. On a new host, the caller can thus skip calling [Store.Usage] for each
// deployable.
func (s *Store) FindConflictCandidate(ctx context.Context, deployable string) (device, host string, err error) {
	var row struct {
		Device string `db:"uuid"`
		Host   string `db:"hostname"`
	}
	err = s.readWithoutTx(ctx, "FindConflictCandidate", func(t *tx) error {
		if extended, err := t.hasExtensions(ctx); !extended {
			return err
		}
		found, err := t.selectOne(ctx, &row, "SELECT d.uuid, d.hostname FROM deployables p JOIN devices d ON d.id = p.device_id"+
			" WHERE p.name = ? ORDER BY p.id LIMIT 1", deployable)
		if !found {
			return err
		}
		var handle int64
		found, err = t.selectOne(ctx, &handle, "SELECT h.id FROM devices d JOIN deployables p ON p.device_id = d.id"+
			" JOIN attach_handles h ON h.deployable_id = p.id WHERE d.hostname = ? AND (h.in_use = TRUE OR h.updated_at IS NOT NULL) LIMIT 1", row.Host)
		if !found {
			row.Device, row.Host = "", ""
		}
		return err
	})
	return row.Device, row.Host, err
}
