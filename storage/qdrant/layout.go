package qdrant

import (
	"context"
	"maps"
	"slices"

	qd "github.com/qdrant/go-client/qdrant"
)

// layout says which peers have the shards of a collection.
type layout struct {
	shards            map[uint32]replicas
	transfers         []*qd.ShardTransferInfo
	replicationFactor int // 0 if unknown
}

// replicas has the state of a shard on each peer that has it.
type replicas map[uint64]qd.ReplicaState

// active returns the peers from which the shard can be read, in order.
func (r replicas) active() []uint64 {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(peer uint64) bool {
		return r[peer] != qd.ReplicaState_Active
	})
}

// readLayout returns the shards even if it then fails to read the replication factor, which needs all of them.
func (s *Store) readLayout(ctx context.Context, name string) (layout, error) {
	info, err := s.collections.CollectionClusterInfo(ctx, &qd.CollectionClusterInfoRequest{CollectionName: name})
	if err != nil {
		return layout{}, err
	}

	// Shards are numbered from 0, and one without any replica is listed nowhere.
	l := layout{shards: make(map[uint32]replicas), transfers: info.GetShardTransfers()}
	for shard := range uint32(info.GetShardCount()) {
		l.shards[shard] = make(replicas)
	}
	add := func(shard uint32, peer uint64, state qd.ReplicaState) {
		if l.shards[shard] != nil {
			l.shards[shard][peer] = state
		}
	}
	for _, local := range info.GetLocalShards() {
		add(local.GetShardId(), info.GetPeerId(), local.GetState())
	}
	for _, remote := range info.GetRemoteShards() {
		add(remote.GetShardId(), remote.GetPeerId(), remote.GetState())
	}

	description, err := s.collections.Get(ctx, &qd.GetCollectionInfoRequest{CollectionName: name})
	l.replicationFactor = int(description.GetResult().GetConfig().GetParams().GetReplicationFactor())
	return l, err
}

func (l layout) anyShard(is func(replicas) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(l.shards)), is)
}

// hasEmptyShard reports whether all peers that had a shard were removed from the cluster.
func (l layout) hasEmptyShard() bool {
	return l.anyShard(func(r replicas) bool { return len(r) == 0 })
}

func (l layout) hasInactiveReplica() bool {
	return l.anyShard(func(r replicas) bool { return len(r.active()) < len(r) })
}

func (l layout) lacksCopies() bool {
	return l.anyShard(func(r replicas) bool { return len(r) < l.replicationFactor })
}

// shardsOn counts the shards that a peer has.
func (l layout) shardsOn(peer uint64) (n int) {
	for _, r := range l.shards {
		if _, has := r[peer]; has {
			n++
		}
	}
	return n
}
