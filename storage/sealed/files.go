package sealed

import (
	"context"
	"fmt"

	"granary.dev/granary/internal/domain/storeapi"
)

func fileAAD(tenant, id string) []byte { return encodeAAD("file", tenant, id) }

// Files implements storeapi.FileStore.
func (s *Store) Files(ctx context.Context, tenant string, ids []string) ([]storeapi.File, error) {
	list, err := s.Inner.Files(ctx, tenant, ids)
	return s.openFiles(ctx, tenant, list, err)
}

// ListFiles implements storeapi.FileStore.
func (s *Store) ListFiles(ctx context.Context, tenant string, q storeapi.FileQuery) ([]storeapi.File, error) {
	list, err := s.Inner.ListFiles(ctx, tenant, q)
	if q.SkipData {
		return list, err
	}
	return s.openFiles(ctx, tenant, list, err)
}

// ExpiringFiles implements storeapi.FileStore.
func (s *Store) ExpiringFiles(ctx context.Context, tenant string, limit int) ([]storeapi.File, error) {
	list, err := s.Inner.ExpiringFiles(ctx, tenant, limit)
	return s.openFiles(ctx, tenant, list, err)
}

// UseFiles implements storeapi.FileStore.
func (s *Store) UseFiles(ctx context.Context, kb storeapi.Identity, ids []string) ([]storeapi.File, error) {
	list, err := s.Inner.UseFiles(ctx, kb, ids)
	return s.openFiles(ctx, kb.Tenant, list, err)
}

func (s *Store) openFiles(
	ctx context.Context,
	tenant string,
	list []storeapi.File,
	err error,
) ([]storeapi.File, error) {
	if err != nil {
		return nil, err
	}
	for i := range list {
		f := &list[i]
		if f.Data, err = s.unseal(ctx, tenant, f.Data, fileAAD(tenant, f.ID)); err != nil {
			return nil, fmt.Errorf("file %s: %w", f.ID, err)
		}
	}
	return list, nil
}
