package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// CacheConfig bounds what a node keeps in memory because it may be asked for again.
type CacheConfig struct {
	// MaxBytes of all of it; -1: nothing is kept. Default 256 MiB.
	MaxBytes int64 `yaml:"max_bytes"`
	// Keep is for how long. Default 5m.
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

// startCache makes the cache, unless there is to be none.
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

// dropCache drops what this node has cached.
func (n *Node) dropCache(r *nodev1.DropCache) *nodev1.CacheDropped {
	p := storeapi.CachePattern{Kind: r.GetKind(), Tenant: r.GetTenant(), KnowledgeBase: r.GetKnowledgeBase()}
	return &nodev1.CacheDropped{Values: int64(n.cache.Drop(p))}
}

// caches are those of all nodes.
type caches struct{ n *Node }

var _ operator.Caches = caches{}

// forgetTime bounds how long Redis may take to drop something.
const forgetTime = 10 * time.Second

// Drop implements operator.Caches. After the first round no node puts anything into Redis that
// it had before; then Redis drops it, and then the nodes what they took from there meanwhile.
func (c caches) Drop(ctx context.Context, p storeapi.CachePattern) (*v1.InvalidateCacheResponse, error) {
	out := c.round(ctx, p)
	if c.n.redis == nil || c.n.pause.isPaused() {
		return out, ctx.Err()
	}
	within, cancel := context.WithTimeout(ctx, forgetTime)
	defer cancel()
	err := c.n.redis.Forget(within, p)
	if err != nil {
		c.n.log.Warn("failed to invalidate the Redis cache", "error", err)
	}
	again := c.round(ctx, p)
	again.ValueCount += out.ValueCount
	for _, node := range out.UnreachableNodes {
		if !slices.Contains(again.UnreachableNodes, node) { // it may have put something into Redis meanwhile
			again.UnreachableNodes = append(again.UnreachableNodes, node)
		}
	}
	again.Nodes = slices.DeleteFunc(again.Nodes, func(node string) bool {
		return slices.Contains(again.UnreachableNodes, node)
	})
	if again.SharedCache = v1.SharedCacheState_SHARED_CACHE_STATE_DROPPED; err != nil {
		again.SharedCache = v1.SharedCacheState_SHARED_CACHE_STATE_UNREACHABLE
	}
	return again, ctx.Err()
}

// round has each node drop what a pattern names.
func (c caches) round(ctx context.Context, p storeapi.CachePattern) *v1.InvalidateCacheResponse {
	out := &v1.InvalidateCacheResponse{}
	what := &nodev1.DropCache{Kind: p.Kind, Tenant: p.Tenant, KnowledgeBase: p.KnowledgeBase}
	var all sync.WaitGroup
	var mu sync.Mutex
	for _, node := range (&operators{c.n}).running() {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, describeTime)
			defer cancel()
			dropped, err := c.n.cluster.DropCacheOn(ctx, node, what)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				out.UnreachableNodes = append(out.UnreachableNodes, rpc.NodesPrefix+node)
				return
			}
			out.Nodes, out.ValueCount = append(out.Nodes, rpc.NodesPrefix+node), out.ValueCount+dropped.GetValues()
		})
	}
	all.Wait()
	slices.Sort(out.Nodes)
	slices.Sort(out.UnreachableNodes)
	return out
}
