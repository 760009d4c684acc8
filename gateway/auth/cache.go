package auth

import (
	"crypto/sha256"
	"sync"
	"time"

	"granary.dev/granary/gateway/caller"
)

const (
	cacheEntries = 4096            // about 1 MB
	cacheTime    = 5 * time.Minute // TTL of a verified token
)

// cache holds verified tokens by their hash, so that no token stays in memory. It is bounded and evicts the oldest
// entry. All entries have one TTL, so their order in the ring is also the order of expiry.
type cache struct {
	mu      sync.Mutex
	ttl     time.Duration
	entries map[[sha256.Size]byte]cached
	ring    [][sha256.Size]byte
	next    int
}

type cached struct {
	entry
	until time.Time
}

// entry is a cached token. It is invalidated with the keys that verified it; without keys, this server's own did.
type entry struct {
	principal  caller.Principal
	keys       *keySet
	generation uint64
}

// good reports whether the keys that verified the token are still the issuer's.
func (e entry) good() bool {
	if e.keys == nil {
		return true
	}
	generation, ok := e.keys.current()
	return ok && generation == e.generation
}

func newCache(size int, ttl time.Duration) *cache {
	return &cache{
		ttl:     ttl,
		entries: make(map[[sha256.Size]byte]cached),
		ring:    make([][sha256.Size]byte, 0, size),
	}
}

func (c *cache) get(token string, now time.Time) (caller.Principal, bool) {
	key := sha256.Sum256([]byte(token))
	c.mu.Lock()
	e, ok := c.entries[key]
	c.mu.Unlock()
	return e.principal, ok && now.Before(e.until) && e.good()
}

// put caches a token for the TTL, but not past exp.
func (c *cache) put(token string, e entry, exp, now time.Time) {
	until := now.Add(c.ttl)
	if exp.Before(until) {
		until = exp
	}
	key := sha256.Sum256([]byte(token))
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.entries[key]; known {
		c.entries[key] = cached{e, until}
		return
	}
	if len(c.ring) < cap(c.ring) {
		c.ring = append(c.ring, key)
	} else {
		delete(c.entries, c.ring[c.next])
		c.ring[c.next] = key
		c.next = (c.next + 1) % len(c.ring)
	}
	c.entries[key] = cached{e, until}
}
