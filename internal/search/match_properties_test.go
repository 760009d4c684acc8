package search_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/testkit/testsize"
)

// shelf is an index of records with their texts.
type shelf struct {
	t     *testing.T
	view  *search.View
	texts map[string]string
}

func newShelf(t *testing.T, docs ...search.SegmentDoc) shelf {
	t.Helper()
	s := shelf{t, indexInBatches(t, docs, 100).View(), make(map[string]string)}
	for _, d := range docs {
		s.texts[d.ID] = d.Chunks[0].Text
	}
	return s
}

// query returns a keyword search without typo tolerance. A final * marks an unfinished word.
func (s shelf) query(text string) search.Query {
	q := search.Query{Mode: search.ModeKeyword}
	q.Text, q.AsYouType = strings.CutSuffix(text, "*")
	q.Texts = func(_ context.Context, hits []search.Hit) (texts []string, _ error) {
		for _, h := range hits {
			texts = append(texts, s.texts[h.DocumentID])
		}
		return texts, nil
	}
	return q
}

// corrected returns a search with typo tolerance.
func (s shelf) corrected(text string, mode search.Mode) search.Query {
	s.t.Helper()
	q, ctx := s.query(text), s.t.Context()
	q.Uncorrected, q.Mode = q.Text, mode

	spellings, _, err := s.view.CheckSpelling(ctx, q)
	corrections := search.Correct(q.Text, spellings)
	if err == nil && q.AsYouType {
		corrections, err = s.view.CompleteMisspelled(ctx, q, spellings, corrections)
	}
	if err == nil && q.AsYouType {
		corrections, err = s.view.CorrectByTitles(ctx, q, corrections)
	}
	if err != nil {
		s.t.Fatal(err)
	}

	q.Text, q.Corrections = corrections.FixSlips(q.Text), corrections
	return q
}

func (s shelf) matches(text string) []string {
	s.t.Helper()
	return strings.Fields(matching(s.t, s.view, s.query(text)))
}

func (s shelf) expect(want map[string]string) {
	s.t.Helper()
	for text, ids := range want {
		if got := matching(s.t, s.view, s.corrected(text, search.ModeKeyword)); got != ids {
			s.t.Errorf("%q matches %q, want %q", text, got, ids)
		}
	}
}

func lacking(got, want []string) []string {
	return slices.DeleteFunc(slices.Clone(want), func(id string) bool { return slices.Contains(got, id) })
}

// trickyTerms are written in several ways, or are parts of each other.
var trickyTerms = map[string][]string{
	"en": strings.Split("teapot,tea pot,tea-pots,tea,pot,T-shirt,tshirts,shirt,battery,batteries,mug,mugs,mugshot,"+
		"Windows11,Windows 11,16GB,16 GB,size,42,run,running,helpdesk,help desk", ","),
	"de": strings.Split("Kaffee,Maschine,Kaffeemaschine,Maschinen,Waschmaschine,Urlaub,Antrag,Urlaubsantrag,"+
		"Haus,Rathaus,Häuser,Vollautomat,Automat,Kaffeevollautomat,Tasse,Teetasse", ","),
}

// trickyCatalog returns records in one language, and queries for them. A few terms are far more frequent than the rest.
func trickyCatalog(seed int) (docs []search.SegmentDoc, queries []string) {
	r := rand.New(rand.NewPCG(uint64(seed), 3))
	language := []string{"en", "de"}[seed%2]
	terms := slices.Clone(trickyTerms[language])
	r.Shuffle(len(terms), func(i, j int) { terms[i], terms[j] = terms[j], terms[i] })
	term := func() string { return terms[r.IntN(1+r.IntN(len(terms)))] }

	for i := range 300 {
		docs = append(docs, product(fmt.Sprintf("p%03d", i), language, term()+" "+term(), "size", term()))
	}
	for _, text := range terms {
		queries = append(queries, strings.ToLower(text), strings.ToLower(term()+", "+text))
	}
	return docs, queries
}

