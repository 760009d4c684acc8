package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/cluster/protocol"
)

// tickEvery is the resolution of the membership's timers.
const tickEvery = 25 * time.Millisecond

// incarnation is one membership of the node, from its first lease until it leaves or is evicted. Only the goroutine
// that runs it may use it, except for post.
type incarnation struct {
	s       *membership
	id      protocol.NodeID
	m       protocol.Node
	gossip  *gossipSession
	tenures *protocol.Tenures

	inputs  chan protocol.Input
	signals chan relocation
	ctx     context.Context // ends with this incarnation
	end     context.CancelFunc

	over     bool
	why      error
	parting  bool
	reported protocol.Pending
	waits    []relocation
	logged   time.Time // when a refused join was last logged

	outdoneSince time.Time // since when another member has the model that this node lacks
	yields       bool      // it is leaving for that reason
}

// relocation is a caller that waits for a tenant to be placed.
type relocation struct {
	protocol.Relocate
	done chan error // capacity 1
}

// errNotMember means that the incarnation ended before it received a posted input.
var errNotMember = errors.New("cluster: the node is not currently a member")

// errYielded means that the incarnation has left gracefully, and that the next one should stand by.
var errYielded = errors.New("cluster: the node has yielded to hosts that have the embedding model")

// runIncarnation runs one incarnation and returns why it ended, or nil after a graceful leave.
func (s *membership) runIncarnation() error {
	l, err := s.startIncarnation()
	if err != nil {
		s.ready(err)
		return err
	}
	defer s.endIncarnation(l)

	if l.mustStandBy() {
		if !l.standBy() {
			return s.ctx.Err()
		}
		s.preloads.beforeJoin()
	}

	s.log.Info("joining the cluster", slog.String("id", l.id.String()))
	s.incarnation.Store(l)
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	modelChecks := time.NewTicker(s.cfg.Timing.RenewEvery)
	defer modelChecks.Stop()

	drain := s.drain
	l.step(protocol.Tick{})
	for !l.over {
		select {
		case <-t.C:
			l.step(protocol.Tick{})
		case <-modelChecks.C:
			l.yieldToModelHolders()
		case in := <-l.inputs:
			l.step(in)
		case r := <-l.signals:
			l.waits = append(l.waits, r)
			l.step(r.Relocate)
		case <-s.poke:
			l.step(protocol.Newer{Version: s.newer.Load()})
		case <-l.gossip.changed():
			l.postGossipHints()
		case <-drain:
			drain = nil
			l.startDrain()
		case <-s.ctx.Done():
			l.over, l.why = true, s.ctx.Err()
		}
		l.reportHandoffs()
	}

	if wasDrained := drain == nil; l.why == nil && l.yields && !wasDrained {
		return errYielded
	}
	return l.why
}

// startDrain begins to leave once the next owners have loaded this node's slow grains.
func (l *incarnation) startDrain() {
	if l.m.Phase() != protocol.Inside {
		l.step(protocol.StartDrain{})
		return
	}

	l.s.wg.Go(func() {
		l.s.preloads.beforeDrain(l.ctx, l.id)
		l.post(protocol.StartDrain{})
	})
}

func (s *membership) newID() protocol.NodeID {
	return protocol.NodeID{Name: s.node.cfg.Name, Boot: uuid.NewString()[:13]}
}

// startIncarnation creates an incarnation that owns nothing yet.
func (s *membership) startIncarnation() (*incarnation, error) {
	id := s.newID()
	if s.cfg.Boot != "" && !s.hasRun {
		id.Boot = s.cfg.Boot
	}
	s.hasRun = true

	m, err := protocol.NewNode(protocol.NodeConfig{
		Self:        id,
		Addr:        s.addr,
		Zone:        s.cfg.Zone,
		Fingerprint: s.fingerprint,
		Timing:      s.cfg.Timing,
	}, s.cfg.Clock())
	if err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	l := &incarnation{s: s, id: id, m: m, inputs: make(chan protocol.Input, 64), signals: make(chan relocation)}
	l.ctx, l.end = context.WithCancel(s.ctx)
	l.gossip = s.startGossip(id)
	return l, nil
}

// endIncarnation stops the remaining grains, which can no longer commit or respond. After a graceful leave there are
// none.
func (s *membership) endIncarnation(l *incarnation) {
	s.incarnation.Store(nil)
	s.lease.Store(&protocol.Lease{})
	now := s.node.snapshot.Load()
	if !now.singleNode {
		s.publish(&snapshot{view: now.view, place: now.place, self: l.id, id: l.id.String()})
	}
	s.node.stopGrains()
	l.end()
	for _, w := range l.waits {
		w.done <- errNotMember
	}
	s.stopGossip(l.gossip)
}

// post sends an input to the incarnation from any goroutine.
func (l *incarnation) post(in protocol.Input) bool {
	select {
	case l.inputs <- in:
		return true
	case <-l.ctx.Done():
		return false
	}
}

// step feeds an input to the state machine and executes its outputs.
func (l *incarnation) step(in protocol.Input) {
	if l.over {
		return
	}
	next, out := l.m.Step(l.s.cfg.Clock(), in)
	l.m = next
	lease := next.Lease()
	if *l.s.lease.Load() != lease {
		l.s.lease.Store(&lease)
	}
	for _, o := range out {
		l.execute(o)
	}
}

