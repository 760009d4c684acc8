package rewind

import (
	"context"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Cache returns a shared cache that is empty while the cluster is paused, because it may be the original's.
func (p *Pause) Cache(shared storeapi.SharedCache) storeapi.SharedCache {
	return pausableCache{shared, p}
}

type pausableCache struct {
	storeapi.SharedCache
	pause *Pause
}

// Recall implements storeapi.SharedCache.
func (c pausableCache) Recall(ctx context.Context, at storeapi.CacheKey) ([]byte, error) {
	if c.pause.IsPaused() {
		return nil, nil
	}
	return c.SharedCache.Recall(ctx, at)
}

// Remember implements storeapi.SharedCache.
func (c pausableCache) Remember(ctx context.Context, at storeapi.CacheKey, value []byte, keep time.Duration) error {
	if c.pause.IsPaused() {
		return nil
	}
	return c.SharedCache.Remember(ctx, at, value, keep)
}
