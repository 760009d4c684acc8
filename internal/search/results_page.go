package search

import (
	"context"
	"fmt"
	"strings"

	"granary.dev/granary/internal/search/column"
)

// Matching defines which documents match a query. The values match granary.v1.Matching.
type Matching uint8

// The definitions of a match.
const (
	// MatchAuto is MatchAllWords. If no document has all words, it is MatchAnyWord in keyword mode and
	// MatchBestHits in hybrid mode. In vector mode it is MatchBestHits.
	MatchAuto     Matching = iota
	MatchAllWords          // an empty query matches all documents
	MatchAnyWord
	MatchBestHits // the first [RankedDocuments] of the ranking
)

// RankedDocuments is how many documents of a results page the full ranking orders. The others follow by their
// keyword score. The number is the same for every page, because a deeper search may order the first ones differently.
const RankedDocuments = 100

// PageQuery describes a results page.
type PageQuery struct {
	Matching        Matching
	Sort            []column.SortField // none: by relevance
	ThenByRelevance bool               // relevance precedes the id in breaking the ties of Sort
	Facets          []FacetSpec
	AllFacets       bool // the only one of Facets stands for type, language and the most frequent metadata keys
	Offset, Limit   int  // Limit is positive
}

// Page is what a results page has besides its hits.
type Page struct {
	Total      int      // of documents, or of groups
	Ungrouped  int      // with [Query.GroupBy]: the total of documents
	Estimate   bool     // the total and the facets may lack documents
	Matching   Matching // never MatchAuto
	Facets     []Facet
	MoreFields bool                        // [PageQuery.AllFacets] has left some out
	SortKeys   map[string][]column.SortKey // of the hits, by document id
}

// SearchPage returns a results page: one hit for each of some matching documents, and the total and the facets of all.
// q.Text may be empty. q.MinScore applies only to [MatchBestHits]. The errors are those of [View.Search].
func (v *View) SearchPage(ctx context.Context, q Query, p PageQuery) (Result, error) {
	q.TopN = RankedDocuments
	q.MaxPerDocument = 1
	q.Diversity = 0
	q, err := q.complete()
	if err != nil {
		return Result{}, err
	}

	p.Sort = v.visibleSort(p.Sort)

	matching := q
	matching.Mode = ModeKeyword
	matching.NoDocumentBoost = true
	matching.exhaustive = true
	sc, err := v.newScope(ctx, &matching)
	if err != nil {
		return Result{}, err
	}

	sc.loadRankingFields()
	q.popularity = sc.popularity

	r := pageRun{scope: sc, ranking: q, spec: p, result: v.newResult(&q)}
	out, err := r.buildPage(ctx)
	if err != nil {
		return Result{}, fmt.Errorf("results page: %w", err)
	}
	return out, nil
}

// pageRun is the state of one results page.
type pageRun struct {
	*scope        // of the keyword search that finds the matches
	ranking Query // the search that orders the best matches
	spec    PageQuery

	keywords *keywordSearch // nil: no words were matched
	page     Page
	result   *Result // of matching
	ranked   *Result // of ranking; nil: it has not run
}

func (r *pageRun) buildPage(ctx context.Context) (Result, error) {
	r.result.Plan = Plan{
		Mode:     ModeKeyword,
		Exact:    true,
		Why:      "words and fields only",
		Segments: len(r.view.segs),
		Chunks:   r.chunks,
		Allowed:  r.count,
	}

	// Selected facet values apply after matching, so ticking one never changes what the query means.
	matches, err := r.findMatches(ctx)
	if err != nil {
		return Result{}, err
	}
	selected, err := r.countFacets(ctx, matches)
	if err != nil {
		return Result{}, err
	}
	r.page.Total = selected.count()

	order := r.orderHits
	if r.groups != nil {
		order = r.orderGroups
	}
	hits, err := order(ctx, selected)
	if err != nil {
		return Result{}, err
	}

	if r.keywords != nil {
		r.keywords.describe(r.result)
		r.keywords.release()
	}

	out := *r.result
	if r.ranked != nil {
		out = *r.ranked
	}
	out.Hits = hits
	out.addCompoundsOfHits()
	out.Page = &r.page
	out.LowConfidence = out.LowConfidence && r.page.Matching == MatchBestHits
	return out, nil
}

func (r *pageRun) hasQuery() bool { return strings.TrimSpace(r.query.Text) != "" }

