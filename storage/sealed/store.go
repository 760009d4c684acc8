package sealed

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

// Inner is the underlying store. It includes the interfaces that hold nothing to encrypt, whose methods Store
// passes through.
type Inner interface {
	storeapi.Store
	storeapi.BlobStore
	storeapi.ChunkStore
	storeapi.KeyStore
	storeapi.SealedStore
	storeapi.ResealStore
	storeapi.CounterStore
	storeapi.ReceiptStore
	storeapi.AuditStore
	storeapi.UsageStore
	storeapi.Directory
	storeapi.TTLStore
	storeapi.FileStore
	Close() error
}

// Config configures key handling. Only Master is required.
type Config struct {
	Master *Master
	Logger *slog.Logger // nil discards

	// SingleNode declares a single node: no other process uses the store, so cached keys cannot become stale.
	SingleNode bool
	// Poll is the interval between polls for other nodes' key changes. Default 1s.
	Poll time.Duration
	// Trust is how long cached keys are used after the store last confirmed them. Default 4s.
	Trust time.Duration
	// Cache is the maximum number of tenants whose keys are cached. Default 16384.
	Cache int
	// Idle is how long unused keys stay cached. Default 5m.
	Idle time.Duration
	// Settle is how long after a rotation data may still be stored under the previous key. An upload that spans
	// a rotation is rejected if it takes more than half of this time. Default 10m.
	Settle time.Duration

	// Ended, if set, is called on every node when a tenant's keys are destroyed, possibly more than once.
	OnKeysDestroyed func(tenant string)
	// Allows reports whether the store may write an encoding that earlier releases cannot read. Nil means always.
	Allows func(kb.Feature) bool
}

// withDefaults returns cfg with its unset fields filled in.
func (cfg Config) withDefaults() Config {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	setDefault(&cfg.Poll, time.Second)
	setDefault(&cfg.Trust, 4*time.Second)
	setDefault(&cfg.Cache, 16384)
	setDefault(&cfg.Idle, 5*time.Minute)
	setDefault(&cfg.Settle, 10*time.Minute)
	return cfg
}

// Store encrypts the data of an Inner store. It is safe for concurrent use.
type Store struct {
	Inner
	keyCache  *keyCache
	storeKeys *keys // for values that must outlive a tenant's keys
	codec     *codec.Codec
	failures
	stop func()
	once sync.Once
	err  error
}

var (
	_ storeapi.Store      = (*Store)(nil)
	_ storeapi.BlobStore  = (*Store)(nil)
	_ storeapi.ChunkStore = (*Store)(nil)
	_ storeapi.TTLStore   = (*Store)(nil)
	_ storeapi.FileStore  = (*Store)(nil)
)

// Open verifies the master key against the store keys, which it creates in a new store, and starts maintaining
// the key cache. It returns ErrMasterKey for the wrong master key and ErrUnencrypted for a store that has data but
// no keys, and then changes nothing. Close also closes inner, but a failed Open leaves it open.
func Open(ctx context.Context, inner Inner, cfg Config) (*Store, error) {
	cfg = cfg.withDefaults()
	s := &Store{
		Inner:    inner,
		failures: failures{log: cfg.Logger},
		keyCache: &keyCache{
			store:       inner,
			master:      cfg.Master,
			cfg:         cfg,
			start:       time.Now(),
			byTenant:    make(map[string]*list.Element),
			destroyedAt: make(map[string]int64),
		},
	}

	var err error
	if s.storeKeys, err = s.keyCache.loadOrCreateStoreKeys(ctx); err != nil {
		return nil, err
	}
	if s.codec, err = codec.New(); err != nil {
		return nil, err
	}

	// The cache is empty, so earlier key changes do not matter: start polling after the latest one.
	var cursor int64
	if !cfg.SingleNode {
		if _, cursor, err = inner.KeyChanges(ctx, -1, 0); err != nil {
			return nil, err
		}
	}

	// The cache is maintained until Close. ctx only bounds the call to Open.
	background, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var wg sync.WaitGroup
	wg.Go(func() {
		s.keyCache.maintain(background, cursor, func(err error) { _ = s.failedToLoad("", "changes of keys", err) })
	})
	s.stop = func() {
		cancel()
		wg.Wait()
	}
	return s, nil
}

