package cache

import (
	"encoding/binary"
	"hash/maphash"
	"sync"
	"sync/atomic"
)

// Group is a set of values that are invalidated together. A nil Group caches nothing.
type Group struct {
	cache   *Cache
	kind    Kind
	tenant  string
	kb      string
	id      string // part of each key, so groups never share values
	since   int    // dropSeq when the group was created
	maxKeys int    // limit of len(keys)
	pieces  *Group // nil if this group holds another group's pieces

	mu    sync.Mutex
	keys  []keyHash
	ended bool
}

// maxGroup bounds the keys that a group tracks. A group that exceeds it invalidates all its values
// and starts over.
const maxGroup = 4096

// maxPieces is the same bound for a group's pieces.
const maxPieces = 4 * maxGroup

var lastGroupID atomic.Uint64

// Group returns a new group for the values of a knowledge base.
func (c *Cache) Group(kind Kind, tenant, kb string) *Group {
	if c == nil {
		return nil
	}
	g := c.group(kind, tenant, kb, maxGroup)
	g.pieces = c.group(kind, tenant, kb, maxPieces)
	return g
}

// Pieces returns the group for the intermediate values that g's values are built from. It ends
// with g. Its lookups count neither as hits nor as misses.
func (g *Group) Pieces() *Group {
	if g == nil {
		return nil
	}
	return g.pieces
}

func (c *Cache) group(kind Kind, tenant, kb string, maxKeys int) *Group {
	return &Group{cache: c, maxKeys: maxKeys, kind: kind, tenant: tenant, kb: kb, id: string(binary.AppendUvarint(nil, lastGroupID.Add(1))), since: c.dropSeq()}
}

// pieceSeeds seed the key hashes of pieces.
var pieceSeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

// hashKey returns the cache key for parts. A search result has many pieces, and clients cannot
// choose their names, so pieces use a faster hash combined with the group's id.
func (g *Group) hashKey(parts []string) (key keyHash) {
	if g.pieces == nil {
		name := appendParts(make([]byte, 0, 128), parts)
		binary.LittleEndian.PutUint64(key[:], maphash.Bytes(pieceSeeds[0], name))
		binary.LittleEndian.PutUint64(key[8:], maphash.Bytes(pieceSeeds[1], name))
		copy(key[16:], g.id)
		return key
	}
	return KeyOf(g.tenant, append(append(make([]string, 0, 8), "group", g.id), parts...)...).hash
}

// Find returns the value cached for parts, if there is one and valid accepts it.
func Find[V any](g *Group, valid func(V) bool, parts ...string) (v V, ok bool) {
	if g == nil {
		return v, false
	}
	if k, found := g.cache.values.GetIfPresent(g.hashKey(parts)); found {
		v, ok = k.value.(V)
		ok = ok && valid(v)
	}
	switch {
	case g.pieces == nil:
	case ok:
		g.cache.hits[g.kind].Add(1)
	default:
		g.cache.misses[g.kind].Add(1)
	}
	return v, ok
}

// Put caches a value under parts, unless the group has ended.
func (g *Group) Put(value any, bytes int, parts ...string) {
	if g == nil {
		return
	}
	key := g.hashKey(parts)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended || g.cache.droppedSince(g.since, g.newEntry(nil, 0)) {
		return
	}
	if len(g.keys) >= g.maxKeys {
		g.invalidateAll()
	}
	g.keys = append(g.keys, key)
	g.cache.values.Set(key, g.newEntry(value, bytes))
}

func (g *Group) newEntry(value any, bytes int) entry {
	return entry{value, bytes, g.kind, g.tenant, g.kb}
}

// Dropped reports whether a drop has matched the group since its creation. A dropped group caches
// nothing and must be replaced.
func (g *Group) Dropped() bool {
	return g != nil && g.cache.droppedSince(g.since, g.newEntry(nil, 0))
}

// End removes all values of the group, and rejects later ones.
func (g *Group) End() {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.pieces.End()
	g.ended = true
	g.invalidateAll()
}

func (g *Group) invalidateAll() {
	for _, k := range g.keys {
		g.cache.values.Invalidate(k)
	}
	g.keys = nil
}
