package sealed

import (
	"context"
	"errors"
	"slices"

	"granary.dev/granary/internal/domain/storeapi"
)

// A block of an index is an ordinary sealed value, see [keys.seal], because it is always read as a whole. It is not
// compressed: for a block of 8 KB that shrinks to half, that doubled the time of a read from the embedded store.

// indexBlockKind names blocks in their associated data and in errors.
const indexBlockKind = "index block"

// indexBlockAAD binds a block to its tenant, its grain and its name.
type indexBlockAAD struct {
	buffer []byte // starts with the part that all blocks of the grain share
	shared int
}

// newIndexBlockAAD takes the identity of the grain's shards, which is what a row has.
func newIndexBlockAAD(shards storeapi.Identity) *indexBlockAAD {
	aad := encodeAAD(indexBlockKind, shards.Tenant, shards.Kind)
	return &indexBlockAAD{buffer: aad, shared: len(aad)}
}

// of returns the associated data of a block. The next call overwrites it.
func (a *indexBlockAAD) of(name string) []byte {
	a.buffer = appendText(a.buffer[:a.shared], name)
	return a.buffer
}

// sealIndexBlocks encrypts each block on its own.
func (s *Store) sealIndexBlocks(
	ctx context.Context,
	id storeapi.Identity,
	blocks map[string][]byte,
) (map[string][]byte, error) {
	if len(blocks) == 0 {
		return blocks, nil
	}
	k, err := s.keysForWrite(ctx, id.Tenant)
	if err != nil {
		return nil, err
	}

	aad := newIndexBlockAAD(id.Shard(""))
	sealed := make(map[string][]byte, len(blocks))
	for name, data := range blocks {
		if sealed[name], err = s.seal(k, data, false, aad.of(name)); err != nil {
			return nil, err
		}
	}
	return sealed, nil
}

// ReadIndexBlocks implements storeapi.Store. It decrypts each block in the slice that the underlying store returned.
func (s *Store) ReadIndexBlocks(ctx context.Context, id storeapi.Identity, names []string) ([][]byte, error) {
	blocks, err := s.Inner.ReadIndexBlocks(ctx, id, names)
	if err != nil || !slices.ContainsFunc(blocks, func(b []byte) bool { return b != nil }) {
		return blocks, err // a tenant without blocks may have no keys either
	}

	k, err := s.keyCache.get(ctx, id.Tenant)
	if err != nil {
		return nil, s.unreadable(id.Tenant, indexBlockKind, err)
	}

	var opener inPlaceOpener
	aad := newIndexBlockAAD(id.Shard(""))
	for i, stored := range blocks {
		if stored == nil {
			continue
		}
		blocks[i], err = opener.open(k, stored, aad.of(names[i]))

		// Another node may have rotated the key since the last poll.
		if errors.Is(err, errUnknownKey) {
			if k, err = s.keyCache.load(ctx, id.Tenant); err == nil {
				blocks[i], err = opener.open(k, stored, aad.of(names[i]))
			}
		}
		if err != nil {
			return nil, s.unreadable(id.Tenant, indexBlockKind, err)
		}
	}
	return blocks, nil
}