func (s *Store) allows(feature kb.Feature) bool {
	return s.keyCache.cfg.Allows == nil || s.keyCache.cfg.Allows(feature)
}

func setDefault[T int | time.Duration](v *T, to T) {
	if *v <= 0 {
		*v = to
	}
}

// Close stops maintaining the key cache and closes the underlying store. It is idempotent.
func (s *Store) Close() error {
	s.once.Do(func() {
		s.stop()
		s.err = s.Inner.Close()
	})
	return s.err
}

// ErrUnencrypted means that a store has data but no keys.
var ErrUnencrypted = errors.New(
	"the store has data but no encryption keys: it was written before the first release (commit 4e08b37), or is incomplete",
)

// loadOrCreateStoreKeys returns the store keys, and creates them in a new store. Unwrapping them verifies the
// master key.
func (c *keyCache) loadOrCreateStoreKeys(ctx context.Context) (*keys, error) {
	for {
		rec, err := c.store.Keys(ctx, storeapi.StoreKeys)
		if err == nil {
			return c.unwrapStoreKeys(ctx, rec)
		}
		if !errors.Is(err, storeapi.ErrNotFound) {
			return nil, err
		}

		if err := c.checkStoreIsEmpty(ctx); err != nil {
			return nil, err
		}
		if rec, err = c.newRecord(storeapi.StoreKeys, 1); err != nil {
			return nil, err
		}

		// Nodes that start together race here. The next iteration reads the winner's record.
		if err := c.store.PutKeys(ctx, rec); err != nil && !errors.Is(err, storeapi.ErrKeysChanged) {
			return nil, err
		}
	}
}

// checkStoreIsEmpty returns ErrUnencrypted if the store has data but no store keys. New keys could not decrypt
// that data.
func (c *keyCache) checkStoreIsEmpty(ctx context.Context) error {
	hasData, err := c.store.HasContent(ctx)
	if err == nil && hasData {
		// Another node may have created the keys, and then data, since the caller found none.
		_, err = c.store.Keys(ctx, storeapi.StoreKeys)
	}
	if errors.Is(err, storeapi.ErrNotFound) {
		return ErrUnencrypted
	}
	return err
}

// unwrapStoreKeys is like unwrap, with errors that explain to an operator why the node cannot start.
func (c *keyCache) unwrapStoreKeys(ctx context.Context, rec storeapi.KeyRecord) (*keys, error) {
	data, err := c.master.unwrap(ctx, rec.Master, rec.Wrapped, keyRecordAAD(rec.Tenant, rec.Version))
	switch {
	case errors.Is(err, ErrMasterKey):
		return nil, fmt.Errorf("the store was encrypted with a different master key: %w", err)
	case errors.Is(err, errTampered):
		return nil, fmt.Errorf("%w: the store's own keys cannot be decrypted with master key %s: %w",
			storeapi.ErrCorrupt, rec.Master, err)
	case err != nil:
		return nil, err
	}
	return decodeRecord(rec, data)
}

