package sealed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

func ttlEntryAAD(tenant, key string) []byte { return encodeAAD("shelf", tenant, key) }

// PutEntry implements storeapi.TTLStore.
func (s *Store) PutEntry(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error {
	if tenant == "" {
		return s.Inner.PutEntry(ctx, tenant, key, value, ttl) // returns the validation error
	}

	var err error
	k := s.storeKeys // for the store's own entries
	if tenant != storeapi.StoreKeys {
		if k, err = s.keysForWrite(ctx, tenant); err != nil {
			return err
		}
	}

	if value, err = s.seal(k, value, true, ttlEntryAAD(tenant, key)); err != nil {
		return err
	}
	return s.Inner.PutEntry(ctx, tenant, key, value, ttl)
}

// GetEntry implements storeapi.TTLStore. An entry whose key was destroyed counts as expired, not as a failure.
func (s *Store) GetEntry(ctx context.Context, tenant, key string) ([]byte, error) {
	value, err := s.Inner.GetEntry(ctx, tenant, key)
	if err != nil {
		return nil, err
	}
	aad := ttlEntryAAD(tenant, key)
	plain, err := s.openValue(ctx, tenant, value, aad)
	switch {
	case errors.Is(err, errUnknownKey) || isNoKeys(err):
		return nil, fmt.Errorf("%w: cached value", storeapi.ErrNotFound)
	case err != nil:
		return nil, s.unreadable(tenant, aadKind(aad), err)
	}
	return plain, nil
}
