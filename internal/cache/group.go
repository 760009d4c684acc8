package cache

import (
	"encoding/binary"
	"hash/maphash"
	"sync"
	"sync/atomic"
)

// Group is of values that hold until something changes, and are forgotten together then.
// The nil Group keeps nothing.
type Group struct {
	cache  *Cache
	kind   Kind
	tenant string
	kb     string
	number string // part of its keys: no two groups share values
	since  int    // the moment at which it began
	most   int    // keys
	pieces *Group // nil: this group is the pieces of another

	mu    sync.Mutex
	keys  []sum
	ended bool
}

// maxGroup bounds what a group remembers of its keys. One that has had more forgets all
// its values, and begins anew.
const maxGroup = 4096

// maxPieces is the same for its pieces.
const maxPieces = 4 * maxGroup

var groups atomic.Uint64

// Group makes a group of values of a knowledge base.
func (c *Cache) Group(kind Kind, tenant, kb string) *Group {
	if c == nil {
		return nil
	}
	g := c.group(kind, tenant, kb, maxGroup)
	g.pieces = c.group(kind, tenant, kb, maxPieces)
	return g
}

// Pieces is the group of what the values of g are made from. It ends with g, and what is looked
// for in it counts neither as a hit nor as a miss.
func (g *Group) Pieces() *Group {
	if g == nil {
		return nil
	}
	return g.pieces
}

func (c *Cache) group(kind Kind, tenant, kb string, most int) *Group {
	return &Group{cache: c, most: most, kind: kind, tenant: tenant, kb: kb, number: string(binary.AppendUvarint(nil, groups.Add(1))), since: c.moment()}
}

// pieceSeeds make the keys of pieces.
var pieceSeeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

// sum is the key of a value. An answer has many pieces, whose names no caller chooses: they get a
// quicker hash, behind the number of their group.
func (g *Group) sum(parts []string) (key sum) {
	if g.pieces == nil {
		name := joined(make([]byte, 0, 128), parts)
		binary.LittleEndian.PutUint64(key[:], maphash.Bytes(pieceSeeds[0], name))
		binary.LittleEndian.PutUint64(key[8:], maphash.Bytes(pieceSeeds[1], name))
		copy(key[16:], g.number)
		return key
	}
	return KeyOf(g.tenant, append(append(make([]string, 0, 8), "group", g.number), parts...)...).sum
}

// Find returns what was kept for the parts, if it is there and still holds.
func Find[V any](g *Group, holds func(V) bool, parts ...string) (v V, ok bool) {
	if g == nil {
		return v, false
	}
	if k, there := g.cache.values.GetIfPresent(g.sum(parts)); there {
		v, ok = k.value.(V)
		ok = ok && holds(v)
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

// Keep keeps a value for the parts that it was made from, unless the group has ended.
func (g *Group) Keep(value any, bytes int, parts ...string) {
	if g == nil {
		return
	}
	key := g.sum(parts)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.ended || g.cache.droppedSince(g.since, g.kept(nil, 0)) {
		return
	}
	if len(g.keys) >= g.most {
		g.forget()
	}
	g.keys = append(g.keys, key)
	g.cache.values.Set(key, g.kept(value, bytes))
}

func (g *Group) kept(value any, bytes int) kept { return kept{value, bytes, g.kind, g.tenant, g.kb} }

// Dropped tells that somebody had the group's values dropped since it began. It keeps nothing
// then, and another one takes its place.
func (g *Group) Dropped() bool {
	return g != nil && g.cache.droppedSince(g.since, g.kept(nil, 0))
}

// End forgets all values of the group. It keeps none that comes later.
func (g *Group) End() {
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.pieces.End()
	g.ended = true
	g.forget()
}

func (g *Group) forget() {
	for _, k := range g.keys {
		g.cache.values.Invalidate(k)
	}
	g.keys = nil
}
