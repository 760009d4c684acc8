package qdrant

import (
	"context"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
)

const monitorInterval = 15 * time.Second

// Monitor inspects a store's collections at an interval, so that metrics need no request.
type Monitor struct {
	Store *Store

	problems atomic.Pointer[[]Problem]
}

// Status is what a [Monitor] has found last.
type Status struct {
	Problems   []Problem
	LostScopes int // see [Store.LostScopes]
}

// Run inspects until ctx ends.
func (m *Monitor) Run(ctx context.Context) {
	for {
		// A server that cannot be asked is for the breakers to report.
		problems, _ := m.Store.Inspect(ctx)
		m.problems.Store(&problems)

		if ctxtime.Sleep(ctx, monitorInterval) != nil {
			return
		}
	}
}

// Status does no I/O.
func (m *Monitor) Status() Status {
	status := Status{LostScopes: m.Store.LostScopes()}
	if problems := m.problems.Load(); problems != nil {
		status.Problems = *problems
	}
	return status
}
