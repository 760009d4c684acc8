// Package hashtrie is a persistent multimap from hashes to numbers, in about ten bytes per entry. It keeps no keys,
// so a caller must verify the numbers that it finds.
package hashtrie

import "slices"

const (
	valueBits = 36
	levelBits = 4
	maxDepth  = (64 - valueBits) / levelBits
	maxLeaf   = 96 // entries, unless the leaf is at maxDepth
)

// Entry is the start of a hash, followed by a value.
type Entry uint64

// NewEntry pairs a hash with a value from 0 to 2³⁶-1.
func NewEntry(hash uint64, value int64) Entry {
	return Entry(hash>>valueBits<<valueBits | uint64(value))
}

func (e Entry) branch(depth int) int { return int(e << (depth * levelBits) >> (64 - levelBits)) }

// Trie is one version of the map. Any goroutine may read any version, but only the newest may be changed.
// The zero value is empty.
type Trie struct {
	leaf     []Entry // versions share the array, and see a prefix of it
	children *[1 << levelBits]Trie
}

// Build returns a trie of the entries. It reorders them.
func Build(entries []Entry) Trie { return build(entries, make([]Entry, len(entries)), 0) }

// build distributes the entries by a counting sort into spare, which has the same length.
func build(entries, spare []Entry, depth int) Trie {
	if len(entries) <= maxLeaf || depth == maxDepth {
		return Trie{leaf: append([]Entry(nil), entries...)}
	}
	var starts [1<<levelBits + 1]int
	for _, e := range entries {
		starts[e.branch(depth)+1]++
	}
	for i := range 1 << levelBits {
		starts[i+1] += starts[i]
	}
	next := starts
	for _, e := range entries {
		spare[next[e.branch(depth)]] = e
		next[e.branch(depth)]++
	}
	t := Trie{children: new([1 << levelBits]Trie)}
	for i := range t.children {
		t.children[i] = build(spare[starts[i]:starts[i+1]], entries[starts[i]:starts[i+1]], depth+1)
	}
	return t
}

// Add returns the next version, which has the entry.
func (t Trie) Add(e Entry) Trie {
	return t.edit(e, 0, func(leaf []Entry) []Entry { return append(leaf, e) })
}

// Remove returns the next version, which has one occurrence of the entry less.
func (t Trie) Remove(e Entry) Trie {
	return t.edit(e, 0, func(leaf []Entry) []Entry {
		if at := slices.Index(leaf, e); at >= 0 {
			return slices.Concat(leaf[:at], leaf[at+1:])
		}
		return leaf
	})
}

func (t Trie) edit(e Entry, depth int, change func([]Entry) []Entry) Trie {
	if t.children != nil {
		children := *t.children
		children[e.branch(depth)] = children[e.branch(depth)].edit(e, depth+1, change)
		return Trie{children: &children}
	}
	if t.leaf = change(t.leaf); len(t.leaf) > maxLeaf && depth < maxDepth {
		return build(slices.Clone(t.leaf), make([]Entry, len(t.leaf)), depth)
	}
	return t
}

// Find returns the distinct values of a hash and of similar hashes, in ascending order. It uses the room of buffer.
func (t Trie) Find(hash uint64, buffer []int64) []int64 {
	first, found := NewEntry(hash, 0), buffer[:0]
	for depth := 0; t.children != nil; depth++ {
		t = t.children[first.branch(depth)]
	}
	for _, e := range t.leaf {
		if e-first < 1<<valueBits {
			found = append(found, int64(e-first))
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}
