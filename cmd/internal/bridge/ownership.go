package bridge

import (
	"cmp"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cluster"
	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/domain/storeapi"
)

// Ownership gives grains access to the node's lease and to placement.
type Ownership struct{ Bridge *Bridge }

// Claim implements grain.Ownership.
func (o Ownership) Claim(id storeapi.Identity) (storeapi.Claim, bool) {
	r, ok := o.Bridge.node.Right(cluster.Identity{Kind: id.Kind, Tenant: id.Tenant, ID: id.ID})
	return storeapi.Claim{Node: r.Node, View: r.View, Since: r.Since, SinceTime: r.SinceTime}, ok
}

// Lease implements grain.Ownership.
func (o Ownership) Lease() (uint64, bool) { return o.Bridge.node.Lease() }

// IsSingleNode implements grain.Ownership. A single node does not use this type.
func (o Ownership) IsSingleNode() bool { return false }

// RefreshView implements grain.Ownership.
func (o Ownership) RefreshView() { o.Bridge.node.RefreshView() }

// Gone reports whether an incarnation of a node (name#boot) can no longer run anything.
func (o Ownership) Gone(node string) bool {
	id, err := protocol.ParseNodeID(node)
	v := o.Bridge.node.View()
	return err == nil && v.Version > 0 && v.Gone(id)
}

// clusterAudit places the checkpoints of the cluster's own audit chain, whose tenant is "".
const clusterAudit = "granary"

// Checkpoints assigns the signing of each audit chain to one node.
type Checkpoints struct {
	Bridge    *Bridge
	Node      string // this node's name
	IsCluster bool
}

// Owns reports whether this node writes a tenant's checkpoints. The node that owns the tenant does.
func (c Checkpoints) Owns(tenant string) bool {
	if !c.IsCluster {
		return true
	}

	tenant = cmp.Or(tenant, clusterAudit)
	p, err := c.Bridge.node.Placement(cluster.Identity{Kind: grain.KindTenant, Tenant: tenant, ID: tenant})
	return err == nil && p.Owner == c.Node
}