// Exists reports whether a store already has keys, and so needs the master key that wrapped them.
func Exists(ctx context.Context, store storeapi.KeyStore) (bool, error) {
	_, err := store.Keys(ctx, storeapi.StoreKeys)
	if errors.Is(err, storeapi.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// seal encrypts one value. With pack, it first compresses the value if that makes it smaller.
func (s *Store) seal(k *keys, plain []byte, pack bool, aad []byte) ([]byte, error) {
	return s.sealWithFlags(k, plain, pack, aad, 0)
}

// sealWithFlags is seal with additional header flags.
func (s *Store) sealWithFlags(k *keys, plain []byte, pack bool, aad []byte, flags byte) ([]byte, error) {
	if k == s.storeKeys {
		flags |= flagStore
	}
	if pack {
		if z, packed := s.codec.Pack(plain); packed {
			plain, flags = z, flags|flagPacked
		}
	}

	out, err := k.seal(plain, aad, flags)
	if err != nil {
		return nil, s.failed(failSeal, k.tenant, aadKind(aad), err)
	}
	return out, nil
}

// keysForWrite returns the keys that encrypt a tenant's writes, and creates them on the first write.
func (s *Store) keysForWrite(ctx context.Context, tenant string) (*keys, error) {
	k, err := s.keyCache.getOrCreate(ctx, tenant)
	if err != nil {
		return nil, s.failedToLoad(tenant, "keys", err)
	}
	return k, nil
}

// unseal decrypts and decompresses a stored value. It counts and logs failures.
func (s *Store) unseal(ctx context.Context, tenant string, b, aad []byte) ([]byte, error) {
	plain, err := s.openValue(ctx, tenant, b, aad)
	if err != nil {
		return nil, s.unreadable(tenant, aadKind(aad), err)
	}
	return plain, nil
}

// openValue is unseal without counting or classifying errors.
func (s *Store) openValue(ctx context.Context, tenant string, b, aad []byte) ([]byte, error) {
	k, err := s.keysForRead(ctx, tenant, b)
	var plain []byte
	if err == nil {
		plain, err = k.open(b, aad)
	}

	// Another node may have rotated the key since the last poll.
	if errors.Is(err, errUnknownKey) && k != s.storeKeys {
		if k, err = s.keyCache.load(ctx, tenant); err == nil {
			plain, err = k.open(b, aad)
		}
	}

	if err == nil && b[1]&flagPacked != 0 {
		plain, err = s.codec.InflateTo(nil, plain)
	}
	return plain, err
}

// keysForRead returns the keys that a value's header selects: the store keys or the tenant's.
func (s *Store) keysForRead(ctx context.Context, tenant string, b []byte) (*keys, error) {
	switch {
	case len(b) < headLen || !codec.Sealed(b):
		return nil, errUnsealed
	case b[1]&flagStore != 0:
		return s.storeKeys, nil
	}
	return s.keyCache.get(ctx, tenant)
}

// aadKind returns the first part of associated data, such as "event", for error messages.
func aadKind(aad []byte) string {
	what, _, _ := cutText(aad[1:])
	return string(what)
}

// Destroy destroys a tenant's keys, which makes its data unreadable on every node and in every copy of the store
// (crypto-shredding). It returns once no node can use the keys. A tenant that writes again gets new keys. An
// unknown tenant is not an error.
//
// Before the call, any state that the tenant needs to finish its erasure must be saved in a Blank snapshot at the
// head of its journal.
func (s *Store) Destroy(ctx context.Context, tenant string) error {
	if isReservedName(tenant) || tenant == "" {
		return fmt.Errorf("sealed: invalid tenant id %q", tenant)
	}

	if err := s.DestroyKeys(ctx, tenant); err != nil {
		return s.failed(failKeys, tenant, "keys", err)
	}

	// Loading the destroyed record evicts this node's cached keys at once. Other nodes learn of it by polling.
	_, err := s.keyCache.load(ctx, tenant)
	switch {
	case errors.Is(err, errNoKeys):
		return nil // the tenant never had keys
	case err == nil:
		return nil // the tenant already has new keys, whose creation waited for the old ones to expire
	case !errors.Is(err, errDestroyed):
		return err
	}

	s.log.Info("destroyed a tenant's keys", "tenant", tenant)
	return s.keyCache.waitForCacheExpiry(ctx, tenant)
}

// KeyInfo is the non-secret metadata of a tenant's keys.
type KeyInfo struct {
	Tenant    string // storeapi.StoreKeys for the store keys
	Version   int64
	Master    string // ID of the master key that wraps them
	Primary   string // ID of the key that encrypts new data
	Created   time.Time
	Rotated   time.Time
	Destroyed bool
}

func keyInfo(r storeapi.KeyRecord) KeyInfo {
	return KeyInfo{
		Tenant:    r.Tenant,
		Version:   r.Version,
		Master:    r.Master,
		Primary:   r.Primary,
		Created:   r.Created,
		Rotated:   r.Rotated,
		Destroyed: r.Destroyed(),
	}
}

// List returns the key metadata of up to limit tenants whose names sort after the given one.
func (s *Store) List(ctx context.Context, after string, limit int) ([]KeyInfo, error) {
	for {
		list, err := s.ListKeys(ctx, after, limit)
		if err != nil || len(list) == 0 {
			return nil, err
		}
		after = list[len(list)-1].Tenant

		list = slices.DeleteFunc(list, isInternalRecord)
		if len(list) == 0 {
			continue // an empty result would end the caller's paging
		}

		out := make([]KeyInfo, len(list))
		for i, r := range list {
			out[i] = keyInfo(r)
		}
		return out, nil
	}
}
