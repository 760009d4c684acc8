package cluster

import (
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/cluster/gossip"
	"granary.dev/granary/cluster/protocol"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

const (
	maxMovesPerRound = 2 // tenants or grains that a node relocates in one round
	// maxRebalanceMoves is how many a node relocates on an operator's request.
	maxRebalanceMoves = 20
)

// load returns this node's load.
func (s *membership) load() float64 {
	if s.cfg.Load != nil {
		return s.cfg.Load()
	}
	return s.stats.load()
}

// plan returns what should leave this node. An overloaded node sheds single grains, and an unhealthy one tenants.
func (s *membership) plan(now *snapshot, loads map[Identity]grainLoad, most int, stay time.Duration) []protocol.Move {
	in := protocol.PlanInput{Node: s.node.cfg.Name, Candidates: s.candidates(now), Most: most, CoolDown: stay}

	isOverloaded := slices.ContainsFunc(in.Candidates, func(c protocol.Candidate) bool {
		return c.Node == in.Node && c.Healthy && c.IsOverloaded()
	})
	if isOverloaded && s.cfg.MayMoveGrains() {
		return planGrains(now, in, loads)
	}

	if moves := s.planTenants(now, in, s.sumByTenant(loads)); len(moves) > 0 {
		return moves
	}
	return s.returnIdleGrains(now, most)
}

// planGrains plans the moves of single grains. None has a home to return to while it is in use: its return could
// overload that node again, and it would go back and forth.
func planGrains(now *snapshot, in protocol.PlanInput, loads map[Identity]grainLoad) []protocol.Move {
	locality := map[string]float64{in.Node: 1}
	for id, load := range loads {
		if now.view.IsPinned(id.Tenant) || !now.local(id.Hash(), id.Tenant) {
			continue
		}

		in.Tenants = append(in.Tenants, protocol.Hosted{
			Tenant:   id.Tenant,
			Grain:    protocol.Grain{Kind: id.Kind, ID: id.ID},
			Load:     load.cpu,
			Memory:   load.memory,
			Placed:   time.Since(now.tenures.Of(id).CommittedAt),
			Locality: locality,
		})
	}
	return protocol.PlanMoves(in)
}

// returnIdleGrains ends the overrides of grains that were moved here and have been passivated, or deleted. That costs
// no load, and keeps the view small.
func (s *membership) returnIdleGrains(now *snapshot, most int) (moves []protocol.Move) {
	for _, o := range now.view.Overrides {
		if o.Grain.IsZero() || o.Node != s.node.cfg.Name || len(moves) == most {
			continue
		}

		id := o.Grain.Of(o.Tenant)
		hasSettled := time.Since(now.tenures.Of(id).CommittedAt) >= s.cfg.CoolDown
		if hasSettled && s.node.registry.find(&id, id.Hash()) == nil {
			home, _ := now.place.Home(id.Hash())
			moves = append(moves, protocol.Move{
				Tenant: o.Tenant,
				Grain:  o.Grain,
				From:   o.Node,
				To:     home.Name,
				Back:   true,
				Why:    protocol.WhyHome,
			})
		}
	}
	return moves
}

// planTenants plans the moves of whole tenants.
func (s *membership) planTenants(now *snapshot, in protocol.PlanInput, shares map[string]grainLoad) []protocol.Move {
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
			Load:     load.cpu,
			Memory:   load.memory,
			Placed:   time.Since(now.tenures.Of(id).CommittedAt),
			Locality: map[string]float64{in.Node: 1},
		})
		if guest && homes[tenant] == "" && in.Tenants[len(in.Tenants)-1].Placed >= in.CoolDown {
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
	s.node.registry.eachGrain(func(a *activation) {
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
	told := make(map[string]*gossip.Meta)
	for _, m := range s.gossip.Load().members() {
		if !m.State.Gone() {
			told[m.ID] = &m.Meta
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
			c.Memory, c.MemoryLimit = t.Memory, t.MemoryLimit
		}
		if m.NodeID == now.self {
			c.Healthy, c.Load = s.stats.healthy(), s.load()
			c.Memory, c.MemoryLimit = s.workingSet.Load(), s.cfg.MemoryLimit
		}
		if !s.cfg.MayMoveGrains() {
			c.MemoryLimit = 0 // some nodes may not report their memory
		}
		out = append(out, c)
	}
	return out
}

// executeMove relocates one tenant or grain.
func (s *membership) executeMove(ctx context.Context, m protocol.Move) error {
	to := m.To
	if m.Back {
		to = ""
	}
	ctx, cancel := context.WithTimeout(ctx, relocateTime)
	defer cancel()
	return s.relocate(ctx, protocol.Relocate{Tenant: m.Tenant, Grain: m.Grain, Node: to, Auto: true})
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
	now := n.snapshot.Load()
	out := &nodev1.NodeMoves{}
	if !now.serving {
		return out, nil
	}
	for _, m := range s.plan(now, s.measureGrains(), maxRebalanceMoves, 0) {
		if !dryRun {
			if err := s.executeMove(ctx, m); err != nil {
				return out, err
			}
		}
		out.Moves = append(out.Moves, &nodev1.NodeMove{
			Tenant:    m.Tenant,
			Grain:     m.Grain.ID,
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
