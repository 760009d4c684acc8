// Package cache keeps what is asked for again and again, so that it is computed once.
//
// There are two levels. The first one is in the memory of the node. The second one, if there
// is one, is shared by all nodes ([Cache.Share]): what is found there is kept in the first
// level, too, and what is computed is put into both. Nobody waits for what is put there.
//
// # What always holds
//
// A [Key] names its tenant, so no tenant gets a value of another's, and none can tell by
// how long an answer takes what another asked. Keys are hashes, so that no text of a question
// stays, and whoever shares values encrypts them. A value is shared by all who get it: nobody
// changes it.
//
// The memory of all values together is bounded, and [Cache.Forget] frees that of a tenant
// whose keys are destroyed. A nil *[Cache] keeps nothing.
package cache

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/maypok86/otter/v2"

	"granary.dev/granary/internal/domain/journal"
)

// Kind is what a value is. Hits and misses are counted for each.
type Kind uint8

// The kinds of value.
const (
	Questions Kind = iota // vectors of questions
	Answers               // of searches
	kinds
)

// names are those that operators know the kinds by.
var names = [kinds]string{Questions: journal.CachedQuestions, Answers: journal.CachedAnswers}

// Config bounds a [Cache].
type Config struct {
	MaxBytes int64         // of all values, with what the cache itself needs for each
	Keep     time.Duration // how long a value is kept after it was computed
}

// overhead is about what the cache itself needs for a value.
const overhead = 256

// Cache is safe for concurrent use. Make it with [New], and close it.
type Cache struct {
	values       *otter.Cache[sum, kept]
	maxBytes     int64
	hits, misses [kinds]atomic.Int64
	second       atomic.Pointer[second] // nil: there is one level
	dropped      atomic.Pointer[drops]
}

// kept is a value with its size, and whose it is.
type kept struct {
	value  any
	bytes  int
	kind   Kind
	tenant string
	kb     string // "": of none
}

func (k kept) place() journal.CachePlace {
	return journal.CachePlace{Kind: names[k.kind], Tenant: k.tenant, KnowledgeBase: k.kb}
}

// New makes a cache, which takes next to no memory while it is empty.
func New(c Config) (*Cache, error) {
	values, err := otter.New(&otter.Options[sum, kept]{
		MaximumWeight:    uint64(c.MaxBytes),
		Weigher:          func(_ sum, k kept) uint32 { return uint32(min(k.bytes+overhead, 1<<31)) },
		ExpiryCalculator: otter.ExpiryWriting[sum, kept](c.Keep),
		// Upkeep is done by whoever calls, in microseconds: no goroutine outlives Close.
		Executor: func(f func()) { f() },
		Logger:   &otter.NoopLogger{}, // it tells of failed refreshes, and there are none
	})
	if err != nil {
		return nil, err
	}
	return &Cache{values: values, maxBytes: c.MaxBytes}, nil
}

// Close forgets all values and ends the cache's goroutine. Calls after it still work, and
// it may be called again.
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

// Get returns the value of a key, computing it if it is not there. Those who want the same
// key meanwhile wait for it, each no longer than its own ctx. What failed is not kept.
func Get[V any](ctx context.Context, c *Cache, kind Kind, key Key, compute func(context.Context) (v V, bytes int, err error)) (V, error) {
	if c == nil {
		v, _, err := compute(ctx)
		return v, err
	}
	hit, since := true, c.moment()
	got, err := c.values.Get(ctx, key.sum, otter.LoaderFunc[sum, kept](func(ctx context.Context, _ sum) (kept, error) {
		hit = false
		v, bytes, err := compute(ctx)
		return kept{v, bytes, kind, key.tenant, key.kb}, err
	}))
	switch {
	case !hit:
		c.misses[kind].Add(1)
		if c.droppedSince(since, got) { // what it was computed from may be out of date
			c.values.Invalidate(key.sum)
		}
	case err == nil:
		c.hits[kind].Add(1)
	}
	v, _ := got.value.(V)
	return v, err
}

// Stats tells how a cache is used.
type Stats struct {
	Questions, Answers Use
	Bytes, MaxBytes    int64
	Shared             SharedStats
}

// Use counts how often values were there, and how often not.
type Use struct{ Hits, Misses int64 }

// Stats reads the counters.
func (c *Cache) Stats() Stats {
	if c == nil {
		return Stats{}
	}
	use := func(k Kind) Use { return Use{c.hits[k].Load(), c.misses[k].Load()} }
	return Stats{Questions: use(Questions), Answers: use(Answers), Bytes: int64(c.values.WeightedSize()), MaxBytes: c.maxBytes,
		Shared: c.second.Load().stats()}
}
