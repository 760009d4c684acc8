package search_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/search"
)

// found returns the ids of a keyword search's hits, best first.
func found(t testing.TB, v *search.View, query string) []string {
	t.Helper()
	var out []string
	for _, h := range find(t, v, words(query)).Hits {
		out = append(out, h.DocumentID)
	}
	return out
}

// texts indexes one document per text, with the text as its id.
func texts(t testing.TB, language string, list ...string) *search.View {
	t.Helper()
	var docs []search.SegmentDoc
	for _, text := range list {
		docs = append(docs, in(language, text, text))
	}
	return indexOf(t, docs...)
}

// Each query finds the first text first, although the others have the same parts.
func TestCodesAreFoundWholeAndInOrder_K3(t *testing.T) {
	for query, list := range map[string][]string{
		"2024-01-03":                  {"log of 2024-01-03", "log of 2024-03-01", "log of 2024-03-01 01 03"},
		"2024/01/03":                  {"log of 2024-01-03", "log of 2024-03-01", "log of 2024-03-01 01 03"},
		"2024-01":                     {"log of 2024-01-03", "log of 2024-03-01"},
		"what is new in 3.4":          {"release 3.4 is here", "it took 3-4 days"},
		"1.2.3":                       {"granary v1.2.3 is out", "granary v3.2.1 is out", "granary 2.1.3 is out"},
		"version 1.2.3":               {"granary v1.2.3 is out", "granary v3.2.1 is out", "granary 2.1.3 is out"},
		"form AB-12/7":                {"the form AB-12/7 here", "the form AB-7/12 here", "the form 12-AB/7 here"},
		"QX7130":                      {"fault QX-7130", "fault QX-7131"},
		"QX-7130":                     {"fault QX7130", "fault QX7131"},
		"api.md":                      {"read docs/api.md first", "the md of an api"},
		"email":                       {"send an e-mail there", "send a letter there"},
		"e-mails":                     {"send an email there", "send a mail there"},
		"192.168.1.20":                {"host 192.168.1.20", "host 192.168.20.1"},
		"12:30":                       {"closed at 12:30", "closed at 30:12"},
		"C++":                         {"written in C++ long ago", "written in C long ago", "written in C# long ago"},
		"C#":                          {"written in C# long ago", "written in C long ago", "written in C++ long ago"},
		"snakeCaseName":               {"call snake_case_name now", "call name_case_snake now"},
		"info@example.com":            {"write to info@example.com", "write to com@example.info"},
		"Brien":                       {"ask Pat O'Brien", "ask Pat"},
		"R&D":                         {"the R&D team", "the D team of R"},
		"550e8400-e29b-41d4":          {"id 550e8400-e29b-41d4-a716", "id 41d4-e29b-550e8400-a716"},
		"notes of 2024\u20111\u20112": {"notes of 2024-1-2", "notes of 2024-2-1", "notes of 2024-12"},
	} {
		if got := found(t, texts(t, "en", list...), query); len(got) == 0 || got[0] != list[0] {
			t.Errorf("%s: found %q, want %q first", query, got, list[0])
		}
		if got := found(t, texts(t, "en", list[len(list)-1], list[0]), query); len(got) == 0 || got[0] != list[0] {
			t.Errorf("%s: found %q, want %q first", query, got, list[0])
		}
	}
}

func TestPluralsOfAbbreviationsAreOneWord_K3(t *testing.T) {
	v := texts(t, "en", "two APIs", "news of AP", "is it so")
	for _, query := range []string{"APIs", "API"} {
		if got := found(t, v, query); len(got) != 1 || got[0] != "two APIs" {
			t.Errorf("%s finds %q", query, got)
		}
	}
}

