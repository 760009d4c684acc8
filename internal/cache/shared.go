package cache

import (
	"context"
	"crypto/sha256"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// Shared configures the cache level that nodes share.
type Shared struct {
	Store storeapi.SharedCache // must answer or fail quickly
	TTL   time.Duration        // time to live
	// Basis is what values depend on besides their keys: the node's settings and version. Nodes
	// with different bases share no values.
	Basis string
}

// maxPuts limits concurrent writes to the shared level. Further values are not shared, because the
// store is not keeping up.
const maxPuts = 64

// sharedLevel is the cache level that nodes share. A nil one caches nothing.
type sharedLevel struct {
	Shared
	hits, misses [numKinds]atomic.Int64
	failures     atomic.Int64

	ctx        context.Context // for asynchronous writes
	putPermits chan struct{}   // one for each write in flight
	putting    sync.RWMutex    // read-locked by each write
	mu         sync.Mutex
	ended      bool
	puts       sync.WaitGroup
}

// Share enables the shared level until end is called. end waits for writes in flight. Share may be
// called again afterwards.
func (c *Cache) Share(s Shared) (end func()) {
	if c == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &sharedLevel{Shared: s, ctx: ctx, putPermits: make(chan struct{}, maxPuts)}
	c.shared.Store(l)
	return func() {
		c.shared.CompareAndSwap(l, nil)
		l.mu.Lock()
		l.ended = true
		l.mu.Unlock()
		cancel()
		l.puts.Wait()
	}
}

// Shares reports whether the shared level is enabled.
func (c *Cache) Shares() bool { return c != nil && c.shared.Load() != nil }

// waitForPuts waits for the writes that began before the call.
func (s *sharedLevel) waitForPuts() {
	if s != nil {
		s.putting.Lock()
		defer s.putting.Unlock()
	}
}

func (s *sharedLevel) location(kind Kind, key Key) storeapi.CacheKey {
	return storeapi.CacheKey{
		Kind:          kindNames[kind],
		Tenant:        key.tenant,
		KnowledgeBase: key.kb,
		Key:           sha256.Sum256(append([]byte(s.Basis), key.hash[:]...)),
	}
}

// SharedStats are the counters of the shared level.
type SharedStats struct {
	Questions, Answers Counts
	Failures           int64 // failed requests and unusable values
}

func (s *sharedLevel) stats() SharedStats {
	if s == nil {
		return SharedStats{}
	}
	use := func(k Kind) Counts { return Counts{s.hits[k].Load(), s.misses[k].Load()} }
	return SharedStats{Questions: use(Questions), Answers: use(Answers), Failures: s.failures.Load()}
}

// Codec encodes and decodes values for the shared level.
type Codec[V any] struct {
	Encode func(V) ([]byte, error)
	Decode func([]byte) (v V, bytes int, err error) // bytes is the size in memory
}

// Lookup is one lookup in the shared level, and the write that follows a miss. A nil one always misses.
type Lookup[V any] struct {
	level *sharedLevel
	cache *Cache
	kind  Kind
	key   Key
	form  Codec[V]
	since int // dropSeq when the lookup began
}

// NewLookup starts a lookup in the shared level. It returns nil if that level is disabled.
func NewLookup[V any](c *Cache, kind Kind, key Key, form Codec[V]) *Lookup[V] {
	if c == nil {
		return nil
	}
	s := c.shared.Load()
	if s == nil {
		return nil
	}
	return &Lookup[V]{s, c, kind, key, form, c.dropSeq()}
}

// Get returns the shared value, if there is one.
func (a *Lookup[V]) Get(ctx context.Context) (v V, bytes int, ok bool) {
	if a == nil {
		return v, 0, false
	}
	b, err := a.level.Store.Recall(ctx, a.level.location(a.kind, a.key))
	if err == nil && b != nil {
		if v, bytes, err = a.form.Decode(b); err == nil {
			a.level.hits[a.kind].Add(1)
			return v, bytes, true
		}
	}
	if err != nil && ctx.Err() == nil {
		a.level.failures.Add(1)
	}
	a.level.misses[a.kind].Add(1)
	var none V
	return none, 0, false
}

// Put writes the value to the shared level asynchronously, unless it was dropped since the
// lookup began.
func (a *Lookup[V]) Put(v V) {
	if a == nil {
		return
	}
	b, err := a.form.Encode(v)
	if err != nil {
		a.level.failures.Add(1)
		return
	}
	s := a.level
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended {
		return
	}
	select {
	case s.putPermits <- struct{}{}:
	default:
		return
	}
	s.puts.Go(func() {
		defer func() { <-s.putPermits }()
		s.putting.RLock()
		defer s.putting.RUnlock()
		if a.cache.droppedSince(a.since, entry{kind: a.kind, tenant: a.key.tenant, kb: a.key.kb}) {
			return
		}
		if err := s.Store.Remember(s.ctx, s.location(a.kind, a.key), b, s.TTL); err != nil && s.ctx.Err() == nil {
			s.failures.Add(1)
		}
	})
}

// GetShared is like [Get], but also reads and writes the shared level.
func GetShared[V any](
	ctx context.Context,
	c *Cache,
	kind Kind,
	key Key,
	form Codec[V],
	compute func(context.Context) (v V, bytes int, err error),
) (V, error) {
	return Get(ctx, c, kind, key, func(ctx context.Context) (V, int, error) {
		asked := NewLookup(c, kind, key, form)
		if v, bytes, ok := asked.Get(ctx); ok {
			return v, bytes, nil
		}
		v, bytes, err := compute(ctx)
		if err == nil {
			asked.Put(v)
		}
		return v, bytes, err
	})
}
