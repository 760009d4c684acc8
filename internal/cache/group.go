package cache

import (
	"encoding/binary"
	"math"
	"sync"
	"sync/atomic"
)

// Group is a set of values that are invalidated together. A nil Group caches nothing.
type Group struct {
	cache    *Cache
	kind     Kind
	tenant   string
	kb       string
	id       string // part of each key, so groups never share values
	since    int    // dropSeq when the group was created
	maxKeys  int    // limit of len(keys)
	maxBytes int64  // limit of bytes
	sliding  bool   // see [entry]

	mu    sync.Mutex
	keys  map[keyHash]int // sizes of the values that were put, including expired ones
	bytes int64           // their sum
	ended bool
}

// maxGroup bounds the keys that a group tracks. A group that exceeds it invalidates all its values
// and starts over.
const maxGroup = 4096

var lastGroupID atomic.Uint64

// Group returns a new group for the values of a knowledge base.
func (c *Cache) Group(kind Kind, tenant, kb string) *Group {
	if c == nil {
		return nil
	}
	return &Group{
		cache:    c,
		maxKeys:  maxGroup,
		maxBytes: math.MaxInt64,
		kind:     kind,
		tenant:   tenant,
		kb:       kb,
		id:       string(binary.AppendUvarint(nil, lastGroupID.Add(1))),
		since:    c.dropSeq(),
	}
}

// hashKey returns the cache key for parts.
func (g *Group) hashKey(parts []string) keyHash {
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
	if ok {
		g.cache.hits[g.kind].Add(1)
	} else {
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
	g.put(key, value, bytes)
}

// put is [Group.Put] for a caller that holds mu.
func (g *Group) put(key keyHash, value any, bytes int) {
	if g.ended || g.cache.droppedSince(g.since, g.newEntry(nil, 0)) {
		return
	}
	if len(g.keys) >= g.maxKeys || g.bytes >= g.maxBytes {
		g.invalidateAll()
	}
	if g.keys == nil {
		g.keys = make(map[keyHash]int)
	}
	g.bytes += int64(bytes - g.keys[key])
	g.keys[key] = bytes
	g.cache.values.Set(key, g.newEntry(value, bytes))
}

func (g *Group) newEntry(value any, bytes int) entry {
	return entry{value: value, bytes: bytes, kind: g.kind, sliding: g.sliding, tenant: g.tenant, kb: g.kb}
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
	g.ended = true
	g.invalidateAll()
}

func (g *Group) invalidate(key keyHash) {
	if bytes, ok := g.keys[key]; ok {
		g.bytes -= int64(bytes)
		delete(g.keys, key)
		g.cache.values.Invalidate(key)
	}
}

func (g *Group) invalidateAll() {
	for key := range g.keys {
		g.cache.values.Invalidate(key)
	}
	g.keys, g.bytes = nil, 0
}
