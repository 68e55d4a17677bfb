package capacity_test

import (
	"testing"

	"github.com/go-cyborg/cyborg/daemons/internal/control/capacity"
	"github.com/go-cyborg/cyborg/reconcile"
)

// If conductors disagreed, all hosts would report in most periods of an upgrade.
func TestTreeDigestIsThatOfEarlierReleases(t *testing.T) {
	const want = "536043f32b0a77c825bddc9abca8a177f23a3bff0c206a49317b63e176a5daa2"

	tree := reconcile.Tree{
		Root: "r",
		Providers: []reconcile.Provider{
			{UUID: "r", Name: "cn1", Generation: 7},
			{UUID: "c", Name: "cn1_card", Parent: "r", Generation: 3},
		},
	}

	if got := capacity.DigestTree("rows", tree); got != want {
		t.Errorf("the digest is %s, want %s", got, want)
	}
}

func TestTreeDigestDoesNotDependOnTheUnicodeVersion(t *testing.T) {
	// Release 9 computes this value with Go 1.26, whose Unicode tables lack U+1FAE9.
	const want = "069a9f96e1f43db55260af33317272f56a2cbb403de8559339b3fdb6550e151e"

	tree := reconcile.Tree{Root: "r", Providers: []reconcile.Provider{{UUID: "r", Name: "é\U0001fae9"}}}
	if got := capacity.DigestTree("rows", tree); got != want {
		t.Errorf("the digest is %s, want %s", got, want)
	}
}
