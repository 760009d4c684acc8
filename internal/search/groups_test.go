package search_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/column"
	"granary.dev/granary/internal/search/filter"
)

// variants returns shirts in groups that span segments, and the group of each. A shirt without one stands for itself.
func variants(t *testing.T) (*search.View, map[string]string) {
	t.Helper()
	r, groupOf := rand.New(rand.NewPCG(5, 6)), make(map[string]string)

	var docs []search.SegmentDoc
	for i := range 700 {
		d := sold(fmt.Sprint("v", i), "Linen shirt", strconv.Itoa(r.IntN(5000)))
		d.Metadata["color"] = []string{"red", "Red", "blue", "green"}[r.IntN(4)]
		if groupOf[d.ID] = d.ID; i%10 > 0 {
			d.Metadata["product"] = strconv.Itoa(r.IntN(1 + r.IntN(200)))
			groupOf[d.ID] = d.Metadata["product"]
		}
		docs = append(docs, d)
	}
	return indexInBatches(t, docs, 250).View(), groupOf
}

func TestGroupedPagesShowTheFirstMatchOfEachGroupOnce_L7(t *testing.T) {
	v, groupOf := variants(t)
	bySalesField := []column.SortField{{Field: facetFields("metadata.sales")[0]}}

	for _, q := range []search.Query{{}, {Text: "shirt"}, {Text: "shirt", Popularity: bySales}, typing("lin")} {
		for _, sort := range [][]column.SortField{nil, bySalesField} {
			q.GroupBy = ""
			_, all := searchPage(t, v, q, search.PageQuery{Sort: sort, Limit: len(groupOf)})
			sizes := make(map[string]int)
			want := slices.DeleteFunc(all, func(id string) bool { sizes[groupOf[id]]++; return sizes[groupOf[id]] > 1 })

			q.GroupBy = "product"
			for offset := 0; offset < len(want); offset += 30 {
				res, got := searchPage(t, v, q, search.PageQuery{Sort: sort, Offset: offset, Limit: 30})
				if !slices.Equal(got, want[offset:min(offset+30, len(want))]) {
					t.Fatalf("%q by %v from %d:\ngot  %v\nwant %v", q.Text, sort, offset, got, want[offset:])
				}
				if res.Page.Total != len(want) || res.Page.Ungrouped != len(groupOf) ||
					res.Hits[0].GroupSize != sizes[groupOf[got[0]]] {
					t.Fatalf("%q by %v from %d: %+v, %+v", q.Text, sort, offset, res.Page, res.Hits[0])
				}
			}
		}
	}
}

func TestAGroupedFacetCountsWhatSelectingAValueGives_L7(t *testing.T) {
	v, _ := variants(t)
	q := search.Query{Text: "shirt", GroupBy: "product"}
	colors := search.FacetSpec{Field: facetFields("metadata.color")[0], MaxValues: 10}

	res, _ := searchPage(t, v, q, search.PageQuery{Facets: []search.FacetSpec{colors}, Limit: 1})
	facet := res.Page.Facets[0]
	if len(facet.Values) != 3 || facet.Documents != res.Page.Total || facet.Missing != 0 {
		t.Fatalf("%+v", res.Page)
	}

	for _, value := range facet.Values {
		q.Filter, _ = filter.Parse(facet.FilterFor(value.Value))
		if selected, _ := searchPage(t, v, q, search.PageQuery{Limit: 1}); selected.Page.Total != value.Count {
			t.Errorf("%+v selects %d groups", value, selected.Page.Total)
		}
	}
}

func TestLargeGroupsDoNotCrowdOutOthers_L7(t *testing.T) {
	var docs []search.SegmentDoc
	for i := range 600 {
		d := sold(fmt.Sprintf("v%03d", i), "Linen shirt", "")
		d.Metadata["product"] = strconv.Itoa(i / 150)
		d.Embeddings = []pipeline.Embedding{{Vectors: [][]float32{{1 - float32(i/150)/5, float32(i/150) / 4}}}}
		docs = append(docs, d)
	}
	v := indexInBatches(t, docs, 250).View()

	near := []pipeline.QueryVector{{Vector: []float32{1, 0}}}
	for _, q := range []search.Query{
		typing("lin"),
		{Text: "shirt", Mode: search.ModeKeyword, Decay: func(*filter.Document) float64 { return 1 }},
		{Text: "shirt", Vectors: near},
		{Text: "blouse", Vectors: near, Mode: search.ModeVector},
	} {
		q.GroupBy, q.TopN = "product", 4
		if got := orderOf(t, v, q); got != "v000 v150 v300 v450" {
			t.Errorf("%q in mode %d: %s", q.Text, q.Mode, got)
		}
	}
}
