package replication

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// HeartbeatInterval is how often an owner calls a replica while nothing changes.
	HeartbeatInterval = 2 * time.Second
	// Lease is how long a replica keeps its index without a heartbeat. It has to outlast a failover, and bounds how long
	// an erasure receipt waits for a replica that the owner cannot reach.
	Lease = 90 * time.Second
)

// ErrNodeGone means that a node is no longer a member of the cluster.
var ErrNodeGone = errors.New("the node has left the cluster")

// Network finds and calls replicas. Nodes are identified by their names.
type Network interface {
	// Successors returns up to n nodes that would take over a knowledge base, in that order.
	Successors(id storeapi.Identity, n int) []string
	// AskReplica calls the replica of a knowledge base on a node, once. Its errors are [ErrNodeGone] and those of a
	// [grain.Asker].
	AskReplica(
		ctx context.Context,
		node string,
		id storeapi.Identity,
		m *nodev1.KnowledgeBaseCall,
	) (*nodev1.KnowledgeBaseReply, error)
}

// Config is what the replica sets and the router of a node share. It must not be copied.
type Config struct {
	*grain.Config
	Network     Network // nil on a single node
	MaxReplicas int     // of one knowledge base

	sets               sync.Map // *Set → nothing
	answered, fellBack atomic.Int64
}

// Stats describes a node's use of replicas.
type Stats struct {
	// Searches that this node has sent to a replica, by who answered them in the end.
	Answered, FellBack int64
	// Sets has the replicas of the knowledge bases that this node owns, in no order.
	Sets []*granaryv1.ReplicaSet
}

// Stats reads the counters. It waits for no mailbox.
func (c *Config) Stats() Stats {
	out := Stats{Answered: c.answered.Load(), FellBack: c.fellBack.Load()}
	for key := range c.sets.Range {
		s := key.(*Set)
		if replicas := s.Describe(); len(replicas) > 0 {
			out.Sets = append(out.Sets, &granaryv1.ReplicaSet{
				Tenant:        "tenants/" + s.id.Tenant,
				KnowledgeBase: wire.KBName(s.id.ID),
				Replicas:      replicas,
			})
		}
	}
	return out
}

// Preload has this node's replica load a knowledge base, and waits for that.
func (c *Config) Preload(ctx context.Context, id storeapi.Identity) error {
	_, err := c.control(ctx, c.Node, id, &nodev1.ReplicaControl{Command: &nodev1.ReplicaControl_Preload{Preload: true}})
	return err
}

// StartHere starts this node's replica of a knowledge base, without waiting for its owner to do that.
func (c *Config) StartHere(id storeapi.Identity, committed *nodev1.JournalPosition) {
	ctx, cancel := context.WithTimeout(context.Background(), heartbeatTimeout)
	defer cancel()

	// It fails only if the node is stopping.
	_, _ = c.control(ctx, c.Node, id, heartbeatControl(&nodev1.ReplicaHeartbeat{Committed: committed}))
}

func (c *Config) control(
	ctx context.Context,
	node string,
	id storeapi.Identity,
	control *nodev1.ReplicaControl,
) (*nodev1.ReplicaReport, error) {
	m := &nodev1.KnowledgeBaseCall{Header: grain.InternalHeader(id.Tenant), ReplicaControl: control}
	reply, err := c.Network.AskReplica(ctx, node, id, m)
	return reply.GetReplicaReport(), err
}
