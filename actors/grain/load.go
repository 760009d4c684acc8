package grain

import (
	"context"
	"errors"
	"fmt"

	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/storeapi"
)

// loadedMsg is the result of a load.
type loadedMsg struct {
	acquired
	state    State
	counters []storeapi.Counter // read only if the state needs them
	owned    bool
	snapshot int64
	hash     []byte // of the event at head
	err      error
}

// longJournal is the number of events from which a load calls [Config.OnLongLoad].
const longJournal = 2000

// load reads the grain's state in the background.
func (c *Core) load() {
	ctx, cancel := context.WithTimeout(context.Background(), loadTimeout)
	c.cancelPhase = cancel
	go func() {
		defer cancel()
		m := c.read(ctx)
		if m.err == nil && m.owned && (ctx.Err() != nil || !c.isPlacedHere()) {
			m.err = errMoved
		}
		if m.err != nil && m.owned {
			c.releaseOnce(m.fence)
		}
		c.Tell(m)
	}()
}

func (c *Core) read(ctx context.Context) *loadedMsg {
	m := &loadedMsg{}
	if !c.isPlacedHere() {
		m.err = errMoved
		return m
	}
	if _, err := c.cfg.Store.Owner(ctx, c.id); errors.Is(err, storeapi.ErrNotFound) {
		// The grain was never written to. A read must not create its owner row.
		m.state, m.err = c.grain.Restore(ctx, nil)
		return m
	} else if err != nil {
		m.err = err
		return m
	}
	if m.acquired, m.err = c.acquire(ctx); m.err != nil {
		return m
	}
	m.owned = true
	if !c.continueFollower(ctx, m) {
		if m.head >= longJournal && c.cfg.OnLongLoad != nil {
			c.cfg.OnLongLoad()
		}
		m.err = c.fold(ctx, m)
	}
	if m.err == nil && m.state.NeedsCounters() {
		m.counters, m.err = c.cfg.Counters.Counters(ctx, c.id)
	}
	if m.err != nil {
		m.err = c.attributeLoadError(ctx, m.fence, m.err)
	}
	return m
}

// fold builds the state from the snapshot and the events up to the acquired head.
func (c *Core) fold(ctx context.Context, m *loadedMsg) error {
	snap, err := c.cfg.Store.LoadSnapshot(ctx, c.id)
	if err != nil && !errors.Is(err, storeapi.ErrNotFound) {
		return err
	}
	if snap.Seq > m.head {
		return fmt.Errorf("%w: snapshot of %s is at %d, beyond its head %d",
			storeapi.ErrCorrupt, c.id, snap.Seq, m.head)
	}
	if m.state, err = c.grain.Restore(ctx, snap.State); err != nil {
		return err
	}
	if s, ok := m.state.(outdatedState); ok && s.Outdated() && c.refold(ctx, m) {
		return nil
	}
	m.snapshot = snap.Seq
	chain := storeapi.Chain{Seq: snap.Seq, Hash: snap.Hash}
	err = c.replay(ctx, m.state, &chain, m.head)
	m.hash = chain.Hash
	return err
}

// outdatedState is a [State] whose snapshots from earlier releases may lack something that follows from the events.
type outdatedState interface {
	State
	Outdated() bool
	ResetTo(revision int64)
}

// refoldTimeout leaves half of a load's time for the snapshot.
const refoldTimeout = loadTimeout / 2

// refold builds the state from the whole journal, and reports whether it did. If not, the grain still opens.
func (c *Core) refold(ctx context.Context, m *loadedMsg) bool {
	ctx, cancel := context.WithTimeout(ctx, refoldTimeout)
	defer cancel()
	owner, err := c.cfg.Store.Owner(ctx, c.id)
	var state State
	if err == nil {
		state, err = c.grain.Restore(ctx, nil)
	}
	chain := storeapi.Chain{Seq: owner.Erased, Hash: owner.Anchor}
	if err == nil {
		state.(outdatedState).ResetTo(owner.Erased)
		err = c.replay(ctx, state, &chain, m.head)
	}
	if err != nil {
		c.cfg.Logger.Warn(
			"failed to replay the journal; earlier access rules do not protect the text that was replaced before the upgrade",
			"grain",
			c.id.String(),
			"error",
			err,
		)
		return false
	}
	m.state, m.snapshot, m.hash = state, owner.Erased, chain.Hash
	return true
}

// attributeLoadError returns [storeapi.ErrFenced] if the grain was taken over during a failed load, and
// otherwise err. A successor may have erased the events being read, or saved a snapshot beyond the
// acquired head.
func (c *Core) attributeLoadError(ctx context.Context, f storeapi.Fence, err error) error {
	if errors.Is(c.cfg.VerifyFence(ctx, f), storeapi.ErrFenced) {
		return storeapi.ErrFenced
	}
	return err
}

// replay applies the events from the end of chain up to head, and verifies their hash chain.
func (c *Core) replay(ctx context.Context, s State, chain *storeapi.Chain, head int64) error {
	for chain.Seq < head {
		seq := chain.Seq
		page, err := c.cfg.Store.Events(ctx, c.id, seq, int(min(EventPage, head-seq)))
		if err != nil {
			return err
		}
		if len(page) == 0 {
			return fmt.Errorf("%w: journal of %s ends at %d, before its head %d", storeapi.ErrCorrupt, c.id, seq, head)
		}
		for _, e := range page {
			if e.Seq > head {
				return fmt.Errorf("%w: journal of %s continues at %d, beyond its head %d",
					storeapi.ErrCorrupt, c.id, e.Seq, head)
			}
			if err := chain.Follow(c.id, e); err != nil {
				return err
			}
			ev, err := event.Decode(e.Type, e.Data)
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

// failLoad records and logs why the load failed.
func (c *Core) failLoad(err error) {
	c.broken = loadError(err)
	if isMoved(err) {
		c.Log().Info("load canceled; the grain belongs to another node", "error", err)
		return
	}
	if errors.Is(err, storeapi.ErrChain) {
		c.cfg.brokenChains.Add(1)
		c.Log().Error("journal hash chain is broken; the grain is unavailable until it is repaired", "error", err)
		return
	}
	c.Log().Error("load failed", "error", err)
}
