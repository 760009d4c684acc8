package sealed

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/storeapi"
)

// secretPrimary fills the Primary field of a secret's record, which has no keyset.
const secretPrimary = "secret"

// Secret returns a named server secret, and creates it with generate if it does not exist. It is stored as a key
// record, wrapped with the master key and bound to its name. Nodes that race to create it all get the same value.
func (s *Store) Secret(ctx context.Context, name string, generate func() ([]byte, error)) (Secret, error) {
	if name == "" {
		return nil, errors.New("sealed: a secret without a name")
	}

	value, err := s.FindSecret(ctx, name)
	for errors.Is(err, storeapi.ErrNotFound) {
		if err = s.putSecret(ctx, name, generate); err != nil {
			return nil, err
		}
		value, err = s.FindSecret(ctx, name)
	}
	return value, err
}

// FindSecret returns a named server secret, or [storeapi.ErrNotFound].
func (s *Store) FindSecret(ctx context.Context, name string) (Secret, error) {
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

// putSecret generates and stores a secret. Losing a race or an in-doubt commit is not an error, because the
// caller reads the record again.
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

// isInternalRecord reports whether a record holds the master keys or a server secret. Listings and counts omit
// such records.
func isInternalRecord(r storeapi.KeyRecord) bool {
	return r.Tenant == storeapi.MasterKeys || strings.HasPrefix(r.Tenant, storeapi.SecretKeys)
}