func TestAddingRecordsTakesNoMatchAway_L7_K3(t *testing.T) {
	for seed := range testsize.Of(200, 4) {
		docs, queries := trickyCatalog(seed)
		before := make(map[string][]string)

		for _, n := range []int{2, 5, 12, 40, len(docs)} {
			s := newShelf(t, docs[:n]...)
			for _, text := range queries {
				for _, text := range []string{text, text + "*", text[:len(text)-1] + "*"} {
					got := s.matches(text)
					if lost := lacking(got, before[text]); len(lost) > 0 {
						t.Errorf("seed %d: among %d records, %q no longer matches %q", seed, n, text, s.texts[lost[0]])
					}
					before[text] = got
				}
			}
		}
	}
}

func TestAWordMatchesBeforeItsLastKey_K3(t *testing.T) {
	for seed := range testsize.Of(200, 4) {
		docs, queries := trickyCatalog(seed)
		s := newShelf(t, docs...)

		for _, text := range queries {
			// The name of a field counts only when it is finished, and only then is a repeated word recognized as one.
			words := strings.Fields(strings.ReplaceAll(text, ",", ""))
			if slices.Contains(words, "size") || slices.Index(words, words[len(words)-1]) < len(words)-1 {
				continue
			}
			early := text[:len(text)-1] + "*"
			if lost := lacking(s.matches(early), s.matches(text)); len(lost) > 0 {
				t.Errorf("seed %d: %q matches %q, but %q does not", seed, text, s.texts[lost[0]], early)
			}
		}
	}
}

func TestExactTotalsEqualABruteForceModel_L7(t *testing.T) {
	vocabulary := strings.Fields("tea pot teapot lid teapot cup teacup size 42 39")

	// A record has a word as it is, as two words in a row, or as the name of a field with its neighbor in the query.
	has := func(d search.SegmentDoc, word string, query []string) bool {
		for _, value := range []string{d.Title, d.Metadata["size"], d.Metadata["note"]} {
			words := strings.Fields(value)
			for i := range words {
				if words[i] == word || i > 0 && words[i-1]+words[i] == word {
					return true
				}
			}
		}
		at := slices.Index(query, word)
		return word == "size" && slices.Contains(query[max(0, at-1):min(len(query), at+2)], d.Metadata["size"])
	}

	for seed := range testsize.Of(100, 2) {
		r := rand.New(rand.NewPCG(uint64(seed), 4))
		draw := func(n int) (words []string) {
			for range n {
				words = append(words, vocabulary[r.IntN(len(vocabulary))])
			}
			return words
		}

		var docs []search.SegmentDoc
		for i := range 900 {
			docs = append(docs, product(fmt.Sprintf("p%03d", i), "en", strings.Join(draw(3), " "),
				"size", []string{"39", "42"}[r.IntN(2)], "note", strings.Join(draw(4), " ")))
		}
		s := newShelf(t, docs...)

		for range 30 {
			var query, want []string
			for _, word := range draw(1 + r.IntN(5)) {
				if !slices.Contains(query, word) {
					query = append(query, word)
				}
			}
			for _, d := range docs {
				if !slices.ContainsFunc(query, func(word string) bool { return !has(d, word, query) }) {
					want = append(want, d.ID)
				}
			}
			if got := s.matches(strings.Join(query, ", ")); !slices.Equal(got, want) {
				t.Errorf("seed %d: %q has %d matches, want %d", seed, query, len(got), len(want))
			}
		}
	}
}

func TestATotalIsAnEstimateIfTooManyTextsWouldBeRead_L7(t *testing.T) {
	for field, isEstimate := range map[string]bool{"title": false, "note": true} {
		values := map[string]string{"title": "steel", "note": "steel"}
		values[field] = "tea pot"

		var docs []search.SegmentDoc
		for i := range 1100 {
			docs = append(docs, product(fmt.Sprint(i), "en", values["title"], "note", values["note"]))
		}
		s := newShelf(t, docs...)

		res, _ := searchPage(t, s.view, s.query("teapot"), search.PageQuery{Limit: 1})
		if res.Page.Total != len(docs) || res.Page.Estimate != isEstimate {
			t.Errorf("with the words in each %s, the page is %+v", field, res.Page)
		}
	}
}

