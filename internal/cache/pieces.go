package cache

import (
	"encoding/binary"
	"hash/maphash"
)

// maxPieces bounds the keys of a [Pieces], as maxGroup does for a group.
const maxPieces = 8 * maxGroup

// piecesShare limits one [Pieces] to a quarter of the cache.
const piecesShare = 4

// Pieces holds the values that a knowledge base's search results are built from. Unlike those of a [Group],
// they are removed one by one, and each use restarts their TTL. Lookups count neither as hits nor as misses.
type Pieces struct {
	group    *Group
	seeds    [2]maphash.Seed
	removals int // guarded by the group's mutex
}

// PieceKey names a piece.
type PieceKey struct {
	Owner  string
	Number int
}

// Pieces returns a new, empty set of pieces. c must not be nil.
func (c *Cache) Pieces(kind Kind, tenant, kb string) *Pieces {
	g := c.Group(kind, tenant, kb)
	g.maxKeys, g.maxBytes, g.sliding = maxPieces, c.maxBytes/piecesShare, true
	return &Pieces{group: g, seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
}

// hash returns the cache key of a piece. A search result has many pieces, and clients cannot choose their
// names, so this hash is faster than that of a [Key]. The group's id keeps tenants apart.
func (p *Pieces) hash(k PieceKey) (key keyHash) {
	binary.LittleEndian.PutUint64(key[:], maphash.Comparable(p.seeds[0], k))
	binary.LittleEndian.PutUint64(key[8:], maphash.Comparable(p.seeds[1], k))
	copy(key[16:], p.group.id)
	return key
}

// Get returns a piece, or nil.
func (p *Pieces) Get(k PieceKey) any {
	e, _ := p.group.cache.values.GetIfPresent(p.hash(k))
	return e.value
}

// Version returns a number that changes with each [Pieces.Remove].
func (p *Pieces) Version() int {
	p.group.mu.Lock()
	defer p.group.mu.Unlock()
	return p.removals
}

// Put caches a piece that was read at a version. It does nothing if the piece may have been removed since.
func (p *Pieces) Put(k PieceKey, value any, bytes, version int) {
	p.group.mu.Lock()
	defer p.group.mu.Unlock()
	if version == p.removals {
		p.group.put(p.hash(k), value, bytes)
	}
}

// Remove removes the first n pieces of an owner.
func (p *Pieces) Remove(owner string, n int) {
	p.group.mu.Lock()
	defer p.group.mu.Unlock()
	p.removals++
	for number := range n {
		p.group.invalidate(p.hash(PieceKey{owner, number}))
	}
}

// HasRoom reports whether bytes more fit, and leave half of the cache free.
func (p *Pieces) HasRoom(bytes int64) bool {
	g := p.group
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.bytes+bytes <= g.maxBytes && int64(g.cache.values.WeightedSize())+bytes <= g.cache.maxBytes/2
}

// Dropped is like [Group.Dropped].
func (p *Pieces) Dropped() bool { return p.group.Dropped() }

// End is like [Group.End].
func (p *Pieces) End() { p.group.End() }
