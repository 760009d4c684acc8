package cluster

import (
	"context"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/internal/ctxtime"
)

// handOff asks every grain that is now placed elsewhere to finish, release its ownership and stop. It counts them
// until they have stopped; the next owner waits that long, at most one lease.
func (n *Node) handOff() {
	s := n.snapshot.Load()
	began := false
	n.registry.eachGrain(func(a *activation) {
		if !s.local(a.hash, a.id.Tenant) && a.move(n.membership) {
			began = true
		}
	})
	if began {
		n.membership.wg.Go(n.stopOverdue)
	}
	n.membership.wake()
}

// move marks a grain for hand-off, once.
func (a *activation) move(s *membership) bool {
	a.mu.Lock()
	if a.stopped || a.moving {
		a.mu.Unlock()
		return false
	}
	a.moving, a.movedAt = true, time.Since(a.node.epoch)
	a.box.wished |= signalDrain
	s.pending.Add(1)
	a.schedule()
	return true
}

// stopOverdue stops the grains that have exceeded the drain timeout.
func (n *Node) stopOverdue() {
	if ctxtime.Sleep(n.membership.ctx, n.cfg.DrainTimeout) != nil {
		return
	}
	due := time.Since(n.epoch) - n.cfg.DrainTimeout
	n.registry.each(func(a *activation) {
		a.mu.Lock()
		late := a.moving && !a.stopped && a.movedAt <= due
		a.mu.Unlock()
		if late {
			n.log.Warn("grain did not drain in time; stopping it", slog.String("grain", a.id.String()))
			a.PostSystemMessage(&actor.Stop{})
		}
	})
}

// stopGrains stops all grains immediately, because this incarnation may no longer respond. A grain that does not
// return is abandoned; its fence keeps it from committing.
func (n *Node) stopGrains() {
	if n.alive.Load() == 0 {
		return
	}
	n.registry.each(func(a *activation) { a.PostSystemMessage(&actor.Stop{}) })
	ctx, cancel := context.WithTimeout(context.Background(), hardStop)
	defer cancel()
	if n.waitEmpty(ctx) {
		return
	}
	n.registry.each(func(a *activation) {
		n.log.Error("grain did not stop; abandoning it", slog.String("grain", a.id.String()))
		n.registry.abandon(a)
	})
}
