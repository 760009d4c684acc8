package grain

import (
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// SetStoredBytes has a queued write commit how many bytes the grain stores after it, for usage reports.
//
// It does nothing during an upgrade. A node of the previous release would delete data without saying so, and the
// bytes would be billed forever.
func (c *Core) SetStoredBytes(w *Write, bytes int64) {
	if c.cfg.Allows(kb.FeatureStorageHistory) {
		w.stored = &storeapi.StoredBytes{Day: storeapi.DayOf(c.cfg.Now()), Bytes: bytes}
	}
}

// CommitStoredBytes commits how many bytes the grain stores, without an event, and calls done with the outcome.
func (c *Core) CommitStoredBytes(bytes int64, done func(error)) {
	if !c.cfg.Allows(kb.FeatureStorageHistory) {
		done(kb.UpgradeUnfinished())
		return
	}

	w, err := c.EnqueueCounters(nil)
	if err != nil {
		done(err)
		return
	}

	c.SetStoredBytes(w, bytes)
	w.Done = done
	c.Flush()
}
