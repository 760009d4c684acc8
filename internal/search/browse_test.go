package search_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/search/searchtest"
)

// indexInBatches indexes documents in segments of a given size.
func indexInBatches(tb testing.TB, docs []search.SegmentDoc, size int) *search.Index {
	tb.Helper()
	x := search.New(search.Options{})
	tb.Cleanup(x.Close)
	for batch := range slices.Chunk(docs, size) {
		s, err := search.BuildSegment(batch)
		if err == nil {
			err = x.Apply(search.Batch{Add: []*search.Segment{s}})
		}
		if err != nil {
			tb.Fatal(err)
		}
	}
	return x
}

func parsedFilter(tb testing.TB, text string) *filter.Filter {
	tb.Helper()
	f, err := filter.Parse(text)
	if err != nil {
		tb.Fatalf("%s: %v", text, err)
	}
	return f
}

func facetFields(names ...string) (out []filter.Field) {
	for _, name := range names {
		f, _ := search.ParseFacetField(name)
		out = append(out, f)
	}
	return out
}

func outlined(id, name, title string, headings ...string) search.SegmentDoc {
	d := search.SegmentDoc{ID: id, Name: name, Title: title, Chunks: []pipeline.Chunk{{Text: "common"}}}
	for _, h := range headings {
		d.Chunks = append(d.Chunks, pipeline.Chunk{Text: "common", Headings: []string{title, h}})
	}
	return d
}

func suggested(v *search.View, query string, f *filter.Filter) string {
	var out []string
	for _, s := range v.Suggest(query, f, 5) {
		out = append(out, fmt.Sprintf("%s@%s#%d", s.Text, s.DocumentID, s.Chunk))
	}
	return strings.Join(out, "|")
}

func TestListFiltersMatchWholeItems_L5(t *testing.T) {
	d := search.SegmentDoc{
		ID:       "d",
		Metadata: map[string]string{"tags": `["devops","a,\"b\\",7,true,"Süd"]`, "none": "[]", "team": "ops"},
		Types:    kb.ValueTypes{"tags": kb.ValueList, "none": kb.ValueList},
	}
	for filter, want := range map[string]bool{
		`metadata.tags = devops`:        true,
		`metadata.tags = ops`:           false,
		`metadata.tags : ops`:           false,
		`metadata.tags : "*ops"`:        true,
		`metadata.tags : "SÜD"`:         true,
		`metadata.tags = "a,\"b\\"`:     true,
		`metadata.tags = 7.0`:           true,
		`metadata.tags = true`:          true,
		`metadata.tags != devops`:       false,
		`metadata.tags != ops`:          true,
		`metadata.tags ANY [x, 7]`:      true,
		`metadata.tags IN [x, y]`:       false,
		`metadata.tags ALL [devops, 7]`: true,
		`metadata.tags ALL [devops, x]`: false,
		`metadata.none : "*"`:           false,
		`metadata : none`:               true,
		`metadata.team ALL [ops]`:       true,
		`metadata.team : op`:            true,
		`metadata.team = ALL`:           false,
	} {
		if got := d.Matches(parsedFilter(t, filter)); got != want {
			t.Errorf("%s: %v, want %v", filter, got, want)
		}
	}
}

