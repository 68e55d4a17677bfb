package authtoken

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-cyborg/cyborg/daemons/internal/api"
)

// asker counts the questions about a token, whose end is known.
type asker struct {
	ends    time.Time
	revoked bool
	n       int
}

func (a *asker) ask(_ context.Context, _ string, expired bool) (*holder, error) {
	a.n++
	if a.revoked || !expired && !time.Now().Before(a.ends) {
		return nil, api.ErrUnauthorized
	}
	return &holder{expires: a.ends}, nil
}

// TestHowLongTokensAreTrusted asks about a token at some moments, in seconds.
func TestHowLongTokensAreTrusted(t *testing.T) {
	t.Parallel()
	type moment struct {
		at    int
		valid bool
		asked int // until then
	}
	for name, tt := range map[string]struct {
		trusted, ends int
		expired       bool
		revoked       int // when; 0: never
		moments       []moment
	}{
		"for the cache time":  {trusted: 300, ends: 3600, moments: []moment{{0, true, 1}, {299, true, 1}, {300, true, 2}, {599, true, 2}}},
		"not beyond its end":  {trusted: 300, ends: 100, moments: []moment{{0, true, 1}, {99, true, 1}, {100, false, 2}, {105, false, 2}, {110, false, 3}}},
		"revoked":             {trusted: 300, ends: 3600, revoked: 1, moments: []moment{{0, true, 1}, {299, true, 1}, {300, false, 2}, {309, false, 2}, {310, false, 3}}},
		"asked each time":     {trusted: -1, ends: 3600, revoked: 2, moments: []moment{{0, true, 1}, {1, true, 2}, {3, false, 3}, {4, false, 4}}},
		"0 is each time too":  {trusted: 0, ends: 3600, moments: []moment{{0, true, 1}, {1, true, 2}}},
		"shown by a service":  {trusted: 300, ends: 10, expired: true, moments: []moment{{0, true, 1}, {299, true, 1}, {300, true, 2}}},
		"ended long ago":      {trusted: 300, ends: -100, moments: []moment{{0, false, 1}}},
		"ended, by a service": {trusted: 300, ends: -100, expired: true, moments: []moment{{0, true, 1}, {299, true, 1}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				start := time.Now()
				after := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }
				a := &asker{ends: after(tt.ends)}
				known := newTokens(a.ask, time.Duration(tt.trusted)*time.Second)
				for _, m := range tt.moments {
					time.Sleep(time.Until(after(m.at)))
					a.revoked = tt.revoked != 0 && m.at >= tt.revoked
					_, err := known.holder(t.Context(), "t", tt.expired)
					if m.valid != (err == nil) || err != nil && !errors.Is(err, api.ErrUnauthorized) || a.n != m.asked {
						t.Errorf("after %d s: %v after %d questions, want valid %t after %d", m.at, err, a.n, m.valid, m.asked)
					}
				}
			})
		})
	}
}

// TestQuestionsDiffer: that a service may show a token that has ended does not make it good for its user.
func TestQuestionsDiffer(t *testing.T) {
	t.Parallel()
	a := &asker{ends: time.Now().Add(-time.Minute)}
	known := newTokens(a.ask, time.Hour)
	for range 2 {
		_, byService := known.holder(t.Context(), "t", true)
		_, byUser := known.holder(t.Context(), "t", false)
		if byService != nil || !errors.Is(byUser, api.ErrUnauthorized) || a.n != 2 {
			t.Errorf("%v, %v, %d questions", byService, byUser, a.n)
		}
	}
}

// TestCacheIsBounded: a new entry takes the place of one that is over, or else of the one that is over first.
func TestCacheIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newCache[int](3)
		put := func(n int, seconds time.Duration) {
			c.put(keyOf(fmt.Sprint(n), false), n, time.Now().Add(seconds*time.Second))
		}
		kept := func() (out []int) {
			for n := range 9 {
				if _, ok := c.get(keyOf(fmt.Sprint(n), false)); ok {
					out = append(out, n)
				}
			}
			return out
		}
		put(0, 30)
		put(1, 10)
		put(2, 20)
		put(2, 25) // again: nothing has to go
		if got := fmt.Sprint(kept()); got != "[0 1 2]" {
			t.Error(got)
		}
		put(3, 40)
		if got := fmt.Sprint(kept()); got != "[0 2 3]" {
			t.Errorf("%s: the first to end has to go", got)
		}
		time.Sleep(26 * time.Second)
		put(4, 1)
		if got := fmt.Sprint(kept()); got != "[0 3 4]" || len(c.entries) != 3 {
			t.Errorf("%s: what is over has to go", got)
		}
	})
}

// TestRefusedTokensCostNoValidOne its place.
func TestRefusedTokensCostNoValidOne(t *testing.T) {
	t.Parallel()
	questions := 0
	known := newTokens(func(_ context.Context, token string, _ bool) (*holder, error) {
		questions++
		if token != "good" {
			return nil, api.ErrUnauthorized
		}
		return &holder{expires: time.Now().Add(time.Hour)}, nil
	}, time.Hour)
	for n := range remembered + 100 {
		_, _ = known.holder(t.Context(), "good", false)
		_, _ = known.holder(t.Context(), fmt.Sprint(n), false)
	}
	if want := 1 + remembered + 100; questions != want || len(known.refused.entries) != remembered {
		t.Errorf("%d questions, want %d; %d refused ones kept", questions, want, len(known.refused.entries))
	}
}
