package grain

import (
	"bytes"
	"context"
	"errors"

	"granary.dev/granary/internal/domain/storeapi"
)

// PreloadedState is a [State] that was read before this node owned its grain.
type PreloadedState interface {
	State
	// Discard frees what was loaded with the state, because no activation continues from it.
	Discard()
}

// preload is a state that waits for the next activation of its grain on this node.
type preload struct {
	done chan struct{}

	// Valid once done is closed.
	state    PreloadedState // nil: there is none
	chain    storeapi.Chain // of the events that the state includes
	snapshot int64          // from which it was read
}

// Preload reads the state of a grain that another node owns, without acquiring it. c must not be started. keep
// returns the state as the next activation on this node should get it, or nil if it is not worth keeping. It stays
// available until withdraw is called, which the caller must do even after an error.
func (c *Core) Preload(ctx context.Context, keep func(State) PreloadedState) (withdraw func(), err error) {
	// An activation that starts meanwhile waits for this read, instead of repeating it.
	p := &preload{done: make(chan struct{})}
	defer close(p.done)
	c.cfg.preloads.Store(c.id, p)
	withdraw = func() { c.cfg.preloads.CompareAndDelete(c.id, p) }

	// The owner may replace the snapshot during the read. It seldom does so twice.
	m, err := c.readUnowned(ctx)
	if errors.Is(err, storeapi.ErrCorrupt) {
		m, err = c.readUnowned(ctx)
	}
	if errors.Is(err, storeapi.ErrNotFound) {
		return withdraw, nil
	}
	if err != nil {
		return withdraw, err
	}

	p.chain = storeapi.Chain{Seq: m.head, Hash: m.hash}
	p.snapshot = m.snapshot
	p.state = keep(m.state)
	return withdraw, nil
}

func (c *Core) readUnowned(ctx context.Context) (*loadedMsg, error) {
	owner, err := c.cfg.Store.Owner(ctx, c.id)
	if err != nil {
		return nil, err
	}

	m := &loadedMsg{acquired: acquired{head: owner.Head}}
	return m, c.fold(ctx, m)
}

// continuePreload brings a preloaded state up to the acquired head, and reports whether it did.
func (c *Core) continuePreload(ctx context.Context, m *loadedMsg) bool {
	found, ok := c.cfg.preloads.LoadAndDelete(c.id)
	if !ok {
		return false
	}

	p := found.(*preload)
	select {
	case <-p.done:
	case <-ctx.Done():
		return false
	}
	if p.state == nil {
		return false
	}

	if err := c.catchUp(ctx, p, m.head); err != nil {
		c.Log().Info("the preloaded state is outdated; loading the grain again", "error", err)
		p.state.Discard()
		return false
	}

	m.state = p.state
	m.snapshot = p.snapshot
	m.hash = p.chain.Hash
	return true
}

var errOtherHistory = errors.New("the journal does not continue it")

// catchUp replays the events that follow a preload. It fails if they were erased since, or if the database went back
// in time.
func (c *Core) catchUp(ctx context.Context, p *preload, head int64) error {
	if err := c.replay(ctx, p.state, &p.chain, head); err != nil {
		return err
	}

	owner, err := c.cfg.Store.Owner(ctx, c.id)
	if err != nil {
		return err
	}
	if p.chain.Seq != head || !bytes.Equal(p.chain.Hash, owner.Hash) {
		return errOtherHistory
	}
	return nil
}
