package grain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/client/backoff"
	"granary.dev/granary/internal/domain/storeapi"
)

// errMoved means that this node may not acquire the grain, or is giving it up.
var errMoved = errors.New("grain: the grain is placed on another node")

// lease is the state of the node's lease at one moment.
type lease struct {
	term uint64
	ok   bool
}

func (c *Config) lease() lease {
	term, ok := c.Owner.Lease()
	return lease{term, ok}
}

// prove returns the proof of a statement that was sent under the lease sent and is answered now. If the
// lease held throughout, no other node can acquire the grain before the term ends.
func (c *Config) prove(sent lease) lease {
	now := c.lease()
	now.ok = now.ok && sent.ok && now.term == sent.term
	return now
}

// acquired is the result of acquiring a grain.
type acquired struct {
	fence storeapi.Fence
	head  int64
	proof lease
}

var acquireBackoff = backoff.Exponential{Initial: 10 * time.Millisecond, Max: 150 * time.Millisecond}

// acquire takes ownership of the grain. It retries until ctx ends while the previous owner may still serve
// reads, or while the store has a different cluster view. It returns errMoved once the node's own view
// places the grain elsewhere.
func (c *Core) acquire(ctx context.Context) (acquired, error) {
	for attempt := 0; ; attempt++ {
		// Each attempt uses a fresh claim: its tenure, which shortens the wait, grows with the views that
		// the node has seen.
		claim, ok := c.cfg.Owner.Claim(c.id)
		if !ok {
			return acquired{}, errMoved
		}

		sent := c.cfg.lease()
		fence, head, err := c.cfg.Store.Acquire(ctx, c.id, claim)

		delay := acquireBackoff.Delay(attempt)
		held, isHeld := errors.AsType[*storeapi.HeldError](err)
		switch {
		case err == nil:
			return acquired{fence: fence, head: head, proof: c.cfg.prove(sent)}, nil
		case isHeld:
			// The store knows when the previous owner's read lease ends, and waiting longer gains nothing.
			delay = max(min(delay, held.RetryAfter), time.Millisecond)
		case errors.Is(err, storeapi.ErrNotPlaced):
			c.cfg.Owner.RefreshView()
		default:
			return acquired{}, err
		}

		if err := Sleep(ctx, delay); err != nil {
			return acquired{}, err
		}
	}
}

// isPlacedHere reports whether this node may host the grain.
func (c *Core) isPlacedHere() bool {
	_, ok := c.cfg.Owner.Claim(c.id)
	return ok
}

// releaseOnce releases a grain that was acquired but is no longer needed. It does not retry: a lost
// release only delays the next owner.
func (c *Core) releaseOnce(f storeapi.Fence) {
	ctx, cancel := context.WithTimeout(context.Background(), CommitTimeout)
	defer cancel()
	if err := c.cfg.Store.Release(ctx, f); err != nil {
		c.Log().Warn("grain release failed; the next owner will be delayed", "error", err)
	}
}

// Sleep waits for d. It returns the error of ctx if that ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