func TestAccentsMayBeLeftOut_K3(t *testing.T) {
	for language, pairs := range map[string][]string{
		"fr": {"école ecole", "élèves eleves", "élève ELEVES", "déjà deja", "cœur coeur", "Noël noel", "forêts foret"},
		"es": {"mañana manana", "estación estacion", "estaciones estacion", "pingüino pinguino", "canción cancion"},
		"pt": {"estação estacao", "manutenção manutencao", "coração coracao", "informações informacoes", "pão pao"},
		"cs": {"Plzeň Plzen", "příliš prilis", "žluťoučký zlutoucky"},
		"pl": {"Łódź Lodz", "zamknięty zamkniety"},
		"vi": {"Đà Da", "Nẵng Nang", "phở pho"},
		"de": {"Müller Mueller", "Müller Muller", "Schlüssel Schluessel", "Straße Strasse", "Straßen strasse", "Büro buero", "Mueller Müller"},
		"tr": {"ışık isik", "İstanbul istanbul", "çalışma calisma"},
		"ro": {"știință stiinta", "învățământ invatamant"},
		"hu": {"könyvtár konyvtar", "őrült orult"},
		"sv": {"Malmö Malmo", "Malmö Malmoe", "Ångström Angstrom"},
		"da": {"København Kobenhavn", "København Koebenhavn", "Århus Aarhus"},
		"nl": {"reünie reunie"}, "fi": {"hyvää hyvaa"}, "it": {"perché perche", "città citta"},
		"el": {"Αθήνα Αθηνα"}, "ru": {"ёлка елка", "мой мой"}, "ar": {"مُحَمَّد محمد"}, "he": {"שָׁלוֹם שלום"},
		"is": {"Þingvellir Thingvellir"}, "": {"Nguye\u0302\u0303n Nguyen", "Nguyễn Nguye\u0302\u0303n"},
	} {
		for _, pair := range pairs {
			written, typed, _ := strings.Cut(pair, " ")
			v := texts(t, language, written, "nothing")
			for _, query := range []string{written, typed} {
				if got := found(t, v, query); len(got) != 1 || got[0] != written {
					t.Errorf("%s: %s finds %q, want %s", language, query, got, written)
				}
			}
		}
	}
}

func TestTheSpellingAskedForComesFirst_K3(t *testing.T) {
	for language, lists := range map[string][]string{
		"de": {"schon schön", "Bar Bär", "fordern fördern"},
		"fr": {"pêche péché", "cafe café", "sur sûr"},
		"es": {"ano año", "papa papá"},
		"vi": {"ma má mà mả", "nam nấm năm"},
		"en": {"resume résumé"},
		"tr": {"on ön"},
		"":   {"ole ölé"},
	} {
		for _, list := range lists {
			spellings := strings.Fields(list)
			var docs []search.SegmentDoc
			for _, s := range spellings {
				// Longer than the others, so only the exact spelling can rank it first.
				docs = append(docs, in(language, s, "zzz "+s))
			}
			for i, s := range spellings {
				longer := docs[i]
				docs[i] = in(language, s, "zzz yyy "+s)
				if got := found(t, indexOf(t, docs...), s); len(got) != len(spellings) || got[0] != s {
					t.Errorf("%s: %s finds %q", language, s, got)
				}
				docs[i] = longer
			}
		}
	}
}

func TestWordsCutAtLineEndsAreWhole_K3(t *testing.T) {
	v := texts(t, "en", "all the infor-\nmation here",
		"a warehouse\u00adman works", "well-\r\n  known facts", "co\u200boperate", "nothing")
	for query, want := range map[string]string{
		"information":        "all the infor-\nmation here",
		"warehouseman":       "a warehouse\u00adman works",
		"ware\u00adhouseman": "a warehouse\u00adman works",
		"well-known":         "well-\r\n  known facts",
		"cooperate":          "co\u200boperate",
	} {
		if got := found(t, v, query); len(got) != 1 || got[0] != want {
			t.Errorf("%s: found %q", query, got)
		}
	}
}

