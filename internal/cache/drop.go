package cache

import (
	"slices"

	"granary.dev/granary/internal/domain/storeapi"
)

// dropLog lists the dropped patterns in order. A value whose computation began before a matching
// drop may be stale, and is not cached.
type dropLog struct {
	trimmed int // drops that came before recent
	recent  []storeapi.CachePattern
}

// maxDrops bounds the drop log. A value whose computation began before the oldest logged drop is
// never cached.
const maxDrops = 64

// dropSeq returns the number of drops so far.
func (c *Cache) dropSeq() int {
	d := c.dropped.Load()
	if d == nil {
		return 0
	}
	return d.trimmed + len(d.recent)
}

// droppedSince reports whether a drop after sequence number seq matches the entry.
func (c *Cache) droppedSince(seq int, k entry) bool {
	d := c.dropped.Load()
	if d == nil || seq == d.trimmed+len(d.recent) {
		return false
	}
	if seq < d.trimmed {
		return true
	}
	for _, p := range d.recent[seq-d.trimmed:] {
		if p.Matches(k.location()) {
			return true
		}
	}
	return false
}

// Drop removes the values that match p from this node's memory, and returns their number. After it
// returns, no matching computation that began earlier is cached or shared.
func (c *Cache) Drop(p storeapi.CachePattern) (values int) {
	if c == nil {
		return 0
	}
	for {
		old := c.dropped.Load()
		d := &dropLog{recent: []storeapi.CachePattern{p}}
		if old != nil {
			d.trimmed, d.recent = old.trimmed, slices.Concat(old.recent, d.recent)
		}
		if n := len(d.recent) - maxDrops; n > 0 {
			d.trimmed, d.recent = d.trimmed+n, d.recent[n:]
		}
		if c.dropped.CompareAndSwap(old, d) {
			break
		}
	}
	c.shared.Load().waitForPuts()
	for key, k := range c.values.All() {
		if p.Matches(k.location()) {
			c.values.Invalidate(key)
			values++
		}
	}
	return values
}
