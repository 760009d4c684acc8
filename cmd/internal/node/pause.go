package node

import (
	"context"
	"time"

	"granary.dev/granary/cmd/internal/rewind"
	"granary.dev/granary/internal/domain/storeapi"
)

// openPause reads the pause before anything that it holds back starts, and follows it to its end.
func (n *Node) openPause(ctx context.Context) error {
	if err := n.retryWhileUnreachable(ctx, func() error { return n.pause.Refresh(ctx) }); err != nil {
		return err
	}
	if n.pause.IsPaused() {
		n.log.Warn("the cluster is paused", "detail", n.pause.Message())
		n.spawn("pause", func(ctx context.Context) { n.pause.AwaitResume(ctx, n.log) })
	}
	return n.metrics.Recovery(n.pause.IsPaused, n.heartbeat.RewindReports)
}

// pausableCache is a shared cache that is empty while the cluster is paused.
type pausableCache struct {
	storeapi.SharedCache
	pause *rewind.Pause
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
