package search

import "sync"

// cacheEntryBytes is about the memory that an entry of a cache takes besides its content.
const cacheEntryBytes = 80

// boundedCache is a map that evicts entries that have not been used recently when it is full. It is safe for
// concurrent use.
type boundedCache[K comparable, V any] struct {
	mu      sync.Mutex
	entries map[K]*cacheEntry[V]
	bytes   int
	uses    int64
}

type cacheEntry[V any] struct {
	value   V
	bytes   int
	lastUse int64
}

func (c *boundedCache[K, V]) get(key K) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.entries[key]
	if !ok {
		return value, false
	}

	c.uses++
	e.lastUse = c.uses
	return e.value, true
}

func (c *boundedCache[K, V]) size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return int64(c.bytes)
}

// put stores a value. bytes is its size together with that of its key.
func (c *boundedCache[K, V]) put(key K, v V, bytes, maxBytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.entries[key] != nil { // another search has built it too
		return
	}

	bytes += cacheEntryBytes
	for c.bytes += bytes; c.bytes > maxBytes && len(c.entries) > 0; {
		c.evictOne()
	}
	put(&c.entries, key, &cacheEntry[V]{value: v, bytes: bytes, lastUse: c.uses})
}

// evictOne removes the least recently used of a few random entries.
func (c *boundedCache[K, V]) evictOne() {
	const sampleSize = 5

	var oldest K
	sampled := 0
	for key, e := range c.entries {
		if sampled == 0 || e.lastUse < c.entries[oldest].lastUse {
			oldest = key
		}
		if sampled++; sampled == sampleSize {
			break
		}
	}

	c.bytes -= c.entries[oldest].bytes
	delete(c.entries, oldest)
}
