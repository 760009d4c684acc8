package search

import (
	"context"
	"slices"
)

// keywordSearch is the stage that scores chunks by the words of an [expansion].
type keywordSearch struct {
	*scope    // quoted phrases may replace it with a narrower one
	expansion *expansion
	plan      *Plan

	named documentMatches
	terms []wordTerm // with their weights
	typed []wordTerm // see [typedWords]
	bound float64    // the BM25 score that counts as a keyword score of 1

	words   *wordScores
	phrased []uint32 // the chunks with the phrase of a short question
}

// newKeywordSearch weights the query words. Their posting lists are read only when they are needed.
func newKeywordSearch(sc *scope, expanded *expansion, plan *Plan) *keywordSearch {
	k := &keywordSearch{scope: sc, expansion: expanded, plan: plan}

	// Documents are matched by the frequencies in this view, so the shared ones are applied afterwards.
	terms := slices.Clone(expanded.terms)
	k.named = (&profileMatcher{scope: sc}).matchDocuments(terms)
	terms = sc.useCorpus(terms)
	if sc.query.Mode == ModeHybrid && sc.query.Calibrated || sc.query.IsAnswer != nil {
		k.typed = typedWords(terms)
	}
	k.terms, k.bound = weighTerms(terms, k.named.lift)

	k.words = sc.scoreWords(k.terms, sc.averageLength())
	if sc.count < sc.view.chunks/selectiveFilter || sc.skipsManyBlocks() {
		k.words.restrictTo(sc.allowed)
	}
	return k
}

// release lets another search reuse the buffers. It must not be deferred: after a panic they may hold stray scores.
func (k *keywordSearch) release() { k.words.sums.release() }

// describe adds to a result what highlighting and the plan need to know about the query words.
func (k *keywordSearch) describe(to *Result) {
	to.Plan.Chunks, to.Plan.Allowed = k.chunks, k.count
	if k.query.Mode == ModeVector {
		return
	}

	to.matches, to.expansion = k.named, k.expansion
	to.Expansions, to.Prefixes = k.expansion.indexTerms, k.expansion.prefixes
	to.words, to.languages = k.expansion.words, k.expansion.languages

	to.Weights = make(map[string]float64, len(k.terms))
	for i := range k.terms {
		to.Weights[k.terms[i].Word] = k.terms[i].idf
	}
	k.explain()
}

// selectiveFilter is by how much a filter must reduce the chunks, so that testing each posting against it costs
// less than the scores that this saves.
const selectiveFilter = 8

// skipsManyBlocks reports whether a quarter of the blocks have no allowed chunk, as when long documents are hidden.
// Their postings can be skipped without a test for each.
func (sc *scope) skipsManyBlocks() bool {
	empty := 0
	for _, allowed := range sc.allowed {
		for _, block := range allowed {
			if block == 0 {
				empty++
			}
		}
	}
	return 4*empty > sc.view.chunks/blockChunks
}

// bestByWords returns the best chunks by BM25. The fewer it asks for, the more postings are skipped.
func (k *keywordSearch) bestByWords(ctx context.Context) ([]scoredChunk, error) {
	q := k.query
	isBoosted := q.Boost != nil || q.Decay != nil || q.IsAnswer != nil || k.ranksByFields()
	anyMayRise := q.Mode != ModeKeyword || isBoosted || q.MaxPerDocument > 0 || q.AsYouType
	if anyMayRise || k.matchesFileNames() {
		return k.words.best(ctx, k.allowed, q.Candidates)
	}

	// The strength of the document boost depends on the second best document, see [ranker.ambiguity].
	documents := q.TopN
	if len(k.named.identifiers) > 0 {
		documents = max(documents, 2)
	} else if q.Diversity == 0 {
		return k.words.best(ctx, k.allowed, q.TopN)
	}

	// Diversity never demotes the best chunk of a document, so candidates from that many documents are enough.
	if few := candidatesPerHit * documents; !q.Explain && 2*few <= q.Candidates {
		best, err := k.words.best(ctx, k.allowed, few)
		if err != nil || len(best) < few || k.view.countDocuments(best, documents) == documents {
			return best, err
		}
	}
	return k.words.best(ctx, k.allowed, q.Candidates)
}

// candidatesPerHit is how many keyword candidates per hit usually span enough documents.
const candidatesPerHit = 3

// countDocuments counts the distinct documents of chunks, up to most.
func (v *View) countDocuments(chunks []scoredChunk, most int) (n int) {
	seen := newChunkSet(most)
	for i := 0; i < len(chunks) && n < most; i++ {
		if seen.add(v.firstOfDocument(chunks[i].chunk)) {
			n++
		}
	}
	return n
}

// withCandidate adds a chunk to the keyword candidates, unless it is one.
func (k *keywordSearch) withCandidate(words []scoredChunk, chunk uint32) []scoredChunk {
	if slices.ContainsFunc(words, func(w scoredChunk) bool { return w.chunk == chunk }) {
		return words
	}
	return append(words, scoredChunk{chunk: chunk, score: k.words.score(chunk)})
}

// keywordScore returns the normalised BM25 score of a candidate, 0..1.
func (k *keywordSearch) keywordScore(c *candidate) float64 {
	if k.bound == 0 {
		return 0
	}
	return min(1, (c.bm25+c.implied)/k.bound)
}

// nameScores returns what the matches in document names would score as text, keyed by each
// document's first chunk.
func (k *keywordSearch) nameScores() map[uint32]float64 {
	names := make(map[uint32]float64)
	for i := range k.terms {
		t := &k.terms[i]
		for _, n := range t.named {
			s := &k.view.segs[n.seg]
			names[s.base+s.seg.docStart[n.doc]] += t.idf * (bm25K1 + 1) * float64(n.share)
		}
	}
	return names
}

// explain lists the query words and the identifiers among them in the plan, if the query asks for that.
func (k *keywordSearch) explain() {
	if !k.query.Explain {
		return
	}

	for i := range k.terms {
		t := &k.terms[i]
		plan := TermPlan{Word: t.Word, Chunks: t.df, IDF: t.idf}
		for _, f := range t.Forms {
			plan.Forms = append(plan.Forms, f.Term)
		}
		k.plan.Terms = append(k.plan.Terms, plan)
	}
	for _, id := range k.named.identifiers {
		k.plan.Identifiers = append(k.plan.Identifiers, id.word)
	}
}
