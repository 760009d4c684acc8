package cluster

import "time"

// sweepLoop times all idle grains with one goroutine, instead of a timer per grain.
func (n *Node) sweepLoop() {
	defer close(n.sweepDone)
	t := time.NewTicker(n.cfg.SweepInterval)
	defer t.Stop()
	for {
		select {
		case now := <-t.C:
			n.sweep(int64(now.Sub(n.epoch)))
		case <-n.stopSweep:
			return
		}
	}
}

// sweep asks idle grains to trim or to passivate. Its resolution is the sweep interval.
func (n *Node) sweep(now int64) {
	n.clock.Store(now)
	n.registry.each(func(a *activation) { a.sweep(now) })
	n.workers.trim()
}

func (a *activation) sweep(now int64) {
	a.mu.Lock()
	idle := now - a.lastUsed
	switch {
	case !a.idle():
		a.mu.Unlock()
		return
	case idle >= int64(a.node.cfg.IdleTimeout) && now-a.asked >= int64(a.node.cfg.IdleTimeout):
		a.asked = now
		a.box.wished |= signalPassivate
	case idle >= int64(a.node.cfg.TrimAfter) && !a.trimmed:
		a.trimmed = true
		a.box.wished |= signalTrim
	}
	a.schedule()
}

// idle reports whether the grain has no pending calls or messages. Only the grain knows of its own work (a commit,
// children), so it is asked rather than stopped. a.mu is held.
func (a *activation) idle() bool {
	return a.box.started && !a.box.running && !a.box.stopping && !a.stopped && a.parked == nil && !a.box.ready()
}
