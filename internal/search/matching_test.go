package search_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// expectFirst checks that each query finds the first of its texts first.
func expectFirst(t *testing.T, language string, cases map[string][]string) {
	t.Helper()
	for query, list := range cases {
		if got := found(t, texts(t, language, list...), query); len(got) == 0 || got[0] != list[0] {
			t.Errorf("%s in %q: found %q, want %q first", query, language, got, list[0])
		}
	}
}

// expectNone checks that no query finds its text.
func expectNone(t *testing.T, language string, cases map[string]string) {
	t.Helper()
	for query, text := range cases {
		if got := found(t, texts(t, language, text), query); len(got) > 0 {
			t.Errorf("%s in %q: found %q", query, language, got)
		}
	}
}

func TestNumbersMatchWithAndWithoutASpace_K3(t *testing.T) {
	expectFirst(t, "en", map[string][]string{
		"16 GB":     {"with 16GB of memory", "8 GB and 16 inches"},
		"16GB":      {"with 16 GB of memory", "8 GB and 16 inches"},
		"16gb":      {"with 16\u00a0GB", "16 or GB"},
		"2.4GHz":    {"the 2.4 GHz band", "4.2 GHz"},
		"2.4 GHz":   {"the 2.4GHz band", "2.4 or 5 GHz"},
		"5000 mAh":  {"with 5000mAh", "5000 or 3000 mAh"},
		"5V":        {"use 5 V here", "V or 5"},
		"9 am":      {"we open at 9am", "9 pm"},
		"512 GB":    {"16GB/512GB", "512 or 8 GB"},
		"10minutes": {"wait 10 minutes", "20 minutes"},
		"FY2022":    {"fiscal year 2022", "FY2021"},
		"2022":      {"in FY2022", "in FY2021"},
		"FY 2022":   {"see FY2022", "in 2022"},
		"fy2023":    {"results of FY2023 here", "2023"},
		"ISO 9001":  {"is ISO9001", "ISO 14001"},
		"Windows11": {"on Windows 11", "on Windows 10"},
	})
	expectNone(t, "en", map[string]string{"QX7139": "fault QX7130", "S3": "chapter 3", "29": "id e29b41d4"})
	v := texts(t, "en", "has 16GB here", "has 16 GB here", "has 16 or 8 GB")
	for _, query := range []string{`"16 GB"`, `"16GB"`} {
		if got := ids(find(t, v, reading(words(query))).Hits); len(got) != 2 {
			t.Errorf("%s: found %q", query, got)
		}
	}
}

func TestAcronymsAndHindiNounsMatchTheirPlurals_K3(t *testing.T) {
	for _, language := range []string{"en", "de", ""} {
		expectFirst(t, language, map[string][]string{
			"SSDs": {"an SSD"},
			"ssds": {"an SSD"},
			"SLA":  {"our SLAs"},
			"sla":  {"our SLAs"},
			"PDFs": {"a pdf"},
			"CPU":  {"two CPUs"},
			"VMs":  {"one VM"},
			"MP3":  {"my MP3s"},
			"LKWs": {"ein LKW"},
		})
	}
	expectNone(t, "de", map[string]string{"HTTP": "use HTTPS", "HTTPS": "use HTTP", "DNS": "the DN", "AW": "on AWS"})
	for _, pair := range []string{"किताब किताबें", "किताब किताबों", "लड़का लड़कों", "छुट्टी छुट्टियाँ", "नीति नीतियों", "सेवा सेवाएं", "वस्तु वस्तुओं", "दवाई दवाइयाँ", "रुपया रुपये"} {
		one, many, _ := strings.Cut(pair, " ")
		expectFirst(t, "hi", map[string][]string{one: {many, "कमरा"}, many: {one, "कमरा"}})
	}
}

