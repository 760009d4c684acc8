package storagetest

import (
	"bytes"
	"context"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// SharedCache is an in-memory storeapi.SharedCache, for tests of its callers and decorators.
type SharedCache struct {
	Fail func() error // if set, its error fails Recall and Remember

	mu   sync.Mutex
	kept map[storeapi.CacheKey]cached
}

type cached struct {
	value []byte
	until time.Time
}

// Recall implements storeapi.SharedCache.
func (c *SharedCache) Recall(_ context.Context, at storeapi.CacheKey) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Fail != nil {
		if err := c.Fail(); err != nil {
			return nil, err
		}
	}
	if k := c.kept[at]; time.Now().Before(k.until) {
		return bytes.Clone(k.value), nil
	}
	return nil, nil
}

// Remember implements storeapi.SharedCache.
func (c *SharedCache) Remember(_ context.Context, at storeapi.CacheKey, value []byte, keep time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Fail != nil {
		if err := c.Fail(); err != nil {
			return err
		}
	}
	if c.kept == nil {
		c.kept = make(map[storeapi.CacheKey]cached)
	}
	c.kept[at] = cached{bytes.Clone(value), time.Now().Add(keep)}
	return nil
}

// Forget implements storeapi.SharedCache.
func (c *SharedCache) Forget(_ context.Context, p storeapi.CachePattern) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for at := range c.kept {
		if p.Matches(at) {
			delete(c.kept, at)
		}
	}
	return nil
}

// Values returns all entries, including expired ones, for tests to inspect.
func (c *SharedCache) Values() map[storeapi.CacheKey][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make(map[storeapi.CacheKey][]byte, len(c.kept))
	for at, k := range c.kept {
		out[at] = k.value
	}
	return out
}
