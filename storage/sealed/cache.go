package sealed

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Cache puts encryption before a cache that nodes share. Values are sealed with their
// tenant's keys and bound to their place; places are keyed hashes, so that nobody can tell
// by them who asked what. Destroyed keys end all of it at once, wherever the cache is.
//
// A tenant without keys has nothing there, and gets none for it.
func (s *Store) Cache(inner storeapi.SharedCache) storeapi.SharedCache { return &cache{inner, s} }

type cache struct {
	storeapi.SharedCache
	store *Store
}

// keysFor gives the tenant's keys, and where its value is; no keys when it has none.
func (c *cache) keysFor(ctx context.Context, at storeapi.CacheKey) (*keys, storeapi.CacheKey, error) {
	k, err := c.store.ring.of(ctx, at.Tenant)
	if errors.Is(err, errNoKeys) || errors.Is(err, errDestroyed) {
		return nil, at, nil
	}
	if err == nil {
		copy(at.Key[:], k.mac("cached", at.Kind, at.KnowledgeBase, string(at.Key[:])))
	}
	return k, at, err
}

func cachePlace(at storeapi.CacheKey) []byte {
	return place("cached", at.Tenant, at.Kind, at.KnowledgeBase, string(at.Key[:]))
}

// Recall implements storeapi.SharedCache.
func (c *cache) Recall(ctx context.Context, at storeapi.CacheKey) ([]byte, error) {
	k, at, err := c.keysFor(ctx, at)
	if k == nil || err != nil {
		return nil, err
	}
	b, err := c.SharedCache.Recall(ctx, at)
	if b == nil || err != nil {
		return nil, err
	}
	plain, err := k.open(b, cachePlace(at))
	if errors.Is(err, errUnknownKey) || errors.Is(err, errDestroyed) {
		return nil, nil // keys have changed since: it is of no use any more
	}
	return plain, err
}

// Remember implements storeapi.SharedCache.
func (c *cache) Remember(ctx context.Context, at storeapi.CacheKey, value []byte, keep time.Duration) error {
	k, at, err := c.keysFor(ctx, at)
	if k == nil || err != nil {
		return err
	}
	b, err := k.seal(value, cachePlace(at), 0)
	if err != nil {
		return err
	}
	return c.SharedCache.Remember(ctx, at, b, keep)
}
