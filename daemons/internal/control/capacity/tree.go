package capacity

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/go-cyborg/cyborg/internal/digesttext"
	"github.com/go-cyborg/cyborg/reconcile"
)

// Tree implements [reconcile.Placement]. It records the result for [Writer.LastTreeDigest].
func (w *Writer) Tree(ctx context.Context, host string) (reconcile.Tree, error) {
	tree, err := w.cfg.Placement.Tree(ctx, host)
	if err != nil {
		return reconcile.Tree{}, err
	}

	digest := DigestTree("", tree)

	w.mu.Lock()
	defer w.mu.Unlock()

	w.treeDigests[host] = digest
	return tree, nil
}

// LastTreeDigest returns the [DigestTree], without rows, of the last tree that [Writer.Tree] has returned for a host.
// It is empty if there was none.
func (w *Writer) LastTreeDigest(host string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.treeDigests[host]
}

// DigestTree returns a digest of a host's providers and of the digest of its rows, which may be empty. Agents compare the
// results of different releases, so the format must not change.
func DigestTree(rows string, tree reconcile.Tree) string {
	hash := sha256.New()
	fmt.Fprintln(hash, rows, tree.Root)

	byUUID := func(a, b reconcile.Provider) int { return strings.Compare(a.UUID, b.UUID) }
	for _, p := range slices.SortedFunc(slices.Values(tree.Providers), byUUID) {
		if p.UUID == tree.Root { // every instance of the host changes this generation, which no report reads
			p.Generation = 0
		}
		hash.Write(digesttext.Format("%q %q %q %d\n", p.UUID, p.Name, p.Parent, p.Generation))
	}

	return hex.EncodeToString(hash.Sum(nil))
}