func TestSingleCharactersMatch_K3(t *testing.T) {
	for query, list := range map[string][]string{
		"国粮":                     {"中国\n粮仓", "中国 大麦"},
		"粮":                      {"中国粮仓", "大麦"},
		"仓":                      {"中国粮仓", "大麦"},
		"한":                      {"대한민국", "서울"},
		"ข":                      {"ข้าวสาลี", "นม"},
		"茶":                      {"茶", "水"},
		"🍎":                      {"an 🍎 a day", "a 🍐 a day"},
		"👩🏽‍🚒":                   {"call the 👩‍🚒", "call the 👮"},
		"❤️":                     {"made with ❤", "made with ☂"},
		"🇩🇪":                     {"from 🇩🇪", "from 🇩🇰", "from 🇪🇩"},
		"plan A":                 {"this is plan A here", "this is plan B and a bit"},
		"plan a":                 {"this is plan A here", "this is plan B and a bit"},
		"What does plan A cost?": {"this is plan A here", "this is plan B and a bit"},
		"vitamin C":              {"take vitamin C", "take vitamin D"},
		"R":                      {"analysed with R", "analysed with S"},
		"IT department":          {"the IT department", "it is a department"},
		"WHO guidelines":         {"guidelines of the WHO", "guidelines for who comes"},
		"X":                      {"the X files", "the Y files"},
	} {
		if got := found(t, texts(t, "", list[1], list[0]), query); len(got) == 0 || got[0] != list[0] {
			t.Errorf("%s: found %q, want %q first", query, got, list[0])
		}
	}
}

func TestDocumentsAreFoundByTheirNames_K3(t *testing.T) {
	var docs []search.SegmentDoc
	for i, name := range []string{"travel-policy-2031.txt", "Übersicht Räume.docx", "Cafe\u0301Menu_v2.pdf", "粮仓.md"} {
		docs = append(docs, in("en", fmt.Sprint(i), "Receipts go to accounting."))
		docs[i].Name = name
	}
	x := search.New(search.Options{})
	t.Cleanup(x.Close)
	apply(t, x, search.Batch{Add: []*search.Segment{segment(t, docs[:2]...), segment(t, docs[2:]...)}})
	check := func(query, want string) {
		t.Helper()
		if got := strings.Join(found(t, x.View(), query), " "); got != want {
			t.Errorf("%s: found %q, want %q", query, got, want)
		}
	}
	all := func() {
		t.Helper()
		for query, want := range map[string]string{
			"travel policies":        "0",
			"policy 2031":            "0",
			"travel-policy-2031.txt": "0",
			"ubersicht":              "1",
			"raeume":                 "1",
			"café menu":              "2",
			"粮":                      "3",
			"粮仓":                     "3",
			"holiday":                "",
		} {
			check(query, want)
		}
	}
	all()
	if err := x.Compact(t.Context()); err != nil {
		t.Fatal(err)
	}
	all()
	x.Describe(map[string]search.Description{"0": {Version: 1, Name: "holiday rules.txt"}})
	check("travel", "")
	check("holidays", "0")
}

// mail is a long message about other things.
const mail = `Good morning everybody, I hope this message finds you well after the long weekend. Our colleague told me yesterday
that the heating in the west wing of the old boathouse stopped again around midnight, just like it did twice in November, when the
caretaker had to drive over from the village with his van. We opened every window, checked the radiators, asked the neighbours, and
turned the main switch off for ten minutes, but nothing has changed and people are wearing coats at their desks. Maybe somebody could
look at it before lunch, because a school class is visiting at two. Besides, the kettle in the kitchen makes strange noises, the blue
lamp flickers, and two chairs broke during the quiz evening; could you bring spare screws, glue and maybe some sandpaper? Thanks a
lot, greetings from the whole crew. `

func TestALongQuestionDoesNotDrownItsRareWord_K3(t *testing.T) {
	var docs []search.SegmentDoc
	everyday := strings.Fields(strings.NewReplacer(",", "", ".", "", ";", "", "?", "").Replace(mail))
	for i := range 400 {
		text := fmt.Sprintf("Fault QX%d: replace the fuse and restart the unit.", 7000+i)
		if i%2 == 1 { // half of the documents share many words with the mail
			text = ""
			for j := range 30 {
				text += everyday[(i*7+j*j*3+j)%len(everyday)] + " "
			}
		}
		docs = append(docs, in("en", fmt.Sprint(i), text, 0.6, 0.8))
	}
	docs[41] = in("en", "41", docs[41].Chunks[0].Text, 0.8, 0.6) // the vectors prefer another one
	v := indexOf(t, docs...)
	for _, question := range []string{mail + "The display shows fault QX7130.", "The display shows fault QX7130. " + mail} {
		if got := found(t, v, question); len(got) == 0 || got[0] != "130" {
			t.Errorf("words find %v first", got)
		}
		q := search.Query{Text: question, Language: "en"}
		q.Vectors = append(q.Vectors, queryVector(1, 0))
		if got := ids(find(t, v, q).Hits); got[0] != "130/0" {
			t.Errorf("hybrid search finds %v first", got[0])
		}
	}
}

