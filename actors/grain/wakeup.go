package grain

import (
	"time"

	"granary.dev/granary/internal/domain/journal"
)

// setWakeup keeps the row in step: for work that is there, or else for the next
// that time brings.
func (c *Core) setWakeup(b *journal.Batch, owes bool) {
	set, due := c.wakeup(owes)
	if set == c.wakeSet && due.Equal(c.wakeDue) && !c.wakeTold {
		return
	}
	switch {
	case !set:
		b.ClearWakeups = []string{WakeWork}
	case owes:
		b.SetWakeups = append(b.SetWakeups, journal.Wakeup{Key: WakeWork, Due: c.cfg.Now().Add(WakeAfter)})
	default:
		b.SetWakeups = append(b.SetWakeups, journal.Wakeup{Key: WakeWork, Due: due})
	}
	c.wakeSet, c.wakeDue, c.wakeTold = set, due, false
}

const (
	WakeWork  = "work"           // one row per grain: it knows its own work
	WakeAfter = 20 * time.Second // the owner acts at once; the row is for when it cannot
)

// wakeup tells whether a row is to stand, and when it is due if it does for work to come.
func (c *Core) wakeup(owes bool) (set bool, due time.Time) {
	if !owes {
		due = c.grain.NextDue()
	}
	return owes || !due.IsZero(), due
}

// MarkWakeupUnknown notes that there may be a row that this activation did not know of. It may also be one that
// was removed since the waker looked, so the next commit writes the row or removes it in any case.
func (c *Core) MarkWakeupUnknown() { c.wakeSet, c.wakeDue, c.wakeTold = true, time.Time{}, true }

// DropWakeup takes the row of work away that is done, unless the next commit does.
func (c *Core) DropWakeup() {
	if c.phase != phaseActive || !c.owned || !c.wakeSet || !c.wakeDue.IsZero() || !c.AllCommitted() || c.grain.HasPendingWork() {
		return
	}
	if _, err := c.EnqueueCounters(nil); err == nil {
		c.Flush()
	}
}
