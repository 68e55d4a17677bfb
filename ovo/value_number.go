package ovo

import (
	"math/big"
	"net/netip"

	"github.com/go-cyborg/cyborg/ovo/pytext"
)

// parseInt implements Python's int() for strings.
func parseInt(text string) (any, error) {
	i, err := pytext.ParseInt(text)
	if err != nil {
		return nil, &ValueError{err.Error()}
	}
	return normInt(i), nil
}

// parseFloat implements Python's float() for strings.
func parseFloat(text string) (any, error) {
	f, err := pytext.ParseFloat(text)
	if err != nil {
		return nil, &ValueError{err.Error()}
	}
	return f, nil
}

// addrInt converts an IP address to an integer, as Python's int() does.
func addrInt(a netip.Addr) any { return normInt(new(big.Int).SetBytes(a.AsSlice())) }
