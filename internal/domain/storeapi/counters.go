package storeapi

import "context"

// Counter is a durable, fenced number that a grain stores outside its events, without history.
// Quota usage belongs in a counter; a user's action belongs in an event.
type Counter struct {
	Name  string // unique inside the grain, e.g. "calls" or "storage/handbook"
	Epoch int64  // e.g. a window number or a version; opaque to the store
	Value int64
}

// CounterStore reads the counters written through [Batch].
type CounterStore interface {
	// Counters reads all counters of a grain, ordered by name. They are erased with the grain.
	Counters(ctx context.Context, id Identity) ([]Counter, error)
}