// findMatches returns the documents that match the query and the filter, and notes how it has defined a match.
func (r *pageRun) findMatches(ctx context.Context) (documentSets, error) {
	wanted, mode := r.spec.Matching, r.ranking.Mode
	if !r.hasQuery() {
		r.page.Matching = MatchAllWords
		return r.allowedDocuments(), nil
	}
	if wanted == MatchBestHits || wanted == MatchAuto && mode == ModeVector {
		return r.matchBestHits(ctx)
	}

	all, some, err := r.matchWords(ctx)
	switch {
	case err != nil:
		return nil, err
	case wanted == MatchAllWords, wanted == MatchAuto && all.count() > 0:
		r.page.Matching = MatchAllWords
		return all, nil
	case wanted == MatchAnyWord, mode == ModeKeyword:
		r.page.Matching = MatchAnyWord
		return some, nil
	}
	return r.matchBestHits(ctx)
}

// matchWords returns the documents with all words of the query, and those with any. Both have its quoted phrases.
func (r *pageRun) matchWords(ctx context.Context) (all, some documentSets, err error) {
	expanded, err := newExpander(r.scope).expandQuery(ctx)
	if err != nil {
		return nil, nil, err
	}
	r.ranking.expanded = expanded
	all, some = newWordMatcher(r.scope, expanded).match()

	// The id of a record need not be among its words.
	for _, chunk := range r.findTitle(idTerm(r.query.Text)) {
		at := r.view.documentOf(chunk)
		all[at.seg].set(at.doc)
		some[at.seg].set(at.doc)
	}

	// This narrows the allowed chunks. The query's other words may be in other chunks, so it comes second.
	r.keywords = newKeywordSearch(r.scope, expanded, &r.result.Plan)
	if err := r.keywords.applyPhrases(ctx); err != nil {
		return nil, nil, err
	}
	r.page.Estimate = expanded.unverified || r.result.Plan.PhraseCheckTruncated

	withPhrases := r.keywords.allowedDocuments()
	return all.intersect(withPhrases), some.intersect(withPhrases), nil
}

// matchBestHits takes the documents that rank highest for the matches.
func (r *pageRun) matchBestHits(ctx context.Context) (documentSets, error) {
	r.page.Matching = MatchBestHits
	r.page.Estimate = true

	q := r.ranking
	q.GroupBy = "" // the facets need the other members too
	ranked, err := r.view.Search(ctx, q)
	if err != nil {
		return nil, err
	}
	r.ranked = &ranked

	docs := r.view.noDocuments()
	for _, h := range ranked.Hits {
		at := r.view.documentOf(h.chunk)
		docs[at.seg].set(at.doc)
	}
	return docs, nil
}

// countFacets counts the facets of the matches, and returns those matches that have the selected values.
func (r *pageRun) countFacets(ctx context.Context, matches documentSets) (documentSets, error) {
	specs := r.spec.Facets
	if r.spec.AllFacets {
		specs = r.expandAllFacets(matches)
	}

	chosen := make([]documentSets, len(specs)) // nil: the facet has no selection
	for i := range specs {
		if specs[i].Selection != nil {
			chosen[i] = r.view.narrow(matches, specs[i].Selection.Hiding(r.view.hidden.Hides))
		}
	}

	// A facet ignores its own selection, so that it still offers its other values.
	withSelectionsExcept := func(skipped int) documentSets {
		docs := matches.clone()
		for i := range chosen {
			if chosen[i] != nil && i != skipped {
				docs.intersect(chosen[i])
			}
		}
		return docs
	}

	selected := withSelectionsExcept(-1)
	for i := range specs {
		if err := ctx.Err(); err != nil {
			return nil, err
		}

		counted := selected
		if chosen[i] != nil {
			counted = withSelectionsExcept(i)
		}
		r.page.Facets = append(r.page.Facets, r.countFacet(counted, &specs[i]))
	}
	return selected, nil
}

func (r *pageRun) countFacet(docs documentSets, spec *FacetSpec) Facet {
	if r.groups != nil {
		return r.countGroupedFacet(docs, spec)
	}
	return r.view.countVisibleFacet(r.view.selectionsOf(docs), spec)
}

func (r *pageRun) expandAllFacets(matches documentSets) (specs []FacetSpec) {
	fields, more := r.view.frequentFields(r.view.selectionsOf(matches))
	r.page.MoreFields = more

	for _, f := range fields {
		spec := r.spec.Facets[0]
		spec.Field = f
		specs = append(specs, spec)
	}
	return specs
}
