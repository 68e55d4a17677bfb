package authtoken

import (
	"context"
	"crypto/sha256"
	"errors"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
)

const (
	// refusedFor is how long a refused token is refused without another question.
	refusedFor = 10 * time.Second
	// remembered is how many valid tokens are kept, and how many refused ones: a flood of these costs no valid one its
	// place.
	remembered = 10000
)

// tokens knows the holders of tokens: from before, or by asking.
type tokens struct {
	// ask asks Keystone; the error is [api.ErrUnauthorized] for a token that is not valid.
	ask     func(ctx context.Context, token string, expired bool) (*holder, error)
	trusted time.Duration
	valid   cache[*holder]
	refused cache[struct{}]
	asking  singleflight.Group
}

func newTokens(ask func(context.Context, string, bool) (*holder, error), trusted time.Duration) *tokens {
	return &tokens{
		ask: ask, trusted: trusted,
		valid: newCache[*holder](remembered), refused: newCache[struct{}](remembered),
	}
}

// holder returns who has a token. With expired it may be past its end, as far as Keystone allows.
func (t *tokens) holder(ctx context.Context, token string, expired bool) (*holder, error) {
	k := keyOf(token, expired)
	if h, err := t.known(k); h != nil || err != nil {
		return h, err
	}
	v, err, _ := t.asking.Do(string(k[:]), func() (any, error) {
		if h, err := t.known(k); h != nil || err != nil { // another question ended just now
			return h, err
		}
		h, err := t.ask(context.WithoutCancel(ctx), token, expired) // others may wait for the answer
		t.remember(k, h, err, expired)
		return h, err
	})
	if err != nil {
		return nil, err
	}
	return v.(*holder), nil
}

// known is nil and nil for a token that Keystone has to be asked about.
func (t *tokens) known(k key) (*holder, error) {
	if h, ok := t.valid.get(k); ok {
		return h, nil
	}
	if _, ok := t.refused.get(k); ok {
		return nil, api.ErrUnauthorized
	}
	return nil, nil
}

func (t *tokens) remember(k key, h *holder, err error, expired bool) {
	switch {
	case t.trusted <= 0:
	case errors.Is(err, api.ErrUnauthorized):
		t.refused.put(k, struct{}{}, time.Now().Add(refusedFor))
	case err == nil:
		until := time.Now().Add(t.trusted)
		if !expired && h.expires.Before(until) {
			until = h.expires
		}
		t.valid.put(k, h, until)
	}
}

// key stands for a token and for whether it may be past its end.
type key [sha256.Size]byte

func keyOf(token string, expired bool) key {
	if expired {
		token += "\x00" // which no header can have
	}
	return sha256.Sum256([]byte(token))
}
