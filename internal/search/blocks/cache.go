package blocks

import (
	"container/list"
	"sync"
	"sync/atomic"
)

// entryOverhead is about the memory that a cached block takes besides its content.
const entryOverhead = 128

// Cache keeps blocks that were read recently. When it is full, the tenant that has the most gives one up, so a tenant
// that reads much cannot push out the blocks of one that reads little. A hit takes no lock. A nil Cache keeps nothing.
type Cache struct {
	capacity func() int64
	bytes    atomic.Int64

	hits, misses atomic.Int64

	mu     sync.Mutex
	shares map[string]*share // by tenant
}

// share has the blocks of a tenant, in the order in which the CLOCK algorithm visits them.
type share struct {
	entries list.List // of *entry
	bytes   int64
}

// entry is a cached block.
type entry struct {
	data    []byte
	wasUsed atomic.Bool // since the clock last passed it

	set     *Set
	slot    *slot
	element *list.Element
}

func (e *entry) bytes() int64 { return int64(cap(e.data)) + entryOverhead }

// NewCache returns a cache of as many bytes as capacity returns. Call [Cache.Trim] when that has fallen.
func NewCache(capacity func() int64) *Cache {
	return &Cache{capacity: capacity, shares: make(map[string]*share)}
}

// Bytes returns the memory of the cached blocks.
func (c *Cache) Bytes() int64 { return c.bytes.Load() }

// Counts returns how many blocks requests have found in the cache, and how many they have read from the store.
func (c *Cache) Counts() (hits, misses int64) { return c.hits.Load(), c.misses.Load() }

// Trim evicts blocks until the cache is within its capacity.
func (c *Cache) Trim() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.trim()
}

// get returns a cached block, or nil.
func (c *Cache) get(s *slot) []byte {
	e := s.Load()
	if e == nil {
		return nil
	}

	c.hits.Add(1)
	e.wasUsed.Store(true)
	return e.data
}

// add caches blocks that were just read.
func (c *Cache) add(refs []blockRef, blocks [][]byte) {
	if c == nil {
		return
	}
	c.misses.Add(int64(len(refs)))

	c.mu.Lock()
	defer c.mu.Unlock()

	for i, ref := range refs {
		set := ref.file.set
		if set.isClosed || ref.slot().Load() != nil {
			continue
		}

		if c.shares[set.origin.Tenant] == nil {
			c.shares[set.origin.Tenant] = new(share)
		}
		e, own := &entry{data: blocks[i], set: set, slot: ref.slot()}, c.shares[set.origin.Tenant]
		e.element = own.entries.PushBack(e)
		e.slot.Store(e)
		c.count(own, set, e.bytes())
	}
	c.trim()
}

func (c *Cache) count(own *share, set *Set, bytes int64) {
	own.bytes += bytes
	set.cachedBytes.Add(bytes)
	c.bytes.Add(bytes)
}

func (c *Cache) trim() {
	// Looking for the largest share after each block would take longer than the eviction.
	const blocksAtATime = 16

	for capacity := max(0, c.capacity()); c.bytes.Load() > capacity; {
		var largest *share
		for _, s := range c.shares {
			if largest == nil || s.bytes > largest.bytes {
				largest = s
			}
		}

		for n := 0; n < blocksAtATime && largest.bytes > 0 && c.bytes.Load() > capacity; n++ {
			c.remove(largest.victim())
		}
	}
}

// victim returns the oldest block that has not been used since the clock last passed it.
func (s *share) victim() *entry {
	// Concurrent hits could keep the clock going, so it stops after one round.
	for range s.entries.Len() {
		oldest := s.entries.Front()
		if !oldest.Value.(*entry).wasUsed.Swap(false) {
			break
		}
		s.entries.MoveToBack(oldest)
	}
	return s.entries.Front().Value.(*entry)
}

func (c *Cache) remove(e *entry) {
	tenant := e.set.origin.Tenant
	own := c.shares[tenant]

	e.slot.Store(nil)
	own.entries.Remove(e.element)
	c.count(own, e.set, -e.bytes())

	if own.entries.Len() == 0 {
		delete(c.shares, tenant)
	}
}

// close removes the blocks of a set for good.
func (c *Cache) close(set *Set) {
	if c == nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	set.isClosed = true
	for _, f := range set.files {
		for i := range f.slots {
			if e := f.slots[i].Load(); e != nil {
				c.remove(e)
			}
		}
	}
}
