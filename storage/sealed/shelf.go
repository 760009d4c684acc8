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
	journal.Shelf
	s *Store
}

// SealShelf gives a shelf whose values are sealed with the keys of their tenants. It may
// stand elsewhere than in the store below.
func (s *Store) SealShelf(below journal.Shelf) journal.Shelf { return sealedShelf{below, s} }

// PutShelf implements journal.Shelf.
func (s *Store) PutShelf(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error {
	return s.SealShelf(s.Inner).PutShelf(ctx, tenant, key, value, ttl)
}

// GetShelf implements journal.Shelf.
func (s *Store) GetShelf(ctx context.Context, tenant, key string) ([]byte, error) {
	return s.SealShelf(s.Inner).GetShelf(ctx, tenant, key)
}

func shelfPlace(tenant, key string) []byte { return place("shelf", tenant, key) }

// PutShelf implements journal.Shelf.
func (h sealedShelf) PutShelf(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error {
	if tenant == "" {
		return h.Shelf.PutShelf(ctx, tenant, key, value, ttl) // says what is wrong
	}
	k, err := h.s.keysOf(ctx, tenant)
	if err != nil {
		return err
	}
	if value, err = h.s.seal(k, value, true, shelfPlace(tenant, key)); err != nil {
		return err
	}
	return h.Shelf.PutShelf(ctx, tenant, key, value, ttl)
}

// GetShelf implements journal.Shelf. What was sealed with a key that is gone by now is
// gone too, as is everything here sooner or later: that is no failure.
func (h sealedShelf) GetShelf(ctx context.Context, tenant, key string) ([]byte, error) {
	value, err := h.Shelf.GetShelf(ctx, tenant, key)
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
