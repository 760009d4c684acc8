package search_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/testkit/testsize"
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
	attempts, chunks, score := toSet(ask.Attempts), toSet(ask.Chunks), toSet(ask.Score)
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
			if score[p.ChunkRef] {
				out.Scored = append(out.Scored, p)
			}
			if len(attempts)+len(chunks) == 0 || (attempts[p.Attempt] || chunks[p.ChunkRef]) != ask.Except {
				near = append(near, p)
			}
		}
		slices.SortFunc(near, func(a, b search.ExternalMatch) int { return cmp.Compare(b.Cosine, a.Cosine) })
		out.Near = append(out.Near, near[:min(len(near), ask.Limit)]...)
	}
	return out, e.err
}

func toSet[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, member := range list {
		set[member] = true
	}
	return set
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

// ladder returns documents whose ids are their numbers, and which have one chunk on each page. Each chunk is further
// from the vector of [ladderQuery] than the one before.
func ladder(documents, pages int) []search.SegmentDoc {
	docs := make([]search.SegmentDoc, documents)
	for i := range docs {
		d := &docs[i]
		d.ID, d.Attempt, d.Version = strconv.Itoa(i), "attempt"+strconv.Itoa(i), int64(i+1)
		for page := range pages {
			cosine := 1 - float64(i*pages+page)/float64(documents*pages)
			vector := []float32{float32(cosine), float32(math.Sqrt(1 - cosine*cosine))}
			d.Chunks = append(d.Chunks, pipeline.Chunk{Text: "wheat", Page: page + 1})
			d.Embeddings = append(d.Embeddings, pipeline.Embedding{Vectors: [][]float32{vector}})
		}
	}
	return docs
}

// storeExternally moves the vectors of documents to a store.
func storeExternally(docs []search.SegmentDoc) *externalVectors {
	outside := new(externalVectors)
	for i := range docs {
		outside.add(&docs[i])
		docs[i].Embeddings = nil
	}
	return outside
}

func ladderQuery(outside *externalVectors) search.Query {
	return search.Query{
		Mode:     search.ModeVector,
		TopN:     3,
		Vectors:  []pipeline.QueryVector{{Vector: []float32{1, 0}}, {Space: 1, Vector: []float32{1, 0}}},
		External: outside.find,
	}
}

// expectDocuments checks that a search is complete, and has one hit for each given document of a ladder.
func expectDocuments(t *testing.T, r search.Result, want ...int) {
	t.Helper()
	isFrom := func(h search.Hit, document int) bool { return h.DocumentID == strconv.Itoa(document) }
	if !slices.EqualFunc(r.Hits, want, isFrom) || r.Plan.VectorsTruncated {
		t.Errorf("found %v, want %v; truncated: %v", ids(r.Hits), want, r.Plan.VectorsTruncated)
	}
}

func TestRestrictionsOfAnySizeReachTheExternalStore_C5_INV17(t *testing.T) {
	n := testsize.Of(100_000, 20_400) // half of them are more than any response holds
	docs := ladder(n, 1)
	outside := storeExternally(docs)
	view := indexOf(t, docs...)

	for name, test := range map[string]struct {
		from, step int // of the allowed documents
		maxListed  int
	}{
		"the farthest three":    {from: n - 3, step: 1, maxListed: 3},
		"the farther half":      {from: n / 2, step: 1, maxListed: n / 2},
		"every other one":       {from: 1, step: 2},
		"all but the first 900": {from: 900, step: 1, maxListed: 900},
	} {
		t.Run(name, func(t *testing.T) {
			outside.asks = nil
			want := []int{test.from, test.from + test.step, test.from + 2*test.step}
			allows := func(id string) bool {
				i, _ := strconv.Atoi(id)
				return i >= test.from && (i-test.from)%test.step == 0
			}

			q := ladderQuery(outside)
			reader := search.Reader{
				RuleOf: func(id string) (*kb.AccessRule, bool) { return nil, allows(id) },
				Allows: func(*kb.AccessRule) bool { return true },
			}
			expectDocuments(t, find(t, view.Restrict(new(search.AccessCache), reader), q), want...)

			q.Exclude = func(id string) bool { return !allows(id) }
			q.ExcludeAmong = func() ([]string, bool) { return nil, false }
			expectDocuments(t, find(t, view, q), want...)

			for _, ask := range outside.asks {
				if len(ask.Attempts) > test.maxListed {
					t.Errorf("a request lists %d attempts, want at most %d", len(ask.Attempts), test.maxListed)
				}
			}
		})
	}

	t.Run("history", func(t *testing.T) {
		var changed []string
		for _, d := range docs[:n/2] {
			changed = append(changed, d.ID)
		}
		past := view.Overlay(changed, indexOf(t, ladder(1, 1)...))
		expectDocuments(t, find(t, past, ladderQuery(outside)), 0, n/2, n/2+1)
	})

	t.Run("an attempt that was indexed twice", func(t *testing.T) {
		q := ladderQuery(outside)
		q.Filter = filterOf(t, `document != "1"`)
		expectDocuments(t, find(t, view.Overlay([]string{"0"}, indexOf(t, docs[0])), q), 0, 2, 3)
	})
}

func TestOneSpaceOfTheExternalStoreCannotFillInForAnother_C5(t *testing.T) {
	docs := ladder(600, 1)
	for i := range docs[300:] {
		docs[300+i].Embeddings[0].Space = 1
	}
	outside := storeExternally(docs)

	// The first response has only deleted documents in the nearer space.
	expectDocuments(t, find(t, indexOf(t, docs[200:]...), ladderQuery(outside)), 200, 201, 202)
}

func TestAFilterOnPagesReachesTheExternalStoreOrTheSearchSaysSo_C5(t *testing.T) {
	docs := ladder(testsize.Of(12, 2), 20_000)
	outside := storeExternally(docs)
	view, q := indexOf(t, docs...), ladderQuery(outside)

	q.Filter = filterOf(t, "page > 19998")
	expectDocuments(t, find(t, view, q), 0, 0, 1)

	t.Run("too many chunks to list", func(t *testing.T) {
		testsize.Long(t)
		testsize.Large(t)

		q.Filter = filterOf(t, "page > 5000")
		expectDocuments(t, find(t, view, q), 0, 0, 0)

		q.Filter = filterOf(t, "page > 11000")
		if r := find(t, view, q); !r.Plan.VectorsTruncated {
			t.Errorf("found %v, and did not report that it gave up", ids(r.Hits))
		}
	})
}
