package grain

import (
	"context"
	"slices"

	"granary.dev/granary/internal/domain/storeapi"
)

// The accessors give grains read-only access to the lifecycle. Call them on the mailbox; only ID is
// safe on any goroutine.

// ID returns the grain's identity.
func (c *Core) ID() storeapi.Identity { return c.id }

// Fence returns the fence of this activation. It is valid if [Core.Owned].
func (c *Core) Fence() storeapi.Fence { return c.fence }

// Owned reports whether the grain was acquired. A grain that was never written to owns nothing yet.
func (c *Core) Owned() bool { return c.owned }

// Head returns the sequence number of the last decided event, committed or not.
func (c *Core) Head() int64 { return c.head }

// Committed returns the sequence number of the last committed event.
func (c *Core) Committed() int64 { return c.committed }

// CommittedHash returns the hash of the last committed event.
func (c *Core) CommittedHash() []byte {
	for _, w := range c.Uncommitted() {
		if len(w.Events) > 0 {
			return w.hashBefore
		}
	}
	return c.hash
}

// Err returns why this activation has ended, or nil while it may decide.
func (c *Core) Err() error { return c.broken }

// Draining reports whether the node has asked the grain to hand off.
func (c *Core) Draining() bool { return c.stopping }

// Loading reports whether the state is still being read.
func (c *Core) Loading() bool { return c.phase == phaseLoading }

// Active reports whether the state is loaded and the grain is neither leaving nor recovering a commit.
func (c *Core) Active() bool { return c.phase == phaseActive }

// Uncommitted returns the decisions that are not committed yet, oldest first.
func (c *Core) Uncommitted() []*Write { return slices.Concat(c.inflight, c.queue) }

// StateAt reads the state at a sequence number from the store. It is safe on any goroutine.
func (c *Core) StateAt(ctx context.Context, seq int64) (State, error) {
	m := &loadedMsg{acquired: acquired{head: seq}}
	err := c.fold(ctx, m)
	return m.state, err
}
