package search

// ranker is the stage that turns candidates into ordered hits. It only reads the earlier stages.
type ranker struct {
	*scope
	keywords *keywordSearch
	exact    *exactMatcher

	found       []candidate
	fixedWeight *float64 // of keywords in convex fusion; nil: the candidates decide
	result      *Result

	raisesInterim bool // see [ranker.comparableSimilarity]
}

func newRanker(keywords *keywordSearch, exact *exactMatcher, found []candidate, result *Result) *ranker {
	return &ranker{
		scope:       keywords.scope,
		keywords:    keywords,
		exact:       exact,
		found:       found,
		fixedWeight: keywords.query.KeywordWeight,
		result:      result,
	}
}

// rank scores the candidates and picks the hits.
func (r *ranker) rank() {
	r.result.Candidates = len(r.found)

	// These steps adjust the keyword scores and the cosines, so they precede fusion.
	r.markMatchedDocuments()
	r.applyRescoringModel()
	r.fuse()

	// An exact match overrides the document boost and popularity, and the caller's boost applies on top of all.
	r.liftMatchedDocuments()
	r.demoteLooseAnswers()
	r.applyPopularity()
	r.promoteExactMatches()
	r.boost()
	r.decay()
	r.collapseGroups()

	order := r.topCandidates()
	r.result.LowConfidence = r.isLowConfidence(order)
	r.buildHits(order)
}
