package multisearch

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/column"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/topk"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxMergedValues is how many values of a facet each member reports. A value that is rare in each may be frequent
// in all together, so the counts are exact only if none has more.
const maxMergedValues = 10_000

// resultsPage is a results page of several knowledge bases. Each member returns all its matches up to the end of the
// page, and these are merged.
type resultsPage struct {
	window          retrieval.PageWindow
	sort            []column.SortField
	thenByRelevance bool
	facets          []*granaryv1.FacetRequest
}

// openResultsPage validates the request for a results page, and prepares that for the members.
func (r *run) openResultsPage(req *granaryv1.SearchRequest) (err error) {
	p := &resultsPage{facets: req.GetFacets()}
	if p.window, err = retrieval.ParsePageWindow(req, maxPagedHits); err != nil {
		return err
	}
	if p.sort, p.thenByRelevance, err = retrieval.ParseSort(req.GetSort()); err != nil {
		return err
	}

	for _, f := range r.request.GetFacets() {
		if f.GetField() == retrieval.AllFacets {
			return invalid(
				apierror.ReasonRequestInvalid,
				"facets",
				`"*" applies to one knowledge base; name the fields`,
			)
		}
		f.MaxValues = maxMergedValues
	}
	r.request.Trial = req.GetTrial() || p.window.Offset > 0 // analytics count only first pages
	r.request.Offset = nil
	r.request.PageSize = int32(p.window.Offset + p.window.Size)
	r.request.Retrieval.Rerank = new(false)

	r.results = p
	return nil
}

// respondWithResults merges the members' results pages.
func (r *run) respondWithResults() (*granaryv1.SearchResponse, error) {
	if slices.ContainsFunc(r.active(), func(m *member) bool { return m.total() == nil }) {
		return nil, kb.UpgradeUnfinished() // a node of an earlier release ran a plain search
	}

	// A member falls back to a looser match if it has no document with all words. That is wrong if another has one.
	if slices.ContainsFunc(r.active(), (*member).matchesAllWords) {
		for _, m := range r.active() {
			m.skipped = !m.matchesAllWords()
		}
	}

	out := r.mergeStatus()
	out.Total = r.mergeTotals()
	out.Hits = r.mergeResults()
	out.Doubtful = out.GetDoubtful() && len(out.GetHits()) > 0
	out.NextPageToken = r.results.window.NextPageToken(int(out.GetTotal().GetCount()))

	for i, request := range r.results.facets {
		facet, complete := r.mergeFacet(i, request)
		out.Facets = append(out.Facets, facet)
		out.Total.Estimate = out.GetTotal().GetEstimate() || !complete
	}

	retrieval.ReportCorrections(out, r.typed, r.corrections)
	if r.request.GetExplain() {
		out.Explain = r.mergePlans()
	}
	return out, nil
}

func (m *member) total() *granaryv1.Total { return m.reply.GetSearch().GetTotal() }

func (m *member) matchesAllWords() bool {
	return m.total().GetMatching() == granaryv1.Matching_MATCHING_ALL_WORDS
}

func (r *run) mergeTotals() *granaryv1.Total {
	out := &granaryv1.Total{Estimate: slices.ContainsFunc(r.members, func(m *member) bool { return m.err != nil })}
	var ungrouped int32
	for _, m := range r.active() {
		out.Count += m.total().GetCount()
		out.Estimate = out.GetEstimate() || m.total().GetEstimate()
		out.Matching = max(out.GetMatching(), m.total().GetMatching()) // the loosest
		ungrouped += cmp.Or(m.total().GetUngroupedCount(), m.total().GetCount())
	}

	if slices.ContainsFunc(r.active(), func(m *member) bool { return m.total().GetUngroupedCount() > 0 }) {
		out.UngroupedCount = ungrouped
	}
	return out
}

// sortedHit is a hit with its value in each sort field.
type sortedHit struct {
	*granaryv1.Hit
	keys []column.SortKey
}

