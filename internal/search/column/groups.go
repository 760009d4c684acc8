package column

import (
	"math/bits"
	"math/rand/v2"
	"strings"

	"github.com/cespare/xxhash/v2"

	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/topk"
)

// NoGroup is the group of a document without a value. Such documents have nothing in common.
const NoGroup = 0

// Groups has a hash of each document's value of one metadata key, by block. It is the same in all segments.
type Groups [][]uint64

// Groups returns the column of a metadata key. Unlike in facets, case counts, because the values are usually ids.
func (r Reader) Groups(key string) Groups {
	return loadBlocks(r, partGroups, key, func(block int) ([]uint64, int) {
		groups := make([]uint64, r.lengthOf(block))
		for doc, v := range r.metadataOf(block, key) {
			if text := strings.TrimSpace(v.Text); text != "" {
				groups[doc] = xxhash.Sum64String(text)
			}
		}
		return groups, 8 * len(groups)
	})
}

// Of returns the group of a document.
func (g Groups) Of(doc uint32) uint64 {
	if groups := g[doc/blockSize]; groups != nil {
		return groups[doc%blockSize]
	}
	return NoGroup
}

// CountGroups counts the distinct groups of a list, and each [NoGroup].
func CountGroups(groups []uint64) (n int) {
	if len(groups) < 2 {
		return len(groups)
	}

	// This is the hash table of [Tally.group].
	slots := make([]uint64, 2<<bits.Len(uint(len(groups))))
	multiplier, shift := rand.Uint64()|1, 64-bits.TrailingZeros(uint(len(slots)))
	for _, group := range groups {
		at := int(group * multiplier >> shift)
		for slots[at] != NoGroup && slots[at] != group {
			at = (at + 1) & (len(slots) - 1)
		}

		if slots[at] == NoGroup {
			slots[at] = group
			n++
		}
	}
	return n
}

// DocumentsByValue calls add with each value of the selected documents and those that have it, once for each block.
// add must not keep docs.
func (r Reader) DocumentsByValue(selected []uint64, f filter.Field, add func(v Value, docs []uint32)) {
	var docs []uint32
	for block, words := range blocks(selected) {
		c := r.valuesOf(block, f)
		for i, v := range c.distinct {
			docs = docs[:0]
			for _, doc := range c.docsOf(i) {
				if bit(words, doc) != 0 {
					docs = append(docs, uint32(block*blockSize)+uint32(doc))
				}
			}

			if len(docs) > 0 && !v.repeat {
				add(v, docs)
			}
		}
	}
}

// firstOfGroups is a [selector] that keeps one document of each group.
type firstOfGroups struct {
	*topk.Distinct[Ranked]
	groups Groups
}

func (f firstOfGroups) Add(r Ranked) { f.Distinct.Add(r, f.groups.Of(r.Doc)) }
