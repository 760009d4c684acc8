package sealed

import (
	"context"
	"crypto/subtle"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/codec"
)

// The links of a journal's hash chain are hashes of plaintext, so they could confirm a guessed event. Each link
// is therefore XORed with a pad that is derived from the store keys, the grain and the sequence number. Links
// need no authentication, because verifying the chain detects changes.
//
// The pad uses the store keys rather than the tenant's: after a tenant's keys are destroyed, its grains must
// still find their journal position, and chains are verified after their data is erased.

// maskLink XORs a link with its pad. Applying it twice restores the link.
func (s *Store) maskLink(id storeapi.Identity, seq int64, link []byte) []byte {
	pad := s.storeKeys.macOf(grainAAD("link", id, formatInt(seq)))
	subtle.XORBytes(pad, pad, link)
	return pad
}

// sealLink returns the stored form of a link: a mark and the masked hash. A value that is not a hash is
// returned unchanged.
func (s *Store) sealLink(id storeapi.Identity, seq int64, link []byte) []byte {
	if len(link) != storeapi.HashSize {
		return link
	}
	return append([]byte{codec.SealedMark}, s.maskLink(id, seq, link)...)
}

func (s *Store) openLink(id storeapi.Identity, seq int64, stored []byte) []byte {
	if len(stored) != storeapi.HashSize+1 || !codec.Sealed(stored) {
		return stored
	}
	return s.maskLink(id, seq, stored[1:])
}

// Owner implements storeapi.Store.
func (s *Store) Owner(ctx context.Context, id storeapi.Identity) (storeapi.Owner, error) {
	o, err := s.Inner.Owner(ctx, id)
	s.openOwner(&o)
	return o, err
}

// Owners implements storeapi.Directory.
func (s *Store) Owners(ctx context.Context, q storeapi.OwnerQuery) ([]storeapi.Owner, error) {
	list, err := s.Inner.Owners(ctx, q)
	for i := range list {
		s.openOwner(&list[i])
	}
	return list, err
}

func (s *Store) openOwner(o *storeapi.Owner) {
	o.Hash = s.openLink(o.Identity, o.Head, o.Hash)
	o.Anchor = s.openLink(o.Identity, o.Erased, o.Anchor)
}
