package node

import (
	"context"
	"time"

	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// CacheConfig limits a node's in-memory cache.
type CacheConfig struct {
	// MaxBytes is the cache's size; -1 disables it. Default 256 MiB.
	MaxBytes int64 `yaml:"max_bytes"`
	// Keep is the TTL of an entry. Default 5m.
	Keep time.Duration `yaml:"keep"`
}

const (
	defaultCache = 256 << 20
	noCache      = -1
)

func (c *Completed) checkCache() error {
	if c.Cache.Keep < 0 || c.Cache.MaxBytes < noCache {
		return configErrorf(
			"cache: keep must not be negative; max_bytes must not be negative, except %d to disable the cache",
			noCache,
		)
	}
	return nil
}

// startCache creates the cache, unless it is disabled.
func (n *Node) startCache(context.Context) error {
	if n.cfg.Cache.MaxBytes == noCache {
		return nil
	}
	c, err := cache.New(cache.Config{MaxBytes: n.cfg.Cache.MaxBytes, TTL: n.cfg.Cache.Keep})
	if err != nil {
		return err
	}
	n.cache = c
	n.push("cache", func(context.Context) error {
		c.Close()
		return nil
	})
	return nil
}

// dropCache invalidates the entries of this node's cache that match the request.
func (n *Node) dropCache(r *nodev1.DropCache) *nodev1.CacheDropped {
	p := storeapi.CachePattern{Kind: r.GetKind(), Tenant: r.GetTenant(), KnowledgeBase: r.GetKnowledgeBase()}
	return &nodev1.CacheDropped{Values: int64(n.cache.Drop(p))}
}
