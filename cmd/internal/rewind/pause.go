package rewind

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
)

// pausePoll is how often a paused node checks whether the cluster was resumed.
const pausePoll = time.Second

// Pause is a node's copy of the cluster's [storeapi.Pause]. Whatever acts outside the store without a
// client's request must check IsPaused first, so that a restored copy never affects production.
type Pause struct {
	// Store must be set before the first call of Refresh.
	Store storeapi.PauseStore

	state atomic.Pointer[storeapi.Pause] // nil: not paused
}

// IsPaused reports whether the cluster was paused at the last refresh.
func (p *Pause) IsPaused() bool { return p.state.Load() != nil }

// Refresh reads the state from the store.
func (p *Pause) Refresh(ctx context.Context) error {
	state, err := p.Store.Paused(ctx)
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

// Resume ends the pause for the whole cluster, and reports whether there was one.
func (p *Pause) Resume(ctx context.Context) (bool, error) {
	resumed, err := p.Store.Resume(ctx)
	if err == nil {
		p.state.Store(nil)
	}
	return resumed, err
}

// AwaitResume polls the store until the cluster is resumed through any node, or ctx ends.
func (p *Pause) AwaitResume(ctx context.Context, log *slog.Logger) {
	for p.IsPaused() {
		if ctxtime.Sleep(ctx, pausePoll) != nil {
			return
		}

		if err := p.Refresh(ctx); err != nil && ctx.Err() == nil {
			log.Debug("failed to read whether the cluster is paused", "error", err)
		}
	}

	log.Info("the cluster was resumed")
}

// Message describes the pause to an operator. It is empty if there is none.
func (p *Pause) Message() string {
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
