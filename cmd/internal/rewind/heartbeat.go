package rewind

import (
	"context"
	"sync/atomic"
	"time"

	"granary.dev/granary/storage/postgres"
)

// farewellTimeout bounds the last write of a node that stops.
const farewellTimeout = 250 * time.Millisecond

// Heartbeat writes a node's heartbeats and tracks their outcome. After a failover, the last heartbeat that
// survived shows how far the database went back. The zero value reports a healthy database.
type Heartbeat struct {
	reports      atomic.Int64              // unacknowledged rewind reports, as of the last heartbeat
	failingSince atomic.Pointer[time.Time] // nil: the last heartbeat succeeded
	recoveredAt  atomic.Pointer[time.Time] // end of the last failure; nil: there was none
}

// Beat writes one heartbeat.
func (h *Heartbeat) Beat(ctx context.Context, db *postgres.Store) error {
	began := time.Now()
	reports, err := db.Heartbeat(ctx)
	if err != nil {
		h.failingSince.CompareAndSwap(nil, &began)
		return err
	}

	h.reports.Store(reports)
	if h.failingSince.Swap(nil) != nil {
		h.recoveredAt.Store(new(time.Now()))
	}
	return nil
}

// Run writes a heartbeat at each interval until ctx ends.
func (h *Heartbeat) Run(ctx context.Context, db *postgres.Store, interval time.Duration) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()

	for {
		select {
		case <-ticker.C:
			_ = h.Beat(ctx, db) // the lease renewal logs an unreachable database

		case <-ctx.Done():
			// After a failover, no node should wait for one that has stopped. Failing here costs them a lease.
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), farewellTimeout)
			defer cancel()

			_ = db.Recovered(last, db.Handover())
			return
		}
	}
}

// IsWritable reports whether heartbeats succeed, or have failed for less than the given time.
func (h *Heartbeat) IsWritable(tolerance time.Duration) bool {
	since := h.failingSince.Load()
	return since == nil || time.Since(*since) < tolerance
}

// FailingFor returns how long heartbeats have been failing, or 0 if the last one succeeded.
func (h *Heartbeat) FailingFor() time.Duration {
	if since := h.failingSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// RecoveredAt returns when the last database outage ended, or the zero time if there was none.
func (h *Heartbeat) RecoveredAt() time.Time {
	if at := h.recoveredAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// RewindReports returns the number of reports that no operator has acknowledged.
func (h *Heartbeat) RewindReports() int64 { return h.reports.Load() }
