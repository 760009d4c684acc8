package clusterops

import (
	"cmp"
	"context"
	"sync"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/gateway/service/operator"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Limits on what the map shows of one node.
const (
	maxGrainsOnMap    = 50
	maxBuildsReported = 100
)

// Map implements operator.Overview.
func (s *Service) Map(ctx context.Context, tenant string) (out *v1.GetClusterMapResponse, err error) {
	out = &v1.GetClusterMapResponse{}
	if s.isCluster() {
		out.View, err = s.View(ctx)
	}
	peers := s.describeAll(ctx)
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	var all sync.WaitGroup
	for _, p := range peers {
		// Clone the node, because assessHealth reads it concurrently.
		node := &v1.MappedNode{Node: proto.CloneOf(p.Node), Builds: p.builds, QueueLength: p.queue}
		node.Resources = p.resources
		if out.Nodes = append(out.Nodes, node); p.Activations > 0 {
			all.Go(func() { s.mapGrains(ctx, p.name, node, tenant) })
		}
	}
	out.Health = s.assessHealth(ctx, peers)
	all.Wait()
	return out, ctx.Err()
}

// mapGrains adds a node's first activations to the map.
func (s *Service) mapGrains(ctx context.Context, name string, node *v1.MappedNode, tenant string) {
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	page, err := s.Activations(ctx, operator.ActivationQuery{
		Node:       name,
		Tenant:     tenant,
		Limit:      maxGrainsOnMap + 1,
		SkipVacant: true,
	})
	if err != nil {
		node.Node.Problems, node.Node.Healthy, node.Builds = []string{notResponding}, false, nil
		return
	}
	grains := page.GetActivations()
	node.Activations, node.MoreActivations = grains[:min(len(grains), maxGrainsOnMap)], len(grains) > maxGrainsOnMap
}

// describeSingleNode returns the status of a standalone node. It has no view or gossip, and its description
// lacks what DescribeSelf adds in a cluster.
func (s *Service) describeSingleNode(ctx context.Context) *peer {
	self := s.newPeer(protocol.NodeID{Name: s.cfg.Node, Boot: s.cfg.Cluster.Self().Boot}, v1.NodeState_NODE_STATE_LIVE)
	self.Version, self.Partitions = s.cfg.Version, int32(s.cfg.Cluster.Partitions())
	s.describe(ctx, self)
	self.resources = s.describeResources()
	self.failingGrains, _ = s.FailingGrains()
	self.lostVectorScopes = s.lostVectorScopes()
	self.setProblems(append(self.Problems, s.modelProblems()...)...)
	busy := s.cfg.Load.report(s.cfg.Grains.Stats())
	self.breakers, self.queue, self.builds = s.openBreakers(), busy.GetQueue(), s.cfg.Grains.Builds(maxBuildsReported)
	if used := busy.GetUsed(); len(used) > 0 {
		self.Load = float64(used[0])
	}
	return self
}
