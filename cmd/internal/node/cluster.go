package node

import (
	"cmp"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cluster"
	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/memory"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// kinds returns the kinds of grains that a node hosts.
func (n *Node) kinds() []cluster.Kind {
	return []cluster.Kind{
		{
			Name:    grain.KindTenant,
			New:     n.grains.New,
			Request: func() proto.Message { return &nodev1.TenantCall{} },
			Reply:   func() proto.Message { return &nodev1.TenantReply{} },
		},
		{
			Name:    grain.KindKB,
			New:     n.grains.New,
			Preload: n.grains.Preload,
			Request: func() proto.Message { return &nodev1.KnowledgeBaseCall{} },
			Reply:   func() proto.Message { return &nodev1.KnowledgeBaseReply{} },
		},
		{
			Name:      grain.KindReplica,
			New:       n.grains.New,
			IsReplica: true,
			Request:   func() proto.Message { return &nodev1.KnowledgeBaseCall{} },
			Reply:     func() proto.Message { return &nodev1.KnowledgeBaseReply{} },
		},
	}
}

// newSharedConfig returns how the node takes part in a cluster, or nil for a single node.
func (n *Node) newSharedConfig(waker *grain.Waker) (*cluster.Shared, error) {
	if !n.cfg.isCluster() {
		return nil, nil
	}
	k := &n.cfg.Cluster
	out := &cluster.Shared{
		Store:         n.database,
		Errors:        grain.ErrorCodec{},
		Listen:        k.Actors,
		RequestMemory: memory.ForPeers(),
		Zone:          k.Zone,
		Version:       cmp.Or(n.cfg.Doubles.Version, version()),
		Format:        kb.FormatNewest,
		Routes:        !n.cfg.hasRole(clusterops.RoleHost),
		Timing:        n.cfg.timing(),
		Changed:       waker.Kick,
		Describe:      func(d *nodev1.NodeDescription) { n.clusterOps.DescribeSelf(d) },
		TenantKind:    grain.KindTenant,
		Gossip:        cluster.GossipConfig{Bind: k.Gossip},
		Clock:         n.cfg.Doubles.Clock,
		PeerTimeout:   n.cfg.Doubles.PeerTimeout,
		Table:         n.cfg.Doubles.Table,
	}
	out.HasModel = n.localModels.HasWanted
	out.LacksModel = n.localModels.LacksWanted
	out.Usage = n.grainUsage
	out.MemoryLimit = n.grains.Stats().Indexes.Limit
	out.MayMoveGrains = func() bool { return n.allows(kb.FeatureKnowledgeBaseMoves) }

	out.Database = peerDatabase{n.database, &n.format}
	out.Gossip.Cluster = n.clusterID

	// A node that rejoins after a failover knows more seeds than its configuration, and stays drained if it was.
	predecessor := n.inherited.member
	out.Boot = predecessor.Boot
	out.Routes = out.Routes || predecessor.Drained
	out.Gossip.Join = slices.Concat(k.Join, predecessor.Seeds)

	out.IsWorker = n.cfg.hasRole(clusterops.RoleWorker)
	out.ServeStep = n.grains.Steps().Serve
	if !predecessor.Drained {
		out.StepSlots = n.cfg.offeredSlots()
	}

	if err := n.configureClusterTLS(out); err != nil {
		return nil, err
	}

	var errs [3]error
	if out.Advertise = k.AdvertiseActors; out.Advertise == "" {
		out.Advertise, errs[0] = n.cfg.advertisedAddress(k.Actors)
	}
	if out.Gossip.Advertise = k.AdvertiseGossip; out.Gossip.Advertise == "" {
		out.Gossip.Advertise, errs[1] = n.cfg.advertisedAddress(k.Gossip)
	}
	if n.listener != nil {
		out.API, errs[2] = n.cfg.advertisedAddress(n.listener.Addr().String())
	}
	return out, errors.Join(errs[:]...)
}

// grainUsage tells load balancing what each knowledge base uses.
func (n *Node) grainUsage() map[cluster.Identity]cluster.Usage {
	all := make(map[cluster.Identity]cluster.Usage)
	for base, u := range n.grains.Usage() {
		id := cluster.Identity{Kind: grain.KindKB, Tenant: base.Tenant, ID: base.ID}
		all[id] = cluster.Usage{Cores: u.Cores, Memory: u.Memory.WorkingSet}
	}
	return all
}

// View returns the node's current view of the cluster, or the zero view on a single node.
func (n *Node) View() protocol.View { return n.cluster.View() }

// Self identifies this incarnation of the node.
func (n *Node) Self() protocol.NodeID { return n.cluster.Self() }

// Owner returns the name of the node that a knowledge base is placed on.
func (n *Node) Owner(tenant, kb string) string {
	p, err := n.cluster.Placement(cluster.Identity{Kind: grain.KindKB, Tenant: tenant, ID: kb})
	if err != nil {
		return ""
	}
	return p.Owner
}
