package sealed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/internal/domain/journal"
)

// sealedShelf seals in front of a shelf.
type sealedShelf struct {
	journal.TTLStore
	s *Store
}

// SealShelf gives a shelf whose values are sealed with the keys of their tenants. It may
// stand elsewhere than in the store below.
func (s *Store) SealShelf(below journal.TTLStore) journal.TTLStore { return sealedShelf{below, s} }

// PutEntry implements journal.TTLStore.
func (s *Store) PutEntry(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error {
	return s.SealShelf(s.Inner).PutEntry(ctx, tenant, key, value, ttl)
}

// GetEntry implements journal.TTLStore.
func (s *Store) GetEntry(ctx context.Context, tenant, key string) ([]byte, error) {
	return s.SealShelf(s.Inner).GetEntry(ctx, tenant, key)
}

func shelfPlace(tenant, key string) []byte { return place("shelf", tenant, key) }

// PutEntry implements journal.TTLStore.
func (h sealedShelf) PutEntry(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error {
	if tenant == "" {
		return h.TTLStore.PutEntry(ctx, tenant, key, value, ttl) // says what is wrong
	}
	k, err := h.s.keysOf(ctx, tenant)
	if err != nil {
		return err
	}
	if value, err = h.s.seal(k, value, true, shelfPlace(tenant, key)); err != nil {
		return err
	}
	return h.TTLStore.PutEntry(ctx, tenant, key, value, ttl)
}

// GetEntry implements journal.TTLStore. What was sealed with a key that is gone by now is
// gone too, as is everything here sooner or later: that is no failure.
func (h sealedShelf) GetEntry(ctx context.Context, tenant, key string) ([]byte, error) {
	value, err := h.TTLStore.GetEntry(ctx, tenant, key)
	if err != nil {
		return nil, err
	}
	at := shelfPlace(tenant, key)
	plain, err := h.s.openValue(ctx, tenant, value, at)
	switch {
	case errors.Is(err, errUnknownKey) || isNoKeys(err):
		return nil, fmt.Errorf("%w: cached value", journal.ErrNotFound)
	case err != nil:
		return nil, h.s.unreadable(tenant, whatOf(at), err)
	}
	return plain, nil
}
