package retrieval

import (
	"context"
	"path"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/column"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// IsBrowsing reports whether a valid request lists documents without a query.
func IsBrowsing(r *granaryv1.SearchRequest) bool { return strings.TrimSpace(r.GetQuery()) == "" }

// searchView runs the search, or builds the results page, on the newest view.
func (q *Query) searchView(ctx context.Context, sq *search.Query) (search.Result, error) {
	if q.page == nil {
		return q.source.view().Search(ctx, *sq)
	}

	p, window := q.page.query, q.page.window
	p.Offset = window.Offset
	p.Limit = window.Size
	if q.reranksPage() {
		p.Offset = 0
		p.Limit = max(rerankDepth, window.Offset+window.Size)
	}
	return q.source.view().SearchPage(ctx, *sq, p)
}

// reranksPage reports whether the page shows any of the matches that the reranker orders. Those are the same for
// every page, so that pages neither repeat nor skip one.
func (q *Query) reranksPage() bool {
	isByRelevance := len(q.page.query.Sort) == 0 && !IsBrowsing(q.request)
	return q.usesReranker() && isByRelevance && q.page.window.Offset < rerankDepth
}

// selectHits returns the hits of a result that the response shows, in their final order.
func (q *Query) selectHits(ctx context.Context, res search.Result, boost search.Booster) ([]search.Hit, error) {
	if q.page == nil {
		// The hits of earlier pages go first, so that the reranker reads only new ones.
		res.Hits = q.dropSeen(res.Hits)
		return q.rerank(ctx, res, boost, q.target.Config.TopN)
	}
	if !q.reranksPage() {
		return res.Hits, nil
	}

	depth := min(rerankDepth, len(res.Hits))
	rest := res.Hits[depth:]
	res.Hits = res.Hits[:depth]
	reranked, err := q.rerank(ctx, res, boost, rerankDepth)
	if err != nil {
		return nil, err
	}

	hits, window := slices.Concat(reranked, rest), q.page.window
	return hits[min(window.Offset, len(hits)):min(window.Offset+window.Size, len(hits))], nil
}

// addPage adds the total and the facets of a results page to its response.
func (q *Query) addPage(out *granaryv1.SearchResponse, page *search.Page) {
	out.Total = &granaryv1.Total{
		Count:          int32(page.Total),
		Estimate:       page.Estimate,
		Matching:       granaryv1.Matching(page.Matching),
		UngroupedCount: int32(page.Ungrouped),
	}
	out.NextPageToken = q.page.window.NextPageToken(page.Total)

	for i, f := range page.Facets {
		var spec search.FacetSpec
		if !q.page.query.AllFacets {
			spec = q.page.query.Facets[i]
		}
		out.Facets = append(out.Facets, facetProto(f, &spec))
	}
	out.MoreFacets = page.MoreFields
}

var valueTypeNames = map[kb.ValueType]string{
	kb.ValueText:    "text",
	kb.ValueNumber:  "number",
	kb.ValueBoolean: "boolean",
	kb.ValueTime:    "time",
	kb.ValueList:    "list",
}

func facetProto(f search.Facet, spec *search.FacetSpec) *granaryv1.Facet {
	out := &granaryv1.Facet{
		Field:         f.Field.String(),
		DocumentCount: int32(f.Documents),
		MissingCount:  int32(f.Missing),
		ValueCount:    int32(f.Distinct),
		Min:           f.Bounds.Min,
		Max:           f.Bounds.Max,
	}
	for _, typ := range f.Types {
		out.Types = append(out.Types, valueTypeNames[typ])
	}

	for i, v := range f.Values {
		value := &granaryv1.FacetValue{
			Value:    v.Value,
			Count:    int32(v.Count),
			Selected: slices.Contains(spec.Selected, v.Value),
		}
		if len(spec.Ranges) == 0 {
			value.Filter = f.FilterFor(v.Value)
		} else {
			from, to, _ := strings.Cut(spec.Ranges[i].Name, rangeSeparator)
			value.Filter = f.FilterForRange(from, to)
		}
		out.Values = append(out.Values, value)
	}
	return out
}

// sortSignals returns the sort keys of hits, by which a coordinator merges the pages of several knowledge bases.
func sortSignals(page *search.Page, hits []*granaryv1.Hit) (out []*nodev1.HitSignals) {
	for _, hit := range hits {
		signals := &nodev1.HitSignals{}
		for _, key := range page.SortKeys[path.Base(hit.GetDocument())] {
			signals.SortKeys = append(signals.SortKeys, append([]byte{byte(key.Class)}, key.Text...))
		}
		out = append(out, signals)
	}
	return out
}

// SortKeysOf returns the n sort keys of a hit of a results page.
func SortKeysOf(signals *nodev1.HitSignals, n int) []column.SortKey {
	keys := make([]column.SortKey, n)
	for i, key := range signals.GetSortKeys() {
		if i < n && len(key) > 0 {
			keys[i] = column.NewSortKey(column.SortClass(key[0]), string(key[1:]), 0)
		}
	}
	return keys
}
