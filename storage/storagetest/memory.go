package storagetest

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"

	"granary.dev/granary/internal/domain/storeapi"
)

// Memory is an in-memory [storeapi.VectorStore] with brute-force search, for tests of code that uses one.
type Memory struct {
	mu     sync.Mutex
	points map[memoryKey]memoryPoint
	losses int // the ID of all collections
}

type memoryKey struct {
	storeapi.Scope
	model   string
	attempt string
	ordinal int
}

type memoryPoint struct {
	document string
	storeapi.Point
}

// NewMemory makes an empty store.
func NewMemory() *Memory { return &Memory{points: make(map[memoryKey]memoryPoint)} }

// Len counts all points.
func (m *Memory) Len() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.points)
}

// PutPoints implements [storeapi.VectorStore].
func (m *Memory) PutPoints(_ context.Context, a storeapi.Attempt, model string, points []storeapi.Point) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, p := range points {
		m.points[memoryKey{a.Scope, model, a.ID, p.Ordinal}] = memoryPoint{a.Document, p}
	}
	return nil
}

// CountPoints implements [storeapi.VectorStore].
func (m *Memory) CountPoints(ctx context.Context, a storeapi.Attempt, model string) (int, error) {
	all, err := m.AttemptPoints(ctx, a.Scope, model)
	return all[a.ID], err
}

// AttemptPoints implements [storeapi.VectorStore].
func (m *Memory) AttemptPoints(_ context.Context, s storeapi.Scope, model string) (map[string]int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make(map[string]int)
	for k := range m.points {
		if k.Scope == s && k.model == model {
			out[k.attempt]++
		}
	}
	return out, nil
}

// NearestPoints implements [storeapi.VectorStore].
func (m *Memory) NearestPoints(
	ctx context.Context,
	s storeapi.Scope,
	q storeapi.NearestQuery,
) (near, scored []storeapi.NearPoint, err error) {
	if err := m.VerifyCollections(ctx, s, q.Filled); err != nil {
		return nil, nil, err
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	for _, v := range q.Vectors {
		var found []storeapi.NearPoint
		for k, p := range m.points {
			if k.Scope != s || k.model != q.Model || p.Space != v.Space || len(p.Vectors[0]) != len(v.Vector) {
				continue
			}
			n := storeapi.NearPoint{
				PointRef: storeapi.PointRef{Document: p.document, Attempt: k.attempt, Ordinal: k.ordinal},
				Space:    v.Space,
				Cosine:   -1,
			}
			for _, w := range p.Vectors {
				n.Cosine = max(n.Cosine, cosine(v.Vector, w))
			}
			if slices.ContainsFunc(q.Score, func(r storeapi.PointRef) bool {
				return r.Attempt == k.attempt && r.Ordinal == k.ordinal
			}) {
				scored = append(scored, n)
			}
			isListed := slices.Contains(q.Attempts, k.attempt) || slices.Contains(q.Points, n.PointRef)
			if len(q.Attempts)+len(q.Points) == 0 || isListed != q.Except {
				found = append(found, n)
			}
		}
		slices.SortFunc(found, func(a, b storeapi.NearPoint) int {
			return cmp.Or(
				cmp.Compare(b.Cosine, a.Cosine),
				cmp.Compare(a.Document, b.Document),
				cmp.Compare(a.Ordinal, b.Ordinal),
			)
		})
		near = append(near, found[:min(len(found), q.Limit)]...)
	}
	return near, scored, nil
}

func cosine(a, b []float32) float32 {
	var ab, aa, bb float64
	for i := range a {
		x, y := float64(a[i]), float64(b[i])
		ab, aa, bb = ab+x*y, aa+x*x, bb+y*y
	}
	if aa == 0 || bb == 0 {
		return 0
	}
	return float32(ab / math.Sqrt(aa*bb))
}

func (m *Memory) deleteIf(is func(memoryKey, memoryPoint) bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.points, is)
	return nil
}

// DeletePoints implements [storeapi.VectorStore].
func (m *Memory) DeletePoints(_ context.Context, s storeapi.Scope, attempts []string) error {
	return m.deleteIf(
		func(k memoryKey, _ memoryPoint) bool { return k.Scope == s && slices.Contains(attempts, k.attempt) },
	)
}

// EraseDocumentPoints implements [storeapi.VectorStore].
func (m *Memory) EraseDocumentPoints(_ context.Context, s storeapi.Scope, documents []string) error {
	return m.deleteIf(
		func(k memoryKey, p memoryPoint) bool { return k.Scope == s && slices.Contains(documents, p.document) },
	)
}

// DeleteScopePoints implements [storeapi.VectorStore].
func (m *Memory) DeleteScopePoints(_ context.Context, s storeapi.Scope, but ...string) error {
	return m.deleteIf(func(k memoryKey, _ memoryPoint) bool { return k.Scope == s && !slices.Contains(but, k.model) })
}

// Outage implements [storeapi.VectorStore]. It never reports one.
func (*Memory) Outage() storeapi.VectorOutage { return storeapi.VectorOutage{} }

// EraseScopePoints implements [storeapi.VectorStore].
func (m *Memory) EraseScopePoints(ctx context.Context, s storeapi.Scope) error {
	return m.DeleteScopePoints(ctx, s)
}

// EraseTenantPoints implements [storeapi.VectorStore].
func (m *Memory) EraseTenantPoints(_ context.Context, tenant string) error {
	return m.deleteIf(func(k memoryKey, _ memoryPoint) bool { return k.Tenant == tenant })
}

// Lose replaces all collections with empty ones.
func (m *Memory) Lose() {
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.points)
	m.losses++
}

func (m *Memory) id() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return strconv.Itoa(m.losses)
}

// CollectionID implements [storeapi.VectorStore]. Every collection exists.
func (m *Memory) CollectionID(context.Context, storeapi.VectorCollection) (string, error) {
	return m.id(), nil
}

// FilledCollections implements [storeapi.VectorStore].
func (m *Memory) FilledCollections(
	_ context.Context,
	s storeapi.Scope,
	model string,
) (filled []storeapi.CollectionPoints, err error) {
	id, counts := m.id(), make(map[storeapi.VectorCollection]int64)
	m.mu.Lock()
	defer m.mu.Unlock()

	for k, p := range m.points {
		if k.Scope == s && k.model == model {
			counts[storeapi.VectorCollection{Model: model, Space: p.Space, Dims: len(p.Vectors[0]), ID: id}]++
		}
	}
	for c, n := range counts {
		filled = append(filled, storeapi.CollectionPoints{VectorCollection: c, Points: n})
	}
	return filled, nil
}

// VerifyCollections implements [storeapi.VectorStore].
func (m *Memory) VerifyCollections(_ context.Context, _ storeapi.Scope, filled []storeapi.VectorCollection) error {
	if slices.ContainsFunc(filled, func(c storeapi.VectorCollection) bool { return c.ID != m.id() }) {
		return storeapi.LostVectorsError()
	}
	return nil
}
