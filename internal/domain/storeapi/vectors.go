package storeapi

import (
	"context"
	"errors"
	"slices"
	"time"
)

// A knowledge base's vectors are searched in its own index or, for large or numerous knowledge
// bases, in an external vector store. That store holds a copy: the vectors remain in the
// [ChunkStore], and only the journal determines which are valid. It has no fencing, so it may
// contain late writes of a previous owner under an unreferenced attempt.

// Point holds the window vectors of one chunk in a [VectorStore].
type Point struct {
	Ordinal int
	Space   uint8
	Vectors [][]float32 // at least one, all of one length
}

// PointRef names a point by its chunk.
type PointRef struct {
	Document string
	Attempt  string
	Ordinal  int
}

// NearPoint is a point with the cosine of its best window.
type NearPoint struct {
	PointRef
	Space  uint8
	Cosine float32
}

// SpaceVector is a query vector in one embedding space.
type SpaceVector struct {
	Space  uint8
	Vector []float32
}

// VectorCollection is the part of a [VectorStore] that holds one embedding space of a model, for all tenants.
type VectorCollection struct {
	Model string
	Space uint8
	Dims  int
	// ID tells it from the collections that had its name before, or have it on another server.
	ID string
}

// CollectionPoints is the number of a scope's points in a collection.
type CollectionPoints struct {
	VectorCollection
	Points int64
}

// NearestQuery is a nearest-neighbor query.
type NearestQuery struct {
	Model   string
	Vectors []SpaceVector // a point is compared with the vector of its space, if any
	Limit   int           // maximum number of points per space
	// Attempts and Points restrict the search to these attempts and these points of others. They may have any
	// length, and if both are empty, there is no restriction. With Except, the attempts are excluded instead:
	// they are then a thousand at most, and Points is empty. A store may exclude only some of them.
	Attempts []string
	Points   []PointRef
	Except   bool
	// Matches estimates how many points the search covers, and Total how many the scope has. Either may be 0. The
	// store uses them to choose between an exact and an approximate search.
	Matches, Total int
	// Score lists points whose cosine is returned regardless of distance and of Attempts.
	Score []PointRef
	// Filled lists the collections that have the scope's points. If one that is searched is missing or has
	// another ID, the search fails with [ReasonVectorsLost].
	Filled []VectorCollection
}

// VectorOutage is the availability of a [VectorStore].
type VectorOutage struct {
	Err         error     // cause of the outage; nil if available
	RetryAt     time.Time // time of the next retry during an outage
	RecoveredAt time.Time // time of the last recovery; zero if it never failed
}

// VectorStore stores vectors and runs nearest-neighbor searches. Its methods return a
// [*VectorStoreError] or the context's error.
type VectorStore interface {
	// PutPoints upserts points of an attempt. When it returns, they are searchable and durable.
	PutPoints(ctx context.Context, a Attempt, model string, points []Point) error
	// CountPoints counts the points of an attempt.
	CountPoints(ctx context.Context, a Attempt, model string) (int, error)
	// NearestPoints returns the nearest points of each space, best first, and the points of
	// q.Score in any order. Unknown points are omitted.
	NearestPoints(ctx context.Context, s Scope, q NearestQuery) (near, scored []NearPoint, err error)
	// AttemptPoints counts the points of each attempt that has any.
	AttemptPoints(ctx context.Context, s Scope, model string) (map[string]int, error)
	// DeletePoints removes the points of these attempts, of every model.
	DeletePoints(ctx context.Context, s Scope, attempts []string) error
	// DeleteScopePoints deletes all points of the scope except those of the given models.
	DeleteScopePoints(ctx context.Context, s Scope, but ...string) error

	// CollectionID returns the current ID of a collection, or "" if it is missing. It ignores c.ID.
	CollectionID(ctx context.Context, c VectorCollection) (string, error)
	// FilledCollections lists the collections of a model that have points of the scope.
	FilledCollections(ctx context.Context, s Scope, model string) ([]CollectionPoints, error)
	// VerifyCollections fails with [ReasonVectorsLost] unless each of a scope's collections exists with its ID.
	VerifyCollections(ctx context.Context, s Scope, filled []VectorCollection) error

	// EraseDocumentPoints removes the points of all attempts of these documents, of every model. Unlike a
	// deletion, an erasure fails unless every replica of the store has applied it.
	EraseDocumentPoints(ctx context.Context, s Scope, documents []string) error
	// EraseScopePoints erases all points of the scope.
	EraseScopePoints(ctx context.Context, s Scope) error
	// EraseTenantPoints erases all points of a tenant.
	EraseTenantPoints(ctx context.Context, tenant string) error

	// Outage returns the store's availability. It does no I/O.
	Outage() VectorOutage
}

// VectorWriteTime is the longest delay after which a write to a [VectorStore] can still take effect.
const VectorWriteTime = 30 * time.Second

// Stable reasons of a [VectorStoreError]; all begin with [VectorStoreReasons].
const (
	VectorStoreReasons = "VECTOR_STORE_"

	ReasonVectorsUnavailable  = "VECTOR_STORE_UNAVAILABLE"
	ReasonVectorsTimeout      = "VECTOR_STORE_TIMEOUT"
	ReasonVectorsUnauthorized = "VECTOR_STORE_UNAUTHORIZED"
	ReasonVectorsRejected     = "VECTOR_STORE_REJECTED"
	ReasonVectorsLost         = "VECTOR_STORE_LOST_VECTORS"
)

// VectorStoreError is a failure of the vector store. Every reason is treated as transient, because
// an operator can fix the server, its settings or its disk.
type VectorStoreError struct {
	Reason  string
	Message string // user-facing: the problem and its remedy
	Err     error  // for the log
}

// Error implements error.
func (e *VectorStoreError) Error() string {
	if e.Err == nil {
		return e.Message
	}
	return e.Message + " (" + e.Err.Error() + ")"
}

// Unwrap returns the cause.
func (e *VectorStoreError) Unwrap() error { return e.Err }

// LostVectorsError returns the error with [ReasonVectorsLost].
func LostVectorsError() error {
	return &VectorStoreError{
		Reason:  ReasonVectorsLost,
		Message: "The vector store has lost this knowledge base's vectors. Run granary cluster repair-vectors.",
	}
}

// HasVectorReason reports whether err is a [VectorStoreError] with one of these reasons.
func HasVectorReason(err error, reasons ...string) bool {
	failure, ok := errors.AsType[*VectorStoreError](err)
	return ok && slices.Contains(reasons, failure.Reason)
}
