package storeapi

import (
	"context"
	"time"
)

// TTLStore is a key-value store with TTLs, shared by all nodes, for drafts and expensive results. It
// is never the source of truth: a value may disappear early, which at worst loses unsaved work.
// Durable data belongs in a journal.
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
	// DeleteEntry removes a value; unknown keys are no error.
	DeleteEntry(ctx context.Context, tenant, key string) error
	// ClearEntries removes all values of a tenant.
	ClearEntries(ctx context.Context, tenant string) error
}
