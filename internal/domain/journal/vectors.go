package journal

import (
	"context"
	"time"
)

// Vectors of a knowledge base are in its index, or, for large or many ones, in a store of
// their own that searches them. The store is a copy: the vectors stay in the [ChunkStore],
// and which of them count only the journal says. It has no fences, so what a former owner
// writes late may be there, under an attempt that nobody refers to.

// Point is what a [VectorStore] has of one chunk: the vectors of its windows.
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

// SpaceVector is a question in one space.
type SpaceVector struct {
	Space  uint8
	Vector []float32
}

// NearestQuery asks for the points that are nearest to a question.
type NearestQuery struct {
	Model   string
	Vectors []SpaceVector // a point is compared with that of its space, if there is one
	Limit   int           // most points of each space
	// Attempts are the only ones that points may be of, or, with Except, those that none may
	// be of. None named: all may.
	Attempts []string
	Except   bool
	// Score names points whose cosine is wanted however far they are, and whatever Attempts says.
	Score []PointRef
}

// VectorOutage tells whether a [VectorStore] can be asked.
type VectorOutage struct {
	Err   error     // why it cannot; nil: it can
	Again time.Time // when it is asked again, while it is away
	Back  time.Time // when it came back last; zero: it never was away
}

// VectorStore keeps the vectors of knowledge bases and finds the nearest. Its errors are a
// [*VectorStoreError] or the context's.
type VectorStore interface {
	// PutPoints writes points of an attempt, in place of those of the same chunks. When it
	// returns they are found, and survive a crash of the store.
	PutPoints(ctx context.Context, a Attempt, model string, points []Point) error
	// CountPoints counts the points of an attempt.
	CountPoints(ctx context.Context, a Attempt, model string) (int, error)
	// NearestPoints returns the nearest points of each space, the best first, and those
	// points that q wants scored, in any order; unknown ones are left out.
	NearestPoints(ctx context.Context, s Scope, q NearestQuery) (near, scored []NearPoint, err error)
	// AttemptPoints counts the points of each attempt that has any.
	AttemptPoints(ctx context.Context, s Scope, model string) (map[string]int, error)
	// DeletePoints removes the points of these attempts, of every model.
	DeletePoints(ctx context.Context, s Scope, attempts []string) error
	// DeleteDocumentPoints removes the points of all attempts of these documents, of every model.
	DeleteDocumentPoints(ctx context.Context, s Scope, documents []string) error
	// DeleteScopePoints removes all points of the scope but those of the models named.
	DeleteScopePoints(ctx context.Context, s Scope, but ...string) error
	// DeleteTenantPoints removes everything of a tenant.
	DeleteTenantPoints(ctx context.Context, tenant string) error
	// Outage tells whether there is any use in writing. It reads memory.
	Outage() VectorOutage
}

// VectorWriteTime is the longest time for which something that a [VectorStore] was asked to
// write may come into effect.
const VectorWriteTime = 30 * time.Second

// Stable reasons of a [VectorStoreError]; all begin with [VectorStoreReasons].
const (
	VectorStoreReasons = "VECTOR_STORE_"

	ReasonVectorsUnavailable  = "VECTOR_STORE_UNAVAILABLE"
	ReasonVectorsTimeout      = "VECTOR_STORE_TIMEOUT"
	ReasonVectorsUnauthorized = "VECTOR_STORE_UNAUTHORIZED"
	ReasonVectorsRejected     = "VECTOR_STORE_REJECTED"
)

// VectorStoreError says why a vector store did not do what it was asked. All reasons may
// pass: whatever is wrong with it, its settings or its disk, somebody puts right.
type VectorStoreError struct {
	Reason  string
	Message string // for people: what is wrong, and what to do about it
	Err     error  // for the log
}

// Error implements error.
func (e *VectorStoreError) Error() string {
	if e.Err == nil {
		return e.Message
	}
	return e.Message + " (" + e.Err.Error() + ")"
}

// Unwrap gives the cause.
func (e *VectorStoreError) Unwrap() error { return e.Err }
