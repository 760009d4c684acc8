package search

import (
	"context"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/column"
	"granary.dev/granary/internal/search/filter"
)

// On a grouped results page, the filter and the selected values apply to documents, and everything is counted in
// groups. A facet covers all matching members, not only those that are shown, so each of its counts is the total that
// selecting the value gives.

// countGroupedFacet counts the groups of some matches by the values or the ranges of one field.
func (r *pageRun) countGroupedFacet(docs documentSets, spec *FacetSpec) Facet {
	// The bounds, the types and the number of values do not depend on groups.
	out := r.view.countVisibleFacet(r.view.selectionsOf(docs), spec)
	if out.Documents == 0 { // as for a hidden field
		out.Missing = r.groups.count(docs)
		return out
	}

	byValue, withValue := r.groupsByValue(docs, spec)
	out.Documents = r.groups.count(withValue)
	out.Missing = r.groups.count(docs) - out.Documents

	if len(spec.Ranges) > 0 {
		for i, part := range spec.Ranges {
			out.Values[i].Count = r.groups.count(r.view.narrow(docs, part.Filter))
		}
		return out
	}

	// The documents decide how a value is spelled, and the groups how often it occurs.
	spellings := countValues(r.view.selectionsOf(docs), spec, make(map[kb.ValueType]bool))
	counts, varied := MergeSpellings(spellings, spec.Selected)
	for value := range counts {
		counts[value] = column.CountGroups(byValue[filter.FoldValue(value)])
	}

	out.Values = TopFacetValues(counts, spec.MaxValues, spec.Selected)
	out.varied = varied
	return out
}

// groupsByValue returns the group of each document under its folded values, and the documents that have any. A facet
// with ranges needs only the latter.
func (r *pageRun) groupsByValue(docs documentSets, spec *FacetSpec) (map[string][]uint64, documentSets) {
	byValue, withValue := make(map[string][]uint64), r.view.noDocuments()
	for seg := range docs {
		r.view.segs[seg].seg.columns().DocumentsByValue(docs[seg], spec.Field, func(v column.Value, having []uint32) {
			for _, doc := range having {
				withValue[seg].set(doc)
			}
			if len(spec.Ranges) > 0 {
				return
			}

			folded := filter.FoldValue(dateAsText(spec.Field, v, time.DateOnly).Text)
			groups := byValue[folded]
			for _, doc := range having {
				groups = append(groups, r.groups[seg].Of(doc))
			}
			byValue[folded] = groups
		})
	}
	return byValue, withValue
}

// orderGroups is [pageRun.orderHits] for a grouped page. It also counts the groups, and the members of those shown.
func (r *pageRun) orderGroups(ctx context.Context, docs documentSets) ([]Hit, error) {
	r.page.Ungrouped = r.page.Total
	r.page.Total = r.groups.count(docs)

	hits, err := r.orderHits(ctx, docs.clone())
	if err != nil {
		return nil, err
	}

	shown := make(map[uint64]*Hit, len(hits))
	for i := range hits {
		if group := r.groupOf(hits[i].chunk); group == column.NoGroup {
			hits[i].GroupSize = 1
		} else {
			shown[group] = &hits[i]
		}
	}
	for d := range docs.all {
		if h := shown[r.groups.of(d)]; h != nil {
			h.GroupSize++
		}
	}
	return hits, nil
}

// removeShown takes the documents of some hits out of docs, with the other members of their groups.
func (r *pageRun) removeShown(docs documentSets, hits []Hit) {
	shown := make(groupSet)
	for _, h := range hits {
		at := r.view.documentOf(h.chunk)
		clearChunks(docs[at.seg], at.doc, at.doc+1)
		shown.add(r.groups.of(at))
	}

	if len(shown) > 0 {
		r.groups.remove(docs, shown)
	}
}
