package grain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/journal"
)

// SnapshotPosition returns the position of a snapshot taken now. It requires [Core.AllCommitted].
func (c *Core) SnapshotPosition() journal.Snapshot {
	return journal.Snapshot{Seq: c.committed, Hash: c.hash}
}

// save stores a snapshot. It runs on its own goroutine. A failure only slows the next load.
func (c *Core) save(fence journal.Fence, snap journal.Snapshot, encode func() ([]byte, error), timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var err error
	if snap.State, err = encode(); err == nil {
		err = c.cfg.Store.SaveSnapshot(ctx, fence, snap)
	}
	if err != nil {
		c.Log().Warn("saving the snapshot failed", "error", err)
	}
	if errors.Is(err, journal.ErrFenced) {
		c.Tell(&FenceLost{Fence: fence})
	}
}

// Checkpoint saves a snapshot in the background if the next load would replay at least every events.
func (c *Core) Checkpoint(every int64) {
	if c.committed-c.snapshot < every || !c.AllCommitted() || c.phase != phaseActive {
		return
	}
	if encode := c.grain.Freeze(); encode != nil {
		snap := c.SnapshotPosition()
		c.snapshot = snap.Seq // prevents concurrent saves; the next checkpoint makes up for a failure
		go c.save(c.fence, snap, encode, loadTimeout)
	}
}

// MarkJournalErased records that the journal is erased up to seq, leaving only a snapshot.
func (c *Core) MarkJournalErased(seq int64) {
	c.snapshot, c.wakeSet, c.wakeDue = seq, false, time.Time{}
}
