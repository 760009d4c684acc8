package sealed

import (
	"context"
	"crypto/sha256"
	"encoding/base64"

	"granary.dev/granary/internal/domain/storeapi"
)

// Each row of a chunk or a vector repeats its scope and its hash, and so do the indexes. A scope
// with [storeapi.Scope.HasShortKeys] is stored under a digest of its UID, and with truncated hashes.
const (
	shortUIDLen  = 11 // 66 bits, unique within a tenant
	shortHashLen = 15 // 90 bits of a keyed hash, so nobody can search for a collision
)

// storedScope returns the scope under which the rows of sc are stored, and to which they are bound.
func storedScope(sc storeapi.Scope) storeapi.Scope {
	if sc.HasShortKeys() {
		sum := sha256.Sum256([]byte(sc.UID))
		sc.UID = base64.RawURLEncoding.EncodeToString(sum[:])[:shortUIDLen]
	}
	return sc
}

// storedHash returns the keyed hash that the store keeps in place of a chunk's hash.
func (k *keys) storedHash(sc storeapi.Scope, hash string) string {
	if sc.HasShortKeys() {
		return base64.RawURLEncoding.EncodeToString(k.mac("chunk", hash))[:shortHashLen]
	}
	return k.hash("chunk", hash)
}

// CountChunks implements storeapi.ChunkStore.
func (s *Store) CountChunks(
	ctx context.Context,
	sc storeapi.Scope,
	attempt, model string,
) (chunks, embedded int, err error) {
	return s.Inner.CountChunks(ctx, storedScope(sc), attempt, model)
}

// CountScope implements storeapi.ChunkStore.
func (s *Store) CountScope(ctx context.Context, sc storeapi.Scope) (storeapi.RowCounts, error) {
	return s.Inner.CountScope(ctx, storedScope(sc))
}

// CountAttempts implements storeapi.ChunkStore.
func (s *Store) CountAttempts(ctx context.Context, sc storeapi.Scope, attempts []string) ([]storeapi.RowCounts, error) {
	return s.Inner.CountAttempts(ctx, storedScope(sc), attempts)
}

// AttemptsOf implements storeapi.ChunkStore.
func (s *Store) AttemptsOf(ctx context.Context, sc storeapi.Scope) ([]storeapi.Attempt, error) {
	list, err := s.Inner.AttemptsOf(ctx, storedScope(sc))
	for i := range list {
		list[i].Scope = sc
	}
	return list, err
}

// DeleteVectors implements storeapi.ChunkStore.
func (s *Store) DeleteVectors(ctx context.Context, f storeapi.Fence, sc storeapi.Scope, model string) (int, error) {
	return s.Inner.DeleteVectors(ctx, f, storedScope(sc), model)
}

// DeleteAttempts implements storeapi.ChunkStore.
func (s *Store) DeleteAttempts(ctx context.Context, sc storeapi.Scope, attempts []string) (int, error) {
	return s.Inner.DeleteAttempts(ctx, storedScope(sc), attempts)
}

// DeleteScope implements storeapi.ChunkStore.
func (s *Store) DeleteScope(ctx context.Context, sc storeapi.Scope) (chunks, vectors int, err error) {
	return s.Inner.DeleteScope(ctx, storedScope(sc))
}
