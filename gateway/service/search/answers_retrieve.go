package search

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/rpc"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// retrieval is what a question is answered from.
type retrieval struct {
	found   *v1.SearchResponse
	history []storedTurn // the stored turns and those of the request
	plan    QueryPlan

	countedAsAnswered []string // see the function of this name
}

// retrieve searches for a question and for the queries that are derived from it. The question goes
// first, so that a request that may not search, or has a bad filter, costs no call of the LLM.
// It completes the history of req with the stored conversation, or with the turns of a saved one.
func (s answers) retrieve(
	ctx context.Context,
	llm Answerer,
	req *v1.AskRequest,
	saved []storedTurn,
	used *TokenUsage,
) (out retrieval, err error) {
	if out.found, err = s.search(ctx, req, req.GetQuestion(), false); err != nil {
		return out, err
	}
	followLeader(req, out.found)
	out.countedAsAnswered = countedAsAnswered(req, out.found)

	if out.history, err = s.loadConversation(ctx, req); err != nil {
		return out, err
	}
	out.history = append(out.history, saved...)
	limitHistorySources(out.history)
	req.History = nil
	for _, t := range out.history {
		if courtesyReply(t.Question) == "" { // a follow-up refers to the question before a thanks
			req.History = append(req.History, &v1.Turn{Question: t.Question, Answer: t.Answer})
		}
	}

	out.plan = llm.Plan(ctx, req, used)
	out.found = proto.CloneOf(out.found) // the result cache shares the response with other callers
	lists, confident := [][]*v1.Hit{out.found.GetHits()}, hasConfidentHit(out.found)
	for _, query := range out.plan.Queries {
		more, err := s.search(ctx, req, query, true)
		if err != nil {
			return out, err
		}
		lists = append(lists, more.GetHits())
		confident = confident || hasConfidentHit(more)
		for i, k := range more.GetKnowledgeBases() {
			out.found.KnowledgeBases[i].Contributed = out.found.KnowledgeBases[i].GetContributed() || k.GetContributed()
		}
	}

	applied := out.found.GetApplied().GetConfig().GetRetrieval()
	perDocument := applied.GetMaxPerDocument()
	if len(req.GetKnowledgeBases()) > 1 { // the first one's limit does not apply to the others
		perDocument = req.GetRetrieval().GetMaxPerDocument()
	}
	out.found.Hits = fuseHits(lists, int(applied.GetTopN()), int(perDocument))
	out.found.Doubtful = !confident && len(out.found.GetHits()) > 0
	return out, nil
}

// followLeader puts the knowledge bases of a request in the order of its first search, so that the later ones use the
// same settings.
func followLeader(req *v1.AskRequest, found *v1.SearchResponse) {
	position := make(map[string]int)
	for i, k := range found.GetKnowledgeBases() {
		position[k.GetKnowledgeBase()] = i
	}
	slices.SortStableFunc(req.GetKnowledgeBases(), func(a, b *v1.SearchTarget) int {
		return cmp.Compare(position[a.GetKnowledgeBase()], position[b.GetKnowledgeBase()])
	})
}

func hasConfidentHit(r *v1.SearchResponse) bool { return len(r.GetHits()) > 0 && !r.GetDoubtful() }

// search runs one search of a question. Derived queries are trials: analytics count each question once.
func (s answers) search(
	ctx context.Context,
	req *v1.AskRequest,
	query string,
	derived bool,
) (*v1.SearchResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, rpc.DefaultUnaryTime)
	defer cancel()

	coordinate := MultiSearcher.SearchForAnswer
	if derived {
		coordinate = MultiSearcher.Search
	}
	return searches(s).search(ctx, coordinate, &v1.SearchRequest{
		KnowledgeBase:  req.GetKnowledgeBase(),
		KnowledgeBases: req.GetKnowledgeBases(),
		Query:          query,
		Trial:          derived || req.GetTrial(),
		Vector:         req.GetVector(),
		Retrieval:      req.GetRetrieval(),
		Filter:         req.GetFilter(),
		MinRevision:    req.GetMinRevision(),
		AsOfRevision:   req.GetAsOfRevision(),
		AsUser:         req.GetAsUser(),
	})
}

// fuseHits merges rankings by reciprocal rank, and returns the topN best hits. A perDocument of 0 is no limit.
func fuseHits(lists [][]*v1.Hit, topN, perDocument int) (out []*v1.Hit) {
	const firstRank = 2 // small, so that each query's best hits reach the LLM
	type chunk struct {
		document string
		ordinal  int32
	}
	key := func(h *v1.Hit) chunk { return chunk{h.GetDocument(), h.GetChunk()} }
	scores, seen := make(map[chunk]float64), make(map[string]int)
	for _, hits := range lists {
		for i, h := range hits {
			if scores[key(h)] == 0 {
				out = append(out, h)
			}
			scores[key(h)] += 1 / float64(firstRank+i)
		}
	}
	slices.SortStableFunc(out, func(a, b *v1.Hit) int { return cmp.Compare(scores[key(b)], scores[key(a)]) })
	out = slices.DeleteFunc(out, func(h *v1.Hit) bool {
		seen[h.GetDocument()]++
		return perDocument > 0 && seen[h.GetDocument()] > perDocument
	})
	return out[:min(len(out), topN)]
}
