package search

import (
	"math"

	"granary.dev/granary/internal/pipeline"
)

// A document's name is not embedded, because it can change without reindexing. So the model rates a passage as if the
// words by which a query names its file were missing. Keywords make up for that where they weigh much, but beside a
// local model they do not.

// creditFileNames gives each candidate the share of the query that only its document's name has. That includes those
// which the local model has yet to embed, because their keywords weigh just as little.
func (r *ranker) creditFileNames() {
	if r.query.Local.Scale == (pipeline.CosineScale{}) {
		return
	}

	terms := r.keywords.terms
	total := weightOfQuery(terms)

	for i := range terms {
		t := &terms[i]
		if len(t.named) == 0 {
			continue
		}

		shares := make(map[uint32]float64, len(t.named)) // by the first chunk of a document
		for _, n := range t.named {
			s := &r.view.segs[n.seg]
			shares[s.base+s.seg.docStart[n.doc]] = float64(n.share) * t.idf / total
		}
		for j := range r.found {
			c := &r.found[j]
			share := shares[r.view.firstOfDocument(c.chunk)]
			if share > 0 && !r.view.hasInText(t, c.chunk) {
				c.onlyInName += share
			}
		}
	}
}

// weightOfQuery sums the weights of its words. One that no document has, such as "say" in "what does the lease say",
// has the highest IDF without being the most important. It counts as an average word of the query, and at least as
// one that half of the chunks have.
func weightOfQuery(terms []wordTerm) float64 {
	sum, known := 0.0, 0
	for i := range terms {
		if terms[i].df > 0 {
			sum += terms[i].idf
			known++
		}
	}

	average := max(math.Ln2, sum/float64(max(1, known)))
	return sum + average*float64(len(terms)-known)
}

// similarityWithName estimates the similarity that a candidate would have if the model had read its document's name.
// If that has the whole query, even an unrelated passage counts as related.
func (r *ranker) similarityWithName(c *candidate) float64 {
	similarity := r.comparableSimilarity(c)
	return similarity + (1-similarity)*relatedSimilarity*c.onlyInName
}
