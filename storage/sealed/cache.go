package sealed

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Cache wraps a cache that nodes share with encryption. Values are sealed with their tenant's keys and bound to
// their cache key. Cache keys are replaced by keyed hashes, so they do not reveal queries. Destroying a
// tenant's keys makes all its entries unreadable at once, wherever the cache runs.
//
// Nothing is cached for a tenant without keys, and caching never creates keys.
func (s *Store) Cache(inner storeapi.SharedCache) storeapi.SharedCache { return &cache{inner, s} }

type cache struct {
	storeapi.SharedCache
	store *Store
}

// keysFor returns the tenant's keys and the hashed cache key. The keys are nil if the tenant has none.
func (c *cache) keysFor(ctx context.Context, key storeapi.CacheKey) (*keys, storeapi.CacheKey, error) {
	k, err := c.store.keyCache.get(ctx, key.Tenant)
	if errors.Is(err, errNoKeys) || errors.Is(err, errDestroyed) {
		return nil, key, nil
	}
	if err == nil {
		copy(key.Key[:], k.mac("cached", key.Kind, key.KnowledgeBase, string(key.Key[:])))
	}
	return k, key, err
}

func cacheAAD(key storeapi.CacheKey) []byte {
	return encodeAAD("cached", key.Tenant, key.Kind, key.KnowledgeBase, string(key.Key[:]))
}

// Recall implements storeapi.SharedCache.
func (c *cache) Recall(ctx context.Context, key storeapi.CacheKey) ([]byte, error) {
	k, key, err := c.keysFor(ctx, key)
	if k == nil || err != nil {
		return nil, err
	}
	b, err := c.SharedCache.Recall(ctx, key)
	if b == nil || err != nil {
		return nil, err
	}
	plain, err := k.open(b, cacheAAD(key))
	if errors.Is(err, errUnknownKey) || errors.Is(err, errDestroyed) {
		return nil, nil // the entry's encryption key was destroyed: a cache miss
	}
	return plain, err
}

// Remember implements storeapi.SharedCache.
func (c *cache) Remember(ctx context.Context, key storeapi.CacheKey, value []byte, keep time.Duration) error {
	k, key, err := c.keysFor(ctx, key)
	if k == nil || err != nil {
		return err
	}
	b, err := k.seal(value, cacheAAD(key), 0)
	if err != nil {
		return err
	}
	return c.SharedCache.Remember(ctx, key, b, keep)
}
