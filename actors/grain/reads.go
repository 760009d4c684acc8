package grain

import (
	"context"
	"errors"

	"granary.dev/granary/internal/domain/storeapi"
)

// pendingReads are the reads that wait for the store to confirm that this activation is still the owner.
// One verification covers all reads that arrived before it was sent.
type pendingReads struct {
	waiting   []func(error) // arrived after the verification in flight was sent
	verifying []func(error)
}

// verifiedMsg is the result of a verification.
type verifiedMsg struct {
	fence storeapi.Fence
	owned bool
	proof lease
	err   error
}

// HasReadLease reports whether reads may be answered from memory, by the rule of
// [granary.dev/granary/cluster/protocol.MayRead].
//
// In a cluster, a grain that was never written to has no read lease: it has no fence to prove, and another
// node may write to it at any time.
func (c *Core) HasReadLease() bool {
	if c.cfg.SingleNode {
		return true
	}
	if !c.owned || !c.proof.ok || !c.isPlacedHere() {
		return false
	}
	now := c.cfg.lease()
	return now.ok && now.term == c.proof.term
}

// trust records a valid proof. An invalid one leaves the current proof in place.
func (c *Core) trust(proof lease) {
	if proof.ok {
		c.proof = proof
	}
}

// WithReadLease calls f once the state in memory is known to be current: immediately, or after the store
// has verified ownership. If that fails, f gets the error.
func (c *Core) WithReadLease(f func(error)) {
	if c.broken != nil || c.HasReadLease() {
		f(c.broken)
		return
	}
	if !c.owned && !c.AllCommitted() {
		// The commit in flight acquires the grain, so an owner row in the store could be this
		// activation's.
		c.AfterCommitted(func(err error) {
			if err != nil {
				f(err)
				return
			}
			c.WithReadLease(f)
		})
		return
	}
	if c.reads == nil {
		c.reads = &pendingReads{}
	}
	if len(c.reads.waiting) >= MaxWaiting {
		f(BusyError())
		return
	}
	c.reads.waiting = append(c.reads.waiting, f)
	c.startVerify()
}

// startVerify starts a verification for the waiting reads, unless one is in flight.
func (c *Core) startVerify() {
	r := c.reads
	switch {
	case r == nil || r.verifying != nil:
		return
	case len(r.waiting) == 0:
		c.reads = nil
		return
	}
	r.verifying, r.waiting = r.waiting, nil
	go c.verify(c.fence, c.owned)
}

// verify checks ownership with the store. It runs on its own goroutine.
func (c *Core) verify(fence storeapi.Fence, owned bool) {
	ctx, cancel := context.WithTimeout(context.Background(), CommitTimeout)
	defer cancel()
	m := &verifiedMsg{fence: fence, owned: owned}
	sent := c.cfg.lease()
	if owned {
		m.err = c.cfg.Store.Verify(ctx, fence)
		m.proof = c.cfg.prove(sent)
	} else {
		_, m.err = c.cfg.Store.Owner(ctx, c.id)
		switch {
		case m.err == nil:
			m.err = storeapi.ErrFenced // another activation has written to the grain
		case errors.Is(m.err, storeapi.ErrNotFound):
			m.err = nil
		}
	}
	c.Tell(m)
}

// onVerified serves the waiting reads. It returns false if this activation is no longer the owner.
func (c *Core) onVerified(m *verifiedMsg) bool {
	r := c.reads
	if r == nil {
		return true // the activation has ended and failed the reads
	}
	verifying := r.verifying
	r.verifying = nil
	switch {
	case c.owned != m.owned || c.fence != m.fence || !m.owned && !c.AllCommitted():
		// A commit has acquired the grain meanwhile, or is about to.
		for _, f := range verifying {
			c.WithReadLease(f)
		}
	case errors.Is(m.err, storeapi.ErrFenced):
		r.waiting = append(verifying, r.waiting...)
		return false
	case m.err != nil:
		c.Log().Warn("grain ownership check failed", "error", m.err)
		for _, f := range verifying {
			f(ReadError())
		}
	default:
		if m.owned {
			c.trust(m.proof)
		}
		for _, f := range verifying {
			f(nil)
		}
	}
	if c.reads == r && c.HasReadLease() {
		NotifyAll(&r.waiting, nil)
	}
	c.startVerify()
	return true
}

// failReads fails the reads that wait for verification.
func (c *Core) failReads(err error) {
	r := c.reads
	if r == nil {
		return
	}
	c.reads = nil
	for _, f := range append(r.verifying, r.waiting...) {
		f(err)
	}
}
