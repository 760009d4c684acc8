package column

import (
	"cmp"
	"encoding/binary"
	"hash/fnv"
	"math/bits"
	"math/rand/v2"
	"slices"

	"golang.org/x/text/collate"

	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/topk"
)

// A facet lists ten values out of thousands. Folding, hashing and collating the texts of all would be most of a
// results page's work, so a column does that once, and a [Tally] compares only numbers.

// facetKey stands for a value in all its spellings, see [filter.FoldValue].
type facetKey struct {
	hash  uint64
	order uint64 // the beginning of its collation key
}

func hashOf(folded string) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(folded)) // never fails
	return h.Sum64()
}

// facetKeys returns the key of each distinct value.
func (c *values) facetKeys() []facetKey {
	c.keysOnce.Do(func() {
		var order Order
		var buffer collate.Buffer

		c.keys = make([]facetKey, len(c.distinct))
		for i, v := range c.distinct {
			folded := filter.FoldValue(v.Text)

			var head [8]byte
			buffer.Reset()
			copy(head[:], order.collation().KeyFromString(&buffer, folded))
			c.keys[i] = facetKey{hashOf(folded), binary.BigEndian.Uint64(head[:])}
		}
	})
	return c.keys
}

// Tally adds up the values of a field over several segments. The zero value is ready.
type Tally struct {
	entries []tallyEntry
	groups  []tallyGroup
	kinds   []Value

	// Buffers.
	counts []int32
	slots  []int32 // a hash table of indexes in groups, plus one
}

// tallyEntry is a value in one block.
type tallyEntry struct {
	facetKey
	value        *Value
	count, group int32
}

// tallyGroup is a value in all blocks and spellings.
type tallyGroup struct {
	facetKey
	count int32
}

func (g tallyGroup) compare(o tallyGroup) int {
	if g.count != o.count {
		return int(o.count - g.count)
	}
	return cmp.Compare(g.order, o.order)
}

// Reset empties the tally, and keeps its buffers.
func (t *Tally) Reset() {
	clear(t.entries) // they would keep their columns in memory
	t.entries, t.groups, t.kinds = t.entries[:0], t.groups[:0], t.kinds[:0]
}

// Add counts the selected documents of a segment.
func (t *Tally) Add(r Reader, selected []uint64, f filter.Field) {
	for block, words := range blocks(selected) {
		c := r.valuesOf(block, f)
		keys := c.facetKeys()

		t.counts = c.counts(t.counts, words)
		for i, n := range t.counts {
			if n > 0 && !c.distinct[i].repeat {
				t.entries = append(t.entries, tallyEntry{facetKey: keys[i], value: &c.distinct[i], count: n})
				t.addKind(&c.distinct[i])
			}
		}
	}
}

func (t *Tally) addKind(v *Value) {
	for i := range t.kinds {
		if t.kinds[i].Type == v.Type && t.kinds[i].InList == v.InList {
			return
		}
	}
	t.kinds = append(t.kinds, Value{Type: v.Type, InList: v.InList})
}

// Kinds returns a value without text for each type that was counted, in a list or not.
func (t *Tally) Kinds() []Value { return t.kinds }

// Leaders returns the counts of some values by spelling. Among them are the selected ones, and the limit most
// frequent with ties in collation order. distinct is the number of all values. Call it once.
func (t *Tally) Leaders(limit int, selected []string) (counts map[string]int, distinct int) {
	t.group()

	top := topk.New(limit, tallyGroup.compare)
	for _, g := range t.groups {
		if last := top.Bound(); last == nil || g.count >= last.count {
			top.Add(g)
		}
	}
	leaders := top.Sorted()

	var hashes []uint64
	for _, value := range selected {
		hashes = append(hashes, hashOf(filter.FoldValue(value)))
	}

	counts = make(map[string]int, len(leaders))
	for _, e := range t.entries {
		if t.groups[e.group].compare(leaders[len(leaders)-1]) <= 0 || slices.Contains(hashes, e.hash) {
			counts[e.value.Text] += int(e.count)
		}
	}
	return counts, len(t.groups)
}

// group adds up the entries with the same hash. Their hashes are known, so a map would take several times as long.
func (t *Tally) group() {
	size := 2 << bits.Len(uint(len(t.entries)))
	t.slots = append(t.slots[:0], make([]int32, size)...)

	// A random multiplier keeps crafted values from sharing a slot.
	multiplier, shift := rand.Uint64()|1, 64-bits.TrailingZeros(uint(size))
	for i := range t.entries {
		e := &t.entries[i]
		at := int(e.hash * multiplier >> shift)
		for t.slots[at] != 0 && t.groups[t.slots[at]-1].hash != e.hash {
			at = (at + 1) & (size - 1)
		}

		if t.slots[at] == 0 {
			t.groups = append(t.groups, tallyGroup{facetKey: e.facetKey})
			t.slots[at] = int32(len(t.groups))
		}
		e.group = t.slots[at] - 1
		t.groups[e.group].count += e.count
	}
}
