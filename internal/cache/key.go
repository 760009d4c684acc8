package cache

import (
	"crypto/sha256"
	"encoding/binary"
)

// Key identifies a value of a tenant.
type Key struct {
	tenant string
	kb     string // "": no knowledge base
	hash   keyHash
}

// In assigns the value to a knowledge base. The knowledge base is not part of the hash.
func (k Key) In(kb string) Key {
	k.kb = kb
	return k
}

// keyHash is a hash of the tenant and of the value's inputs.
type keyHash [sha256.Size]byte

// KeyOf returns the key of a tenant's value. Equal parts in the same order give equal keys.
func KeyOf(tenant string, parts ...string) Key {
	return Key{
		tenant: tenant,
		hash:   sha256.Sum256(appendParts(appendParts(make([]byte, 0, 256), []string{tenant}), parts)),
	}
}

// appendParts appends parts with length prefixes, so that their boundaries are unambiguous.
func appendParts(to []byte, parts []string) []byte {
	for _, p := range parts {
		to = append(binary.AppendUvarint(to, uint64(len(p))), p...)
	}
	return to
}
