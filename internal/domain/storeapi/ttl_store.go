package storeapi

import (
	"context"
	"time"
)

// TTLStore is a key-value store with TTLs, shared by all nodes, for drafts, conversations and expensive
// results. No grain's state depends on it: a value that disappears early loses at worst unsaved work or chat history.
// Other durable data belongs in a journal.
//
// A value is at most 1 MiB. The last write to a key wins, and a read on any node sees all writes
// that completed before it.
type TTLStore interface {
	// PutEntry stores a value until ttl has passed, replacing any existing one. ttl must be positive.
	PutEntry(ctx context.Context, tenant, key string, value []byte, ttl time.Duration) error
	// GetEntry returns a value, or ErrNotFound if it is missing or expired.
	GetEntry(ctx context.Context, tenant, key string) ([]byte, error)
	// ListEntries returns the keys that start with prefix, in order. It may include expired ones.
	ListEntries(ctx context.Context, tenant, prefix string) ([]string, error)
	// ListEntriesByPrefixes is ListEntries for many prefixes in one query. The keys are in no particular order.
	ListEntriesByPrefixes(ctx context.Context, tenant string, prefixes []string) ([]string, error)
	// DeleteEntry removes a value; unknown keys are no error.
	DeleteEntry(ctx context.Context, tenant, key string) error
	// ShortenEntries makes each of some values expire after its TTL at the latest, in one transaction. It removes a
	// value whose TTL is not positive, and ignores unknown keys.
	ShortenEntries(ctx context.Context, tenant string, ttls map[string]time.Duration) error
	// ClearEntries removes all values of a tenant.
	ClearEntries(ctx context.Context, tenant string) error
}