func TestSuggestionsFollowRenamesDeletionsAndSnapshots_L5(t *testing.T) {
	x := indexInBatches(t, []search.SegmentDoc{
		outlined("b", "leave-policy.md", "Leave policy", "Parental leave", "Overview"),
		outlined("a", "people/leavers.txt", "", "Overview", "Leave of absence"),
		outlined("c", "café.md", "Menü der Woche", "東京の天気"),
	}, 1)
	check := func(v *search.View, filter, query, want string) {
		t.Helper()
		if got := suggested(v, query, parsedFilter(t, filter)); got != want {
			t.Errorf("%q, %s: %s, want %s", query, filter, got, want)
		}
	}
	var snapshot bytes.Buffer
	if _, err := x.View().WriteTo(&snapshot); err != nil {
		t.Fatal(err)
	}
	loaded, err := search.Load(&snapshot, search.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer loaded.Close()
	for _, v := range []*search.View{x.View(), loaded.View()} {
		check(v, "", "LEA", "Leave policy@b#0|Leave of absence@a#2|people/leavers.txt@a#0|Parental leave@b#1")
		check(v, "", "leave par", "Parental leave@b#1")
		check(v, "", "lea par", "")
		check(v, "", "over", "Overview@a#1")
		check(v, `document != a`, "over", "Overview@b#2")
		check(v, "", "menu d", "Menü der Woche@c#0")
		check(v, "", "CAFE", "café.md@c#0")
		check(v, "", "天気", "東京の天気@c#1")
		check(v, "", " ^ ", "")
		check(v, `metadata : ""`, "over", "")
	}
	x.Describe(map[string]search.Description{"c": {Name: "canteen.md"}})
	if err := x.Apply(search.Batch{Remove: []string{"a"}}); err != nil {
		t.Fatal(err)
	}
	check(x.View(), "", "ca", "canteen.md@c#0")
	check(x.View(), "", "over", "Overview@b#2")
}

func TestIgnoringCaseCoversTheFinalSigma_L5(t *testing.T) {
	for text, typed := range map[string]string{"ΟΔΟΣ": "οδος", "οδος": "ΟΔΟΣ"} {
		d := outlined("a", "", text)
		d.Metadata = map[string]string{"street": text}
		v := indexInBatches(t, []search.SegmentDoc{d}, 1).View()
		values := v.Facets(search.FacetQuery{Fields: facetFields("metadata.street"), MaxValues: 1, ValuePrefix: typed}).Facets[0].Values
		if got, matches := suggested(
			v,
			typed,
			nil,
		), d.Matches(
			parsedFilter(t, `title : "`+typed+`"`),
		); got == "" || !matches ||
			len(values) != 1 {
			t.Errorf("%s: suggestions %q, filter %t, facet values %v", typed, got, matches, values)
		}
	}
}

func TestFacetFiltersSeeListItemsThatDifferOnlyInType_L5(t *testing.T) {
	d := outlined("a", "", "")
	d.Metadata, d.Types = map[string]string{"tags": `[1,"1"]`}, kb.ValueTypes{"tags": kb.ValueList}
	q := search.FacetQuery{
		Fields:    facetFields("metadata.tags"),
		MaxValues: 5,
		Filter:    parsedFilter(t, `metadata.tags < "b"`),
	}
	if got := indexInBatches(t, []search.SegmentDoc{d}, 1).View().Facets(q).Facets[0].Values; len(got) != 1 ||
		got[0].Count != 1 {
		t.Error(got)
	}
}

// browseCorpus returns documents with a title, a name, headings and four metadata keys.
func browseCorpus(n, headings int, phrase func(words int) string) []search.SegmentDoc {
	random, docs := rand.New(rand.NewPCG(1, 2)), make([]search.SegmentDoc, n)
	for i := range docs {
		var outline []string
		for range headings {
			outline = append(outline, phrase(1+random.IntN(4)))
		}
		d := outlined(
			fmt.Sprintf("d%06d", i),
			fmt.Sprintf("%s-%d.pdf", phrase(1), i),
			phrase(2+random.IntN(4)),
			outline...)
		d.MediaType, d.Language = fmt.Sprint("type/", random.IntN(6)), []string{"en", "de", ""}[random.IntN(3)]
		d.Metadata = map[string]string{
			"team":   fmt.Sprint("t", random.IntN(20)),
			"year":   fmt.Sprint(2000 + random.IntN(25)),
			"serial": fmt.Sprint(i),
			"tags":   fmt.Sprintf(`["g%d","g%d","g%d"]`, random.IntN(5), random.IntN(50), random.IntN(500)),
		}
		if d.Types = (kb.ValueTypes{"year": kb.ValueNumber, "tags": kb.ValueList}); i%7 == 0 {
			delete(d.Metadata, "team")
		}
		docs[i] = d
	}
	return docs
}

// countNaively is the reference for the values of a metadata facet.
func countNaively(docs []search.SegmentDoc, f *filter.Filter, key string, limit int) (out []search.FacetValue) {
	counts := make(map[string]int)
	for _, d := range docs {
		if text, ok := d.Metadata[key]; ok && d.Matches(f) {
			for _, v := range slices.Compact(slices.Sorted(strings.SplitSeq(strings.Trim(text, `["]`), `","`))) {
				counts[v]++
			}
		}
	}
	for v, n := range counts {
		out = append(out, search.FacetValue{Value: v, Count: n})
	}
	slices.SortFunc(out, func(a, b search.FacetValue) int {
		return cmp.Or(b.Count-a.Count, cmp.Compare(a.Value, b.Value))
	})
	return out[:min(limit, len(out))]
}

func TestFacetsEqualANaiveCountAndSuggestionsIgnoreSegments_L5(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	docs := browseCorpus(200, 2, func(words int) (text string) {
		for range words {
			text += []string{"a", "ab", "abc", "b", "ba", "c"}[random.IntN(6)] + " "
		}
		return text
	})
	x := indexInBatches(t, docs, 37)
	x.View().Facets(search.FacetQuery{MaxValues: 1}) // builds the columns that the changes must invalidate
	docs[5].Metadata = map[string]string{"team": "moved"}
	x.Describe(map[string]search.Description{docs[5].ID: {Name: docs[5].Name, Metadata: docs[5].Metadata}})
	if err := x.Apply(search.Batch{Remove: []string{docs[0].ID}}); err != nil {
		t.Fatal(err)
	}
	docs = docs[1:]
	for _, text := range []string{"", `metadata.team = moved`, `metadata.team != t1 AND (metadata.year >= 2010 OR metadata.tags ALL [g1, g2])`,
		`language != en AND type : "*3"`, `language < en`, `NOT metadata : team OR name : "ab*"`, `metadata.absent = 1`} {
		f := parsedFilter(t, text)
		matching := slices.DeleteFunc(slices.Clone(docs), func(d search.SegmentDoc) bool { return !d.Matches(f) })
		got := x.View().Facets(search.FacetQuery{
			Fields:    facetFields("metadata.team", `metadata."tags"`),
			Filter:    f,
			MaxValues: 4,
		})
		for i, key := range []string{"team", "tags"} {
			if want := countNaively(
				docs,
				f,
				key,
				4,
			); got.Documents != len(matching) ||
				!slices.Equal(got.Facets[i].Values, want) {
				t.Errorf("%s by %s: %v of %d, want %v of %d",
					text, key, got.Facets[i].Values, got.Documents, want, len(matching))
			}
		}
		only := indexInBatches(t, matching, len(docs)).View()
		for _, query := range []string{"a", "ab c", "c b a", "c c c c b", "1"} {
			if got, want := x.View().Suggest(
				query,
				f,
				20,
			), only.Suggest(
				query,
				nil,
				20,
			); !reflect.DeepEqual(
				got,
				want,
			) {
				t.Errorf("%s, %q: %v, want %v", text, query, got, want)
			}
		}
	}
}

// The goals at 100,000 documents are 1 ms of CPU for a suggestion and 5 ms for three facets.
func BenchmarkL5_Browse(b *testing.B) {
	corpus := searchtest.NewCorpus(8)
	docs := browseCorpus(100_000, 4, corpus.Text)
	x := indexInBatches(b, docs, len(docs))
	v, team := x.View(), parsedFilter(b, `metadata.team = t3 AND metadata.year >= 2010`)
	measure := func(name string, goalMs float64, run func(i int)) {
		begin := searchtest.CPUTime()
		run(0)
		first := searchtest.CPUTime() - begin
		b.Run(name, func(b *testing.B) {
			begin := searchtest.CPUTime()
			for i := 0; b.Loop(); i++ {
				run(i)
			}
			b.ReportMetric((searchtest.CPUTime()-begin).Seconds()*1e3/float64(b.N), "cpu-ms/op")
			b.ReportMetric(first.Seconds()*1e3, "first-cpu-ms")
			b.ReportMetric(goalMs, "goal-ms")
		})
	}
	typed := func(i int) string { // every keystroke of a title or heading
		d := docs[i*7919%len(docs)]
		text := d.Chunks[1].Headings[i%2]
		return text[:1+i/2%len(text)]
	}
	three := search.FacetQuery{Fields: facetFields("type", "metadata.team", "metadata.tags"), MaxValues: 10}
	before := v.Stats().Bytes
	measure("facets", 5, func(int) { v.Facets(three) })
	three.Filter = team
	measure("facets-filtered", 5, func(int) { v.Facets(three) })
	measure("suggest-no-match", 1, func(i int) { v.Suggest(typed(i)+" qqq", nil, 8) })
	measure("suggest", 1, func(i int) { v.Suggest(typed(i), nil, 8) })
	measure("suggest-one-letter", 1, func(i int) { v.Suggest(typed(i)[:1], nil, 8) })
	measure("suggest-filtered", 1, func(i int) { v.Suggest(typed(i), team, 8) })
	b.Logf("the index grew from %d to %d MB", before>>20, v.Stats().Bytes>>20)
}

func TestValuesWithEqualCountsSortByUnicodeCollation_L5(t *testing.T) {
	var docs []search.SegmentDoc
	for _, city := range []string{"Zürich", "Évora", "essen", "Faro"} {
		docs = append(docs, search.SegmentDoc{ID: city, Metadata: map[string]string{"city": city}})
	}
	got := indexOf(t, docs...).Facets(search.FacetQuery{Fields: facetFields("metadata.city"), MaxValues: 3}).Facets[0].Values
	if fmt.Sprint(got) != "[{essen 1} {Évora 1} {Faro 1}]" {
		t.Errorf("got %v", got)
	}
}

func TestTheDateOfADocumentIsFilteredAndCountedAsItChanges_L5(t *testing.T) {
	noon := time.Date(2025, 3, 14, 12, 0, 0, 0, time.UTC)
	x := search.New(search.Options{})
	t.Cleanup(x.Close)
	a, b := in("en", "a", "wheat"), in("en", "b", "wheat")
	a.Date = noon
	apply(t, x, search.Batch{Add: []*search.Segment{segment(t, a, b)}})
	for want := 1; want <= 2; want++ {
		days := x.View().Facets(search.FacetQuery{Fields: facetFields("date"), MaxValues: 5}).Facets[0]
		q := words("wheat")
		q.Filter = parsedFilter(t, days.Field.FilterFor("2025-03-14"))
		if hits := find(
			t,
			x.View(),
			q,
		).Hits; len(hits) != want ||
			!slices.Equal(days.Values, []search.FacetValue{{Value: "2025-03-14", Count: want}}) {
			t.Errorf("found %v and counted %v, want %d", ids(hits), days.Values, want)
		}
		x.Describe(map[string]search.Description{"b": {Version: b.Version, Date: noon.Add(time.Hour)}})
	}
}
