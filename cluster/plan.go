package cluster

import (
	"context"
	"math"
	"strings"
	"time"

	"granary.dev/granary/cluster/protocol"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

const (
	maxMovesPerRound = 2 // tenants a node relocates in one round
	// maxRebalanceMoves is how many tenants a node relocates on an operator's request.
	maxRebalanceMoves = 20
)

// tenantLoads estimates each tenant's part of the node's load, from the calls to its grains since the last round.
func (s *membership) tenantLoads() map[string]float64 {
	calls, total := make(map[string]float64), 0.0
	s.node.registry.each(func(a *activation) {
		a.mu.Lock()
		n := float64(a.served - a.counted)
		a.counted = a.served
		a.mu.Unlock()
		calls[a.id.Tenant] += n
		total += n
	})
	load := s.load()
	for tenant, n := range calls {
		if total > 0 {
			calls[tenant] = load * n / total
		}
	}
	s.lastTenantLoads.Store(&calls)
	return calls
}

// load returns this node's load.
func (s *membership) load() float64 {
	if s.cfg.Load != nil {
		return s.cfg.Load()
	}
	return s.stats.load()
}

// plan returns the tenants that should leave this node.
func (s *membership) plan(now *snapshot, shares map[string]float64, most int, stay time.Duration) []protocol.Move {
	in := protocol.PlanInput{Node: s.node.cfg.Name, Candidates: s.candidates(now), Most: most, CoolDown: stay}
	homes := s.homes(now, in.Candidates)
	idle := ""
	for tenant, load := range shares {
		o, guest := now.view.Override(tenant)
		if guest && !o.Auto && s.stats.healthy() {
			continue // pinned by an operator
		}
		id := Identity{Kind: s.cfg.TenantKind, Tenant: tenant, ID: tenant}
		in.Tenants = append(in.Tenants, protocol.Hosted{
			Tenant:   tenant,
			Home:     homes[tenant],
			Load:     load,
			Placed:   time.Since(now.tenures.Of(id).CommittedAt),
			Locality: map[string]float64{in.Node: 1},
		})
		if guest && homes[tenant] == "" && in.Tenants[len(in.Tenants)-1].Placed >= stay {
			idle = tenant
		}
	}
	moves := protocol.PlanMoves(in)
	if len(moves) == 0 && idle != "" {
		// The table places all its active grains here too, so the override has no effect.
		moves = append(moves, protocol.Move{
			Tenant: idle,
			From:   in.Node,
			To:     in.Node,
			Back:   true,
			Why:    protocol.WhyHome,
		})
	}
	return moves
}

// homes returns the home node of each tenant that an override has placed here. The table spreads a tenant's grains over
// many nodes; its home is the most loaded node that would receive one of its active grains.
func (s *membership) homes(now *snapshot, all []protocol.Candidate) map[string]string {
	load := make(map[string]float64, len(all))
	for _, c := range all {
		load[c.Node] = c.Load
		if !c.Healthy {
			load[c.Node] = math.Inf(1)
		}
	}
	out := make(map[string]string)
	s.node.registry.each(func(a *activation) {
		if o, guest := now.view.Override(a.id.Tenant); !guest || !o.Auto {
			return
		}
		home, ok := now.place.Home(a.hash)
		if was := out[a.id.Tenant]; ok && home.Name != s.node.cfg.Name && (was == "" || load[home.Name] > load[was]) {
			out[a.id.Tenant] = home.Name
		}
	})
	return out
}

// candidates returns the live members with their gossip metadata. A member unknown to gossip counts as unhealthy.
func (s *membership) candidates(now *snapshot) []protocol.Candidate {
	told := make(map[string]*protocol.Candidate)
	for _, m := range s.gossip.Load().members() {
		if !m.State.Gone() {
			told[m.ID] = &protocol.Candidate{Healthy: m.Meta.Healthy, Load: m.Meta.Load}
		}
	}
	var out []protocol.Candidate
	for i := range now.view.Members {
		m := &now.view.Members[i]
		if m.State != protocol.Live {
			continue
		}
		c := protocol.Candidate{Node: m.Name, Latency: s.latencies.get(m.NodeID)}
		if t := told[m.String()]; t != nil {
			c.Healthy, c.Load = t.Healthy, t.Load
		}
		if m.NodeID == now.self {
			c.Healthy, c.Load = s.stats.healthy(), s.load()
		}
		out = append(out, c)
	}
	return out
}

// executeMove relocates one tenant.
func (s *membership) executeMove(ctx context.Context, m protocol.Move) error {
	to := m.To
	if m.Back {
		to = ""
	}
	ctx, cancel := context.WithTimeout(ctx, relocateTime)
	defer cancel()
	return s.relocate(ctx, protocol.Relocate{Tenant: m.Tenant, Node: to, Auto: true})
}

// relocateTime bounds the wait for the view change.
const relocateTime = 10 * time.Second

// Rebalance makes every member relocate the tenants that should move. With dryRun the members only report their plans.
func (n *Node) Rebalance(ctx context.Context, dryRun bool) ([]*nodev1.NodeMove, error) {
	if n.membership == nil {
		return nil, ErrSingleNode
	}
	v := n.snapshot.Load().view
	var moves []*nodev1.NodeMove
	for i := range v.Members {
		if v.Members[i].State != protocol.Live {
			continue
		}
		r, err := n.adminOn(ctx, v.Members[i].Name, &nodev1.AdminRequest{Operation: &nodev1.AdminRequest_Rebalance{
			Rebalance: &nodev1.RebalanceNode{DryRun: dryRun}}})
		if err != nil {
			return moves, err
		}
		moves = append(moves, r.GetMoves().GetMoves()...)
	}
	return moves, nil
}

// rebalance runs this node's part of Rebalance, without waiting for the load to settle.
func (n *Node) rebalance(ctx context.Context, dryRun bool) (*nodev1.NodeMoves, error) {
	s := n.membership
	if s == nil {
		return nil, ErrSingleNode
	}
	now, shares := n.snapshot.Load(), s.lastTenantLoads.Load()
	out := &nodev1.NodeMoves{}
	if !now.serving || shares == nil {
		return out, nil
	}
	for _, m := range s.plan(now, *shares, maxRebalanceMoves, 0) {
		if !dryRun {
			if err := s.executeMove(ctx, m); err != nil {
				return out, err
			}
		}
		out.Moves = append(out.Moves, &nodev1.NodeMove{
			Tenant:    m.Tenant,
			From:      m.From,
			To:        m.To,
			Why:       strings.ToLower(m.Why),
			FromScore: nodeScore(m.FromScore),
			ToScore:   nodeScore(m.ToScore),
		})
	}
	return out, nil
}

func nodeScore(s protocol.Score) *nodev1.NodeScore {
	return &nodev1.NodeScore{Total: s.Total, Locality: s.Locality, Headroom: s.Headroom, Nearness: s.Nearness}
}