func TestGreekFinalSigmaMatchesInAnyCase_K3(t *testing.T) {
	for _, language := range []string{"el", ""} {
		expectFirst(t, language, map[string][]string{
			"οδός":  {"Η ΟΔΟΣ"},
			"οδος":  {"Η ΟΔΟΣ"},
			"ΟΔΟΣ":  {"η οδός"},
			"ΝΟΜΟΣ": {"ο νομος"},
		})
	}
	if got := find(t, texts(t, "el", "Η ΟΔΟΣ ΕΡΜΟΥ",
		"η οδός Ερμού", "Ερμού ή οδός"), reading(words(`"οδός Ερμού"`))).Hits; len(got) != 2 {
		t.Errorf("the phrase found %q", ids(got))
	}
}

func TestPartsOfCompoundsMatch_K3(t *testing.T) {
	for language, cases := range map[string]map[string][]string{
		"de": {
			"Frist":         {"Die Kündigungsfrist"},
			"Fristen":       {"Die Kündigungsfrist"},
			"Kündigung":     {"Die Kündigungsfrist"},
			"Maschine":      {"Die Kaffeemaschinenwartung"},
			"Vertrag":       {"Alle Mietverträge"},
			"Schule":        {"In den Schulferien"},
			"Urlaubsantrag": {"Der Antrag auf Urlaub", "Ein Antrag"},
			"Zeit":          {"viel mehr Zeit", "Arbeitszeit"},
		},
		"nl": {
			"vergoeding": {"De fietsvergoeding"},
			"kosten":     {"De ziektekostenverzekering"},
			"fietsen":    {"De fietsvergoeding"},
		},
		"sv": {"försäkring": {"En sjukförsäkring"}},
	} {
		expectFirst(t, language, cases)
		expectFirst(t, "", cases) // too short for language detection
	}
	expectNone(t, "de", map[string]string{
		"Wein":  "Das Schwein",
		"Karte": "Die Kartoffel",
		"Stand": "Der Verstand",
		"Lage":  "Die Anlage",
	})
	expectNone(t, "en", map[string]string{"port": "passport", "password": "pass word"})
	expectNone(t, "", map[string]string{"port": "the passport"})
}

func TestSynonymsScoreAsOneTerm_K3(t *testing.T) {
	rules, err := settings.ParseSynonyms(
		"pto, paid time off; k8s => kubernetes; laptop, notebook, portable; IT, helpdesk; 粮仓, granary; sign in, logon",
	)
	if err != nil {
		t.Fatal(err)
	}
	list := []string{
		"PTO rules for everybody", "paid time off rules", "the time that we need is paid", "Kubernetes nodes",
		"k8s nodes", "laptop bag", "notebooks bag", "call IT", "it works", "中国粮仓", "sign in first",
		"sign here",
	}
	v := texts(t, "en", list...)
	for query, want := range map[string][]int{
		"pto":           {0, 1},
		"paid time off": {1, 0, 2},
		"k8s":           {4, 3},
		"kubernetes":    {3},
		"laptops":       {5, 6},
		"helpdesk":      {7},
		"granary":       {9},
		"logon":         {10},
		`"pto"`:         {0},
	} {
		q := words(query)
		q.Synonyms = search.NewSynonyms(rules)
		var got []int
		for _, h := range find(t, v, q).Hits {
			got = append(got, slices.Index(list, h.DocumentID))
		}
		if len(got) != len(want) || got[0] != want[0] ||
			!slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			t.Errorf("%s: found %v, want %v", query, got, want)
		}
	}
}

// table returns a document with every combination of some values as a row, shuffled, and random vectors.
func table(kind pipeline.BlockKind, header, format string, values, rowsPerChunk int) search.SegmentDoc {
	rng, d := rand.New(rand.NewPCG(3, 4)), search.SegmentDoc{ID: "table", Language: "en"}
	for part := range slices.Chunk(rng.Perm(values*values*values), rowsPerChunk) {
		text := header
		for _, n := range part {
			text += fmt.Sprintf(format, 'a'+n%values, 'a'+n/values%values, 'a'+n/values/values)
		}
		d.Chunks = append(d.Chunks, pipeline.Chunk{Text: text, Kind: kind})
		d.Embeddings = append(d.Embeddings, pipeline.Embedding{Vectors: [][]float32{{0.2 + 0.6*rng.Float32(), 0.6}}})
	}
	return d
}