// mergeResults returns the hits of the page. Those of each member keep their order.
func (r *run) mergeResults() (hits []*granaryv1.Hit) {
	p := r.results

	var lists [][]sortedHit
	for _, m := range r.active() {
		m.weighHits()
		list := make([]sortedHit, len(m.hits))
		for i, h := range m.hits {
			list[i] = sortedHit{h.Hit, retrieval.SortKeysOf(h.signals, len(p.sort))}
		}
		lists = append(lists, list)
	}

	orders, byScore := column.NewOrders(p.sort), len(p.sort) == 0 || p.thenByRelevance
	merged := topk.Merge(lists, p.window.Offset+p.window.Size, func(a, b sortedHit) int {
		order := orders.Compare(a.keys, b.keys)
		if order == 0 && byScore {
			order = cmp.Compare(b.GetScore(), a.GetScore())
		}
		return cmp.Or(order, strings.Compare(path.Base(a.GetDocument()), path.Base(b.GetDocument())))
	})

	for _, h := range merged[min(p.window.Offset, len(merged)):] {
		hits = append(hits, h.Hit)
	}
	return hits
}

// mergeFacet adds up facet i of all members. complete is false if one of them has left values out.
func (r *run) mergeFacet(i int, request *granaryv1.FacetRequest) (out *granaryv1.Facet, complete bool) {
	out, complete = &granaryv1.Facet{}, true
	values := make(map[string]*granaryv1.FacetValue)
	var bounds search.Bounds

	for _, m := range r.active() {
		f := m.reply.GetSearch().GetFacets()[i]
		complete = complete && f.GetValueCount() <= maxMergedValues

		out.Field = f.GetField()
		out.DocumentCount += f.GetDocumentCount()
		out.MissingCount += f.GetMissingCount()
		bounds.Merge(f.GetMin(), f.GetMax())

		for _, typ := range f.GetTypes() {
			if !slices.Contains(out.GetTypes(), typ) {
				out.Types = append(out.Types, typ)
			}
		}
		for _, v := range f.GetValues() {
			if sum := values[v.GetValue()]; sum != nil {
				sum.Count += v.GetCount()
				if filter.IsForVariedValues(f.GetField(), v.GetFilter()) {
					sum.Filter = v.GetFilter()
				}
				continue
			}
			values[v.GetValue()] = v
			out.Values = append(out.Values, v)
		}
	}

	out.Min = bounds.Min
	out.Max = bounds.Max
	out.ValueCount = int32(len(values))
	if len(request.GetRanges()) == 0 { // all members list the same ranges, in their order
		keepTopValues(out, values, request)
	}
	return out, complete
}

// keepTopValues cuts a merged facet to its most frequent values and the selected ones.
func keepTopValues(f *granaryv1.Facet, values map[string]*granaryv1.FacetValue, request *granaryv1.FacetRequest) {
	counts := make(map[string]int)
	for text, v := range values {
		if v.GetCount() > 0 {
			counts[text] = int(v.GetCount())
		}
	}

	counts, varied := search.MergeSpellings(counts, request.GetSelected())
	field, _ := filter.ParseField(f.GetField()) // the members have parsed it
	for text := range varied {
		values[text].Filter = field.FilterForSpellings(text)
	}

	f.ValueCount = int32(len(counts))
	f.Values = nil
	for _, v := range search.TopFacetValues(counts, retrieval.FacetValueLimit(request), request.GetSelected()) {
		values[v.Value].Count = int32(v.Count)
		f.Values = append(f.Values, values[v.Value])
	}
}

// mergeUnknownKeys returns the keys that are unknown to every member that has answered.
func (r *run) mergeUnknownKeys() (unknown []*granaryv1.UnknownKey) {
	answered := slices.DeleteFunc(slices.Clone(r.members), func(m *member) bool { return m.err != nil })

	for _, first := range answered[0].reply.GetSearch().GetUnknownKeys() {
		var suggestions []string
		for _, m := range answered {
			for _, k := range m.reply.GetSearch().GetUnknownKeys() {
				if k.GetKey() == first.GetKey() {
					suggestions = append(suggestions, k.GetSuggestion())
				}
			}
		}

		if len(suggestions) == len(answered) {
			unknown = append(unknown, &granaryv1.UnknownKey{Key: first.GetKey(), Suggestion: cmp.Or(suggestions...)})
		}
	}
	return unknown
}
