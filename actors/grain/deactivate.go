package grain

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/internal/domain/storeapi"
)

// The messages that end an activation.
type (
	savedMsg    struct{ seq int64 } // the final snapshot was saved, or failed
	releasedMsg struct{}
	// FenceLost reports that a statement found a fence to be stale.
	FenceLost struct{ Fence storeapi.Fence }
	// brokenMsg says that the activation ended itself; Core.broken has the cause.
	brokenMsg struct{}
	// drainTimeoutMsg says that a drain exceeded DrainTimeout.
	drainTimeoutMsg struct{}
)

const (
	// DrainTimeout bounds a drain. Work that is unfinished by then is aborted.
	DrainTimeout = 9 * time.Second
	// HandOffSave bounds the snapshot at a hand-off, for which the next owner waits.
	HandOffSave       = 3 * time.Second
	minHandOffEvents  = 200 // fewer new events do not justify a snapshot at a hand-off
	releaseTimeout    = 3 * time.Second
	releaseRetryDelay = 150 * time.Millisecond
)

// receiveEnd handles the messages that end an activation, and passes all others to the grain.
func (c *Core) receiveEnd(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *FenceLost:
		if c.owned && m.Fence == c.fence {
			c.LoseOwnership(ctx)
		}
	case *brokenMsg:
		c.abort(ctx)
	case *resolvedMsg:
		c.onResolved(m)
		c.onReleased(ctx)
	case *savedMsg:
		c.onSaved(ctx, m)
	case *releasedMsg:
		c.onReleased(ctx)
	case *drainTimeoutMsg:
		c.Log().Warn("drain timed out; stopping the grain")
		ctx.Stop(c.self)
	case *actor.Stopping:
		c.onStopping(ctx)
	case interface{ PassivateRequested() }:
		c.grain.Passivate()
	case interface{ DrainRequested() }:
		c.drain(ctx)
	default:
		c.grain.ReceiveOwn(ctx)
	}
}

// drain ends the activation gracefully, from any phase.
func (c *Core) drain(ctx actor.Context) {
	if c.stopping {
		return
	}
	c.stopping = true
	c.drainTimer = time.AfterFunc(DrainTimeout, func() { c.Tell(&drainTimeoutMsg{}) })
	c.failWaiting(MovedError())
	switch {
	case c.phase == phaseLoading:
		c.cancelPhase()
		ctx.Stop(c.self) // the load releases whatever it still acquires
	case c.phase == phaseActive && c.broken == nil:
		c.failReads(MovedError())
		c.failKeyed()
		c.grain.Drain(ctx)
	}
	// In the other phases the activation is already ending. With stopping set, it does not restart for new
	// calls.
}

// Drained reports whether the grain is draining and has nothing left to commit.
func (c *Core) Drained() bool {
	return c.stopping && c.phase == phaseActive && c.broken == nil && c.AllCommitted()
}

// Leave saves a snapshot if that is worthwhile, and releases the grain.
func (c *Core) Leave() {
	c.phase = phaseLeaving
	behind, timeout := c.committed-c.snapshot, loadTimeout
	if c.stopping {
		timeout = HandOffSave
	}
	var state *Frozen
	optional := c.stopping && behind < minHandOffEvents
	if c.owned && behind > 0 && (!optional || c.cfg.SingleNode) {
		state = c.grain.Freeze()
	}
	if state == nil {
		c.release()
		return
	}
	fence, snap := c.fence, c.SnapshotPosition()
	go func() {
		if optional {
			c.saveIfTime(fence, snap, state)
		} else {
			c.save(fence, snap, state, timeout)
		}
		c.Tell(&savedMsg{seq: snap.Seq})
	}()
}

// onSaved releases the grain, or reactivates it if a call arrived meanwhile.
func (c *Core) onSaved(ctx actor.Context, m *savedMsg) {
	c.snapshot = m.seq
	if len(c.waiting) == 0 || c.stopping || c.broken != nil {
		c.release()
		return
	}
	c.activate(ctx)
}

// release gives up ownership in the background. It retries for a while, because the next owner waits for
// the release.
func (c *Core) release() {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	c.cancelPhase = cancel
	fence, owned := c.fence, c.owned
	go func() {
		defer cancel()
		for owned {
			err := c.cfg.Store.Release(ctx, fence)
			if err == nil {
				break
			}
			if Sleep(ctx, releaseRetryDelay) != nil {
				c.Log().Warn("grain release failed; the next owner will be delayed", "error", err)
				break
			}
		}
		c.Tell(&releasedMsg{})
	}()
}

// onReleased stops the actor, or loads the grain again if calls arrived meanwhile.
func (c *Core) onReleased(ctx actor.Context) {
	if len(c.waiting) == 0 || c.stopping {
		ctx.Stop(c.self)
		return
	}
	c.abandonWork(ctx)
	c.restart()
	c.load()
}

// restart resets the state of the released activation. Queued calls are kept.
func (c *Core) restart() {
	c.phase, c.fence, c.owned, c.proof, c.head, c.committed = phaseLoading, storeapi.Fence{}, false, lease{}, 0, 0
	c.hash = nil
	c.queue, c.inflight, c.snapshot, c.wakeSet, c.broken = nil, nil, 0, false, nil
	c.wakeDue = time.Time{}
}

// abandonWork cancels all background work of this activation.
func (c *Core) abandonWork(ctx actor.Context) {
	if c.broken == nil {
		c.broken = MovedError()
	}
	c.failReads(c.broken)
	c.failKeyed()
	c.grain.Abandon(ctx)
}

// onStopping cancels background work and fails every waiting call. A commit in flight is reported as in
// doubt.
func (c *Core) onStopping(ctx actor.Context) {
	c.abandonWork(ctx)
	if c.cancelPhase != nil {
		c.cancelPhase()
	}
	if c.drainTimer != nil {
		c.drainTimer.Stop()
	}
	c.failUnsent()
	c.failWaiting(c.broken)
	inflight := c.inflight
	c.inflight = nil
	for _, w := range inflight {
		w.Finish(inDoubtError(), c.broken)
	}
}

// failWaiting fails the calls that wait for the grain to become active.
func (c *Core) failWaiting(err error) {
	waiting := c.waiting
	c.waiting = nil
	for _, cl := range waiting {
		cl.Reply(nil, err)
	}
}

// LoseOwnership ends the activation because another one has taken the grain over.
func (c *Core) LoseOwnership(ctx actor.Context) {
	if c.broken != nil || c.phase != phaseActive {
		return // the activation is already ending
	}
	c.Log().Info("grain was taken over; ending the activation", "epoch", c.fence.Epoch)
	c.broken = MovedError()
	c.abort(ctx)
}

// abort stops a broken activation. If a commit is in flight, the actor stops when its outcome arrives.
func (c *Core) abort(ctx actor.Context) {
	if len(c.inflight) == 0 {
		ctx.Stop(c.self)
		return
	}
	c.failUnsent()
}
