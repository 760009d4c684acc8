package qdrant

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// ProblemKind is the stable reason of a [Problem].
type ProblemKind string

// The kinds of problems, the worst first. A collection has only its worst.
const (
	ShardsUnavailable ProblemKind = "VECTOR_SHARDS_UNAVAILABLE"
	ReplicasDead      ProblemKind = "VECTOR_REPLICAS_DEAD"
	CopiesMissing     ProblemKind = "VECTOR_COPIES_MISSING"
)

// ProblemKinds returns all kinds.
func ProblemKinds() []ProblemKind {
	return []ProblemKind{ShardsUnavailable, ReplicasDead, CopiesMissing}
}

// Problem is a fault of a collection's shards.
type Problem struct {
	Kind       ProblemKind
	Collection string
}

// String describes the problem and what it does to users.
func (p Problem) String() string {
	return fmt.Sprintf(map[ProblemKind]string{
		ShardsUnavailable: "Qdrant's collection %s has a shard without an active replica, " +
			"so searches fall back to keyword search, and documents wait",
		ReplicasDead:  "Qdrant's collection %s has a replica that is not active, so erasures get no receipts",
		CopiesMissing: "Qdrant's collection %s has fewer copies of a shard than its replication factor",
	}[p.Kind], p.Collection)
}

// Remedy says what the operator should do.
func (p Problem) Remedy() string {
	if p.Kind == CopiesMissing {
		return "Run granary cluster repair-vectors once all of Qdrant's nodes are up."
	}
	return "Start the nodes of Qdrant that are down. If one has lost its volume, remove it from Qdrant's cluster, " +
		"and run granary cluster repair-vectors (docs/runbooks/vector-shards.md)."
}

// inspectTimeout bounds each request of an inspection. A frozen peer makes them wait that long.
const inspectTimeout = 2 * time.Second

// Inspect lists the problems of this store's collections. It fails if the server cannot be asked. It also brings
// [Store.LostScopes] up to date.
func (s *Store) Inspect(ctx context.Context) ([]Problem, error) {
	// What fails here is a finding, and the breakers must not hide it either.
	ctx = withoutBreaker(ctx)
	names, err := s.listCollections(ctx)
	if err != nil {
		return nil, err
	}
	s.checkWitnesses(ctx)

	var mu sync.Mutex
	var problems []Problem
	err = forEachConcurrently(names, func(name string) error {
		kind, err := s.inspectCollection(ctx, name)
		if kind != "" {
			mu.Lock()
			defer mu.Unlock()
			problems = append(problems, Problem{Kind: kind, Collection: name})
		}
		return err
	})

	slices.SortFunc(problems, func(a, b Problem) int { return cmp.Compare(a.Collection, b.Collection) })
	return problems, err
}

func (s *Store) inspectCollection(parent context.Context, name string) (ProblemKind, error) {
	ctx, cancel := context.WithTimeout(parent, inspectTimeout)
	defer cancel()

	// Qdrant lists a replica as active until a write to it has failed, so only reads show what works.
	var anyErr, allErr, layoutErr error
	var shards layout
	var requests sync.WaitGroup
	requests.Go(func() { anyErr = s.readShards(ctx, name, nil) })
	requests.Go(func() { allErr = s.readShards(ctx, name, allReplicas()) })
	requests.Go(func() { shards, layoutErr = s.readLayout(ctx, name) })
	requests.Wait()

	hasFailed := func(err error) bool { return isOutage(err) && status.Code(err) != codes.PermissionDenied }
	switch {
	case parent.Err() != nil:
		return "", parent.Err()
	case hasFailed(anyErr), shards.hasEmptyShard():
		return ShardsUnavailable, nil
	case len(shards.transfers) > 0:
		return CopiesMissing, nil // the new replica is not active yet
	case hasFailed(allErr), shards.hasInactiveReplica():
		return ReplicasDead, nil
	case shards.lacksCopies():
		return CopiesMissing, nil
	case hasFailed(layoutErr):
		return "", storeError(parent, layoutErr)
	}
	return "", nil
}

func allReplicas() *qd.ReadConsistency { return qd.NewReadConsistencyType(qd.ReadConsistencyType_All) }

// readShards makes the cheapest read that every shard of a collection has to answer. No tenant has this id.
func (s *Store) readShards(ctx context.Context, collection string, consistency *qd.ReadConsistency) error {
	_, err := s.points.Count(ctx, &qd.CountPoints{
		CollectionName:  collection,
		Filter:          tenantFilter("-"),
		Exact:           qd.PtrOf(false),
		ReadConsistency: consistency,
	})
	return err
}
