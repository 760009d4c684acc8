package retrieval

import (
	"time"

	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// SearchStats is how a search that was answered went, for who counts.
type SearchStats struct {
	Trace   string        // id of the trace that has it; "" if none is recorded
	All     time.Duration // on the node that has the knowledge base
	Wait    time.Duration // for its turn
	Embed   time.Duration // the question
	Words   time.Duration // looking for its words, filters included
	Vectors time.Duration // comparing them, here or in a store of their own
	Rerank  time.Duration
	Texts   time.Duration // reading those of the hits
	Answer  string        // one of SearchAnswers
	// Relevance is the score of the best hit, 0 to 1; 0 without any.
	Relevance float64
	Weaker    bool // something did not answer, so that a weaker method had to
}

// What searches find.
const (
	AnswerGood     = "good"
	AnswerDoubtful = "doubtful" // nothing seems to answer the question
	AnswerNone     = "none"     // no hits
)

// SearchAnswers lists them.
func SearchAnswers() []string { return []string{AnswerGood, AnswerDoubtful, AnswerNone} }

// scanned adds the times of a look into the index; there may be more than one.
func (t *SearchStats) scanned(p search.Plan) {
	t.Words += p.AnalyzeTime + p.FilterTime + p.KeywordTime
	if p.Vectors > 0 || p.Asked > 0 {
		t.Vectors += p.VectorTime
	}
}

// tell tells of the search, once it is answered.
func (q *Query) tell(out *granaryv1.SearchResponse) {
	if q.searches == nil {
		return
	}
	took := time.Since(q.began)
	q.searches.Searched(q.request.GetQuery(), took, len(out.GetHits()) > 0 && !out.GetDoubtful())
	if q.searcher.Searched == nil {
		return
	}
	t := &q.told
	t.All, t.Weaker = took, out.GetFallbackUsed() != ""
	for _, s := range q.steps {
		switch took := s.GetTook().AsDuration(); s.GetName() {
		case "embed":
			t.Embed += took
		case "rerank":
			t.Rerank += took
		case "texts":
			t.Texts += took
		}
	}
	if len(out.GetHits()) > 0 {
		t.Relevance = min(max(out.GetHits()[0].GetScore(), 0), 1)
	}
	switch {
	case len(out.GetHits()) == 0:
		t.Answer = AnswerNone
	case out.GetDoubtful():
		t.Answer = AnswerDoubtful
	default:
		t.Answer = AnswerGood
	}
	q.searcher.Searched(t)
}