func TestARowWithAllWordsBeatsScatteredWords_K3(t *testing.T) {
	for name, c := range map[string]struct {
		kind           pipeline.BlockKind
		header, format string
		values, rows   int
	}{
		"named cells":     {pipeline.BlockTable, "", "Name: nam%cx; Team: tea%cx; City: cit%cx; Phone: yes\n", 8, 12},
		"beyond the top":  {pipeline.BlockTable, "", "nam%cx | tea%cx | cit%cx\n", 22, 40},
		"Markdown, prose": {pipeline.BlockParagraph, "The staff.\n\n| Name | Phone |\n|---|---|\n", "| nam%cx tea%cx | cit%cx |\n", 8, 12},
	} {
		d := table(c.kind, c.header, c.format, c.values, c.rows)
		v := indexOf(t, d)
		for i := range c.values - 2 {
			for _, mode := range []search.Mode{search.ModeKeyword, search.ModeHybrid} {
				q := search.Query{
					Text:      fmt.Sprintf("phone number of nam%cx, tea%cx in cit%cx", 'a'+i, 'b'+i, 'c'+i),
					Mode:      mode,
					TopN:      1,
					Diversity: 0.5,
				}
				q.Vectors = append(q.Vectors, queryVector(1, 0))
				if hit := find(t, v, q).Hits[0]; !strings.Contains(
					d.Chunks[hit.Ordinal].Text,
					fmt.Sprintf(c.format, 'a'+i, 'b'+i, 'c'+i),
				) {
					t.Errorf("%s, mode %d: %s finds chunk %d", name, mode, q.Text, hit.Ordinal)
				}
			}
		}
	}
}

func TestTheOnlyDocumentWithTheExactWordIsFirst_K3(t *testing.T) {
	filler := strings.Repeat("and so on ", 60)
	v := indexOf(t, in("en", "exact", filler+"universe QX-7130 Zermatt", 0, 1), in("en", "stem",
		"university universal universities QX 7130", 1, 0),
		in("en", "near", "a ski resort", 1, 0), in("en", "second", filler+"resort", 0, 1))
	first := func(text string, mode search.Mode, weight *float64) string {
		q := search.Query{
			Text:          text,
			Mode:          mode,
			TopN:          1,
			KeywordWeight: weight,
			Vectors:       []pipeline.QueryVector{queryVector(1, 0)},
		}
		return find(t, v, q).Hits[0].DocumentID
	}
	for _, text := range []string{"universe", "Zermatt?", "QX-7130"} {
		if keyword, hybrid := first(
			text,
			search.ModeKeyword,
			nil,
		), first(
			text,
			search.ModeHybrid,
			new(0.1),
		); keyword != "exact" ||
			hybrid != "exact" {
			t.Errorf("%s: %s is first by keywords, and %s in hybrid search", text, keyword, hybrid)
		}
	}
	for what, got := range map[string]string{
		"semantic search":   first("Zermatt", search.ModeVector, nil),
		"no keyword weight": first("Zermatt", search.ModeHybrid, new(0.0)),
		"two words":         first("Zermatt resort", search.ModeHybrid, new(0.1)),
	} {
		if got == "exact" {
			t.Errorf("%s: the rule applied", what)
		}
	}
}

func TestASnapshotKeepsTheVersionOfItsAnalyzer_H3(t *testing.T) {
	for _, legacy := range []bool{false, true} {
		v := texts(t, "en", "wheat")
		if legacy {
			search.MarkSecondRelease(v)
		}
		for range 2 {
			var stored bytes.Buffer
			if _, err := v.WriteTo(&stored); err != nil {
				t.Fatal(err)
			}
			if version := stored.Bytes()[8]; version != 3 {
				t.Fatalf("the second release cannot read version %d", version)
			}
			x, err := search.Load(&stored, search.Options{})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(x.Close)
			if v = x.View(); v.HasLegacyTerms() != legacy || len(found(t, v, "wheat")) != 1 {
				t.Errorf("legacy %v was loaded as %v", legacy, v.HasLegacyTerms())
			}
		}
	}
}

