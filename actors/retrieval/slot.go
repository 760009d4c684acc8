package retrieval

import (
	"context"
	"time"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
)

// The context of a search is its turn in the node's fair queue, whose slots stand for cores. A search holds a slot
// only while it computes. Whatever waits for another server or another search must call [fair.Pause].

// acquireSlot waits for a slot.
func (q *Query) acquireSlot(ctx context.Context) error {
	start := time.Now()
	err := fair.TurnOf(ctx).Acquire(ctx)
	q.trace.stats.Wait += time.Since(start)
	return err
}

func releaseSlot(ctx context.Context) { fair.TurnOf(ctx).Release() }

// computeInSlot runs a step of a search that is paused.
func computeInSlot[T any](ctx context.Context, compute func() (T, error)) (out T, err error) {
	if err := fair.TurnOf(ctx).Acquire(ctx); err != nil {
		return out, err
	}
	defer releaseSlot(ctx)

	return compute()
}

// embedWhilePaused embeds a query. A service has a fair queue of its own.
func embedWhilePaused(ctx context.Context, m *models.Model, in embed.Input) ([]pipeline.QueryVector, error) {
	if !m.IsInProcess() {
		return m.Embedder.Query(ctx, in)
	}
	return computeInSlot(ctx, func() ([]pipeline.QueryVector, error) { return m.Embedder.Query(ctx, in) })
}
