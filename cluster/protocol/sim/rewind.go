package sim

import (
	"maps"
	"slices"
	"time"
)

// maxLag is the most that a standby is behind when it is promoted.
const maxLag = 5 * time.Second

// RunRewind plays the schedule of a seed with one more fault: the store fails over to a standby
// that stopped receiving changes a while before.
func (b *Bench) RunRewind(seed uint64, rules Rules, trace func(string)) Result {
	w := b.world(seed, rules, trace)
	w.cfg = w.draw()
	w.start()
	lag := w.upTo(min(maxLag, w.healAt-time.Second))
	w.at(w.upTo(w.healAt-lag), nil, func() {
		standby, record := w.store.clone(), w.check.clone()
		w.after(lag, nil, func() { w.failOver(standby, record) })
	})
	return w.play(seed)
}

// failOver promotes a standby. The checker forgets what the standby lacks: that loss is the
// price of asynchronous replication, and every invariant must hold for the rest.
func (w *world) failOver(standby store, record checker) {
	w.log("the store goes back from view %d to view %d", w.store.view.Version, standby.view.Version)
	w.lostViews = int(w.store.view.Version - standby.view.Version)
	for k := range w.cfg.keys {
		w.lostEvents += len(w.store.kbs[k].journal) - len(standby.kbs[k].journal)
	}
	record.ops = w.check.ops
	w.store, w.check = standby, record
	w.history, w.failedOverAt = w.history+1, w.now
	w.links.awayUntil = max(w.links.awayUntil, w.now+w.upTo(2*time.Second))
	if w.rules.IgnoreRewind {
		for _, n := range w.nodes {
			n.history = w.history
		}
	}
}

// isStale reports whether the node's memory is from before the failover.
func (n *node) isStale() bool { return n.history != n.w.history }

// rejoin models a node whose connection reaches another server: it drops all state and restarts under the same id. A
// node that was draining takes no partitions again.
func (n *node) rejoin() {
	w, id := n.w, n.bootID
	if !n.up || !n.isStale() {
		return
	}
	w.log("%s notices the failover", n)
	n.up, n.left = false, n.draining
	w.after(w.between(50*time.Millisecond, 500*time.Millisecond), nil, func() {
		if !n.up && !n.left {
			n.bootAs(id)
			n.tick()
		}
	})
}

// staleRead checks a read from memory that the failover has outdated: it must end with the lease.
func (c *checker) staleRead(g *grain) {
	if since := c.w.now - c.w.failedOverAt; since > c.w.cfg.timing.TTL {
		c.w.fail("INV6: kb%d: %s serves lost state %v after the failover", g.k, g.n, since)
	}
}

func (s store) clone() store {
	s.leases, s.places = slices.Clone(s.leases), maps.Clone(s.places)
	for k := range s.kbs {
		kb := &s.kbs[k]
		kb.journal, kb.keys = slices.Clone(kb.journal), slices.Clone(kb.keys)
	}
	return s
}

func (c checker) clone() checker {
	c.views = slices.Clone(c.views)
	for k := range c.kbs {
		r := &c.kbs[k]
		r.states, r.ops, r.acks = slices.Clone(r.states), maps.Clone(r.ops), slices.Clone(r.acks)
	}
	return c
}