// foundReading is like found, for a search that can read texts and has synonyms.
func foundReading(t *testing.T, v *search.View, query, synonyms string) (out []string) {
	t.Helper()
	rules, err := settings.ParseSynonyms(synonyms)
	if err != nil {
		t.Fatal(err)
	}
	q := reading(words(query))
	q.Synonyms = search.NewSynonyms(rules)
	for _, h := range find(t, v, q).Hits {
		out = append(out, h.DocumentID)
	}
	return out
}

func TestASynonymIsAPhraseWithItsSymbols_K3(t *testing.T) {
	const rules = "bom, bill of materials; f#, fsharp; .env, dotenv; c, clang; o-, universal donor"
	v := texts(
		t,
		"en",
		"attach the bills of materials",
		"materials of the bill",
		"fsharp",
		"edit the .env file",
		"dotenv",
		"the env of a job",
		"clang",
		"universal donor",
	)
	for query, want := range map[string]string{
		"bom":     "attach the bills of materials",
		"F#":      "fsharp",
		"grade F": "",
		"C++":     "",
		"C":       "clang",
		"dotenv":  "dotenv|edit the .env file",
		"(.env)":  "dotenv|edit the .env file|the env of a job",
		"env":     "edit the .env file|the env of a job",
		"O-":      "universal donor",
		"O+":      "",
	} {
		if got := foundReading(t, v, query, rules); strings.Join(slices.Sorted(slices.Values(got)), "|") != want {
			t.Errorf("%s: found %q, want %q", query, got, want)
		}
	}
}

func TestChunksThatAreNotReadMatchAPhraseAsThoseThatAre_K3(t *testing.T) {
	for format, want := range map[string]int{"the help desk %d": 200, "help with the desk %d": 0} {
		var list []string
		for i := range 200 {
			list = append(list, fmt.Sprintf(format, i))
		}
		q := reading(words("helpdesk"))
		q.TopN = 1000
		if got := len(find(t, texts(t, "en", list...), q).Hits); got != want {
			t.Errorf("%s: %d hits, want %d", format, got, want)
		}
	}
}

func TestATermMatchesAsOneWordAndAsTwo_K3(t *testing.T) {
	list := []string{
		"the road map of this year is in the wiki",
		"our roadmaps are published every quarter",
		"a map of the road",
		"how to log in",
		"the login page",
	}
	v := texts(t, "en", list...)
	for query, want := range map[string][]string{
		"roadmap":            {list[1], list[0]},
		"Road maps?":         {list[1], list[0], list[2]},
		"road, map":          {list[2], list[0]},
		"login":              {list[4], list[3]},
		"where is our login": {list[4]},
		"log in":             {list[4], list[3]},
	} {
		if got := foundReading(t, v, query, ""); !slices.Equal(got, want) {
			t.Errorf("%s: found %q, want %q", query, got, want)
		}
	}
}

func TestHiddenDocumentsJoinAndSplitNoWords_K3_INV17(t *testing.T) {
	const visible, hidden = "the road map and the helpdesk", "roadmap help desk"
	masked := texts(t, "en", visible, hidden).Restrict(new(search.AccessCache), search.Reader{
		RuleOf: func(id string) (*kb.AccessRule, bool) { return map[string]*kb.AccessRule{hidden: {}}[id], true },
		Allows: func(rule *kb.AccessRule) bool { return rule == nil }})
	for _, query := range []string{"road map", "helpdesk"} {
		got, want := find(t, masked, reading(words(query))), find(t, texts(t, "en", visible), reading(words(query)))
		if len(got.Hits) != 1 || got.Hits[0].Score != want.Hits[0].Score ||
			fmt.Sprint(got.Expansions, got.Weights) != fmt.Sprint(want.Expansions, want.Weights) {
			t.Errorf("%s: %+v, and without the document %+v", query, got, want)
		}
	}
}

