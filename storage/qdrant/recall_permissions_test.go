package qdrant_test

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/storage/qdrant"
)

// The searches go through the index, which decides what to request. The threshold is lowered to 40 vectors, so that
// Qdrant uses its graph for as small a share as it would in a large knowledge base.
func TestRecallUnderPermissions_A9_INV17(t *testing.T) {
	const dims, thresholdKB, documents, queries = 64, 10, 10_000, 20
	onEachIndexingServer(t, thresholdKB, func(t *testing.T, server indexingServer) {
		s := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute})
		c := newCorpus(t, dims)
		c.addDocumentsOfLength(s, documents, 3)
		buildGraphs(t, server, 3*documents)
		view := c.index()

		for _, hidden := range []string{"random", "nearest"} {
			for _, share := range []float64{0.0001, 0.001, 0.01, 0.03, 0.1, 0.3, 0.5, 0.9, 0.99} {
				recall := 0.0
				for range queries {
					vector := c.vectorNear(make([]float32, latentDims))
					visible, _ := c.split(share)
					if hidden == "nearest" {
						visible = c.farthestFirst(vector)[:len(visible)]
					}
					recall += recallAt10(c.searchIndex(s, restrict(view, visible), vector), vector, visible) / queries
				}

				t.Logf("%s documents hidden, %g%% visible: recall@10 %.3f", hidden, 100*share, recall)
				if recall < minRecall {
					t.Error("the recall is too low")
				}
			}
		}
	})
}

// index returns an index of the documents, without their vectors.
func (c *corpus) index() *search.View {
	var docs []search.SegmentDoc
	for i, d := range c.documents {
		chunks := slices.Repeat([]pipeline.Chunk{{Text: "wheat"}}, len(d.chunks))
		docs = append(docs, search.SegmentDoc{ID: fmt.Sprint("d", i), Version: 1, Attempt: d.attempt, Chunks: chunks})
	}
	segment, err := search.BuildSegment(docs)
	must(c.T, err)

	index := search.New(search.Options{})
	c.Cleanup(index.Close)
	must(c.T, index.Apply(search.Batch{Revision: 1, Add: []*search.Segment{segment}}))
	return index.View()
}

func (c *corpus) farthestFirst(vector []float32) []document {
	closeness := make(map[string]float32)
	for _, d := range c.documents {
		for _, chunk := range d.chunks {
			closeness[d.attempt] += dot(vector, chunk)
		}
	}
	return slices.SortedFunc(slices.Values(c.documents), func(a, b document) int {
		return cmp.Compare(closeness[a.attempt], closeness[b.attempt])
	})
}

func restrict(view *search.View, visible []document) *search.View {
	isVisible := make(map[string]bool)
	for _, d := range visible {
		isVisible[d.attempt] = true
	}
	return view.Restrict(new(search.AccessCache), search.Reader{
		Allows: func(*kb.AccessRule) bool { return true },
		RuleOf: func(id string) (*kb.AccessRule, bool) {
			_, attempt, _ := view.Live(id)
			return nil, isVisible[attempt]
		},
	})
}

// searchIndex returns the first ten hits of a semantic search.
func (c *corpus) searchIndex(s *qdrant.Store, view *search.View, vector []float32) (found []storeapi.NearPoint) {
	external := func(ctx context.Context, ask search.ExternalRequest) (out search.ExternalResponse, err error) {
		near, _, err := s.NearestPoints(ctx, c.scope, storeapi.NearestQuery{
			Model:    "m",
			Vectors:  []storeapi.SpaceVector{{Vector: vector}},
			Limit:    ask.Limit,
			Attempts: ask.Attempts,
			Except:   ask.Except,
			Matches:  ask.Matches,
			Total:    ask.Total,
		})
		for _, p := range near {
			// Hits with negative cosines tie at a score of 0, so the cosines are mapped to the range from 0 to 1.
			ref := search.ChunkRef{DocumentID: p.Document, Attempt: p.Attempt, Ordinal: p.Ordinal}
			out.Near = append(out.Near, search.ExternalMatch{ChunkRef: ref, Cosine: (p.Cosine + 1) / 2})
		}
		return out, err
	}

	result, err := view.Search(c.Context(), search.Query{
		Mode:       search.ModeVector,
		TopN:       10,
		Candidates: candidates,
		Vectors:    []pipeline.QueryVector{{Vector: vector}},
		External:   external,
	})
	must(c.T, err)
	for _, h := range result.Hits {
		found = append(found, storeapi.NearPoint{PointRef: storeapi.PointRef{Attempt: h.Attempt, Ordinal: h.Ordinal}})
	}
	return found
}
