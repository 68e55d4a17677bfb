package hosts

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/daemons/internal/hardware"
	"github.com/go-cyborg/cyborg/reconcile"
)

// CheckIn records that a host's agent is alive, and returns the digest of the host's rows and providers. It keeps no state, so
// any conductor gives the same answer. It checks the sender as [Monitor.Admit] does.
func (m *Monitor) CheckIn(ctx context.Context, host string, sender *hardware.Sender) (hardware.CheckIn, error) {
	answer, err := m.checkInAs(ctx, host, sender)
	if err != nil {
		return hardware.CheckIn{}, err
	}
	tree, err := m.cfg.Capacity.Tree(ctx, host)
	if err != nil {
		return hardware.CheckIn{}, err
	}
	answer.Digest = addProviders(answer.Digest, tree)
	return answer, nil
}

// addProviders returns a digest of the digest of a host's rows and of its providers.
func addProviders(rows string, tree reconcile.Tree) string {
	hash := sha256.New()
	fmt.Fprintln(hash, rows, tree.Root)
	byUUID := func(a, b reconcile.Provider) int { return strings.Compare(a.UUID, b.UUID) }
	for _, p := range slices.SortedFunc(slices.Values(tree.Providers), byUUID) {
		if p.UUID == tree.Root { // every instance of the host changes this generation, which no report reads
			p.Generation = 0
		}
		fmt.Fprintf(hash, "%q %q %q %d\n", p.UUID, p.Name, p.Parent, p.Generation)
	}
	return hex.EncodeToString(hash.Sum(nil))
}
