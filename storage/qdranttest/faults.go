package qdranttest

import (
	"context"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Fault is a state of a cluster, as it appears to a client of Qdrant 1.18.3. With any of them, a collection has one
// shard and a replication factor of 2.
type Fault int

// The faults.
const (
	NoFault Fault = iota
	// ReplicaDown fails the reads that need all replicas. The replica is still listed as active.
	ReplicaDown
	// ShardDown fails all reads and writes, and the collection's description. The collection is still listed.
	ShardDown
	// EmptyPeer is a peer that has lost its volume, but has the address of its former self. Its NotFound is passed on.
	EmptyPeer
	// CopyMissing is the state after a peer was removed: everything works, with one replica.
	CopyMissing
)

// SetFault puts the server into a state.
func (s *Server) SetFault(f Fault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
}

// Swap replaces the collections with none, as if another cluster answered. restore brings them back.
func (s *Server) Swap() (restore func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	own := s.collections
	s.collections = make(map[string]*collection)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.collections = own
	}
}

// refuse returns the error with which a request fails.
func (f Fault) refuse(request any) error {
	switch request.(type) {
	case *qd.ListCollectionsRequest, *qd.CollectionExistsRequest, *qd.CollectionClusterInfoRequest:
		return nil // they ask no shard
	}

	count, _ := request.(*qd.CountPoints)
	switch {
	case f == ShardDown, f == ReplicaDown && count.GetReadConsistency() != nil:
		return status.Error(codes.Internal, "Service internal error: 1 of 1 read operations failed")
	case f == EmptyPeer:
		return status.Error(codes.NotFound, "Not found: Collection doesn't exist!")
	}
	return nil
}

func (f Fault) replicationFactor() *uint32 {
	if f == NoFault {
		return qd.PtrOf(uint32(1))
	}
	return qd.PtrOf(uint32(2))
}

// CollectionClusterInfo implements qd.CollectionsServer.
func (c collectionsService) CollectionClusterInfo(
	_ context.Context,
	r *qd.CollectionClusterInfoRequest,
) (*qd.CollectionClusterInfoResponse, error) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	if _, err := c.server.find(r.GetCollectionName()); err != nil {
		return nil, err
	}

	info := &qd.CollectionClusterInfoResponse{PeerId: 1, ShardCount: 1, LocalShards: []*qd.LocalShardInfo{{}}}
	if fault := c.server.fault; fault != NoFault && fault != CopyMissing {
		info.RemoteShards = []*qd.RemoteShardInfo{{PeerId: 2}}
	}
	return info, nil
}
