package journal

import "context"

type batchableKey struct{}

// Unhurried marks background writes that no caller waits for. A store may delay them by a few
// milliseconds for a group commit.
func Unhurried(ctx context.Context) context.Context {
	return context.WithValue(ctx, batchableKey{}, true)
}

// IsUnhurried reports whether ctx marks a write that may be delayed for a group commit.
func IsUnhurried(ctx context.Context) bool { return ctx.Value(batchableKey{}) != nil }
