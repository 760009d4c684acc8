package qdrant

import (
	"cmp"
	"context"

	qd "github.com/qdrant/go-client/qdrant"

	"granary.dev/granary/internal/domain/storeapi"
)

// Qdrant confirms a write once one replica has applied it, and deactivates the replicas that failed. A higher
// write_consistency_factor would apply to all writes of a collection, and so stop ingestion while a replica is down.
//
// An erasure instead reads from all replicas before and after its deletion. Such a read fails if a replica is
// unreachable or deactivated. If both reads succeed, the deletion was sent to every replica, and none failed it.
// See lib/collection/src/shards/replica_set/{update,execute_read_operation}.rs in Qdrant's source.

// EraseDocumentPoints implements [storeapi.VectorStore].
func (s *Store) EraseDocumentPoints(ctx context.Context, sc storeapi.Scope, documents []string) error {
	if len(documents) == 0 {
		return nil
	}
	return s.erase(ctx, filtersByField(sc, fieldDocument, documents))
}

// EraseScopePoints implements [storeapi.VectorStore].
func (s *Store) EraseScopePoints(ctx context.Context, sc storeapi.Scope) error {
	s.dismissWitnesses(func(w witness) bool { return w.scope == sc })
	return s.erase(ctx, singleFilter(scopeFilter(sc)))
}

// EraseTenantPoints implements [storeapi.VectorStore].
func (s *Store) EraseTenantPoints(ctx context.Context, tenant string) error {
	s.dismissWitnesses(func(w witness) bool { return w.scope.Tenant == tenant })
	return s.erase(ctx, singleFilter(tenantFilter(tenant)))
}

func tenantFilter(tenant string) *qd.Filter {
	return &qd.Filter{Must: []*qd.Condition{qd.NewMatchKeyword(fieldTenant, tenant)}}
}

func (s *Store) erase(ctx context.Context, filters deleteFilters) error {
	names, err := s.listCollections(ctx)
	if err != nil {
		return err
	}

	return forEachConcurrently(names, func(name string) error {
		// The available replicas lose the points now, even if the erasure has to be repeated for another.
		replicaErr := s.checkReplicas(ctx, name)
		if err := cmp.Or(s.deleteFrom(ctx, name, filters), replicaErr); err != nil {
			return err
		}
		return s.checkReplicas(ctx, name)
	})
}

// checkReplicas fails unless all replicas of a collection are active.
func (s *Store) checkReplicas(ctx context.Context, collection string) error {
	// A replica that times out must not open the breaker, because other writes do not need it.
	callCtx, cancel := withWriteTimeout(withoutBreaker(ctx))
	defer cancel()

	err := s.readShards(callCtx, collection, allReplicas())
	if err == nil || isNotFound(err) || ctx.Err() != nil {
		return ctx.Err()
	}
	return &storeapi.VectorStoreError{
		Reason:  storeapi.ReasonVectorsUnavailable,
		Message: "Not all replicas of the vector store confirmed the erasure. Check that they are active.",
		Err:     err,
	}
}