func TestVariantsOfLettersAndDigitsMatchEachOther_K3(t *testing.T) {
	for _, variants := range [][]string{{"کوچک", "كوچك"}, {"علی", "علي", "على"}, {"جميل", "جمـيل"}, {"مدرسة", "مدرسه"}, {"हिन्दी", "हिंदी"}, {"ज़रूर", "जरूर"}, {"हँसी", "हंसी"},
		{"दूसरा", "दुसरा"}, {"बिल्कुल", "बिलकुल"}, {"और", "अाैर"}, {"শ্রেণী", "শ্রেণি"}, {"పూజ", "పుజ"}, {"അവൻ", "അവന്\u200d"}, {"ڕۆژ", "رۆژ"},
		{"1403", "۱۴۰۳", "١٤٠٣", "१४०३", "๑๔๐๓", "১৪০৩"}} {
		for _, language := range []string{"", "ar"} {
			v := texts(t, language, variants...)
			for _, query := range variants {
				if got := found(t, v, query); len(got) != len(variants) || got[0] != query {
					t.Errorf("%s in %q: found %q", query, language, got)
				}
				if marks := marksOf(variants[0], query, language); len(marks) != 1 {
					t.Errorf("%s in %q marks %v of %s", query, language, marks, variants[0])
				}
			}
		}
	}
}

// Each case is named after the Lucene filter that unifies its spellings.
func TestNormalizedSpellingsMatchEachOther_K3(t *testing.T) {
	for name, c := range map[string]struct{ language, a, b string }{
		"Apostrophe":          {"tr", "Ankara'da", "Ankara"},
		"Arabic":              {"ar", "إسلام", "اسلام"},
		"CJKWidth, kana":      {"ja", "ｶﾞｲﾄﾞ", "ガイド"},
		"CJKWidth, Latin":     {"ja", "ＵＳＢ３", "usb3"},
		"Elision":             {"fr", "l’avion", "avion"},
		"German":              {"de", "Größe", "Groesse"},
		"GreekLowerCase":      {"el", "ΟΔΟΣ", "οδός"},
		"IrishLowerCase":      {"ga", "nAthair", "n-athair"},
		"Persian, non-joiner": {"fa", "کتاب\u200cها", "کتاب ها"},
		"Romanian":            {"ro", "informații", "informaţii"},
		"Romanian, verb":      {"ro", "citește", "citeşte"},
		"Scandinavian":        {"da", "blåbærgrød", "blåbärgröd"},
		"Serbian":             {"sr", "љубичица", "ljubičica"},
		"Serbian, dj":         {"sr", "Đorđe", "Djordje"},
		"TurkishLowerCase":    {"tr", "IŞIK", "ışık"},
	} {
		for written, typed := range map[string]string{c.a: c.b, c.b: c.a} {
			if hits := find(
				t,
				texts(t, c.language, written, "nothing"),
				reading(words(typed)),
			).Hits; len(hits) != 1 ||
				hits[0].DocumentID != written {
				t.Errorf("%s: %s finds %v, want %s", name, typed, ids(hits), written)
			}
		}
	}
}

func TestOnlyASnapshotWithVariantsOfTheThirdReleaseIsRenewed_H3(t *testing.T) {
	for text, want := range map[string]bool{"wheat école пшеница": false, "اتاق ۴۰۲": true, "blåbær": true, "दूसरा": true, "ｶ ﾞ": true} {
		for _, third := range []bool{false, true} {
			v, stored := texts(t, "", text), new(bytes.Buffer)
			if third {
				search.MarkThirdRelease(v)
			}
			if _, err := v.WriteTo(stored); err != nil {
				t.Fatal(err)
			}
			x, err := search.Load(stored, search.Options{})
			if err != nil {
				t.Fatal(err)
			}
			if x.Close(); x.View().HasLegacyTerms() != (want && third) {
				t.Errorf("%s, third release %v: legacy %v", text, third, x.View().HasLegacyTerms())
			}
		}
	}
}
