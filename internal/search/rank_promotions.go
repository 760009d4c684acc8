package search

import "slices"

// Some matches say more than any score: see [exactMatcher]. They are promoted above the other candidates.

// promoteExactMatches applies the rules that override fused scores, unless keywords have no weight.
func (r *ranker) promoteExactMatches() {
	if r.result.Plan.Mode != ModeKeyword &&
		(r.result.Plan.Mode == ModeVector || r.query.KeywordWeight != nil && *r.query.KeywordWeight == 0) {
		return
	}
	r.promoteRows()
	r.promotePhraseMatches()
	r.promoteSoleMatch()
	r.promoteWordOrder()
	r.promoteTitleMatches()
}

// promoteRows moves the chunks with a matching row above the table chunks that they beat.
func (r *ranker) promoteRows() {
	var complete []rowMatch
	for _, m := range r.exact.rows.matches {
		if m.isComplete() {
			complete = append(complete, m)
		}
	}
	indexed := 0.0
	for i := range r.keywords.terms {
		if r.keywords.terms[i].df > 0 {
			indexed += r.keywords.terms[i].idf
		}
	}
	for _, m := range slices.Backward(r.exact.bestRows(complete)) { // the best one last, so that it ends up first
		at := slices.IndexFunc(r.found, func(c candidate) bool { return c.chunk == m.chunk })
		if at < 0 {
			continue
		}
		rival := 0.0
		for i := range r.found {
			c := &r.found[i]
			if c.score < r.found[at].score || c.score <= rival {
				continue
			}
			o, ok := r.exact.matchRows(c.chunk)
			if ok && o.total <= m.total*(1+weightTolerance) && o.inRow < m.inRow*(1-weightTolerance) &&
				(m.inRow >= minQueryShare*indexed || r.view.firstOfDocument(c.chunk) == r.view.firstOfDocument(m.chunk)) {
				rival = c.score
			}
		}
		r.found[at].overtake(rival)
	}
}

// promotePhraseMatches moves the chunks with the phrase of a short question above all others.
func (r *ranker) promotePhraseMatches() {
	if len(r.keywords.phrased) == 0 {
		return
	}

	matches, rival := r.candidatesAmong(r.keywords.phrased)
	for _, c := range matches {
		c.overtake(rival)
	}
}

// promoteSoleMatch moves the best chunk of the only document with the query's word to the top.
func (r *ranker) promoteSoleMatch() {
	if r.exact.sole.documents != 1 {
		return
	}
	var best *candidate
	rival := 0.0
	for i := range r.found {
		c := &r.found[i]
		if c.bm25 == 0 || r.view.firstOfDocument(c.chunk) != r.exact.sole.document {
			rival = max(rival, c.score)
		} else if best == nil || r.compare(c, best) < 0 {
			best = c
		}
	}
	if best != nil {
		best.overtake(rival)
		best.sole = true
	}
}

// promoteTitleMatches moves the best few chunks that the query is the title of to the top.
func (r *ranker) promoteTitleMatches() {
	if len(r.exact.titled) == 0 {
		return
	}

	matches, rival := r.candidatesAmong(r.exact.titled)
	if len(matches) == 0 {
		return
	}

	slices.SortFunc(matches, r.compare)
	for i, c := range matches {
		// Popularity may have put others above a record with this name, and the first few may be one group.
		if i < maxPromotedTitles || r.ranksByFields() && r.isMatchingRecord(c) {
			c.overtake(rival)
		}
	}
	if r.exact.foundID {
		r.promoteIDMatches(matches, rival)
	}

	// One hit stays first after reranking, and among the hits of other knowledge bases.
	first := slices.MinFunc(matches, r.compare)
	for i := range r.found {
		r.found[i].sole = &r.found[i] == first
	}
}

// promoteIDMatches puts the chunks whose id the query is above all others. A document's id need not be in its text,
// so they may have no score yet, and other matches may have been promoted before.
func (r *ranker) promoteIDMatches(matches []*candidate, rival float64) {
	for i := range r.found {
		r.found[i].promoted = false
	}
	for _, c := range matches {
		c.score = Overtake(c.score, rival)
		c.promoted = true
	}
}

// candidatesAmong returns the candidates that are among some chunks, and the best score of the others.
func (r *ranker) candidatesAmong(chunks []uint32) (matches []*candidate, rival float64) {
	for i := range r.found {
		if c := &r.found[i]; slices.Contains(chunks, c.chunk) {
			matches = append(matches, c)
		} else {
			rival = max(rival, c.score)
		}
	}

	return matches, rival
}

func (c *candidate) overtake(rival float64) {
	if c.score <= rival {
		c.score, c.promoted = Overtake(c.score, rival), true
	}
}

// Overtake raises a score just above rival, unless it is higher. Scores that overtake the same rival
// keep their order.
func Overtake(score, rival float64) float64 {
	const margin = 0.01
	if score > rival {
		return score
	}
	return rival + (1-rival)*margin*score
}
