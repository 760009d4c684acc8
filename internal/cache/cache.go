// Package cache caches query embeddings, search results and the texts of hits.
//
// The first level is the node's memory. The optional second level is shared by all nodes
// ([Cache.Share]). A hit in the shared level is copied to the first, and a computed value is
// written to both. Writes to the shared level are asynchronous.
//
// # Invariants
//
// A [Key] includes its tenant, so a tenant can neither get another's value nor infer another's
// queries from response times. Keys are hashes, so no query text is retained. The shared store
// encrypts values. All readers share one copy of a value and must not modify it. Total memory is
// bounded, and [Cache.Forget] frees the values of a tenant whose encryption keys are destroyed.
//
// A nil *[Cache] caches nothing.
package cache

import (
	"context"
	"iter"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"

	"granary.dev/granary/internal/domain/storeapi"
)

// Kind is the kind of a cached value. Hits and misses are counted by kind.
type Kind uint8

// The kinds of value.
const (
	Questions Kind = iota // query embeddings
	Answers               // search results
	numKinds
)

// kindNames are the names of the kinds as operators see them.
var kindNames = [numKinds]string{Questions: storeapi.CachedQueryVectors, Answers: storeapi.CachedSearchResults}

// Config bounds a [Cache].
type Config struct {
	MaxBytes int64         // total size, including the overhead of each entry
	TTL      time.Duration // time to live, from when the value was computed; see also [Pieces]
}

// entryOverhead is the approximate bookkeeping size of an entry, in bytes.
const entryOverhead = 256

// memoryLevel is the part of [otter.Cache] that a [Cache] calls. With a field of that generic type instead, every
// package that refers to a Cache would compile otter again, which takes seconds each time.
type memoryLevel interface {
	Get(ctx context.Context, key keyHash, loader otter.Loader[keyHash, entry]) (entry, error)
	GetIfPresent(key keyHash) (entry, bool)
	Set(key keyHash, value entry) (entry, bool)
	All() iter.Seq2[keyHash, entry]
	Invalidate(key keyHash) (entry, bool)
	InvalidateAll()
	WeightedSize() uint64
	StopAllGoroutines() bool
}

// Cache is safe for concurrent use. Create it with [New], and close it.
type Cache struct {
	values       memoryLevel
	maxBytes     int64
	hits, misses [numKinds]atomic.Int64
	shared       atomic.Pointer[sharedLevel] // nil: no shared level
	dropped      atomic.Pointer[dropLog]
}

// entry is a cached value with its size and owner.
type entry struct {
	value   any
	bytes   int
	kind    Kind
	sliding bool // each use restarts its TTL
	tenant  string
	kb      string // "": no knowledge base
}

func (k entry) location() storeapi.CacheKey {
	return storeapi.CacheKey{Kind: kindNames[k.kind], Tenant: k.tenant, KnowledgeBase: k.kb}
}

// expiry restarts the TTL of an entry when it is written, and that of a sliding one also when it is read.
type expiry struct {
	otter.ExpiryCalculator[keyHash, entry]
	ttl time.Duration
}

// ExpireAfterRead implements [otter.ExpiryCalculator].
func (x expiry) ExpireAfterRead(e otter.Entry[keyHash, entry]) time.Duration {
	if e.Value.sliding {
		return x.ttl
	}
	return e.ExpiresAfter()
}

// New returns a cache. An empty cache uses almost no memory.
func New(c Config) (*Cache, error) {
	values, err := otter.New(&otter.Options[keyHash, entry]{
		MaximumWeight:    uint64(c.MaxBytes),
		Weigher:          func(_ keyHash, k entry) uint32 { return uint32(min(k.bytes+entryOverhead, 1<<31)) },
		ExpiryCalculator: expiry{otter.ExpiryWriting[keyHash, entry](c.TTL), c.TTL},
		// Maintenance takes microseconds and runs on the caller, so no goroutine outlives Close.
		Executor: func(f func()) { f() },
		Logger:   &otter.NoopLogger{}, // otter logs failed refreshes, and we do not refresh
	})
	if err != nil {
		return nil, err
	}
	return &Cache{values: values, maxBytes: c.MaxBytes}, nil
}

// Close removes all values and stops the cache's goroutine. It is idempotent, and the cache remains usable.
func (c *Cache) Close() {
	if c == nil {
		return
	}
	c.values.StopAllGoroutines()
	c.values.InvalidateAll()
}

// Forget drops all values of a tenant.
func (c *Cache) Forget(tenant string) {
	if c == nil {
		return
	}
	for key, k := range c.values.All() {
		if k.tenant == tenant {
			c.values.Invalidate(key)
		}
	}
}

// Get returns the value of a key, and computes it on a miss. Concurrent callers with the same key
// wait for that computation, each until its own ctx ends. Errors are not cached.
func Get[V any](
	ctx context.Context,
	c *Cache,
	kind Kind,
	key Key,
	compute func(context.Context) (v V, bytes int, err error),
) (V, error) {
	if c == nil {
		v, _, err := compute(ctx)
		return v, err
	}
	hit, since := true, c.dropSeq()
	got, err := c.values.Get(
		ctx,
		key.hash,
		otter.LoaderFunc[keyHash, entry](func(ctx context.Context, _ keyHash) (entry, error) {
			hit = false
			v, bytes, err := compute(ctx)
			return entry{value: v, bytes: bytes, kind: kind, tenant: key.tenant, kb: key.kb}, err
		}),
	)
	switch {
	case !hit:
		c.misses[kind].Add(1)
		if c.droppedSince(since, got) { // the value may be stale
			c.values.Invalidate(key.hash)
		}
	case err == nil:
		c.hits[kind].Add(1)
	}
	v, _ := got.value.(V)
	return v, err
}

// Stats are the counters of a cache.
type Stats struct {
	Questions, Answers Counts
	Bytes, MaxBytes    int64
	Shared             SharedStats
}

// Counts counts hits and misses.
type Counts struct{ Hits, Misses int64 }

// Stats reads the counters.
func (c *Cache) Stats() Stats {
	if c == nil {
		return Stats{}
	}
	use := func(k Kind) Counts { return Counts{c.hits[k].Load(), c.misses[k].Load()} }
	return Stats{
		Questions: use(Questions),
		Answers:   use(Answers),
		Bytes:     int64(c.values.WeightedSize()),
		MaxBytes:  c.maxBytes,
		Shared:    c.shared.Load().stats(),
	}
}
