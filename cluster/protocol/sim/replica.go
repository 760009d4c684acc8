package sim

import (
	"slices"
	"time"

	"granary.dev/granary/cluster/protocol"
)

const (
	replicaCount     = 2
	readIndexTimeout = time.Second
)

// RunReplicated plays the schedule of a seed with replicas of each knowledge base, which get most of the reads.
func (b *Bench) RunReplicated(seed uint64, rules Rules, trace func(string)) Result {
	w := b.world(seed, rules, trace)
	w.cfg, w.hasReplicas = w.draw(), true
	w.start()
	return w.play(seed)
}

// replica models the follower of one knowledge base on one node.
type replica struct {
	n *node
	k int

	isLoaded  bool
	isReading bool // from the journal
	head      int64
	st        state
	announced int64 // the latest revision that an owner has reported as committed

	arrived   []replicaRead // wait for the next ReadIndex
	asking    []replicaRead // wait for the one in flight
	confirmed []replicaRead // wait for the journal
}

type replicaRead struct {
	floor    int64 // what had been seen when it arrived
	revision int64 // that the owner has reported for it
	reply    func(reply)
}

// successors returns the nodes that have the replicas of k in n's view.
func (n *node) successors(k int) (nodes []*node) {
	owner, _ := n.place.Owner(identity(k))
	names := protocol.Successors(tableConfig, n.view(), identity(k), owner.Name, replicaCount)
	for _, p := range n.w.nodes {
		if slices.Contains(names, p.name) {
			nodes = append(nodes, p)
		}
	}
	return nodes
}

// sendHeartbeats starts the replicas of the node's grains, and announces what is committed. Like the real owner, it
// checks no lease.
func (n *node) sendHeartbeats() {
	for k := range n.w.cfg.keys {
		if n.grains[k].phase != active {
			continue
		}

		head := n.grains[k].head
		for _, p := range n.successors(k) {
			n.w.links.send(n, p, func() {
				if p.replicas[k] == nil {
					p.replicas[k] = &replica{n: p, k: k}
				}
				p.replicas[k].announce(head)
			})
		}
	}
}

// routeOverReplicas is [world.route] that first tries a replica for most reads. It may be any node, as a route can be old.
func (w *world) routeOverReplicas(gate *node, o *op, answer func(reply)) {
	if isRead := o.kind == readValue || o.kind == search; !w.hasReplicas || !isRead || w.chance(0.3) {
		w.route(gate, o, answer)
		return
	}

	to := w.anyNode()
	respond := func(r reply) {
		w.links.send(to, gate, func() {
			if r.code == replyOK {
				answer(r)
			} else {
				w.route(gate, o, answer)
			}
		})
	}
	w.links.send(gate, to, func() { to.replicas[o.k].read(respond) })
}

// read takes a client's read. r may be nil.
func (r *replica) read(respond func(reply)) {
	if r == nil || !r.isLoaded {
		respond(reply{code: replyMoved})
		return
	}

	w := r.n.w
	read := replicaRead{floor: w.check.floor(r.k), reply: respond}
	switch {
	case w.rules.SkipReadIndex:
		r.confirmed = append(r.confirmed, read)
		r.serve()
	case w.rules.JoinReadIndex && r.asking != nil:
		r.asking = append(r.asking, read)
	default:
		r.arrived = append(r.arrived, read)
		r.askOwner()
	}
}

// askOwner sends one ReadIndex for the reads that have arrived. To the owner it is a read like any other.
func (r *replica) askOwner() {
	if r.asking != nil || r.arrived == nil {
		return
	}
	r.asking, r.arrived = r.arrived, nil

	isAnswered := false
	receive := func(got reply) {
		if isAnswered {
			return
		}
		isAnswered = true

		for _, read := range r.asking {
			if read.revision = got.head; got.code == replyOK {
				r.confirmed = append(r.confirmed, read)
			} else {
				read.reply(got)
			}
		}
		r.asking = nil

		r.announce(got.head)
		r.askOwner()
	}

	w := r.n.w
	w.after(readIndexTimeout, r.n, func() { receive(reply{code: replyUnknown}) })
	w.route(r.n, &op{k: r.k, kind: readValue}, receive)
}

// announce makes the replica catch up with a committed revision. Its first load reads all that the store has.
func (r *replica) announce(revision int64) {
	r.announced = max(r.announced, revision)
	r.serve()
	if r.isReading || r.isLoaded && r.head >= r.announced {
		return
	}

	w, target := r.n.w, r.announced
	var journal []entry
	r.isReading = true
	r.n.request(storeTimeout, nil, func() { journal = w.store.kbs[r.k].journal }, func(res outcome) {
		if r.isReading = false; res != answered {
			return // the next heartbeat retries
		}

		if r.isLoaded && !w.rules.ServeUnannounced {
			journal = journal[:target]
		}
		for _, e := range journal[r.head:] {
			r.st = r.st.apply(e)
		}
		r.head, r.isLoaded = int64(len(journal)), true
		r.announce(target)
	})
}

// serve answers the reads whose revision the replica has reached, unless it is ahead of what an owner has announced.
func (r *replica) serve() {
	w := r.n.w
	if r.head > r.announced && !w.rules.ServeUnannounced {
		return
	}

	r.confirmed = slices.DeleteFunc(r.confirmed, func(read replicaRead) bool {
		if read.revision > r.head && !w.rules.SkipCatchUp {
			return false
		}
		w.replicaReads++
		w.check.readOnReplica(r, read.floor)
		read.reply(reply{code: replyOK})
		return true
	})
}

// adoptReplica returns the state from which a load continues, and the events of the journal that it lacks.
func (g *grain) adoptReplica(journal []entry) (state, []entry) {
	w, r := g.n.w, g.n.replicas[g.k]
	g.n.replicas[g.k] = nil
	if r == nil || !r.isLoaded || r.head > int64(len(journal)) {
		return state{}, journal
	}

	w.adoptions++
	if w.rules.AdoptWithoutReplay {
		return r.st, nil
	}
	return r.st, journal[r.head:]
}

// readOnReplica: INV12, INV18.
func (c *checker) readOnReplica(r *replica, floor int64) {
	record := &c.kbs[r.k]
	switch {
	case r.head < floor:
		c.w.fail("INV18: kb%d: the replica on %s shows event %d, though %d had been seen before the read began",
			r.k, r.n, r.head, floor)
	case r.st != record.states[r.head]:
		c.w.fail("INV12: kb%d: the replica on %s is not the fold of %d events", r.k, r.n, r.head)
	}
	record.floor = max(record.floor, r.head)
}
