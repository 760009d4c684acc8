package cache

import (
	"context"
	"crypto/sha256"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/journal"
)

// Shared is what a cache has in common with those of other nodes.
type Shared struct {
	Store journal.SharedCache // answers soon or fails
	Keep  time.Duration       // how long a value is kept
	// Basis is what values depend on and keys do not have: settings of the node, and its
	// version. Nodes of another one share nothing with it.
	Basis string
}

// maxPuts is how many values are on their way to the second level at most. More are not
// shared: it is slower than they come.
const maxPuts = 64

// second is the level that nodes share. A nil one keeps nothing.
type second struct {
	Shared
	hits, misses [kinds]atomic.Int64
	failures     atomic.Int64

	ctx     context.Context // of what nobody waits for
	places  chan struct{}   // one for each value that is being put there
	putting sync.RWMutex    // held for reading meanwhile
	mu      sync.Mutex
	ended   bool
	all     sync.WaitGroup
}

// Share gives the cache a second level, until end is called, which waits for what is on its
// way there. It may be called again after that.
func (c *Cache) Share(s Shared) (end func()) {
	if c == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := &second{Shared: s, ctx: ctx, places: make(chan struct{}, maxPuts)}
	c.second.Store(l)
	return func() {
		c.second.CompareAndSwap(l, nil)
		l.mu.Lock()
		l.ended = true
		l.mu.Unlock()
		cancel()
		l.all.Wait()
	}
}

// Shares tells whether the cache has a second level now.
func (c *Cache) Shares() bool { return c != nil && c.second.Load() != nil }

// settle waits until nothing is on its way that began before.
func (s *second) settle() {
	if s != nil {
		s.putting.Lock()
		defer s.putting.Unlock()
	}
}

func (s *second) place(kind Kind, key Key) journal.CachePlace {
	return journal.CachePlace{Kind: names[kind], Tenant: key.tenant, KnowledgeBase: key.kb,
		Key: sha256.Sum256(append([]byte(s.Basis), key.sum[:]...))}
}

// SharedStats tells how the second level is used.
type SharedStats struct {
	Questions, Answers Use
	Failures           int64 // times it did not answer, or with what cannot be used
}

func (s *second) stats() SharedStats {
	if s == nil {
		return SharedStats{}
	}
	use := func(k Kind) Use { return Use{s.hits[k].Load(), s.misses[k].Load()} }
	return SharedStats{Questions: use(Questions), Answers: use(Answers), Failures: s.failures.Load()}
}

// Form is how values look on their way to other nodes.
type Form[V any] struct {
	Write func(V) ([]byte, error)
	Read  func([]byte) (v V, bytes int, err error) // bytes is its size in memory
}

// Asked is a value that is wanted of the second level, or else to be put there. The nil one
// is never there.
type Asked[V any] struct {
	level *second
	cache *Cache
	kind  Kind
	key   Key
	form  Form[V]
	since int // the moment at which somebody began to want it
}

// Ask begins to want a value of the second level; nil when there is no such level.
func Ask[V any](c *Cache, kind Kind, key Key, form Form[V]) *Asked[V] {
	if c == nil {
		return nil
	}
	s := c.second.Load()
	if s == nil {
		return nil
	}
	return &Asked[V]{s, c, kind, key, form, c.moment()}
}

// Recall gives the value, if it is there.
func (a *Asked[V]) Recall(ctx context.Context) (v V, bytes int, ok bool) {
	if a == nil {
		return v, 0, false
	}
	b, err := a.level.Store.Recall(ctx, a.level.place(a.kind, a.key))
	if err == nil && b != nil {
		if v, bytes, err = a.form.Read(b); err == nil {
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

// Remember puts the value there, unless it was dropped meanwhile. It does not wait for that.
func (a *Asked[V]) Remember(v V) {
	if a == nil {
		return
	}
	b, err := a.form.Write(v)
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
	case s.places <- struct{}{}:
	default:
		return
	}
	s.all.Go(func() {
		defer func() { <-s.places }()
		s.putting.RLock()
		defer s.putting.RUnlock()
		if a.cache.droppedSince(a.since, kept{kind: a.kind, tenant: a.key.tenant, kb: a.key.kb}) {
			return
		}
		if err := s.Store.Remember(s.ctx, s.place(a.kind, a.key), b, s.Keep); err != nil && s.ctx.Err() == nil {
			s.failures.Add(1)
		}
	})
}

// GetShared is [Get], of a value that other nodes may have computed, and are told.
func GetShared[V any](ctx context.Context, c *Cache, kind Kind, key Key, form Form[V], compute func(context.Context) (v V, bytes int, err error)) (V, error) {
	return Get(ctx, c, kind, key, func(ctx context.Context) (V, int, error) {
		asked := Ask(c, kind, key, form)
		if v, bytes, ok := asked.Recall(ctx); ok {
			return v, bytes, nil
		}
		v, bytes, err := compute(ctx)
		if err == nil {
			asked.Remember(v)
		}
		return v, bytes, err
	})
}
