package operator

import (
	"context"
	"strings"

	"granary.dev/granary/gateway/rpc"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ClusterMap is how the cluster is at about one moment.
type ClusterMap struct {
	Nodes  []MappedNode // by name
	View   *ClusterView // nil on a server that is no member of a cluster
	Health ClusterHealth
}

// MappedNode is a node with the first of the grains that it has in memory.
type MappedNode struct {
	ClusterNode
	Grains     []ClusterActivation
	MoreGrains bool
}

// GetClusterMap implements the service.
func (s operations) GetClusterMap(ctx context.Context, req *v1.GetClusterMapRequest) (*v1.GetClusterMapResponse, error) {
	c, err := s.overview()
	if err != nil {
		return nil, err
	}
	m, err := c.Map(ctx, strings.TrimPrefix(req.GetTenant(), rpc.TenantsPrefix))
	if err != nil {
		return nil, err
	}
	out := &v1.GetClusterMapResponse{Health: encodeHealth(m.Health)}
	if m.View != nil {
		out.View = encodeView(*m.View)
	}
	for i := range m.Nodes {
		n := &m.Nodes[i]
		mapped := &v1.MappedNode{Node: encodeNode(n.ClusterNode), MoreActivations: n.MoreGrains, Builds: n.Builds, QueueLength: n.Queue}
		for _, a := range n.Grains {
			mapped.Activations = append(mapped.Activations, encodeActivation(a))
		}
		out.Nodes = append(out.Nodes, mapped)
	}
	return out, nil
}
