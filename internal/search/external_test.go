package search_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
)

// externalVectors is a fake external vector store.
type externalVectors struct {
	points []search.ExternalMatch
	rows   [][][]float32
	asks   []search.ExternalRequest
	err    error
}

func (e *externalVectors) add(d *search.SegmentDoc) {
	for i, v := range d.Embeddings {
		if len(v.Vectors) > 0 {
			e.points = append(e.points, search.ExternalMatch{
				ChunkRef: search.ChunkRef{DocumentID: d.ID, Attempt: d.Attempt, Ordinal: i},
				Space:    v.Space,
			})
			e.rows = append(e.rows, v.Vectors)
		}
	}
}

func (e *externalVectors) find(_ context.Context, ask search.ExternalRequest) (out search.ExternalResponse, err error) {
	e.asks = append(e.asks, ask)
	for _, v := range ask.Vectors {
		var near []search.ExternalMatch
		for i, p := range e.points {
			if p.Space != v.Space {
				continue
			}
			p.Cosine = -2
			for _, row := range e.rows[i] {
				sum := float32(0)
				for j := range row {
					sum += row[j] * v.Vector[j]
				}
				p.Cosine = max(p.Cosine, sum)
			}
			if slices.Contains(ask.Score, p.ChunkRef) {
				out.Scored = append(out.Scored, p)
			}
			if len(ask.Attempts) == 0 || slices.Contains(ask.Attempts, p.Attempt) != ask.Except {
				near = append(near, p)
			}
		}
		slices.SortFunc(near, func(a, b search.ExternalMatch) int { return cmp.Compare(b.Cosine, a.Cosine) })
		out.More = out.More || len(near) > ask.Limit
		out.Near = append(out.Near, near[:min(len(near), ask.Limit)]...)
	}
	return out, e.err
}

func filterOf(t *testing.T, text string) *filter.Filter {
	t.Helper()
	f, err := filter.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func unitVector(r *rand.Rand) []float32 {
	v, sum := make([]float32, 8), 0.0
	for i := range v {
		v[i] = float32(r.NormFloat64())
		sum += float64(v[i]) * float64(v[i])
	}
	for i := range v {
		v[i] /= float32(math.Sqrt(sum))
	}
	return v
}

// both builds two equivalent indexes, one with local vectors and one with an external store. The store also
// holds closer vectors of uncommitted or deleted attempts.
func both(t *testing.T, documents int) (with, without *search.View, outside *externalVectors) {
	t.Helper()
	r := rand.New(rand.NewPCG(1, 2))
	outside = &externalVectors{}
	var whole, words []search.SegmentDoc
	for i := range documents {
		d := in("en", fmt.Sprintf("d%03d", i), fmt.Sprintf("wheat number%d", i%7))
		d.Attempt, d.MediaType = fmt.Sprint("attempt", i), fmt.Sprint("type/", i%10)
		for range i % 4 {
			c := d.Chunks[0]
			d.Chunks = append(d.Chunks, c)
		}
		for j := range d.Chunks {
			e := pipeline.Embedding{Vectors: [][]float32{unitVector(r), unitVector(r)}}
			if (i+j)%9 == 0 {
				e = pipeline.Embedding{} // refused
			}
			d.Embeddings = append(d.Embeddings, e)
		}
		whole = append(whole, d)
		outside.add(&d)
		bare := d
		bare.Embeddings = nil
		words = append(words, bare)
		stray := search.SegmentDoc{
			ID:         d.ID,
			Attempt:    "stray",
			Embeddings: []pipeline.Embedding{{Vectors: [][]float32{{1, 0, 0, 0, 0, 0, 0, 0}}}},
		}
		if i%2 == 0 {
			stray.ID = "gone" + d.ID
		}
		outside.add(&stray)
	}
	return indexOf(t, whole...), indexOf(t, words...), outside
}

// C5, INV8: external vectors give the same results as local ones, and vectors of stale attempts are never
// returned.
func TestExternalVectorsGiveTheSameResults_C5_INV8(t *testing.T) {
	with, without, outside := both(t, 300)
	question := []pipeline.QueryVector{{Vector: []float32{1, 0, 0, 0, 0, 0, 0, 0}}}
	for _, filter := range []string{"", `type = "type/3"`, `type != "type/3"`, `document = "d007"`, `document = "none"`} {
		for _, mode := range []search.Mode{search.ModeHybrid, search.ModeVector} {
			q := search.Query{Text: "wheat number3", Mode: mode, TopN: 20, Vectors: question}
			if filter != "" {
				q.Filter = filterOf(t, filter)
			}
			want := find(t, with, q)
			q.External = outside.find
			got := find(t, without, q)
			if !slices.Equal(ids(got.Hits), ids(want.Hits)) {
				t.Errorf("%q, mode %d: found %v, want %v", filter, mode, ids(got.Hits), ids(want.Hits))
				continue
			}
			for i, h := range got.Hits {
				w := want.Hits[i]
				if math.Abs(h.Score-w.Score) > 1e-3 || h.Parts.HasVector != w.Parts.HasVector {
					t.Errorf("%q, mode %d: %+v, want %+v", filter, mode, h, w)
				}
			}
		}
	}
}

// C5: a filter reaches the external store as a list of attempts, and a response that is full of other
// matches causes another request.
func TestFiltersReachTheExternalStore_C5(t *testing.T) {
	_, without, outside := both(t, 300)
	q := search.Query{
		Mode:       search.ModeVector,
		TopN:       5,
		Candidates: 10,
		Vectors:    []pipeline.QueryVector{{Vector: []float32{1, 0, 0, 0, 0, 0, 0, 0}}},
		External:   outside.find,
	}
	q.Filter = filterOf(t, `document IN ["d001", "d002"]`)
	find(t, without, q)
	if len(outside.asks) != 1 || !slices.Equal(outside.asks[0].Attempts, []string{"attempt1", "attempt2"}) {
		t.Errorf("asked %+v", outside.asks)
	}
	outside.asks, q.Filter = nil, nil
	r := find(t, without, q) // 300 stale vectors are the nearest
	if len(r.Hits) != 5 || len(outside.asks) < 2 || r.Plan.ExternalRequests != len(outside.asks) {
		t.Errorf("found %v after %d questions", ids(r.Hits), len(outside.asks))
	}
	outside.asks, q.Filter = nil, filterOf(t, `document = "none"`)
	if r = find(t, without, q); len(r.Hits) > 0 || len(outside.asks) > 0 {
		t.Errorf("found %v where nothing may be, after %d questions", ids(r.Hits), len(outside.asks))
	}
}

// E3: a failure of the external store is reported to the caller.
func TestExternalStoreFailureIsReported_E3(t *testing.T) {
	_, without, outside := both(t, 5)
	outside.err = errors.New("away")
	q := search.Query{
		Text:     "wheat",
		Vectors:  []pipeline.QueryVector{{Vector: make([]float32, 8)}},
		External: outside.find,
	}
	_, err := without.Search(t.Context(), q)
	if e, ok := errors.AsType[*search.ExternalSearchError](err); !ok || !errors.Is(e, outside.err) {
		t.Errorf("%v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	q.External = func(context.Context, search.ExternalRequest) (search.ExternalResponse, error) {
		cancel()
		return search.ExternalResponse{}, outside.err
	}
	if _, err = without.Search(ctx, q); !errors.Is(err, context.Canceled) {
		t.Errorf("of a caller who gave up: %v", err)
	}
}
