package node

import (
	"cmp"
	"context"
	"sync"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/gateway/service/operator"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// How much of one node is on the map.
const (
	grainsMapped = 50
	buildsTold   = 100
)

// Map implements operator.Overview.
func (o *operators) Map(ctx context.Context, tenant string) (out *v1.GetClusterMapResponse, err error) {
	out = &v1.GetClusterMapResponse{}
	if o.n.cfg.shared() {
		out.View, err = o.View(ctx)
	}
	peers := o.describeAll(ctx)
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	var all sync.WaitGroup
	for _, p := range peers {
		// judge reads p meanwhile
		node := &v1.MappedNode{Node: proto.CloneOf(p.Node), Builds: p.builds, QueueLength: p.queue}
		if out.Nodes = append(out.Nodes, node); p.Activations > 0 {
			all.Go(func() { o.mapGrains(ctx, p.name, node, tenant) })
		}
	}
	out.Health = o.judge(ctx, peers)
	all.Wait()
	return out, ctx.Err()
}

// mapGrains asks a node for the first grains that it has.
func (o *operators) mapGrains(ctx context.Context, name string, node *v1.MappedNode, tenant string) {
	ctx, cancel := context.WithTimeout(ctx, describeTime)
	defer cancel()
	page, err := o.Activations(ctx, operator.ActivationQuery{
		Node:       name,
		Tenant:     tenant,
		Limit:      grainsMapped + 1,
		SkipVacant: true,
	})
	if err != nil {
		node.Node.Problems, node.Node.Healthy, node.Builds = []string{notAnswering}, false, nil
		return
	}
	grains := page.GetActivations()
	node.Activations, node.MoreActivations = grains[:min(len(grains), grainsMapped)], len(grains) > grainsMapped
}

// lone is a node that is no member of a cluster. It has neither view nor gossip to learn of
// itself from, and its description lacks what only other nodes ask for.
func (o *operators) lone(ctx context.Context) *peer {
	n := o.n
	self := o.newPeer(protocol.NodeID{Name: n.cfg.Node, Boot: n.cluster.Self().Boot}, v1.NodeState_NODE_STATE_LIVE)
	self.Version, self.Partitions = version(), int32(n.cluster.Partitions())
	o.describe(ctx, self)
	self.failingGrains, _ = n.failingGrains()
	self.setProblems(append(self.Problems, n.modelProblems()...)...)
	busy := n.work.tell(n.grains.Stats())
	self.breakers, self.queue, self.builds = n.openBreakers(), busy.GetQueue(), n.grains.Builds(buildsTold)
	if used := busy.GetUsed(); len(used) > 0 {
		self.Load = float64(used[0])
	}
	return self
}
