package search

import (
	"context"
	"slices"

	"granary.dev/granary/internal/search/profile"
)

// Corpus holds the statistics that scores depend on. Indexes that are searched with the sum of their
// statistics score a chunk as one index of all their documents would.
type Corpus struct {
	Chunks      int64
	Length      uint64           // of all chunks, in terms
	Frequencies map[string]int64 // chunks that match each query word
	BestScores  []float64        // BM25 of the best documents, highest first; they decide the keyword weight

	ExactDocuments int // with the exact word of a one-word query; a view counts up to two
	Profiles       profile.Statistics
}

// Count returns the view's statistics for the words of q, without BestScores. Its errors are
// ctx's and those of [Query.Texts].
func (v *View) Count(ctx context.Context, q Query) (Corpus, error) {
	r := searchRun{view: v, query: q}
	if err := r.selectChunks(ctx); err != nil { // query expansion uses only the words of allowed chunks
		return Corpus{}, err
	}
	out := Corpus{Chunks: int64(v.population()), Length: v.total, Frequencies: make(map[string]int64)}
	terms, err := r.expand(ctx, r.analyze())
	if err != nil {
		return Corpus{}, err
	}
	for _, t := range terms {
		out.Frequencies[t.Word] = int64(t.df)
	}
	out.Profiles = v.profileStatistics(terms)
	r.terms, _ = weighTerms(terms, 0)
	r.findSoleMatch()
	out.ExactDocuments = r.sole.documents
	return out, nil
}

// BestScores returns the view's [Corpus.BestScores] and best profile scores for q, and whether no chunk has its quoted phrases.
// Its errors are those of [View.Search].
func (v *View) BestScores(ctx context.Context, q Query) (best Corpus, noPhrase bool, err error) {
	q.Mode, q.Vectors = ModeHybrid, nil
	if q, err = q.complete(); err != nil {
		return best, false, err
	}
	r := searchRun{view: v, query: q, probing: true}
	err = r.execute(ctx)
	return Corpus{
		BestScores: r.best,
		Profiles:   profile.Statistics{Best: r.result.matches.best},
	}, r.result.Plan.NoPhrase, err
}

// useCorpus replaces the view's frequencies of the query words with those of [Query.Corpus].
func (r *searchRun) useCorpus(terms []wordTerm) []wordTerm {
	c := r.query.Corpus
	if c == nil {
		return terms
	}
	for i := range terms {
		t := &terms[i]
		t.df = max(t.df, int(c.Frequencies[t.Word]))
		t.idf = idf(t.df, max(t.df, int(c.Chunks)))
	}
	return terms
}

// collection returns the size of all indexes of the search.
func (r *searchRun) collection() profile.Collection {
	if c := r.query.Corpus; c != nil {
		return profile.Collection{Documents: c.Profiles.Documents, Chunks: c.Chunks}
	}
	return r.view.collection()
}

// averageLength returns the mean length of a chunk, in terms.
func (r *searchRun) averageLength() float64 {
	if c := r.query.Corpus; c != nil && c.Length > 0 && c.Chunks > 0 {
		return float64(c.Length) / float64(c.Chunks)
	}
	if r.view.total == 0 {
		return 1
	}
	return float64(r.view.total) / float64(r.view.population())
}

// sharedBestScores returns the best scores of [Query.Corpus], if it has any.
func (r *searchRun) sharedBestScores() (best [5]float64, ok bool) {
	if c := r.query.Corpus; c != nil {
		return best, copy(best[:], c.BestScores) > 0
	}
	return best, false
}

// excludeDocuments removes the documents that [Query.Exclude] names from the allowed chunks.
func (r *searchRun) excludeDocuments() {
	if r.query.Exclude == nil {
		return
	}
	ids, known := r.query.ExcludeAmong()
	for i := range r.view.segs {
		s, docs := r.view.segs[i].seg, r.view.segs[i].selectDocuments(nil)
		if known {
			docs = s.selectByID(docs, ids)
		}
		r.allowed[i] = r.copyOfAllowed(i)
		before := r.allowed[i].count()
		for doc, ok := docs.next(0); ok; doc, ok = docs.next(doc + 1) {
			if r.query.Exclude(s.docs[doc].id) {
				clearChunks(r.allowed[i], s.docStart[doc], s.docStart[doc+1])
			}
		}
		r.result.Plan.Allowed -= before - r.allowed[i].count()
	}
}

// copyOfAllowed returns the allowed chunks of a segment in a bitmap that may be modified.
func (r *searchRun) copyOfAllowed(segment int) bitmap {
	if r.allowed[segment] == nil {
		return bitmap(nil).without(r.view.segs[segment].seg.Chunks())
	}
	return slices.Clone(r.allowed[segment])
}

func clearChunks(b bitmap, from, to uint32) {
	for c := from; c < to; c++ {
		b[c>>6] &^= 1 << (c & 63)
	}
}
