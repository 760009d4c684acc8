package multisearch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/recency"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// respond merges the members' responses. They are not cached, so it may modify them.
func (r *run) respond(ctx context.Context) *granaryv1.SearchResponse {
	out := r.mergeStatus()
	hits := r.mergeHits()
	if r.reranks && len(hits) > 1 && r.rerank(ctx, hits) != nil {
		out.FallbackUsed = cmp.Or(out.GetFallbackUsed(), "fusion_order")
		out.Message = joinMessages(out.GetMessage(), "the reranking service is unavailable; hits are not reranked")
	}
	r.size = cmp.Or(r.size, int(out.GetApplied().GetConfig().GetRetrieval().GetTopN()))
	out.Hits = hits[:min(r.size, len(hits))]
	out.Doubtful = out.GetDoubtful() && len(hits) > 0
	if len(r.corrections) > 0 {
		out.Corrections, out.CorrectedQuery = r.corrections, r.request.GetQuery()
	}
	if r.request.GetExplain() {
		out.Explain = r.mergePlans()
	}
	if r.page != nil {
		r.closePage(out, len(hits))
	}
	return out
}

// mergeStatus merges everything but the hits and the plans.
func (r *run) mergeStatus() *granaryv1.SearchResponse {
	members := r.active()
	first := members[0].reply.GetSearch()
	out := &granaryv1.SearchResponse{Revision: first.GetRevision(), CurrentRevision: first.GetCurrentRevision(), Doubtful: true,
		Applied: proto.CloneOf(cmp.Or(r.applied, first.GetApplied())), Corrections: first.GetCorrections(), CorrectedQuery: first.GetCorrectedQuery()}
	if settings := out.GetApplied().GetConfig().GetRetrieval(); settings != nil {
		if settings.Synonyms = first.GetApplied().GetConfig().GetRetrieval().Synonyms; r.page != nil {
			settings.TopN = new(int32(r.size))
		}
	}
	for _, m := range members {
		found := m.reply.GetSearch()
		out.FallbackUsed, out.Message = cmp.Or(out.GetFallbackUsed(), found.GetFallbackUsed()), joinMessages(out.GetMessage(), found.GetMessage())
		out.Stale = out.GetStale() || found.GetStale()
		out.Doubtful = out.GetDoubtful() && (found.GetDoubtful() || len(found.GetHits()) == 0)
		if pending := found.GetOnTheWay(); pending != nil {
			out.OnTheWay = &granaryv1.DocumentsOnTheWay{NotFound: out.GetOnTheWay().GetNotFound() + pending.GetNotFound(),
				FoundByWords: out.GetOnTheWay().GetFoundByWords() + pending.GetFoundByWords()}
		}
	}
	for _, o := range r.outcomes() {
		if o.GetErrorReason() != "" {
			out.Message = joinMessages(out.GetMessage(), fmt.Sprintf("%s was not searched: %s", o.GetKnowledgeBase(), o.GetErrorMessage()))
		}
	}
	return out
}

func joinMessages(a, b string) string {
	if a == "" || strings.Contains(a, b) {
		return cmp.Or(a, b)
	}
	return a + "; " + b
}

// outcomes describes how the search went in each member.
func (r *run) outcomes() (out []*granaryv1.SearchedKnowledgeBase) {
	for _, m := range r.members {
		o := &granaryv1.SearchedKnowledgeBase{KnowledgeBase: m.name}
		switch e, known := errors.AsType[*kb.Error](m.err); {
		case m.err == nil:
			o.Revision = cmp.Or(m.part.GetRevision(), m.reply.GetSearch().GetRevision())
		case known:
			o.ErrorReason, o.ErrorMessage = e.Reason, e.Message
		default:
			o.ErrorReason, o.ErrorMessage = kb.ReasonDeadline, "the knowledge base did not answer in time"
		}
		out = append(out, o)
	}
	return out
}

