package clusterops

import (
	"context"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// redisDropTimeout bounds the invalidation in Redis.
const redisDropTimeout = 10 * time.Second

// Drop implements operator.Caches. It takes three steps, because nodes and Redis fill each other. The nodes
// drop their entries, so that none writes an old value to Redis. Redis drops its own. The nodes then drop what
// they have read from Redis in between.
func (s *Service) Drop(ctx context.Context, p storeapi.CachePattern) (*v1.InvalidateCacheResponse, error) {
	out := s.dropOnNodes(ctx, p)
	if s.cfg.Redis == nil || s.cfg.Pause.IsPaused() {
		return out, ctx.Err()
	}
	within, cancel := context.WithTimeout(ctx, redisDropTimeout)
	defer cancel()
	err := s.cfg.Redis.Forget(within, p)
	if err != nil {
		s.cfg.Logger.Warn("failed to invalidate the Redis cache", "error", err)
	}
	again := s.dropOnNodes(ctx, p)
	again.ValueCount += out.ValueCount
	for _, node := range out.UnreachableNodes {
		if !slices.Contains(again.UnreachableNodes, node) { // it missed the first step, and may have refilled Redis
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

// dropOnNodes invalidates the matching entries on every running node.
func (s *Service) dropOnNodes(ctx context.Context, p storeapi.CachePattern) *v1.InvalidateCacheResponse {
	out := &v1.InvalidateCacheResponse{}
	what := &nodev1.DropCache{Kind: p.Kind, Tenant: p.Tenant, KnowledgeBase: p.KnowledgeBase}
	var all sync.WaitGroup
	var mu sync.Mutex
	for _, node := range s.runningNames() {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, describeTimeout)
			defer cancel()
			dropped, err := s.cfg.Cluster.DropCacheOn(ctx, node, what)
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
