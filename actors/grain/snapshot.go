package grain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/internal/domain/journal"
)

// SnapshotPosition gives the place of a snapshot that is made now, when the grain is quiet.
func (c *Core) SnapshotPosition() journal.Snapshot {
	return journal.Snapshot{Seq: c.committed, Hash: c.hash}
}

// save stores a snapshot from a goroutine of its own; failures only cost time
// at the next load.
func (c *Core) save(fence journal.Fence, snap journal.Snapshot, encode func() ([]byte, error), timeout time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	var err error
	if snap.State, err = encode(); err == nil {
		err = c.cfg.Store.SaveSnapshot(ctx, fence, snap)
	}
	if err != nil {
		c.Log().Warn("snapshot not saved", "error", err)
	}
	if errors.Is(err, journal.ErrFenced) {
		c.Tell(&FenceLost{Fence: fence})
	}
}

// Checkpoint stores a snapshot on the way, when the next load would replay so many events.
func (c *Core) Checkpoint(every int64) {
	if c.committed-c.snapshot < every || !c.AllCommitted() || c.phase != phaseActive {
		return
	}
	if encode := c.grain.Freeze(); encode != nil {
		snap := c.SnapshotPosition()
		c.snapshot = snap.Seq // one at a time; a failed one is made up for by the next
		go c.save(c.fence, snap, encode, loadTimeout)
	}
}

// MarkJournalErased notes that a snapshot is all that is left up to seq.
func (c *Core) MarkJournalErased(seq int64) {
	c.snapshot, c.wakeSet, c.wakeDue = seq, false, time.Time{}
}