// mergeHits weights the members' hits and sorts them by score. A hit that was demoted for diversity stays
// behind those that precede it in its own list.
func (r *run) mergeHits() (hits []*granaryv1.Hit) {
	rank := make(map[*granaryv1.Hit]float64)
	for _, m := range r.active() {
		lowest := math.Inf(1)
		for _, h := range m.reply.GetSearch().GetHits() {
			if m.weight != 1 && h.GetParts() != nil {
				h.Score, h.Parts.Weight = h.GetScore()*m.weight, &m.weight
			}
			lowest = min(lowest, h.GetScore())
			hits, rank[h] = append(hits, h), lowest
		}
	}
	slices.SortStableFunc(hits, func(a, b *granaryv1.Hit) int { return cmp.Compare(rank[b], rank[a]) })
	return hits
}

// rerank orders the hits by the reranker's scores, times their weights and recency. If the reranker fails,
// they are unchanged.
func (r *run) rerank(ctx context.Context, hits []*granaryv1.Hit) error {
	start := time.Now()
	depth, share := retrieval.RerankBlend(r.Reranker, r.size)
	texts := make([]string, min(depth, len(hits)))
	for i := range texts {
		texts[i] = cmp.Or(strings.TrimSpace(strings.Join(append(slices.Clone(hits[i].GetHeadings()), hits[i].GetText()), "\n")), "-")
	}
	scores, err := r.Reranker.Scores(ctx, r.request.GetQuery(), texts)
	if r.recordStep("rerank", start, fmt.Sprintf("%d chunks", len(texts))); err != nil {
		return err
	}
	for i, h := range hits {
		if h.Score *= 1 - share; i < len(scores) {
			h.Score += share * scores[i] * cmp.Or(h.GetParts().GetWeight(), 1) * cmp.Or(h.GetParts().GetRecency(), 1)
		}
	}
	if r.applied.GetConfig().GetRetrieval().GetPreferLatest() && recency.AsksForLatest(r.request.GetQuery()) {
		orderEditions(hits)
	}
	slices.SortStableFunc(hits, func(a, b *granaryv1.Hit) int { return cmp.Compare(b.GetScore(), a.GetScore()) })
	return nil
}

// orderEditions restores the order of editions, which a reranker does not know.
func orderEditions(hits []*granaryv1.Hit) {
	var docs []recency.Document
	for _, h := range hits {
		at := slices.IndexFunc(docs, func(d recency.Document) bool { return d.ID == h.GetDocument() })
		if at < 0 {
			at, docs = len(docs), append(docs, recency.Document{ID: h.GetDocument(), Name: h.GetDisplayName(), Title: h.GetTitle(), Date: h.GetDocumentTime().AsTime()})
		}
		docs[at].Score = max(docs[at].Score, h.GetScore())
	}
	factors := recency.Ranking{Latest: true}.Factors(docs)
	for _, h := range hits {
		if factor, ok := factors[h.GetDocument()]; ok && h.GetParts() != nil {
			h.Score, h.Parts.Recency = h.GetScore()*factor, new(factor*cmp.Or(h.GetParts().GetRecency(), 1))
		}
	}
}

// mergePlans returns the first member's plan, with the counts and the steps of all.
func (r *run) mergePlans() *granaryv1.Explain {
	members := r.active()
	out := proto.CloneOf(members[0].reply.GetSearch().GetExplain())
	if len(r.members) == 1 || out == nil {
		return out
	}
	out.Chunks, out.Documents, out.EligibleChunks, out.Candidates, out.Steps = 0, 0, 0, 0, r.steps
	for _, m := range members {
		e := m.reply.GetSearch().GetExplain()
		out.Chunks += e.GetChunks()
		out.Documents += e.GetDocuments()
		out.EligibleChunks += e.GetEligibleChunks()
		out.Candidates += e.GetCandidates()
		for _, s := range e.GetSteps() {
			out.Steps = append(out.Steps, &granaryv1.ExplainStep{Name: s.GetName(), Took: s.GetTook(), Detail: strings.TrimSpace(m.id() + ": " + s.GetDetail())})
		}
	}
	return out
}
