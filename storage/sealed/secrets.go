package sealed

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// secretPrimary stands for the id of the key that seals in records of secrets, which have none.
const secretPrimary = "secret"

// Secret gives a value that servers made for themselves, wrapped under the master key
// in a row beside those of tenants' keys and bound to its name. Where there is none, it
// is what made makes; of several nodes that do so at once, all get the same.
func (s *Store) Secret(ctx context.Context, name string, generate func() ([]byte, error)) (Secret, error) {
	if name == "" {
		return nil, errors.New("sealed: a secret without a name")
	}
	value, err := s.findSecret(ctx, name)
	for errors.Is(err, storeapi.ErrNotFound) {
		if err = s.putSecret(ctx, name, generate); err != nil {
			return nil, err
		}
		value, err = s.findSecret(ctx, name)
	}
	return value, err
}

func (s *Store) findSecret(ctx context.Context, name string) (Secret, error) {
	rec, err := s.Keys(ctx, storeapi.SecretKeys+name)
	if err != nil {
		return nil, err
	}
	value, err := s.keyCache.unwrapData(ctx, rec)
	if err != nil {
		return nil, s.failed(failKeys, rec.Tenant, "secret", err)
	}
	return value, nil
}

// putSecret seals a new one. When another node was faster, or may
// have been, that is no error: the row tells.
func (s *Store) putSecret(ctx context.Context, name string, generate func() ([]byte, error)) error {
	value, err := generate()
	if err != nil {
		return fmt.Errorf("sealed: make secret %s: %w", name, err)
	}
	now := time.Now()
	rec, err := s.keyCache.wrapData(value, storeapi.KeyRecord{
		Tenant:  storeapi.SecretKeys + name,
		Version: 1,
		Primary: secretPrimary,
		Created: now,
		Rotated: now,
	})
	if err != nil {
		return s.failed(failKeys, rec.Tenant, "secret", err)
	}
	err = s.PutKeys(ctx, rec)
	if err == nil || errors.Is(err, storeapi.ErrKeysChanged) || errors.Is(err, storeapi.ErrInDoubt) {
		return nil
	}
	return s.failed(failKeys, rec.Tenant, "secret", err)
}

// isInternalRecord tells records that are no tenant's and not the store's own keys.
func isInternalRecord(r storeapi.KeyRecord) bool {
	return r.Tenant == storeapi.MasterKeys || strings.HasPrefix(r.Tenant, storeapi.SecretKeys)
}
