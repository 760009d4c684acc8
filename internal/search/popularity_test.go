package search_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

var bySales = search.Popularity{Key: "sales", Weight: 0.3}

// sold returns a record whose sales are not part of its text, so that they do not change its length.
func sold(id, title, sales string) search.SegmentDoc {
	d := product(id, "en", title)
	if sales != "" {
		d.Metadata["sales"] = sales
	}
	return d
}

func orderOf(t *testing.T, v *search.View, q search.Query) string {
	t.Helper()
	var order []string
	for _, h := range find(t, v, q).Hits {
		order = append(order, h.DocumentID)
	}
	return strings.Join(order, " ")
}

func TestPopularityOrdersSimilarMatchesBelowAnExactName_L7(t *testing.T) {
	v := indexInBatches(t, []search.SegmentDoc{
		sold("exact", "Ham", "1"),
		sold("word", "Ham Lake", "100"),
		sold("short", "Hamm", "5000"),
		sold("long", "Hamburg", "2000000"),
		sold("article", "The Hamptons", "9000"),
		sold("inside", "West Ham", "9000000"),
		sold("wanted", "Braided nylon charging cable white long", "1"),
		sold("other", "Braided nylon charging cable white short", "9000000"),
	}, 3).View()

	for _, c := range []struct {
		query search.Query
		want  string
	}{
		{typing("ham"), "exact long article short word inside"},
		{search.Query{Text: "ham"}, "exact inside word"},
		{search.Query{Text: "white braided nylon charging cable"}, "other wanted"},
		{search.Query{Text: "long white braided nylon charging cable"}, "wanted other"},
	} {
		for _, weight := range []float64{0.3, 1} {
			c.query.Popularity = search.Popularity{Key: "sales", Weight: weight}
			if got := orderOf(t, v, c.query); got != c.want {
				t.Errorf("%q at %v: got %s, want %s", c.query.Text, weight, got, c.want)
			}
		}
	}
}

func TestNamesakesAreOrderedByPopularityAboveAFullScore_L7(t *testing.T) {
	docs := []search.SegmentDoc{sold("city", "New York", "8000000")}
	for i := range 5 {
		docs = append(docs, sold(strconv.Itoa(i), "York", strconv.Itoa(100*i)))
	}
	for i := range docs {
		docs[i].Name = docs[i].Title
		docs[i].Chunks = []pipeline.Chunk{{Text: strings.Repeat("York ", 50)}}
	}

	v, q := indexInBatches(t, docs, 3).View(), search.Query{Text: "york", Popularity: bySales}
	if got := orderOf(t, v, q); got != "4 3 2 1 0 city" || find(t, v, q).Hits[5].Parts.Keyword != 1 {
		t.Errorf("%s: %+v", got, find(t, v, q).Hits)
	}
}

func TestPopularityReadsOddValues_L7(t *testing.T) {
	var docs []search.SegmentDoc
	for i, sales := range []string{"", "NaN", "n/a", "-7", "0", "0.5", "$1,200.00", "1e300"} {
		docs = append(docs, sold(strconv.Itoa(i), "Linen shirt", sales))
	}
	v := indexInBatches(t, docs, 3).View()

	for ascending, want := range map[bool]string{false: "76543012", true: "34567012"} {
		for _, q := range []search.Query{{}, {Text: "shirt"}, typing("lin")} {
			q.Popularity = search.Popularity{Key: "sales", Ascending: ascending, Weight: 0.3}
			if _, got := searchPage(t, v, q, search.PageQuery{Limit: 10}); strings.Join(got, "") != want {
				t.Errorf("%q, ascending %v: got %v, want %s", q.Text, ascending, got, want)
			}
		}
	}
}

func TestAPopularRecordRisesFromBeyondTheCandidates_L7(t *testing.T) {
	docs := []search.SegmentDoc{sold("star", "Fine soft linen summer shirt", "90000")}
	for i := range 300 {
		docs = append(docs, sold(fmt.Sprint("p", i), "Fine linen summer shirt", strconv.Itoa(i)))
	}
	v := indexInBatches(t, docs, 120).View()

	for _, q := range []search.Query{{Text: "shirt"}, typing("shi"), typing("fin")} {
		q.Popularity, q.TopN = bySales, 3
		if got := orderOf(t, v, q); got != "star p299 p298" {
			t.Errorf("%q: %s", q.Text, got)
		}
		if _, got := searchPage(t, v, q, search.PageQuery{Offset: 99, Limit: 2}); fmt.Sprint(got) != "[p201 p200]" {
			t.Errorf("%q, after the full ranking: %v", q.Text, got)
		}
	}
}

func TestHiddenDocumentsChangeNeitherPopularityNorGroups_INV17(t *testing.T) {
	c := newRestrictedCorpus(t, 800, 16)
	for i := range c.docs {
		c.docs[i].Metadata = map[string]string{"sales": strconv.Itoa(i * i), "product": strconv.Itoa(i % 17)}
	}
	r := c.reader(300)
	restricted, alone := c.index(
		t,
		nil,
		false,
	).View().Restrict(
		new(search.AccessCache),
		r,
	), c.index(
		t,
		&r,
		false,
	).View()

	for i := range 12 {
		q := c.query(search.Mode(1 + i%3))
		q.Popularity, q.GroupBy, q.Candidates = bySales, "product", 10
		if got, want := rankingOf(t, restricted, q), rankingOf(t, alone, q); !slices.Equal(got, want) {
			t.Fatalf("query %d:\ngot  %v\nwant %v", i, got, want)
		}
	}
}
