package search

import (
	"context"
	"slices"

	"github.com/cespare/xxhash/v2"

	"granary.dev/granary/internal/search/filter"
)

// SuggestPopular is [View.Suggest], but begins with the most popular titles that start with the query. Its only
// error is ctx's.
func (v *View) SuggestPopular(
	ctx context.Context,
	query string,
	f *filter.Filter,
	limit int,
	by Popularity,
) ([]Suggestion, error) {
	if by.Key == "" {
		return v.Suggest(query, f, limit), nil
	}

	sc, err := v.newScope(ctx, &Query{Text: query, Filter: f, Popularity: by})
	if err != nil {
		return nil, err
	}
	sc.loadRankingFields()

	var out []Suggestion
	for _, s := range append(sc.popularTitles(limit), v.Suggest(query, f, limit)...) {
		if len(out) < limit && !slices.ContainsFunc(out, func(o Suggestion) bool { return o.key == s.key }) {
			out = append(out, s)
		}
	}
	return out, nil
}

func (sc *scope) popularTitles(limit int) (out []Suggestion) {
	typed := newTypedText(sc.query.Text, true)
	if sc.popularity == nil || typed.key == "" {
		return nil
	}

	byTitle := func(d documentRef) uint64 { return xxhash.Sum64String(sc.view.segs[d.seg].seg.docs[d.doc].title) }
	for _, t := range sc.findTitleStartsByFields(&typed, limit, byTitle) {
		d := sc.view.documentOf(t.chunk)
		out = append(out, Suggestion{
			Text:       t.meta.title,
			Kind:       SuggestTitle,
			DocumentID: t.meta.id,
			Name:       sc.view.segs[d.seg].seg.descs[d.doc].Load().name,
			key:        suggestionKey(t.meta.title),
		})
	}
	return out
}
