package answering

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/passages"
	"granary.dev/granary/gateway/rpc"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ranking is the merged hits of some searches.
type ranking struct {
	queries []string
	// search is the response to the question's own search, but with the merged hits.
	search *v1.SearchResponse
	// withNeighbours has the same hits, with the chunks around them.
	withNeighbours []*v1.Hit
	// runnersUp are the next best hits, which had to make way for those of other queries.
	runnersUp []*v1.Hit
}

// runnersUpPerQuery is how many hits each further query may add to a context.
const runnersUpPerQuery = 4

func (j *Job) searchQuestion(ctx context.Context) (*v1.SearchResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()
	return j.Backend.SearchQuestion(ctx, j.searchRequest(j.Request.GetQuestion()))
}

// retrieve searches for the derived queries, and merges their hits with those of the question.
func (j *Job) retrieve(ctx context.Context, first *v1.SearchResponse, derived []string) (ranking, error) {
	results, err := j.searchAll(ctx, first, derived)
	if err != nil {
		return ranking{}, err
	}

	queries := append([]string{j.Request.GetQuestion()}, derived...)
	return j.fuse(first, slices.Insert(results, 0, first), queries), nil
}

// searchAll searches for further queries with the settings of the first search, unless an edit changes them.
func (j *Job) searchAll(
	ctx context.Context,
	first *v1.SearchResponse,
	queries []string,
	edits ...func(*v1.SearchRequest),
) (results []*v1.SearchResponse, err error) {
	for _, query := range queries {
		req := j.searchRequest(query)
		req.KnowledgeBases = inOrderOf(first, req.GetKnowledgeBases())
		req.Trial = true // analytics count each question once
		for _, edit := range edits {
			edit(req)
		}

		ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
		found, err := j.Backend.SearchDerived(ctx, req)
		cancel()
		if err != nil {
			return nil, err
		}
		results = append(results, found)
	}
	return results, nil
}

func (j *Job) searchRequest(query string) *v1.SearchRequest {
	req := j.Request
	return &v1.SearchRequest{
		KnowledgeBase:  req.GetKnowledgeBase(),
		KnowledgeBases: req.GetKnowledgeBases(),
		Query:          query,
		Trial:          req.GetTrial(),
		Vector:         req.GetVector(),
		Retrieval:      req.GetRetrieval(),
		Filter:         req.GetFilter(),
		MinRevision:    req.GetMinRevision(),
		AsOfRevision:   req.GetAsOfRevision(),
		AsUser:         req.GetAsUser(),
		ContextBytes:   int32(j.LLM.Budget().Prompt),
	}
}

// inOrderOf returns the knowledge bases of a request in the order in which a response lists them.
func inOrderOf(found *v1.SearchResponse, targets []*v1.SearchTarget) []*v1.SearchTarget {
	position := make(map[string]int)
	for i, k := range found.GetKnowledgeBases() {
		position[k.GetKnowledgeBase()] = i
	}
	return slices.SortedStableFunc(slices.Values(targets), func(a, b *v1.SearchTarget) int {
		return cmp.Compare(position[a.GetKnowledgeBase()], position[b.GetKnowledgeBase()])
	})
}

// fuse merges some results under the limits of the first search.
func (j *Job) fuse(first *v1.SearchResponse, results []*v1.SearchResponse, queries []string) ranking {
	merged := proto.CloneOf(first) // the result cache shares the response with other callers

	var lists [][]*v1.Hit
	for _, found := range results {
		lists = append(lists, found.GetHits())
		for i, k := range found.GetKnowledgeBases() {
			if k.GetContributed() {
				merged.KnowledgeBases[i].Contributed = true
			}
		}
	}

	topN := int(settingsOf(first).GetTopN())
	all := fuseHits(lists, topN+runnersUpPerQuery*max(0, len(lists)-1), j.maxPerDocument(first))
	hits := all[:min(len(all), topN)]

	merged.Hits = passages.WithoutNeighbours(hits)
	merged.Doubtful = len(hits) > 0 && !slices.ContainsFunc(results, HasConfidentHit)
	return ranking{
		queries:        queries,
		search:         merged,
		withNeighbours: hits,
		runnersUp:      passages.WithoutNeighbours(all[len(hits):]),
	}
}

// maxPerDocument returns the limit for merged hits, or 0. That of one knowledge base does not apply to the others.
func (j *Job) maxPerDocument(found *v1.SearchResponse) int {
	if len(j.Request.GetKnowledgeBases()) > 1 {
		return int(j.Request.GetRetrieval().GetMaxPerDocument())
	}
	return int(settingsOf(found).GetMaxPerDocument())
}

func settingsOf(found *v1.SearchResponse) *v1.RetrievalConfig {
	return found.GetApplied().GetConfig().GetRetrieval()
}

// HasConfidentHit reports whether a search seems to have found an answer.
func HasConfidentHit(r *v1.SearchResponse) bool { return len(r.GetHits()) > 0 && !r.GetDoubtful() }

// fuseHits merges rankings by reciprocal rank, and returns the topN best hits. A perDocument of 0 is no limit.
func fuseHits(lists [][]*v1.Hit, topN, perDocument int) (out []*v1.Hit) {
	const firstRank = 2 // small, so that each query's best hits reach the LLM
	type chunk struct {
		document string
		ordinal  int32
	}
	key := func(h *v1.Hit) chunk { return chunk{h.GetDocument(), h.GetChunk()} }
	neighbours := func(h *v1.Hit) int { return len(h.GetBefore()) + len(h.GetAfter()) }

	scores := make(map[chunk]float64)
	for _, hits := range lists {
		for i, h := range hits {
			// The search that ranks a chunk highest has returned the most neighbours.
			switch at := slices.IndexFunc(out, func(o *v1.Hit) bool { return key(o) == key(h) }); {
			case at < 0:
				out = append(out, h)
			case neighbours(h) > neighbours(out[at]):
				out[at] = h
			}
			scores[key(h)] += 1 / float64(firstRank+i)
		}
	}

	slices.SortStableFunc(out, func(a, b *v1.Hit) int { return cmp.Compare(scores[key(b)], scores[key(a)]) })
	return limitHits(out, topN, perDocument)
}

// limitHits deletes the hits beyond either limit.
func limitHits(hits []*v1.Hit, topN, perDocument int) []*v1.Hit {
	seen := make(map[string]int)
	hits = slices.DeleteFunc(hits, func(h *v1.Hit) bool {
		seen[h.GetDocument()]++
		return perDocument > 0 && seen[h.GetDocument()] > perDocument
	})
	return hits[:min(len(hits), topN)]
}
