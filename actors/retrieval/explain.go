package retrieval

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// recordStep records the duration of a step for explain, the statistics and the trace.
func (q *Query) recordStep(name string, took time.Duration, detail string) {
	step := &granaryv1.ExplainStep{Name: name, Took: durationpb.New(took), Detail: detail}
	q.trace.steps = append(q.trace.steps, step)
	q.trace.span.Step(name, took) // the detail may contain query text, so it stays out of traces
}

// endSpan ends the trace span of the search.
func (q *Query) endSpan(r *granaryv1.SearchResponse, err error) {
	q.trace.span.SetString("kb.id", q.target.KB)
	q.trace.span.SetInt("hits", len(r.GetHits()))
	q.trace.span.SetString("fallback", r.GetFallbackUsed())
	failure := ""
	if err != nil {
		failure = "NOT_ANSWERED"
	}
	q.trace.span.End(failure)
}

// explain builds the Explain message. It expands the step "search" into the phases of the index.
func (q *Query) explain(res search.Result) *granaryv1.Explain {
	p := res.Plan
	st := q.source.view().Stats()
	out := &granaryv1.Explain{
		Plan:           planText(q.target.Config, p),
		Way:            vectorMethod(p),
		Reason:         cmp.Or(q.status.message, p.Reason, p.Why),
		Chunks:         int64(p.Chunks),
		Documents:      int64(st.Documents),
		EligibleChunks: int64(p.Allowed),
		Candidates:     int64(res.Candidates),
		Node:           q.searcher.Node,
		Language:       q.reading.language,
	}
	for _, s := range q.trace.steps {
		if s.GetName() != "search" {
			out.Steps = append(out.Steps, s)
			continue
		}
		for _, part := range []struct {
			name   string
			took   time.Duration
			detail string
		}{
			{"analyze", p.AnalyzeTime, fmt.Sprintf("%d terms", len(p.Terms))},
			{"filter", p.FilterTime, fmt.Sprintf("%d of %d chunks", p.Allowed, p.Chunks)},
			{"keywords", p.KeywordTime, fmt.Sprintf("%d postings, %d candidates", p.Postings, p.KeywordCandidates)},
			{"vectors", p.VectorTime, vectorsText(p)},
			{"fuse", p.FuseTime, fmt.Sprintf("%d candidates, %d scored by two models",
				res.Candidates, p.RescoringModelChunks)},
		} {
			out.Steps = append(out.Steps, &granaryv1.ExplainStep{
				Name:   part.name,
				Took:   durationpb.New(part.took),
				Detail: part.detail,
			})
		}
	}
	if len(p.Identifiers) > 0 {
		out.Plan += ", document boost for " + strings.Join(p.Identifiers, " ")
	}
	if text := q.recencyText(); text != "" {
		out.Plan += ", " + text
	}
	out.Plan += q.fieldRankingText()
	for _, t := range p.Terms {
		out.Terms = append(out.Terms, t.Word)
	}
	if q.source.access.Restricted {
		redactExplain(out, cmp.Or(q.status.message, p.Reason))
	}
	return out
}

// vectorsText describes how many vectors the semantic search read.
func vectorsText(p search.Plan) string {
	text := fmt.Sprintf("%d scanned, %d rescored, %s", p.Vectors, p.Rescored, p.Kernel)
	if p.Codes > 0 {
		return fmt.Sprintf("%d codes, %s", p.Codes, text)
	}
	return text
}

// vectorMethod returns Explain.way: how vectors were searched, or "words" for a keyword search.
func vectorMethod(p search.Plan) string {
	switch {
	case p.Mode == search.ModeKeyword:
		return "words"
	case p.ExternalRequests > 0:
		return "vector_store"
	case !p.Exact:
		return "approximate"
	case p.Allowed < p.Chunks:
		return "filtered_exact"
	}
	return "exact"
}

// planText summarizes the query plan in one line.
func planText(e settings.Effective, p search.Plan) string {
	scan := "exact int8 scan"
	switch {
	case p.ExternalRequests > 0:
		scan = "vector store"
	case p.Codes > 0:
		scan = "clustered 1-bit codes"
	case !p.Exact:
		scan = "approximate int8 scan"
	}
	switch p.Mode {
	case search.ModeKeyword:
		return "keyword: bm25"
	case search.ModeVector:
		return fmt.Sprintf("vector: %s, rescored", scan)
	}
	if e.Fusion == settings.FusionReciprocalRank {
		return fmt.Sprintf("hybrid: %s + bm25, reciprocal rank fusion", scan)
	}
	return fmt.Sprintf("hybrid: %s + bm25, convex fusion w=%.2f", scan, p.KeywordWeight)
}
