package grain

import (
	"context"
	"errors"
	"sync"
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

const (
	maxSmallSaves = 64              // at a time; enough to fill the store's group commits
	smallSaveWait = 5 * time.Second // leaves time to save and release within DrainTimeout
)

// saveSlots limits concurrent saves. The zero value is ready to use.
type saveSlots struct {
	once  sync.Once
	taken chan struct{}
}

// saveIfTime saves a snapshot that spares the next load only a few events. A node that stops may have
// thousands of these. They take turns, so that they delay no larger snapshot and no release, and those
// whose turn comes too late are skipped.
func (c *Core) saveIfTime(fence journal.Fence, snap journal.Snapshot, encode func() ([]byte, error)) {
	slots := &c.cfg.smallSaves
	slots.once.Do(func() { slots.taken = make(chan struct{}, maxSmallSaves) })
	select {
	case slots.taken <- struct{}{}:
		c.save(fence, snap, encode, HandOffSave)
		<-slots.taken
	case <-time.After(smallSaveWait):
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
