package sealed

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

// Inner is the store below. What a node's store must do besides, and what holds
// nothing to be sealed, is named here too, and passes through.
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

// Config says how keys are kept.
type Config struct {
	Master *Master
	Logger *slog.Logger // nil discards
	// Lone: no other process uses the store, so that nothing changes behind our back.
	Lone bool
	// Poll is how often other nodes' changes of keys are asked for. Default 1s.
	Poll time.Duration
	// Trust is how long keys are used after the store was last asked about them.
	// Default 4s.
	Trust time.Duration
	// Cache is of how many tenants keys are held at most. Default 16384.
	Cache int
	// Idle is how long keys nobody asks for are held. Default 5m.
	Idle time.Duration
	// Settle is how long after a rotation something may still come to be stored under the
	// key of before: uploads that take half of it at most. Default 10m.
	Settle time.Duration
	// Ended hears of each tenant whose keys are destroyed, on every node, maybe more than
	// once. Nil: nobody does.
	Ended func(tenant string)
	// Newest reports whether forms may be written that the release before cannot read. Nil: always.
	Newest func() bool
}

// Store encrypts what Inner keeps. Safe for concurrent use.
type Store struct {
	Inner
	keyCache  *keyCache
	storeKeys   *keys // the store's own
	codec *codec.Codec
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

// Open proves that the master key is the store's, or makes the store's own keys if it
// has none yet, and looks after the keys until Close. It changes nothing when the
// master key is the wrong one, ErrMasterKey, or if there is content and no key,
// ErrUnencrypted. Close closes inner too; an error of Open leaves it open.
func Open(ctx context.Context, inner Inner, cfg Config) (*Store, error) {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	setDefault(&cfg.Poll, time.Second)
	setDefault(&cfg.Trust, 4*time.Second)
	setDefault(&cfg.Cache, 16384)
	setDefault(&cfg.Idle, 5*time.Minute)
	setDefault(&cfg.Settle, 10*time.Minute)
	s := &Store{
		Inner:    inner,
		failures: failures{log: cfg.Logger},
		keyCache: &keyCache{
			store:  inner,
			master: cfg.Master,
			cfg:    cfg,
			start:  time.Now(),
			byTenant: make(map[string]*list.Element),
			destroyedAt:  make(map[string]int64),
		},
	}
	var err error
	if s.storeKeys, err = s.keyCache.loadOrCreateStoreKeys(ctx); err != nil {
		return nil, err
	}
	if s.codec, err = codec.New(); err != nil {
		return nil, err
	}
	var mark int64
	if !cfg.Lone {
		if _, mark, err = inner.KeyChanges(ctx, -1, 0); err != nil {
			return nil, err
		}
	}
	watching, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var watcher sync.WaitGroup
	watcher.Go(func() {
		s.keyCache.maintain(watching, mark, func(err error) { s.count(failKeys, "", "changes of keys", err) })
	})
	s.stop = func() {
		cancel()
		watcher.Wait()
	}
	return s, nil
}

func (s *Store) writesLatestFormat() bool { return s.keyCache.cfg.Newest == nil || s.keyCache.cfg.Newest() }

func setDefault[T int | time.Duration](v *T, to T) {
	if *v <= 0 {
		*v = to
	}
}

// Close ends the watch and closes the store below. Idempotent.
func (s *Store) Close() error {
	s.once.Do(func() {
		s.stop()
		s.err = s.Inner.Close()
	})
	return s.err
}

// ErrUnencrypted says that a store has content and no keys.
var ErrUnencrypted = errors.New(
	"the store has data but no encryption keys: it was written before the first release (commit 4e08b37), or is incomplete",
)

// own reads the store's own keys, which prove the master key, or makes them.
func (r *keyCache) loadOrCreateStoreKeys(ctx context.Context) (*keys, error) {
	for {
		rec, err := r.store.Keys(ctx, storeapi.StoreKeys)
		if err == nil {
			return r.unwrapStoreKeys(ctx, rec)
		}
		if !errors.Is(err, storeapi.ErrNotFound) {
			return nil, err
		}
		if err := r.checkStoreIsEmpty(ctx); err != nil {
			return nil, err
		}
		k, err := newKeys(storeapi.StoreKeys)
		if err != nil {
			return nil, err
		}
		now := time.Now()
		if rec, err = r.wrap(k, 1, now, now); err != nil {
			return nil, err
		}
		if err := r.store.PutKeys(ctx, rec); err != nil && !errors.Is(err, storeapi.ErrKeysChanged) {
			return nil, err
		}
	}
}

// checkStoreIsEmpty refuses to make keys beside content. Keys are looked for once more then:
// another node may just have made them, and content after them.
func (r *keyCache) checkStoreIsEmpty(ctx context.Context) error {
	there, err := r.store.HasContent(ctx)
	if err == nil && there {
		_, err = r.store.Keys(ctx, storeapi.StoreKeys)
	}
	if errors.Is(err, storeapi.ErrNotFound) {
		return ErrUnencrypted
	}
	return err
}

// unwrapStoreKeys says plainly what is wrong with a master key that is not the store's.
func (r *keyCache) unwrapStoreKeys(ctx context.Context, rec storeapi.KeyRecord) (*keys, error) {
	data, err := r.master.unwrap(ctx, rec.Master, rec.Wrapped, keyRecordAAD(rec.Tenant, rec.Version))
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

// Exists tells whether a store has keys already, and so needs the master key they
// were made under.
func Exists(ctx context.Context, store storeapi.KeyStore) (bool, error) {
	_, err := store.Keys(ctx, storeapi.StoreKeys)
	if errors.Is(err, storeapi.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// seal encrypts one value of a tenant, packed where that pays.
func (s *Store) seal(k *keys, plain []byte, pack bool, aad []byte) ([]byte, error) {
	return s.sealWithFlags(k, plain, pack, aad, 0)
}

// sealWithFlags is seal with flags of one's own.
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

// keysForWrite gives the keys that seal what a tenant writes.
func (s *Store) keysForWrite(ctx context.Context, tenant string) (*keys, error) {
	k, err := s.keyCache.getOrCreate(ctx, tenant)
	if err != nil {
		return nil, s.failed(failKeys, tenant, "keys", err)
	}
	return k, nil
}

// unseal gives the value that was stored at a place.
func (s *Store) unseal(ctx context.Context, tenant string, b, aad []byte) ([]byte, error) {
	plain, err := s.openValue(ctx, tenant, b, aad)
	if err != nil {
		return nil, s.unreadable(tenant, aadKind(aad), err)
	}
	return plain, nil
}

// openValue is unseal, with errors as they are, uncounted.
func (s *Store) openValue(ctx context.Context, tenant string, b, aad []byte) ([]byte, error) {
	k, err := s.keysForRead(ctx, tenant, b)
	var plain []byte
	if err == nil {
		plain, err = k.open(b, aad)
	}
	if errors.Is(err, errUnknownKey) && k != s.storeKeys { // rotated elsewhere?
		if k, err = s.keyCache.load(ctx, tenant); err == nil {
			plain, err = k.open(b, aad)
		}
	}
	if err == nil && b[1]&flagPacked != 0 {
		plain, err = s.codec.InflateTo(nil, plain)
	}
	return plain, err
}

// keysForRead gives the keys for a value.
func (s *Store) keysForRead(ctx context.Context, tenant string, b []byte) (*keys, error) {
	switch {
	case len(b) < headLen || !codec.Sealed(b):
		return nil, errUnsealed
	case b[1]&flagStore != 0:
		return s.storeKeys, nil
	}
	return s.keyCache.get(ctx, tenant)
}

// aadKind reads the first part of a place, for messages.
func aadKind(aad []byte) string {
	what, _, _ := cutText(aad[1:])
	return string(what)
}

// Destroy makes everything of a tenant unreadable, on every node and in every copy of
// the store, by destroying its keys. It returns when no node can use them any more. A
// tenant that writes again gets new keys. Unknown tenants are no error.
//
// What the tenant needs to go on erasing itself must be in a snapshot marked Blank at
// the head of its journal before.
func (s *Store) Destroy(ctx context.Context, tenant string) error {
	if strings.HasPrefix(tenant, "#") || tenant == "" {
		return fmt.Errorf("sealed: invalid tenant id %q", tenant)
	}
	if err := s.DestroyKeys(ctx, tenant); err != nil {
		return s.failed(failKeys, tenant, "keys", err)
	}
	switch _, err := s.keyCache.load(ctx, tenant); {
	case errors.Is(err, errNoKeys):
		return nil
	case errors.Is(err, errDestroyed):
	case err == nil:
		return nil // it has new ones already
	default:
		return err
	}
	s.log.Info("destroyed a tenant's keys", "tenant", tenant)
	return s.keyCache.waitForCacheExpiry(ctx, tenant)
}

// KeyInfo tells of a tenant's keys what anybody may know.
type KeyInfo struct {
	Tenant    string // storeapi.StoreKeys for the store's own
	Version   int64
	Master    string // id of the master key
	Primary   string // id of the key that seals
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

// List lists up to limit tenants' keys after one, by name.
func (s *Store) List(ctx context.Context, after string, limit int) ([]KeyInfo, error) {
	for {
		list, err := s.ListKeys(ctx, after, limit)
		if err != nil || len(list) == 0 {
			return nil, err
		}
		after = list[len(list)-1].Tenant
		list = slices.DeleteFunc(list, isInternalRecord)
		if len(list) == 0 {
			continue
		}
		out := make([]KeyInfo, len(list))
		for i, r := range list {
			out[i] = keyInfo(r)
		}
		return out, nil
	}
}
