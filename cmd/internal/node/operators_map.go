package node

import (
	"context"
	"sync"

	"granary.dev/granary/gateway/service/operator"
)

// How much of one node is on the map.
const (
	grainsMapped = 50
	buildsTold   = 100
)

// Map implements operator.Overview.
func (o *operators) Map(ctx context.Context, tenant string) (operator.ClusterMap, error) {
	var out operator.ClusterMap
	if o.n.cfg.shared() {
		view, err := o.View(ctx)
		if err != nil {
			return out, err
		}
		out.View = &view
	}
	nodes, err := o.Nodes(ctx)
	if err != nil {
		return out, err
	}
	out.Nodes = make([]operator.MappedNode, len(nodes))
	var all sync.WaitGroup
	for i := range nodes {
		out.Nodes[i].ClusterNode = nodes[i]
		if nodes[i].Activations > 0 {
			all.Go(func() { o.mapGrains(ctx, &out.Nodes[i], tenant) })
		}
	}
	out.Health = o.judge(ctx, nodes)
	all.Wait()
	return out, ctx.Err()
}

// mapGrains asks a node for the first grains that it has.
func (o *operators) mapGrains(ctx context.Context, node *operator.MappedNode, tenant string) {
	ctx, cancel := context.WithTimeout(ctx, describeTime)
	defer cancel()
	page, err := o.Activations(ctx, operator.ActivationQuery{Node: node.Name, Tenant: tenant, Limit: grainsMapped + 1, SkipVacant: true})
	if err != nil {
		node.Problems, node.Builds = []string{notAnswering}, nil
		return
	}
	node.Grains, node.MoreGrains = page.Items[:min(len(page.Items), grainsMapped)], len(page.Items) > grainsMapped
}

// lone is a node that is no member of a cluster. It has neither view nor gossip to learn of
// itself from, and its description lacks what only other nodes ask for.
func (o *operators) lone(ctx context.Context) operator.ClusterNode {
	n := o.n
	self := operator.ClusterNode{Name: n.cfg.Node, Boot: n.cluster.Self().Boot, State: operator.NodeLive, Self: true,
		Version: version(), Partitions: n.cluster.Partitions()}
	o.describe(ctx, &self)
	self.FailingGrains, _ = n.failingGrains()
	self.Problems = append(self.Problems, n.modelProblems()...)
	busy := n.work.tell(n.grains.Stats())
	self.Breakers, self.Queue, self.Builds = clusterBreakers(self.Name, n.openBreakers()), busy.GetQueue(), n.grains.Builds(buildsTold)
	if used := busy.GetUsed(); len(used) > 0 {
		self.Load = float64(used[0])
	}
	return self
}
