package grain

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/internal/domain/journal"
)

// How an activation ends.
type (
	savedMsg    struct{ seq int64 } // the snapshot of a leaving grain
	releasedMsg struct{}
	// FenceLost: somebody found that a fence is not the current one any more.
	FenceLost struct{ Fence journal.Fence }
	// brokenMsg: the activation ended itself; broken says why.
	brokenMsg struct{}
	// overdueMsg: the drain has had its time.
	overdueMsg struct{}
)

const (
	// DrainTimeout bounds a drain: what is not done by then is cut off.
	DrainTimeout   = 9 * time.Second
	HandOffSave    = 3 * time.Second // a snapshot that takes longer is not worth the wait of the next owner
	worthSnapshot  = 200             // events that are worth one at a hand-over
	releaseTimeout = 3 * time.Second
	releaseAgain   = 150 * time.Millisecond
)

// receiveEnd takes the messages by which an activation ends.
func (c *Core) receiveEnd(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *FenceLost:
		if c.owned && m.Fence == c.fence {
			c.LoseOwnership(ctx)
		}
	case *brokenMsg:
		c.cutOff(ctx)
	case *resolvedMsg:
		c.resolved(m)
		c.released(ctx)
	case *savedMsg:
		c.saved(ctx, m)
	case *releasedMsg:
		c.released(ctx)
	case *overdueMsg:
		c.Log().Warn("the drain took too long and is cut off")
		ctx.Stop(c.self)
	case *actor.Stopping:
		c.stopped(ctx)
	case interface{ PassivateRequested() }:
		c.grain.Passivate()
	case interface{ DrainRequested() }:
		c.drain(ctx)
	default:
		c.grain.ReceiveOwn(ctx)
	}
}

// drain ends the activation in an orderly way, whatever it is doing.
func (c *Core) drain(ctx actor.Context) {
	if c.stopping {
		return
	}
	c.stopping = true
	c.overdue = time.AfterFunc(DrainTimeout, func() { c.Tell(&overdueMsg{}) })
	c.failWaiting(MovedError())
	switch {
	case c.phase == phaseLoading:
		c.giveUp()
		ctx.Stop(c.self) // what the load still acquires it gives back
	case c.phase == phaseActive && c.broken == nil:
		c.failReads(MovedError())
		c.refuseKeyed()
		c.grain.Drain(ctx)
	}
	// Else it ends by itself, and does not stay for those who called meanwhile.
}

// Drained reports whether a drain has nothing on its way to the journal any more.
func (c *Core) Drained() bool {
	return c.stopping && c.phase == phaseActive && c.broken == nil && c.AllCommitted()
}

// Leave stores a snapshot if one pays, and releases the grain.
func (c *Core) Leave() {
	c.phase = phaseLeaving
	behind, timeout := c.committed-c.snapshot, loadTimeout
	if c.stopping {
		timeout = HandOffSave
	}
	var encode func() ([]byte, error)
	if c.owned && behind > 0 && (behind >= worthSnapshot || !c.stopping || c.cfg.SingleNode) {
		encode = c.grain.Freeze()
	}
	if encode == nil {
		c.release()
		return
	}
	fence, snap := c.fence, c.SnapshotPosition()
	go func() {
		c.save(fence, snap, encode, timeout)
		c.Tell(&savedMsg{seq: snap.Seq})
	}()
}

// saved goes on leaving, unless somebody called meanwhile.
func (c *Core) saved(ctx actor.Context, m *savedMsg) {
	c.snapshot = m.seq
	if len(c.waiting) == 0 || c.stopping || c.broken != nil {
		c.release()
		return
	}
	c.activate(ctx)
}

// release gives the grain up on a goroutine of its own. It insists for a while:
// the next owner waits for it.
func (c *Core) release() {
	ctx, cancel := context.WithTimeout(context.Background(), releaseTimeout)
	c.giveUp = cancel
	fence, owned := c.fence, c.owned
	go func() {
		defer cancel()
		for owned {
			err := c.cfg.Store.Release(ctx, fence)
			if err == nil {
				break
			}
			if Sleep(ctx, releaseAgain) != nil {
				c.Log().Warn("not released", "error", err)
				break
			}
		}
		c.Tell(&releasedMsg{})
	}()
}

// released ends the actor; calls that came after the release load the grain again.
func (c *Core) released(ctx actor.Context) {
	if len(c.waiting) == 0 || c.stopping {
		ctx.Stop(c.self)
		return
	}
	c.abandonWork(ctx)
	c.restart()
	c.load()
}

// restart forgets the activation that was released, but not who waits.
func (c *Core) restart() {
	c.phase, c.fence, c.owned, c.proof, c.head, c.committed = phaseLoading, journal.Fence{}, false, lease{}, 0, 0
	c.hash = nil
	c.queue, c.inflight, c.snapshot, c.wakeSet, c.broken = nil, nil, 0, false, nil
	c.wakeDue = time.Time{}
}

// abandonWork ends all that this activation has outside its mailbox.
func (c *Core) abandonWork(ctx actor.Context) {
	if c.broken == nil {
		c.broken = MovedError()
	}
	c.failReads(c.broken)
	c.refuseKeyed()
	c.grain.Abandon(ctx)
}

// stopped ends what runs outside the mailbox and tells everyone who still waits:
// nobody knows what becomes of a commit under way.
func (c *Core) stopped(ctx actor.Context) {
	c.abandonWork(ctx)
	if c.giveUp != nil {
		c.giveUp()
	}
	if c.overdue != nil {
		c.overdue.Stop()
	}
	c.failUnsent()
	c.failWaiting(c.broken)
	inflight := c.inflight
	c.inflight = nil
	for _, w := range inflight {
		w.Finish(doubtError(), c.broken)
	}
}

// failWaiting answers the calls that wait for the grain to be active.
func (c *Core) failWaiting(err error) {
	waiting := c.waiting
	c.waiting = nil
	for _, cl := range waiting {
		cl.Reply(nil, err)
	}
}

// LoseOwnership ends the activation of a grain that somebody else has taken over.
func (c *Core) LoseOwnership(ctx actor.Context) {
	if c.broken != nil || c.phase != phaseActive {
		return // it ends anyway
	}
	c.Log().Info("the grain was taken over, the activation ends", "epoch", c.fence.Epoch)
	c.broken = MovedError()
	c.cutOff(ctx)
}

// cutOff ends a broken activation, once the commit under way has its answer.
func (c *Core) cutOff(ctx actor.Context) {
	if len(c.inflight) == 0 {
		ctx.Stop(c.self)
		return
	}
	c.failUnsent()
}