// reading lets a query load chunk texts, for documents whose id is their text.
func reading(q search.Query) search.Query {
	q.Texts = func(_ context.Context, chunks []search.Hit) ([]string, error) {
		out := make([]string, len(chunks))
		for i, c := range chunks {
			out[i] = c.DocumentID
		}
		return out, nil
	}
	return q
}

func TestQuotationMarksAskForThePhrase_K3(t *testing.T) {
	list := []string{
		"a fixed term contract",
		"the term is fixed, the contract too",
		"fixed terms in a contract",
		"the fixed-\nterm worker",
		"Der Café-Besitzer „dort“",
		"在中国粮仓保存小麦",
		"小麦在中国\n粮仓",
		"to be or not to be",
		"not to be taken",
		"room 12 3",
		"room 1 23",
	}
	v := texts(t, "en", list...)
	for query, want := range map[string][]int{
		`"fixed term"`:             {0, 3},
		`“fixed term”`:             {0, 3},
		`„fixed term“`:             {0, 3},
		`«fixed term»`:             {0, 3},
		`« Fixed Term »`:           {0, 3},
		`»fixed term«`:             {0, 3},
		`”fixed term”`:             {0, 3},
		`'fixed term'`:             {0, 3},
		`‘fixed term’`:             {0, 3},
		`‹fixed term›`:             {0, 3},
		`‚fixed term‘`:             {0, 3},
		`「fixed term」`:             {0, 3},
		`"fixed term" contract`:    {0, 3},
		`contract "fixed-term"`:    {0, 3},
		`"term fixed"`:             {},
		`"fixed terms"`:            {2},
		`"cafe besitzer"`:          {4},
		`「中国粮仓」`:                   {5, 6},
		`说明「粮仓保存」什么`:               {5},
		`"to be or not"`:           {7},
		`"not to be"`:              {7, 8},
		`"room 1 23"`:              {10},
		`"fixed term" "not to be"`: {0, 3, 7, 8},
		`"no such thing" taken`:    {8},
		`"no such thing"`:          {},
	} {
		r := find(t, v, reading(words(query)))
		got := make([]int, 0, len(r.Hits))
		for _, h := range r.Hits {
			got = append(got, slices.Index(list, h.DocumentID))
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s: found %v, want %v", query, got, want)
		}
		if missing := len(want) == 0 || strings.Contains(query, "no such"); r.Plan.NoPhrase != missing {
			t.Errorf("%s: says that there is none: %v", query, r.Plan.NoPhrase)
		}
	}
	for _, query := range []string{`the worker's contract isn't "fixed`, `5" pipe 10" hose fixed`, `the workers' term and the owners' contract`} {
		if r := find(t, v, reading(words(query))); len(r.Hits) < 3 || r.Plan.NoPhrase {
			t.Errorf("%s: taken for a phrase: %v", query, ids(r.Hits))
		}
	}
}

func TestPhrasesAreHighlightedWhole_K3(t *testing.T) {
	text := "The fixed\u00adterm: a fixed term, and a term for contracts."
	for query, want := range map[string]string{`"a fixed term" contract`: "a fixed term|contracts", `"term fixed"`: "fixed|term|term"} {
		var got []string
		for _, r := range marksOf(text, query, "en") {
			got = append(got, text[r.Start:r.End])
		}
		if strings.Join(got, "|") != want {
			t.Errorf("%s: %q", query, got)
		}
	}
}
