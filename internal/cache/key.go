package cache

import (
	"crypto/sha256"
	"encoding/binary"
)

// Key finds a value of a tenant.
type Key struct {
	tenant string
	kb     string // "": of none
	sum    sum
}

// In says that the value belongs to a knowledge base, whose name does not tell it from others.
func (k Key) In(kb string) Key {
	k.kb = kb
	return k
}

// sum is a hash of the tenant and of what the value was made from.
type sum [sha256.Size]byte

// KeyOf makes the key of a tenant's value. Equal parts in equal order make equal keys.
func KeyOf(tenant string, parts ...string) Key {
	return Key{tenant: tenant, sum: sha256.Sum256(joined(joined(make([]byte, 0, 256), []string{tenant}), parts))}
}

// joined appends parts so that they can be told apart.
func joined(to []byte, parts []string) []byte {
	for _, p := range parts {
		to = append(binary.AppendUvarint(to, uint64(len(p))), p...)
	}
	return to
}
