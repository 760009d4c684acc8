package node

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
)

// pausePoll is how often a paused node checks whether the cluster was resumed.
const pausePoll = time.Second

// pause is the node's copy of the cluster's [storeapi.Pause]. Whatever acts outside the store
// without a client's request must check isPaused first.
type pause struct {
	store storeapi.PauseStore
	state atomic.Pointer[storeapi.Pause] // nil: not paused
}

func (p *pause) isPaused() bool { return p.state.Load() != nil }

func (p *pause) refresh(ctx context.Context) error {
	state, err := p.store.Paused(ctx)
	switch {
	case err != nil:
		return err
	case state.Reason == "":
		p.state.Store(nil)
	default:
		p.state.Store(&state)
	}
	return nil
}

// message describes the pause to an operator. It is empty if there is none.
func (p *pause) message() string {
	state := p.state.Load()
	if state == nil {
		return ""
	}
	why := "it was restored from a backup"
	if state.Reason == storeapi.PausedAsCopy {
		why = "its database is a copy"
	}
	return fmt.Sprintf("Paused since %s because %s: webhooks, scheduled syncs, Qdrant and Redis are disabled. "+
		"If this cluster replaces the original, run granary cluster resume.", state.Since.Format(time.RFC3339), why)
}

// openPause reads the pause before anything that it holds back starts, and follows it to its end.
func (n *Node) openPause(ctx context.Context) error {
	if err := n.whenReached(ctx, func() error { return n.pause.refresh(ctx) }); err != nil {
		return err
	}
	if n.pause.isPaused() {
		n.log.Warn("the cluster is paused", "detail", n.pause.message())
		n.beside("pause", n.awaitResume)
	}
	return n.metrics.Recovery(n.pause.isPaused, n.lineage.reports.Load)
}

func (n *Node) awaitResume(ctx context.Context) {
	for n.pause.isPaused() {
		if ctxtime.Sleep(ctx, pausePoll) != nil {
			return
		}
		if err := n.pause.refresh(ctx); err != nil && ctx.Err() == nil {
			n.log.Debug("failed to read whether the cluster is paused", "error", err)
		}
	}
	n.log.Info("the cluster was resumed")
}

// Resume implements gateway.Overview.
func (o *operators) Resume(ctx context.Context) (bool, error) {
	resumed, err := o.n.pause.store.Resume(ctx)
	if err == nil {
		o.n.pause.state.Store(nil)
	}
	return resumed, err
}

// pausableCache is a shared cache that is empty while the cluster is paused.
type pausableCache struct {
	storeapi.SharedCache
	pause *pause
}

// Recall implements storeapi.SharedCache.
func (c pausableCache) Recall(ctx context.Context, at storeapi.CacheKey) ([]byte, error) {
	if c.pause.isPaused() {
		return nil, nil
	}
	return c.SharedCache.Recall(ctx, at)
}

// Remember implements storeapi.SharedCache.
func (c pausableCache) Remember(ctx context.Context, at storeapi.CacheKey, value []byte, keep time.Duration) error {
	if c.pause.isPaused() {
		return nil
	}
	return c.SharedCache.Remember(ctx, at, value, keep)
}
