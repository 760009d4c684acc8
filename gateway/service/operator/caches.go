package operator

import (
	"context"
	"log/slog"
	"strings"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Caches invalidates caches.
type Caches interface {
	// Drop invalidates the entries that match a pattern on all nodes, and returns when they are gone.
	Drop(ctx context.Context, p storeapi.CachePattern) (*v1.InvalidateCacheResponse, error)
}

// InvalidateCache implements the service.
func (s operations) InvalidateCache(
	ctx context.Context,
	req *v1.InvalidateCacheRequest,
) (*v1.InvalidateCacheResponse, error) {
	if s.cfg.Caches == nil {
		_, err := s.cluster()
		return &v1.InvalidateCacheResponse{}, err
	}
	p := storeapi.CachePattern{Tenant: strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix)}
	if pattern := req.GetPattern(); pattern != "*" {
		p.Kind, p.KnowledgeBase, _ = strings.Cut(pattern, "/")
	}
	s.record(ctx, slog.String("pattern", req.GetPattern()), slog.String("cached_tenant", p.Tenant))
	return s.cfg.Caches.Drop(ctx, p)
}
