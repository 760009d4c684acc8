package storeapi

import (
	"context"
	"time"
)

// PauseReason says why a cluster is paused. The values are stored.
type PauseReason string

// Reasons of a [Pause].
const (
	PausedByRestore PauseReason = "restore" // the store was restored from a backup
	PausedAsCopy    PauseReason = "copy"    // the database is a copy of another cluster's
)

// Pause is the state of a cluster whose data came from another cluster, which may still be running.
// A paused cluster serves its API, but sends no webhooks, runs no scheduled syncs, and uses neither
// the external vector store nor the shared cache. The zero value means not paused.
type Pause struct {
	Reason PauseReason
	Since  time.Time
}

// PauseStore stores whether the cluster is paused.
type PauseStore interface {
	RevivalStore

	// Pause pauses the cluster until Resume. Call it before any node starts on the store.
	Pause(ctx context.Context, reason PauseReason) error
	// Paused reads the current state.
	Paused(ctx context.Context) (Pause, error)
	// Resume ends the pause, and reports whether there was one.
	Resume(ctx context.Context) (bool, error)
}
