package sealed

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
)

// keyCache caches the unwrapped keys of the tenants in use, and creates keys for new tenants.
//
// The store's key record is authoritative. A cached entry is trusted for [Config.Trust] after the last successful
// poll for changes, or after the last read of its own record. Past that, the record is read again before use. No
// node therefore uses destroyed keys for longer than Config.Trust, even if it cannot reach the store.
type keyCache struct {
	store  storeapi.KeyStore
	master *Master
	cfg    Config
	start  time.Time

	lastPoll atomic.Int64 // when the last successful poll began, see now
	ticks    atomic.Int64 // poll intervals since start: a coarse clock that is cheap to read

	mu          sync.Mutex
	byTenant    map[string]*list.Element
	lru         list.List        // of *keys, most recently used first
	destroyedAt map[string]int64 // when this node first saw that a tenant's keys were destroyed
}

const (
	// maxDestroyed bounds destroyedAt. Forgetting an entry is safe: waitForCacheExpiry then waits the full time.
	maxDestroyed = 10_000

	// changesPageSize is the number of key changes that one query returns.
	changesPageSize = 1000
)

// now returns monotonic nanoseconds since the cache was created. It is never 0.
func (c *keyCache) now() int64 { return int64(time.Since(c.start)) + 1 }

// get returns a tenant's keys. It returns errNoKeys or errDestroyed if the tenant has none.
func (c *keyCache) get(ctx context.Context, tenant string) (*keys, error) {
	if k, trusted := c.lookup(tenant); trusted {
		return k, nil
	}
	return c.load(ctx, tenant)
}

// lookup returns a tenant's cached keys, or nil, and reports whether they can be used without reading the store.
func (c *keyCache) lookup(tenant string) (k *keys, trusted bool) {
	c.mu.Lock()
	e, ok := c.byTenant[tenant]
	if ok {
		c.lru.MoveToFront(e)
		k = e.Value.(*keys)
		k.lastUsed = c.ticks.Load()
	}
	c.mu.Unlock()

	if !ok {
		return nil, false
	}

	// A single node makes every change itself, so its cache cannot be stale.
	if c.cfg.SingleNode {
		return k, true
	}

	age := c.now() - max(k.verifiedAt.Load(), c.lastPoll.Load())
	return k, age < int64(c.cfg.Trust)
}

// load reads a tenant's key record from the store, even if its keys are cached, and updates the cache.
func (c *keyCache) load(ctx context.Context, tenant string) (*keys, error) {
	// Take the time before the read, so that a slow response does not extend the trust period.
	readAt := c.now()
	rec, err := c.store.Keys(ctx, tenant)
	switch {
	case errors.Is(err, storeapi.ErrNotFound):
		return nil, errNoKeys
	case err != nil:
		return nil, err
	case rec.Destroyed():
		c.evict(tenant, rec.Version, true)
		return nil, errDestroyed
	}
	c.clearDestroyed(tenant)

	// An unchanged record only renews the cached entry, and is not unwrapped again.
	if k, _ := c.lookup(tenant); k != nil && k.version == rec.Version {
		k.verifiedAt.Store(readAt)
		return k, nil
	}

	k, err := c.unwrap(ctx, rec)
	if err != nil {
		return nil, err
	}
	k.verifiedAt.Store(readAt)
	k.handle = nil // a rotation decodes its own handle from the record
	return c.put(k), nil
}

// put caches keys that were read from the store, and returns the tenant's cached keys. Concurrent loads can finish
// in any order, so the higher version wins.
func (c *keyCache) put(k *keys) *keys {
	c.mu.Lock()
	defer c.mu.Unlock()
	k.lastUsed = c.ticks.Load()

	if e, ok := c.byTenant[k.tenant]; ok {
		cached := e.Value.(*keys)
		if cached.version >= k.version {
			cached.verifiedAt.Store(max(cached.verifiedAt.Load(), k.verifiedAt.Load()))
			return cached
		}
		e.Value = k
		return k
	}

	c.byTenant[k.tenant] = c.lru.PushFront(k)
	if c.lru.Len() > c.cfg.Cache {
		c.remove(c.lru.Back())
	}
	return k
}

// remove deletes an entry. The caller holds c.mu.
func (c *keyCache) remove(e *list.Element) {
	delete(c.byTenant, e.Value.(*keys).tenant)
	c.lru.Remove(e)
}

