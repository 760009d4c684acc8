package journal

import "context"

type unhurriedKey struct{}

// Unhurried marks writes that are among many of a backlog, and that no caller waits for. A store
// may let them wait some milliseconds for others to share their commit.
func Unhurried(ctx context.Context) context.Context {
	return context.WithValue(ctx, unhurriedKey{}, true)
}

// IsUnhurried tells whether ctx comes from [Unhurried].
func IsUnhurried(ctx context.Context) bool { return ctx.Value(unhurriedKey{}) != nil }
