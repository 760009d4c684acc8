package bridge

import (
	"context"
	"errors"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/replication"
	"granary.dev/granary/cluster"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/outage"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// ReplicaNetwork finds and calls replicas through the cluster.
type ReplicaNetwork struct{ Bridge *Bridge }

// Successors implements replication.Network.
func (r ReplicaNetwork) Successors(id storeapi.Identity, n int) []string {
	return r.Bridge.node.Successors(cluster.Identity{Kind: id.Kind, Tenant: id.Tenant, ID: id.ID}, n)
}

// AskReplica implements replication.Network.
func (r ReplicaNetwork) AskReplica(
	ctx context.Context,
	node string,
	id storeapi.Identity,
	m *nodev1.KnowledgeBaseCall,
) (*nodev1.KnowledgeBaseReply, error) {
	out, err := r.Bridge.node.AskOn(
		outage.FailFast(ctx), // as in [Bridge.ask]
		node,
		cluster.Identity{Kind: grain.KindReplica, Tenant: id.Tenant, ID: id.ID},
		m,
	)
	if errors.Is(err, cluster.ErrNoNode) {
		return nil, replication.ErrNodeGone
	}

	reply, _ := out.(*nodev1.KnowledgeBaseReply)
	_, err = grain.CutUnapplied(err)
	return reply, toAPIError(err)
}
