package cluster

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/cluster/protocol"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// A node that is about to change the view first has the next owners load the grains that are slow to load. Their
// current owners serve them meanwhile. A preload gives no right to a grain, so the rules of package protocol know nothing
// of it: one that fails, or goes to the wrong node, only costs time and memory.
const (
	// preloadTimeout is how long a change of the view waits for its preloads. Those in progress then go on.
	preloadTimeout = 15 * time.Second

	concurrentPreloads  = 4   // that one change of the view waits for
	maxFailoverPreloads = 256 // that a node asks for under one view
)

// preloader requests preloads from other nodes, and starts those of this node.
type preloader struct {
	s *membership

	mu sync.Mutex

	// The failovers that were prepared under one view.
	failoverView int64
	failovers    map[Identity]bool
	without      map[protocol.NodeID]*protocol.Placement // once that member is dead
}

// isEnabled reports whether any kind of grain can be preloaded.
func (p *preloader) isEnabled() bool {
	return slices.ContainsFunc(p.s.node.cfg.Kinds, func(k Kind) bool { return k.Preload != nil })
}

// beforeJoin loads the grains that will move to this node.
func (p *preloader) beforeJoin() {
	if !p.isEnabled() {
		return
	}

	ctx, cancel := context.WithTimeout(p.s.ctx, p.s.cfg.Timing.CallTimeout)
	defer cancel()
	now, err := p.s.cfg.Store.View(ctx)
	if err != nil || now.Fingerprint != p.s.fingerprint {
		return // the cluster is new, or the join reports the problem
	}

	self := protocol.Member{NodeID: protocol.NodeID{Name: p.s.node.cfg.Name}, State: protocol.Live}
	p.beforeChange(p.s.ctx, now, now.Settled(self), "")
}

// beforeDrain has the other members load the grains of this node.
func (p *preloader) beforeDrain(ctx context.Context, self protocol.NodeID) {
	now := p.s.node.snapshot.Load().view
	p.beforeChange(ctx, now, now.Settled(protocol.Member{NodeID: self, State: protocol.Left}), "")
}

// beforeRelocation has the grains of a tenant loaded where they are going.
func (p *preloader) beforeRelocation(ctx context.Context, want protocol.Relocate) {
	now := p.s.node.snapshot.Load().view
	if next, err := now.Place(protocol.Override(want)); err == nil {
		p.beforeChange(ctx, now, next.Settled(), want.Tenant)
	}
}

// beforeChange preloads the slow grains that the next view places on other nodes, and waits for that. If tenant is
// not empty, only its grains move.
func (p *preloader) beforeChange(ctx context.Context, now, next protocol.View, tenant string) {
	if !p.isEnabled() {
		return
	}

	// Half of the caller's time is left for the change itself.
	timeout := preloadTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	owners := p.slowGrains(ctx, now, tenant)
	if len(owners) == 0 {
		return
	}
	place, err := p.placementOf(next)
	if err != nil {
		return
	}

	var requests errgroup.Group
	requests.SetLimit(concurrentPreloads)
	for id, owner := range owners {
		if to, ok := place.Owner(id); ok && to.Name != owner {
			requests.Go(func() error { return p.request(ctx, next, to, id) })
		}
	}
	if err := requests.Wait(); err != nil {
		p.s.log.Info("a grain moves without being preloaded", slog.Any("error", err))
	}
}

func (p *preloader) placementOf(v protocol.View) (*protocol.Placement, error) {
	return protocol.NewPlacement(v, protocol.NewTables(p.s.cfg.Table, 0))
}

// slowGrains asks all members for their grains that are slow to load, and returns the name of each one's owner.
func (p *preloader) slowGrains(ctx context.Context, v protocol.View, tenant string) map[Identity]string {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()

	list := &nodev1.AdminRequest{Operation: &nodev1.AdminRequest_ListActivations{
		ListActivations: &nodev1.ListNodeActivations{Tenant: tenant, OnlySlowToLoad: true},
	}}
	replies := make([]*nodev1.AdminResponse, len(v.Members))
	var wg sync.WaitGroup
	for i, m := range v.Members {
		if m.State.Active() {
			wg.Go(func() { replies[i], _ = p.ask(ctx, m, list) }) // an unreachable member serves no searches
		}
	}
	wg.Wait()

	owners := make(map[Identity]string)
	for i, reply := range replies {
		for _, a := range reply.GetActivations().GetActivations() {
			if a.GetSlowToLoad() { // a node of an earlier release lists all its grains
				owners[Identity{Kind: a.GetKind(), Tenant: a.GetTenant(), ID: a.GetGrain()}] = v.Members[i].Name
			}
		}
	}
	return owners
}

// request has a member of v preload a grain, and waits until it has.
func (p *preloader) request(ctx context.Context, v protocol.View, to protocol.NodeID, id Identity) error {
	member, _ := v.Find(to)
	_, err := p.ask(ctx, member, &nodev1.AdminRequest{Operation: &nodev1.AdminRequest_Preload{
		Preload: &nodev1.PreloadGrain{Kind: id.Kind, Tenant: id.Tenant, Grain: id.ID},
	}})
	return err
}

func (p *preloader) ask(ctx context.Context, m protocol.Member, r *nodev1.AdminRequest) (*nodev1.AdminResponse, error) {
	if m.Name == p.s.node.cfg.Name {
		return p.s.node.serveAdmin(ctx, r)
	}
	return p.s.admin(ctx, m.Addr, r)
}

// beforeFailover has a grain whose owner is unreachable loaded by the node that takes over if the owner is dead. The
// load then overlaps with the wait for the lease to expire. It does not block.
func (p *preloader) beforeFailover(now protocol.View, owner protocol.NodeID, id Identity) {
	p.mu.Lock()
	defer p.mu.Unlock()

	if now.Version > p.failoverView {
		p.failoverView = now.Version
		p.failovers = make(map[Identity]bool)
		p.without = make(map[protocol.NodeID]*protocol.Placement)
	}
	if p.failovers[id] || len(p.failovers) == maxFailoverPreloads || now.Version < p.failoverView {
		return
	}
	p.failovers[id] = true

	next := now.Settled(protocol.Member{NodeID: owner, State: protocol.Dead})
	if p.without[owner] == nil {
		place, err := p.placementOf(next)
		if err != nil {
			return
		}
		p.without[owner] = place
	}

	if to, ok := p.without[owner].Owner(id); ok && p.s.ctx.Err() == nil {
		p.s.wg.Go(func() {
			ctx, cancel := context.WithTimeout(p.s.ctx, adminTimeout)
			defer cancel()
			_ = p.request(ctx, next, to, id) // the preload goes on, and nobody waits for it
		})
	}
}

// awaitSpawns returns once no goroutine can be spawned any more. The membership's context must have ended.
func (p *preloader) awaitSpawns() {
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.failovers)
}

// serve preloads a grain on this node, and waits until it is loaded or ctx ends.
func (p *preloader) serve(ctx context.Context, r *nodev1.PreloadGrain) error {
	n := p.s.node
	id := Identity{Kind: r.GetKind(), Tenant: r.GetTenant(), ID: r.GetGrain()}
	kind, err := n.check(&id)
	if err != nil || kind.Preload == nil {
		return &Error{Reason: ReasonMalformed}
	}

	select {
	case <-p.s.drain:
		return ErrNodeState
	default:
	}
	if n.snapshot.Load().local(id.Hash(), id.Tenant) {
		return nil // it has arrived already
	}

	return kind.Preload(ctx, id.Tenant, id.ID)
}
