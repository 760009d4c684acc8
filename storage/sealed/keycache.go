package sealed

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/storeapi"
)

// keyCache holds the keys of the tenants that are in use.
//
// A copy counts for [Config.Trust] from the moment at which the store was asked what
// has changed, or was asked for the row itself; after that it is looked at again
// before it is used. So nobody uses keys for longer that were destroyed.
type keyCache struct {
	store  storeapi.KeyStore
	master *Master
	cfg    Config
	start  time.Time

	lastPoll atomic.Int64 // when the changes were last asked for; nanoseconds since start
	ticks  atomic.Int64 // of Poll since the start: a clock that costs nothing to read

	mu     sync.Mutex
	byTenant map[string]*list.Element
	lru list.List        // of *keys, the last used first
	destroyedAt  map[string]int64 // tenants whose keys are destroyed, and when that was first seen here
}

// maxDestroyed bounds what is remembered of destroyed tenants; beyond it, it is learned again.
const maxDestroyed = 10_000

// now is on the ring's own clock, and never 0.
func (r *keyCache) now() int64 { return int64(time.Since(r.start)) + 1 }

// get finds what is held of a tenant and may still be trusted.
func (r *keyCache) lookup(tenant string) (k *keys, trusted bool) {
	r.mu.Lock()
	e, ok := r.byTenant[tenant]
	if ok {
		r.lru.MoveToFront(e)
		k = e.Value.(*keys)
		k.lastUsed = r.ticks.Load()
	}
	r.mu.Unlock()
	if !ok {
		return nil, false
	}
	if r.cfg.Lone {
		return k, true
	}
	return k, r.now()-max(k.verifiedAt.Load(), r.lastPoll.Load()) < int64(r.cfg.Trust)
}

// keep holds keys read from the store; later ones of the same tenant win.
func (r *keyCache) put(k *keys) *keys {
	r.mu.Lock()
	defer r.mu.Unlock()
	k.lastUsed = r.ticks.Load()
	if e, ok := r.byTenant[k.tenant]; ok {
		old := e.Value.(*keys)
		if old.version >= k.version {
			old.verifiedAt.Store(max(old.verifiedAt.Load(), k.verifiedAt.Load()))
			return old
		}
		e.Value = k
		return k
	}
	r.byTenant[k.tenant] = r.lru.PushFront(k)
	if r.lru.Len() > r.cfg.Cache {
		last := r.lru.Back()
		r.lru.Remove(last)
		delete(r.byTenant, last.Value.(*keys).tenant)
	}
	return k
}

