package cache

import (
	"slices"

	"granary.dev/granary/internal/domain/journal"
)

// drops are the patterns that were dropped, in their order. What began to be computed before
// a drop that names it may come from before it, and is not kept.
type drops struct {
	former int // how many more there were before these
	last   []journal.CachePattern
}

// maxDrops bounds what is remembered of drops. What began before those is not kept, whatever
// it is.
const maxDrops = 64

// moment is how many drops there were so far.
func (c *Cache) moment() int {
	d := c.dropped.Load()
	if d == nil {
		return 0
	}
	return d.former + len(d.last)
}

// droppedSince tells whether a value that began to be computed at a moment was dropped since.
func (c *Cache) droppedSince(moment int, k kept) bool {
	d := c.dropped.Load()
	if d == nil || moment == d.former+len(d.last) {
		return false
	}
	if moment < d.former {
		return true
	}
	for _, p := range d.last[moment-d.former:] {
		if p.Names(k.place()) {
			return true
		}
	}
	return false
}

// Drop forgets what a pattern names in the memory of this node, and tells how many values
// that were. When it returns, nothing that began before is kept or shared any more.
func (c *Cache) Drop(p journal.CachePattern) (values int) {
	if c == nil {
		return 0
	}
	for {
		old := c.dropped.Load()
		d := &drops{last: []journal.CachePattern{p}}
		if old != nil {
			d.former, d.last = old.former, slices.Concat(old.last, d.last)
		}
		if n := len(d.last) - maxDrops; n > 0 {
			d.former, d.last = d.former+n, d.last[n:]
		}
		if c.dropped.CompareAndSwap(old, d) {
			break
		}
	}
	c.second.Load().settle()
	for key, k := range c.values.All() {
		if p.Names(k.place()) {
			c.values.Invalidate(key)
			values++
		}
	}
	return values
}
