package operator

import (
	"context"
	"log/slog"
	"strings"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/journal"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Caches drops what is cached.
type Caches interface {
	// Drop drops what a pattern names everywhere, and returns when it is gone.
	Drop(ctx context.Context, p journal.CachePattern) (CacheDrop, error)
}

// CacheDrop tells where something was dropped.
type CacheDrop struct {
	Nodes, Unreachable []string // names
	Values             int64    // that were in the memory of nodes
	Shared             bool     // nodes share a cache
	SharedUnavailable  bool     // and it did not answer
}

// InvalidateCache implements the service.
func (s operations) InvalidateCache(ctx context.Context, req *v1.InvalidateCacheRequest) (*v1.InvalidateCacheResponse, error) {
	if s.cfg.Caches == nil {
		_, err := s.cluster()
		return &v1.InvalidateCacheResponse{}, err
	}
	p := journal.CachePattern{Tenant: strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix)}
	if pattern := req.GetPattern(); pattern != "*" {
		p.Kind, p.KnowledgeBase, _ = strings.Cut(pattern, "/")
	}
	s.record(ctx, slog.String("pattern", req.GetPattern()), slog.String("cached_tenant", p.Tenant))
	d, err := s.cfg.Caches.Drop(ctx, p)
	if err != nil {
		return nil, err
	}
	out := &v1.InvalidateCacheResponse{ValueCount: d.Values}
	for _, n := range d.Nodes {
		out.Nodes = append(out.Nodes, nodesPrefix+n)
	}
	for _, n := range d.Unreachable {
		out.UnreachableNodes = append(out.UnreachableNodes, nodesPrefix+n)
	}
	switch {
	case d.SharedUnavailable:
		out.SharedCache = v1.SharedCacheState_SHARED_CACHE_STATE_UNREACHABLE
	case d.Shared:
		out.SharedCache = v1.SharedCacheState_SHARED_CACHE_STATE_DROPPED
	}
	return out, nil
}