func (l *incarnation) execute(o protocol.Output) {
	switch o := o.(type) {
	case protocol.RenewLease:
		l.renew(o)
	case protocol.SwapView:
		l.swap(o)
	case protocol.Probe:
		l.probe(o.Peers)
	case protocol.ViewChanged:
		l.viewChanged(o.View)
	case protocol.Lapsed:
		l.s.lapses.Add(1)
		l.s.log.Warn("lease expired; reads are verified against the store until it is renewed")
	case protocol.Leaving:
		l.parting = true
		l.place(l.s.node.snapshot.Load().place)
	case protocol.Ended:
		l.over, l.why = true, o.Why
	case protocol.JoinRefused:
		l.logJoinRefusal(o.Why)
	case protocol.RelocateRefused:
		l.settleRelocation(o.Relocate, o.Why)
	}
}

// renew asks the store for a lease. An answer that comes too late is ignored by
// the state machine.
func (l *incarnation) renew(o protocol.RenewLease) {
	l.s.wg.Go(func() {
		ctx, cancel := context.WithTimeout(l.ctx, l.s.cfg.Timing.CallTimeout)
		defer cancel()
		heard := l.s.newer.Load()
		v, survey, err := l.s.cfg.Store.Renew(ctx, o.RenewRequest)
		if err != nil {
			if l.ctx.Err() == nil {
				l.s.log.Warn("failed to renew the lease", slog.Any("error", err))
			}
			l.post(protocol.RenewFailed{Call: o.Call, Final: errors.Is(err, protocol.ErrFinal)})
			return
		}
		if v.Version < heard { // a view that the store has lost must not mask later hints
			l.s.newer.CompareAndSwap(heard, v.Version)
		}
		l.post(protocol.Renewed{Call: o.Call, View: v, Survey: survey})
	})
}

func (l *incarnation) swap(o protocol.SwapView) {
	l.s.wg.Go(func() {
		ctx, cancel := context.WithTimeout(l.ctx, l.s.cfg.Timing.CallTimeout)
		defer cancel()
		v, err := l.s.cfg.Store.Swap(ctx, o.Next, l.id)
		if err != nil {
			if l.ctx.Err() == nil && !errors.Is(err, protocol.ErrConflict) {
				l.s.log.Warn("failed to update the cluster view", slog.Any("error", err))
			}
			l.post(protocol.SwapFailed{Call: o.Call})
			return
		}
		l.notifyMembers(v)
		l.post(protocol.Swapped{Call: o.Call, View: v})
	})
}

// notifyMembers makes the other members read a view that this node committed.
func (l *incarnation) notifyMembers(v protocol.View) {
	for i := range v.Members {
		m := v.Members[i]
		if m.State.Active() && m.NodeID != l.id {
			l.s.wg.Go(func() { _, _ = l.s.ping(l.ctx, m.Addr, l.id.String(), v.Version, "") })
		}
	}
}

// probe checks connectivity to each member in both directions.
func (l *incarnation) probe(peers []protocol.NodeID) {
	view := l.m.View()
	for _, p := range peers {
		m, _ := view.Find(p)
		l.s.wg.Go(func() {
			r, err := l.s.ping(l.ctx, m.Addr, l.id.String(), view.Version, l.s.addr)
			l.post(protocol.Probed{Peer: p, Out: err == nil && r.GetNode() == p.String(), In: r.GetReached()})
		})
	}
}

// logJoinRefusal logs why the node may not join, at a limited rate.
func (l *incarnation) logJoinRefusal(why error) {
	if errors.Is(why, protocol.ErrFingerprint) {
		l.s.ready(fmt.Errorf("cluster: %w", why))
	}
	if time.Since(l.logged) > 5*time.Second {
		l.logged = time.Now()
		l.s.log.Warn("the node cannot join the cluster yet", slog.Any("error", why))
	}
}

// viewChanged recomputes the placement.
func (l *incarnation) viewChanged(v protocol.View) {
	place, err := protocol.NewPlacement(v, l.s.tables)
	if err != nil {
		// No node can compute a placement for this view, so serve nothing under it.
		l.s.log.Error("failed to compute placement for the cluster view",
			slog.Int64("view", v.Version), slog.Any("error", err))
		place = &protocol.Placement{}
	}
	l.tenures = l.tenures.Follow(v, place)
	before := l.s.node.snapshot.Load().view
	l.place(place)
	l.s.disconnectDeparted(before, v)
	l.s.log.Info("cluster view changed",
		slog.Int64("view", v.Version), slog.Int("round", v.Round), slog.String("members", describe(v)))
	for _, w := range l.waits {
		l.relocated(v, w)
	}
	if l.m.Phase() != protocol.Outside {
		l.s.ready(nil)
	}
	l.s.cfg.Changed()
}

// place publishes a new snapshot, and hands off the grains that are now placed elsewhere. Publishing stops their
// intake and their leased reads.
func (l *incarnation) place(p *protocol.Placement) {
	l.s.publish(&snapshot{
		view:    l.m.View(),
		place:   p,
		tenures: l.tenures,
		self:    l.id,
		id:      l.id.String(),
		serving: l.m.Phase() == protocol.Inside,
	})
	l.s.node.handOff()
	l.gossip.announce(l.m.View().Version, l.parting)
}

// reportHandoffs tells the state machine how many grains await hand-off.
func (l *incarnation) reportHandoffs() {
	v := l.s.node.snapshot.Load()
	if l.over || v.singleNode || l.m.Phase() == protocol.Outside {
		return
	}
	now := protocol.Pending{View: v.view.Version, Grains: int(l.s.pending.Load()), All: l.parting}
	if now == l.reported {
		return
	}
	l.reported = now
	l.step(now)
}

func describe(v protocol.View) string {
	var out []string
	for i := range v.Members {
		if m := &v.Members[i]; m.State.Active() {
			out = append(out, m.Name+"="+string(m.State))
		}
	}
	return strings.Join(out, " ")
}
