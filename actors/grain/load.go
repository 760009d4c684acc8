package grain

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// loadedMsg is what load read.
type loadedMsg struct {
	acquired
	state    State
	counters []journal.Counter // of a tenant, and of a knowledge base that ends without use
	owned    bool
	snapshot int64
	hash     []byte // of the event at head
	err      error
}

// LongLoad says that the grain is this node's, and that its state may take a while to read.
type LongLoad struct{}

// longJournal is the default of [Config.LongJournal].
const longJournal = 2000

// load reads the grain's state on a goroutine of its own.
func (c *Core) load() {
	ctx, cancel := context.WithTimeout(context.Background(), loadTimeout)
	c.giveUp = cancel
	go func() {
		defer cancel()
		m := c.read(ctx)
		if m.err == nil && m.owned && (ctx.Err() != nil || !c.placed()) {
			m.err = errMoved
		}
		if m.err != nil && m.owned {
			c.giveBack(m.fence)
		}
		c.Tell(m)
	}()
}

func (c *Core) read(ctx context.Context) *loadedMsg {
	m := &loadedMsg{}
	if !c.placed() {
		m.err = errMoved
		return m
	}
	if _, err := c.cfg.Store.Owner(ctx, c.id); errors.Is(err, journal.ErrNotFound) {
		// Nobody ever wrote to this name: asking for it must not create a row.
		m.state, m.err = c.grain.Restore(nil)
		return m
	} else if err != nil {
		m.err = err
		return m
	}
	if m.acquired, m.err = c.acquire(ctx); m.err != nil {
		return m
	}
	m.owned = true
	if m.head >= cmp.Or(c.cfg.LongJournal, longJournal) {
		c.Tell(&LongLoad{})
	}
	if m.err = c.fold(ctx, m); m.err == nil && m.state.NeedsCounters() {
		m.counters, m.err = c.cfg.Counters.Counters(ctx, c.id)
	}
	if m.err != nil {
		m.err = c.blame(ctx, m.fence, m.err)
	}
	return m
}

// fold makes the state of the snapshot and the events up to the acquired head.
func (c *Core) fold(ctx context.Context, m *loadedMsg) error {
	snap, err := c.cfg.Store.LoadSnapshot(ctx, c.id)
	if err != nil && !errors.Is(err, journal.ErrNotFound) {
		return err
	}
	if snap.Seq > m.head {
		return fmt.Errorf("%w: snapshot of %s is of %d, its head is %d", journal.ErrCorrupt, c.id, snap.Seq, m.head)
	}
	if m.state, err = c.grain.Restore(snap.State); err != nil {
		return err
	}
	m.snapshot = snap.Seq
	chain := journal.Chain{Seq: snap.Seq, Hash: snap.Hash}
	err = c.replay(ctx, m.state, &chain, m.head)
	m.hash = chain.Hash
	return err
}

// blame tells whether a load failed because the grain was taken over meanwhile: a
// successor may have erased what was being read, and only one can have written
// a snapshot beyond the acquired head.
func (c *Core) blame(ctx context.Context, f journal.Fence, err error) error {
	if errors.Is(c.cfg.VerifyFence(ctx, f), journal.ErrFenced) {
		return journal.ErrFenced
	}
	return err
}

// replay folds the events after the chain's last up to head, and checks their links.
func (c *Core) replay(ctx context.Context, s State, chain *journal.Chain, head int64) error {
	for chain.Seq < head {
		seq := chain.Seq
		page, err := c.cfg.Store.Events(ctx, c.id, seq, int(min(EventPage, head-seq)))
		if err != nil {
			return err
		}
		if len(page) == 0 {
			return fmt.Errorf("%w: journal of %s ends at %d, its head is %d", journal.ErrCorrupt, c.id, seq, head)
		}
		for _, e := range page {
			if e.Seq > head {
				return fmt.Errorf("%w: journal of %s goes on at %d, its head is %d", journal.ErrCorrupt, c.id, e.Seq, head)
			}
			if err := chain.Follow(c.id, e); err != nil {
				return err
			}
			ev, err := kb.DecodeEvent(e.Type, e.Data)
			if err != nil {
				return err
			}
			if err := s.ApplyEvent(e, ev); err != nil {
				return err
			}
		}
	}
	return nil
}

// notLoaded says why there will be no activation.
func (c *Core) notLoaded(err error) {
	c.broken = loadError(err)
	if isMoved(err) {
		c.Log().Info("not loaded, the grain is another node's", "error", err)
		return
	}
	if errors.Is(err, journal.ErrChain) {
		c.cfg.brokenChains.Add(1)
		c.Log().Error("the journal was changed by somebody else, the grain serves nobody until that is mended", "error", err)
		return
	}
	c.Log().Error("load failed", "error", err)
}