// evict removes a tenant's cached keys, unless they are newer than maxVersion. If the keys were destroyed, it also
// disables them for the calls in flight that hold them.
func (c *keyCache) evict(tenant string, maxVersion int64, destroyed bool) {
	if destroyed && c.cfg.OnKeysDestroyed != nil {
		c.cfg.OnKeysDestroyed(tenant)
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if _, known := c.destroyedAt[tenant]; destroyed && !known {
		if len(c.destroyedAt) >= maxDestroyed {
			clear(c.destroyedAt)
		}
		c.destroyedAt[tenant] = c.now()
	}

	e, ok := c.byTenant[tenant]
	if !ok {
		return
	}
	k := e.Value.(*keys)
	if k.version > maxVersion {
		return
	}

	if destroyed {
		k.destroyed.Store(true)
	}
	c.remove(e)
}

// clearDestroyed forgets that a tenant's keys were destroyed, because it has new ones.
func (c *keyCache) clearDestroyed(tenant string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.destroyedAt, tenant)
}

// getOrCreate returns a tenant's keys, and creates them if it has none. If several nodes race, the store accepts
// one record, and the other nodes read it.
func (c *keyCache) getOrCreate(ctx context.Context, tenant string) (*keys, error) {
	if isReservedName(tenant) {
		return nil, fmt.Errorf("sealed: invalid tenant id %q", tenant)
	}

	for {
		k, err := c.get(ctx, tenant)
		if !isNoKeys(err) {
			return k, err
		}

		err = c.create(ctx, tenant)
		if err != nil && !errors.Is(err, storeapi.ErrKeysChanged) {
			return nil, err
		}
	}
}

// create stores new keys for a tenant that has none. It returns ErrKeysChanged if another node may have won.
func (c *keyCache) create(ctx context.Context, tenant string) error {
	version := int64(1)
	previous, err := c.store.Keys(ctx, tenant)
	switch {
	case errors.Is(err, storeapi.ErrNotFound):
		// The name was never used.
	case err != nil:
		return err
	case previous.Destroyed():
		// The name is reused. Versions keep rising, so that caches can tell the new keys from the old.
		version = previous.Version + 1
		if err := c.waitForCacheExpiry(ctx, tenant); err != nil {
			return err
		}
	default:
		return nil // another caller just created them
	}

	rec, err := c.newRecord(tenant, version)
	if err != nil {
		return err
	}

	err = c.store.PutKeys(ctx, rec)
	if errors.Is(err, storeapi.ErrInDoubt) {
		// The caller reads the record again, which shows whether the write committed.
		return storeapi.ErrKeysChanged
	}
	return err
}

// waitForCacheExpiry waits until no node can still have a destroyed tenant's keys cached. Such a node would encrypt
// the data of a new tenant of the same name with the destroyed keys, and that data would be lost.
func (c *keyCache) waitForCacheExpiry(ctx context.Context, tenant string) error {
	if c.cfg.SingleNode {
		return nil
	}

	c.mu.Lock()
	since, ok := c.destroyedAt[tenant]
	if !ok {
		since = c.now()
		c.destroyedAt[tenant] = since
	}
	c.mu.Unlock()

	elapsed := time.Duration(c.now() - since)
	return ctxtime.Sleep(ctx, c.cfg.Trust-elapsed)
}

// maintain evicts idle keys and polls for other nodes' key changes every [Config.Poll], until ctx is canceled.
func (c *keyCache) maintain(ctx context.Context, cursor int64, report func(error)) {
	idleTicks := int64(c.cfg.Idle / c.cfg.Poll)
	ticker := time.NewTicker(c.cfg.Poll)
	defer ticker.Stop()

	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}

		tick := c.ticks.Add(1)
		c.evictIdle(tick - idleTicks)
		if c.cfg.SingleNode {
			continue
		}

		// A failed poll needs no handling: cached keys expire, and get falls back to reading the store.
		next, err := c.pollChanges(ctx, cursor)
		if err != nil && ctx.Err() == nil {
			report(err)
		}
		cursor = next
	}
}

// pollChanges evicts the keys that changed after cursor, and returns the new cursor.
func (c *keyCache) pollChanges(ctx context.Context, cursor int64) (int64, error) {
	for {
		polledAt := c.now()
		changes, next, err := c.store.KeyChanges(ctx, cursor, changesPageSize)
		if err != nil {
			return cursor, err
		}
		cursor = next

		// The new versions are loaded on demand.
		for _, change := range changes {
			c.evict(change.Tenant, change.Version-1, change.Destroyed)
		}

		// Only the last page proves that the remaining entries are current.
		if len(changes) < changesPageSize {
			c.lastPoll.Store(polledAt)
			return cursor, nil
		}
	}
}

// evictIdle removes the keys that were last used before a tick.
func (c *keyCache) evictIdle(before int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for e := c.lru.Back(); e != nil && e.Value.(*keys).lastUsed < before; e = c.lru.Back() {
		c.remove(e)
	}
}
