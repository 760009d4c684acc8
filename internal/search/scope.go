package search

import (
	"context"
	"slices"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/search/analysis"
)

// Selection is the evaluated filter of a query in one view.
type Selection struct {
	view          *View
	allowed       []bitmap // per segment; nil: all chunks
	chunks, count int      // live, and allowed
}

// scope is what every stage of a search works on: the query, and the chunks that it may return. It is immutable.
type scope struct {
	Selection
	query   *Query
	assumed analysis.Languages // of the documents whose language is unknown
	turn    *fair.Turn         // lends further cores; nil: the search runs on one

	// See [scope.loadRankingFields].
	popularity *popularityScale
	groups     grouping
}

// minParallelChunks is the size from which a search uses several cores. In a smaller index, waking another costs
// about as much as the work that it would take over.
const minParallelChunks = 1 << 19

// spread calls work for each of n items, concurrently if the index is large and the node has cores to spare.
func (sc *scope) spread(n int, work func(item int)) {
	if sc.turn != nil {
		sc.turn.Spread(n, work)
		return
	}
	for item := range n {
		work(item)
	}
}

// newScope evaluates the filter of a query, unless [Query.Selection] has the result. Its only error is ctx's.
func (v *View) newScope(ctx context.Context, q *Query) (*scope, error) {
	sc := &scope{Selection: Selection{view: v}, query: q, assumed: v.mainLanguages()}
	if v.chunks >= minParallelChunks && v.reader == nil { // a reader serves one goroutine
		sc.turn = fair.TurnOf(ctx)
	}
	if !q.LanguageDetected {
		sc.assumed |= analysis.LanguageOf(q.Language)
	}

	if s := q.Selection; s != nil && s.view == v {
		sc.Selection = *s
		return sc, nil
	}
	return sc, sc.applyFilter(ctx)
}

// loadRankingFields completes a new scope that is going to be ranked.
func (sc *scope) loadRankingFields() {
	sc.groups = sc.view.newGrouping(sc.query.GroupBy)
	if sc.popularity = sc.query.popularity; sc.popularity == nil {
		sc.popularity = sc.newPopularityScale()
	}
}

func (sc *scope) ranksByFields() bool { return sc.popularity != nil || sc.groups != nil }

// narrowTo returns a scope of only some chunks, which are numbered within the view.
func (sc *scope) narrowTo(chunks []uint32) *scope {
	narrow := *sc
	narrow.count = len(chunks)
	narrow.allowed = sc.view.noChunks()

	for _, c := range chunks {
		at := sc.view.segmentAt(c)
		narrow.allowed[at].set(c - sc.view.segs[at].base)
	}
	return &narrow
}

// noChunks returns an empty set for each segment.
func (v *View) noChunks() []bitmap {
	sets := make([]bitmap, len(v.segs))
	for i := range sets {
		sets[i] = newBitmap(v.segs[i].seg.Chunks())
	}
	return sets
}

// allowedDocuments returns the documents that have an allowed chunk.
func (sc *scope) allowedDocuments() documentSets {
	docs := make(documentSets, len(sc.view.segs))
	for i := range docs {
		docs[i] = sc.view.segs[i].seg.documentsWith(sc.copyOfAllowed(i))
	}
	return docs
}

// applyFilter computes the allowed chunks: those that are live and match the filter.
func (sc *scope) applyFilter(ctx context.Context) error {
	sc.allowed = make([]bitmap, len(sc.view.segs))
	for i := range sc.view.segs {
		if err := ctx.Err(); err != nil {
			return err
		}

		s := &sc.view.segs[i]
		n := s.seg.Chunks()
		sc.chunks += n - s.dead
		switch {
		case sc.query.Filter != nil:
			sc.allowed[i] = s.matchingChunks(sc.query.Filter)
			sc.count += sc.allowed[i].count()
		case s.dead > 0:
			sc.allowed[i] = s.deadChunks.without(n)
			sc.count += n - s.dead
		default:
			sc.count += n
		}
	}

	sc.excludeDocuments()
	return nil
}

// excludeDocuments removes the documents that [Query.Exclude] names from the allowed chunks.
func (sc *scope) excludeDocuments() {
	if sc.query.Exclude == nil {
		return
	}

	ids, known := sc.query.ExcludeAmong()
	for i := range sc.view.segs {
		s, docs := sc.view.segs[i].seg, sc.view.segs[i].selectDocuments(nil)
		if known {
			docs = s.selectByID(docs, ids)
		}
		sc.allowed[i] = sc.copyOfAllowed(i)
		before := sc.allowed[i].count()
		for doc, ok := docs.next(0); ok; doc, ok = docs.next(doc + 1) {
			if sc.query.Exclude(s.docs[doc].id) {
				clearChunks(sc.allowed[i], s.docStart[doc], s.docStart[doc+1])
			}
		}
		sc.count -= before - sc.allowed[i].count()
	}
}

// copyOfAllowed returns the allowed chunks of a segment in a bitmap that may be modified.
func (sc *scope) copyOfAllowed(segment int) bitmap {
	if sc.allowed[segment] == nil {
		return bitmap(nil).without(sc.view.segs[segment].seg.Chunks())
	}
	return slices.Clone(sc.allowed[segment])
}

// isAllowed reports whether the search may return a chunk of a segment.
func (sc *scope) isAllowed(seg int, chunk uint32) bool {
	return sc.allowed[seg] == nil || sc.allowed[seg].has(chunk)
}

// wordsOfSegments joins what find returns for each segment. It may call find concurrently.
func (sc *scope) wordsOfSegments(find func(seg int) []string) []string {
	found := make([][]string, len(sc.view.segs))
	sc.spread(len(found), func(seg int) { found[seg] = find(seg) })
	return slices.Concat(found...)
}
