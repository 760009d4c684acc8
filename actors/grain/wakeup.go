package grain

import (
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// setWakeup adds the change of the wake-up row to b: a row for pending work, a row for future work, or
// none.
func (c *Core) setWakeup(b *storeapi.Batch, pending bool) {
	set, due := c.wantedWakeup(pending)
	if set == c.wakeSet && due.Equal(c.wakeDue) && !c.wakeUncertain {
		return
	}
	switch {
	case !set:
		b.ClearWakeups = append(b.ClearWakeups, WakeWork)
	case pending:
		b.SetWakeups = append(b.SetWakeups, storeapi.Wakeup{Key: WakeWork, Due: c.cfg.Now().Add(WakeAfter)})
	default:
		b.SetWakeups = append(b.SetWakeups, storeapi.Wakeup{Key: WakeWork, Due: due})
	}
	c.wakeSet, c.wakeDue, c.wakeUncertain = set, due, false
}

// The wake-up row of pending work.
const (
	WakeWork  = "work"           // key of a grain's single row; the grain knows what work it has
	WakeAfter = 20 * time.Second // the owner works immediately; the row is the fallback
)

// wantedWakeup reports whether a wake-up row is needed and, for future work, when it is due.
func (c *Core) wantedWakeup(pending bool) (set bool, due time.Time) {
	if !pending {
		due = c.grain.NextDue()
	}
	return pending || !due.IsZero(), due
}

// MarkWakeupUnknown records that a row may exist which this activation did not know of. The row may also
// have been deleted since the waker's scan, so the next commit always writes or deletes it.
func (c *Core) MarkWakeupUnknown() { c.wakeSet, c.wakeDue, c.wakeUncertain = true, time.Time{}, true }

// DropWakeup deletes the wake-up row of finished work, unless a queued commit will.
func (c *Core) DropWakeup() {
	if c.phase != phaseActive || !c.owned || !c.wakeSet || !c.wakeDue.IsZero() || !c.AllCommitted() ||
		c.grain.HasPendingWork() {
		return
	}
	if _, err := c.EnqueueCounters(nil); err == nil {
		c.Flush()
	}
}
