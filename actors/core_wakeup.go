package actors

import (
	"time"

	"granary.dev/granary/internal/domain/journal"
)

// setWakeup keeps the row in step: for work that is there, or else for the next
// that time brings.
func (c *core) setWakeup(b *journal.Batch, owes bool) {
	set, due := c.wakeup(owes)
	if set == c.wakeSet && due.Equal(c.wakeDue) && !c.wakeTold {
		return
	}
	switch {
	case !set:
		b.ClearWakeups = []string{wakeKey}
	case owes:
		b.SetWakeups = append(b.SetWakeups, journal.Wakeup{Key: wakeKey, Due: c.deps.Now().Add(wakeAfter)})
	default:
		b.SetWakeups = append(b.SetWakeups, journal.Wakeup{Key: wakeKey, Due: due})
	}
	c.wakeSet, c.wakeDue, c.wakeTold = set, due, false
}

const (
	wakeKey   = "work"           // one row per grain: it knows its own work
	wakeAfter = 20 * time.Second // the owner acts at once; the row is for when it cannot
)

// wakeup tells whether a row is to stand, and when it is due if it does for work to come.
func (c *core) wakeup(owes bool) (set bool, due time.Time) {
	if !owes {
		due = c.grain.dueLater()
	}
	return owes || !due.IsZero(), due
}

// wokenUp notes that there may be a row that this activation did not know of. It may also be one that
// was removed since the waker looked, so the next commit writes the row or removes it in any case.
func (c *core) wokenUp() { c.wakeSet, c.wakeDue, c.wakeTold = true, time.Time{}, true }

// dropWakeup takes the row of work away that is done, unless the next commit does.
func (c *core) dropWakeup() {
	if c.phase != phaseActive || !c.owned || !c.wakeSet || !c.wakeDue.IsZero() || !c.quiet() || c.grain.owes() {
		return
	}
	if _, err := c.count(nil); err == nil {
		c.flush()
	}
}
