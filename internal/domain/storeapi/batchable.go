package storeapi

import "context"

type batchableKey struct{}

// Batchable marks background writes that no caller waits for. A store may delay them by a few
// milliseconds for a group commit.
func Batchable(ctx context.Context) context.Context {
	return context.WithValue(ctx, batchableKey{}, true)
}

// IsBatchable reports whether ctx marks a write that may be delayed for a group commit.
func IsBatchable(ctx context.Context) bool { return ctx.Value(batchableKey{}) != nil }