func TestAFieldNameMatchesBesideItsValue_L7_INV17(t *testing.T) {
	court := product("court", "en", "Court shoe", "size", "39", "price", "42")
	court.Metadata["box_size"] = "42"
	s := newShelf(t, court,
		product("trail", "en", "Trail shoe", "size", "42", "price", "39"),
		product("bill", "en", "Acme", "invoice_number", "4712"),
		product("beef", "en", "Beef burger", "vegan", "false"),
	)
	s.view = s.view.Restrict(new(search.AccessCache), search.Reader{
		RuleOf: func(string) (*kb.AccessRule, bool) { return nil, true },
		Allows: func(*kb.AccessRule) bool { return true },
		Hidden: settings.ParseHiddenFields("box_size"),
	})

	s.expect(map[string]string{
		"shoe size 42":        "trail",
		"shoe size 4*":        "trail",
		"size 39 price 42":    "court",
		"invoice 4712":        "bill",
		"invoice number 4712": "bill",
		"invoice number":      "",
		"size":                "",
		"vegan burger":        "",
	})
	if got := find(t, s.view, s.query("shoe size 42")).Hits[0].DocumentID; got != "trail" {
		t.Errorf("the first hit is %s", got)
	}
}

func TestATypoMatchesAllCloseWords_K3_INV17(t *testing.T) {
	s := newShelf(t,
		product("a", "en", "Kristin Aalto"),
		product("b", "en", "Kristin Moreau"),
		product("c", "en", "Kristen Vogel"),
		product("d", "en", "Kristoffer Berg"),
		product("e", "en", "Mouse for Mac Windows"),
		product("f", "en", "Black widow"),
		product("g", "de", "QuickTime-Bild"),
	)
	s.expect(map[string]string{
		"kristn":       "a b c",
		"kristn vogel": "c",
		"kristen":      "c",
		"krsit*":       "a b c d",
		"cristof*":     "d",
		"quikt*":       "g",
		"mac widow*":   "e",
		"black widow*": "f",
		"widow*":       "f",
	})

	if got := s.corrected("mac widow*", search.ModeHybrid).Corrections; len(got) > 0 {
		t.Errorf("a word that semantic search can use has the corrections %v", got)
	}
	s.view = hiding(s.view, "e")
	if got := s.corrected("mac widow*", search.ModeKeyword).Corrections; len(got) > 0 {
		t.Errorf("a hidden title gives the corrections %v", got)
	}
}

func TestEachStageOfAKoreanSyllableMatches_K3(t *testing.T) {
	newShelf(t, product("bag", "ko", "가방"), product("apple", "ko", "사과"), product("hen", "ko", "닭고기")).expect(
		map[string]string{
			"가*": "bag", "갑*": "bag", "가바*": "bag", "가바": "", "가보*": "",
			"ㅅ*": "apple", "삭*": "apple", "사고*": "apple",
			"달*": "hen", "닭ㄱ*": "hen", "닭곡*": "hen",
		})
}

func TestAFacetValueIsFoundByAnyOfItsWords_L7(t *testing.T) {
	v := indexOf(t, product("a", "", "A", "by", "J.K. Rowling"), product("b", "", "B", "by", "Anne Brontë-Crow"))

	for typed, want := range map[string]int{"row": 1, "k. r": 1, "bronte": 1, "CROW": 1, "owl": 0} {
		q := search.FacetQuery{Fields: facetFields("metadata.by"), MaxValues: 9, ValuePrefix: typed}
		if got := v.Facets(q).Facets[0].Values; len(got) != want {
			t.Errorf("%q lists %v", typed, got)
		}
	}
}

func TestTheFirstValuesOfAFacetAreThoseOfTheWholeList_L7(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	letters := strings.Split("a,A,b,é,e,z,long ,1", ",")

	var docs []search.SegmentDoc
	counts := make(map[string]int)
	for i := range 500 {
		value := ""
		for range 1 + r.IntN(4) {
			value += letters[r.IntN(len(letters))]
		}
		counts[value]++
		docs = append(docs, product(fmt.Sprint(i), "", "x", "by", value))
	}
	v := indexInBatches(t, docs, 150).View()
	counts, _ = search.MergeSpellings(counts, nil)

	for limit := 1; limit < 300; limit += 7 {
		got := v.Facets(search.FacetQuery{Fields: facetFields("metadata.by"), MaxValues: limit}).Facets[0]
		if want := search.TopFacetValues(
			counts,
			limit,
			nil,
		); !slices.Equal(got.Values, want) ||
			got.Distinct != len(counts) {
			t.Fatalf("listed %v of %d, want %v of %d", got.Values, got.Distinct, want, len(counts))
		}
	}
}
