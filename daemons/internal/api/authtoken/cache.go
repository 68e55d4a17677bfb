package authtoken

import (
	"sync"
	"time"
)

// cache keeps up to a number of values, each until a time of its own. Readers do not wait for each other.
type cache[T any] struct {
	limit int

	mu      sync.RWMutex
	entries map[key]entry[T]
}

type entry[T any] struct {
	value T
	until time.Time
}

func newCache[T any](limit int) cache[T] {
	return cache[T]{limit: limit, entries: map[key]entry[T]{}}
}

func (c *cache[T]) get(k key) (value T, ok bool) {
	c.mu.RLock()
	e, ok := c.entries[k]
	c.mu.RUnlock()
	if !ok || !time.Now().Before(e.until) {
		return value, false
	}
	return e.value, true
}

func (c *cache[T]) put(k key, value T, until time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, there := c.entries[k]; !there && len(c.entries) >= c.limit {
		c.makeRoom()
	}
	c.entries[k] = entry[T]{value, until}
}

// looked is how many entries are looked at to make room for one.
const looked = 16

// makeRoom drops, of a few entries that the map happens to give, those that are over, or else the one that is over
// first. Looking at all of them would make the readers wait.
func (c *cache[T]) makeRoom() {
	var first key
	var until time.Time
	now, n, dropped := time.Now(), 0, false
	for k, e := range c.entries {
		if !now.Before(e.until) {
			delete(c.entries, k)
			dropped = true
		} else if until.IsZero() || e.until.Before(until) {
			first, until = k, e.until
		}
		if n++; n == looked {
			break
		}
	}
	if !dropped {
		delete(c.entries, first)
	}
}