// drop forgets keys up to a version. Of destroyed ones, those that are in use
// somewhere end too.
func (r *keyCache) evict(tenant string, version int64, destroyed bool) {
	if destroyed && r.cfg.Ended != nil {
		r.cfg.Ended(tenant)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.destroyedAt[tenant]; destroyed && !known {
		if len(r.destroyedAt) >= maxDestroyed {
			clear(r.destroyedAt)
		}
		r.destroyedAt[tenant] = r.now()
	}
	e, ok := r.byTenant[tenant]
	if !ok {
		return
	}
	k := e.Value.(*keys)
	if k.version > version {
		return
	}
	if destroyed {
		k.gone.Store(true)
	}
	r.lru.Remove(e)
	delete(r.byTenant, tenant)
}

// of gives the tenant's keys: errNoKeys or errDestroyed when there are none.
func (r *keyCache) get(ctx context.Context, tenant string) (*keys, error) {
	if k, trusted := r.lookup(tenant); trusted {
		return k, nil
	}
	return r.load(ctx, tenant)
}

// read reads the row, whatever is held.
func (r *keyCache) load(ctx context.Context, tenant string) (*keys, error) {
	asked := r.now()
	rec, err := r.store.Keys(ctx, tenant)
	switch {
	case errors.Is(err, storeapi.ErrNotFound):
		return nil, errNoKeys
	case err != nil:
		return nil, err
	case rec.Destroyed():
		r.evict(tenant, rec.Version, true)
		return nil, errDestroyed
	}
	r.clearDestroyed(tenant)
	if k, _ := r.lookup(tenant); k != nil && k.version == rec.Version {
		k.verifiedAt.Store(asked)
		return k, nil
	}
	k, err := r.unwrap(ctx, rec)
	if err != nil {
		return nil, err
	}
	k.verifiedAt.Store(asked)
	k.handle = nil // for rotations only, which read the row
	return r.put(k), nil
}

func keyRecordAAD(tenant string, version int64) []byte { return encodeAAD("keys", tenant, formatInt(version)) }

// unwrapData opens a record. A master key that is not there makes the tenant
// unavailable, not corrupt: it may come.
func (r *keyCache) unwrapData(ctx context.Context, rec storeapi.KeyRecord) ([]byte, error) {
	data, err := r.master.unwrap(ctx, rec.Master, rec.Wrapped, keyRecordAAD(rec.Tenant, rec.Version))
	switch {
	case errors.Is(err, errTampered):
		return nil, fmt.Errorf("%w: keys of %s, version %d: %w", storeapi.ErrCorrupt, rec.Tenant, rec.Version, err)
	case err != nil:
		return nil, fmt.Errorf("%w: keys of %s: %w", storeapi.ErrUnavailable, rec.Tenant, err)
	}
	return data, nil
}

// unwrap makes keys of a record.
func (r *keyCache) unwrap(ctx context.Context, rec storeapi.KeyRecord) (*keys, error) {
	data, err := r.unwrapData(ctx, rec)
	if err != nil {
		return nil, err
	}
	return decodeRecord(rec, data)
}

// decodeRecord reads the keys that were unwrapped from a record.
func decodeRecord(rec storeapi.KeyRecord, data []byte) (*keys, error) {
	k, err := decodeKeys(rec.Tenant, data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", storeapi.ErrCorrupt, err)
	}
	k.version = rec.Version
	return k, nil
}

// wrap makes the record of keys at a version.
func (r *keyCache) wrap(k *keys, version int64, created, rotated time.Time) (storeapi.KeyRecord, error) {
	rec := storeapi.KeyRecord{
		Tenant:  k.tenant,
		Version: version,
		Primary: k.primary,
		Created: created,
		Rotated: rotated,
	}
	data, err := k.encode()
	if err != nil {
		return rec, err
	}
	return r.wrapData(data, rec)
}

// wrapData puts what a record keeps into it.
func (r *keyCache) wrapData(data []byte, rec storeapi.KeyRecord) (storeapi.KeyRecord, error) {
	var err error
	rec.Wrapped, rec.Master, err = r.master.wrap(data, keyRecordAAD(rec.Tenant, rec.Version))
	return rec, err
}

// getOrCreate gives the tenant's keys, and makes them for one that has none. Of several
// nodes that do so at once one succeeds, and the others take what it made.
func (r *keyCache) getOrCreate(ctx context.Context, tenant string) (*keys, error) {
	if strings.HasPrefix(tenant, "#") {
		return nil, fmt.Errorf("sealed: invalid tenant id %q", tenant)
	}
	for {
		k, err := r.get(ctx, tenant)
		if err == nil || !errors.Is(err, errNoKeys) && !errors.Is(err, errDestroyed) {
			return k, err
		}
		if err = r.create(ctx, tenant); err != nil && !errors.Is(err, storeapi.ErrKeysChanged) {
			return nil, err
		}
	}
}

func (r *keyCache) create(ctx context.Context, tenant string) error {
	version := int64(1)
	rec, err := r.store.Keys(ctx, tenant)
	switch {
	case errors.Is(err, storeapi.ErrNotFound):
	case err != nil:
		return err
	case rec.Destroyed():
		version = rec.Version + 1
		if err := r.waitForCacheExpiry(ctx, tenant); err != nil {
			return err
		}
	default:
		return nil
	}
	k, err := newKeys(tenant)
	if err != nil {
		return err
	}
	now := time.Now()
	if rec, err = r.wrap(k, version, now, now); err != nil {
		return err
	}
	err = r.store.PutKeys(ctx, rec)
	if errors.Is(err, storeapi.ErrInDoubt) { // the row tells
		return storeapi.ErrKeysChanged
	}
	return err
}

// clearDestroyed forgets that a tenant was destroyed: it has keys again.
func (r *keyCache) clearDestroyed(tenant string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.destroyedAt, tenant)
}

// waitForCacheExpiry waits until no node can still use the keys of a destroyed tenant: what it
// sealed for the next tenant of that name would be lost.
func (r *keyCache) waitForCacheExpiry(ctx context.Context, tenant string) error {
	if r.cfg.Lone {
		return nil
	}
	r.mu.Lock()
	since, ok := r.destroyedAt[tenant]
	if !ok {
		since = r.now()
		r.destroyedAt[tenant] = since
	}
	r.mu.Unlock()
	return ctxtime.Sleep(ctx, time.Duration(since+int64(r.cfg.Trust)-r.now()))
}

// changesPageSize bounds one look at what has changed.
const changesPageSize = 1000

// pollChanges asks what has changed since a mark and forgets it.
func (r *keyCache) pollChanges(ctx context.Context, mark int64) (int64, error) {
	for {
		asked := r.now()
		changes, last, err := r.store.KeyChanges(ctx, mark, changesPageSize)
		if err != nil {
			return mark, err
		}
		for _, c := range changes {
			// What it has become is read when it is needed.
			r.evict(c.Tenant, c.Version-1, c.Destroyed)
		}
		if mark = last; len(changes) < changesPageSize {
			r.lastPoll.Store(asked)
			return mark, nil
		}
	}
}

// watch looks every Poll, unless nobody else is there, until ctx ends.
func (r *keyCache) maintain(ctx context.Context, mark int64, report func(error)) {
	tick := time.NewTicker(r.cfg.Poll)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		r.evictIdle(r.ticks.Add(1) - int64(r.cfg.Idle/r.cfg.Poll))
		if r.cfg.Lone {
			continue
		}
		next, err := r.pollChanges(ctx, mark)
		if err != nil && ctx.Err() == nil {
			report(err)
		}
		mark = next
	}
}

// evictIdle forgets keys that were not used since a tick.
func (r *keyCache) evictIdle(before int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for e := r.lru.Back(); e != nil && e.Value.(*keys).lastUsed < before; e = r.lru.Back() {
		delete(r.byTenant, e.Value.(*keys).tenant)
		r.lru.Remove(e)
	}
}
