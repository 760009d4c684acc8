package search_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
)

type corrected struct {
	Text        string // empty if there are no corrections
	Corrections search.Corrections
	Selection   *search.Selection
}

func correct(t testing.TB, v *search.View, q search.Query) corrected {
	t.Helper()
	spellings, selection, err := v.CheckSpelling(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	c := corrected{Corrections: search.Correct(q.Text, spellings), Selection: selection}
	if len(c.Corrections) > 0 {
		c.Text = c.Corrections.Apply(q.Text)
	}
	return c
}

// findCorrected searches by keywords with typo tolerance.
func findCorrected(t testing.TB, v *search.View, text string) search.Result {
	t.Helper()
	q := words(text)
	q.Corrections = correct(t, v, q).Corrections
	q.Text = q.Corrections.FixSlips(text)
	return find(t, v, q)
}

func TestAHitThatRestsOnTheCorrectionOfAPossibleWordHasLowConfidence_K3(t *testing.T) {
	v := texts(t, "en", "Emigration rose after the drought in the northern valleys.",
		"Adsorption needs a porous surface.", "Lunch is at noon.")
	for text, low := range map[string]bool{
		"emigratoin": false, "emigrattion": false, "emigrtion": false, "drought emigretion northern valleys": false,
		"absorption": true, "absorption surface": true, "draught": true, "emigretion": true,
	} {
		if r := findCorrected(t, v, text); len(r.Hits) == 0 || r.LowConfidence != low {
			t.Errorf("%s finds %v, low confidence: %v", text, ids(r.Hits), r.LowConfidence)
		}
	}
	if typed, added := findCorrected(
		t,
		v,
		"adsorption",
	), findCorrected(
		t,
		v,
		"absorption",
	); added.Hits[0].Score >= typed.Hits[0].Score {
		t.Errorf("the correction scores %v, and the word %v", added.Hits[0].Score, typed.Hits[0].Score)
	}
	const text = "Absorption in the vallyes"
	if got := correct(t, v, words(text)).Corrections.ForModels(text); got != "Absorption Adsorption in the valleys" {
		t.Errorf("%q is embedded", got)
	}
}

func TestAHitThatLacksTheCorrectionMayStillRestOnIt_K3(t *testing.T) {
	v := indexOf(t, in("en", "word", "Adsorption needs a porous surface.",
		0, 1), in("en", "meaning", "Gases cling to charcoal.", 1, 0))
	q := search.Query{Text: "absorption", Calibrated: true, KeywordWeight: new(0.1)}
	q.Vectors, q.Corrections = append(q.Vectors, queryVector(1, 0)), correct(t, v, q).Corrections
	if r := find(t, v, q); r.Hits[0].DocumentID != "meaning" || !r.LowConfidence {
		t.Errorf("found %v, low confidence: %v", ids(r.Hits), r.LowConfidence)
	}
	docs := contracts(20, 9)
	docs[3].Chunks[0].Text = "adsorption"
	if r := findCorrected(t, indexOf(t, docs...), "absorption"); r.Hits[0].Parts.Document > 0 {
		t.Error("the correction of a single word names a document")
	}
	if r := findCorrected(t, texts(t, "es", "estamos viendo"), "viñedo"); len(r.Hits) != 1 || !r.LowConfidence {
		t.Error("a word with an accent was taken for a slip")
	}
}

func TestATypoInOneDocumentDoesNotHideTheRightSpelling_K3_INV17(t *testing.T) {
	docs := []search.SegmentDoc{in("en", "typo", "Send the invoise today."), in("en", "name", "Ask Martina.")}
	for i := range 5 {
		docs = append(docs, in("en", fmt.Sprint("right", i), "Martin pays the invoice."))
	}
	v := indexOf(t, docs...)
	if r := findCorrected(t, v, "invoise"); len(r.Hits) != 6 || r.Hits[0].DocumentID != "typo" || r.LowConfidence {
		t.Errorf("found %v, low confidence: %v", ids(r.Hits), r.LowConfidence)
	}
	for _, text := range []string{"invoice", "Martina"} {
		if c := correct(t, v, words(text)); c.Text != "" {
			t.Errorf("%s was corrected to %s", text, c.Text)
		}
	}
	masked := v.Restrict(new(search.AccessCache), search.Reader{
		RuleOf: func(id string) (*kb.AccessRule, bool) { return map[string]*kb.AccessRule{"right0": {}}[id], true },
		Allows: func(rule *kb.AccessRule) bool { return rule == nil }})
	if c := correct(t, masked, words("invoise")); c.Text != "" {
		t.Errorf("a hidden document made %s the usual spelling", c.Text)
	}
}

func spellingIndex(t testing.TB) *search.View {
	return indexOf(
		t,
		in(
			"en",
			"a",
			"Passwords of the Kubernetes cluster are rotated. Ask Henriette Vandersloot about error ERR4012 and part 123456.",
		),
		in("en", "b",
			"Our libraries lend books. The configuration is self-hosted, see /etc/granary and max_connections."),
		in("en", "c", "The contract ends. Sign the contract."),
		in("en", "d", "The contract and the contrast."),
		in("de", "e",
			"Die Kündigung und die Kaffeemaschinenwartung. Eine Warnung."),
		in("ru", "f", "Отпуск сотрудника"),
	)
}

func TestTyposAreCorrected_K3(t *testing.T) {
	v := spellingIndex(t)
	for typed, want := range map[string]string{
		"kuberntes":                         "kubernetes",
		"clsuter":                           "cluster",
		"clusteer":                          "cluster",
		"clustar":                           "cluster",
		"lcuster":                           "cluster",
		"jubernetes":                        "kubernetes",
		"konfiguratoin":                     "", // two typos, one of them in the first letter
		"confgiuratoin":                     "configuration",
		"Where is Vanderslot?":              "Where is Vandersloot?",
		"erro":                              "error",
		"pasword":                           "passwords",
		"libary":                            "libraries", //nolint:misspell // the typo under test
		"contrakt":                          "contract",  // more frequent than contrast
		"self-hotsed clsuter, (clsuter).":   "self-hosted cluster, (cluster).",
		"Kundigugn":                         "Kündigung",
		"сотрудинка":                        "сотрудника",
		"Kuberntesの設定":                      "Kubernetesの設定",
		`"clsuter" and clsuter, or «boosk»`: `"clsuter" and cluster, or «boosk»`,
	} {
		if got := correct(t, v, words(typed)); got.Text != want || (want == "") != (len(got.Corrections) == 0) {
			t.Errorf("%s: corrected to %q with %v, want %q", typed, got.Text, got.Corrections, want)
		}
	}
	if got := correct(
		t,
		v,
		words("Clsuter bouks Clsuter"),
	).Corrections; fmt.Sprint(
		got,
	) != "[{Clsuter Cluster 0} {bouks books 1}]" {
		t.Errorf("reported %v", got)
	}
}

func TestCodesNumbersPhrasesAndKnownWordsAreNeverCorrected_K3(t *testing.T) {
	v := spellingIndex(t)
	for _, typed := range []string{"123457", "ERR4013", "err4013", "cluster7", "CLUSTAR", "myClustar", "max_connectoins", "/etc/granery", "granery.yaml",
		"--clustar", "clustar()", "`the clustar here`", "eu-clustar-west", "clustar@example.com", `"kuberntes clustar"`, "„clustar“", "'clustar'",
		"bokk", "clusters", "rotating", "Wartung", "xylophone", "clsutar"} {
		if got := correct(t, v, words(typed)); len(got.Corrections) > 0 {
			t.Errorf("%s: corrected %v", typed, got.Corrections)
		}
	}
	q := words("clustar")
	q.Synonyms = search.NewSynonyms([]settings.SynonymRule{{From: []string{"clustar"}, To: []string{"nothing"}}})
	if got := correct(t, v, q); len(got.Corrections) > 0 {
		t.Errorf("a word with synonyms: corrected %v", got.Corrections)
	}
}

// Neither a suggestion nor the lack of one may depend on a document that the search cannot return.
func TestCorrectionsIgnoreFilteredHiddenAndDeletedDocuments_K3(t *testing.T) {
	public := in("de", "public", "Projekt Falkon, eine Warnung und der Bericht.")
	secret := in("de", "secret", "Projekt Falken, Zeppelin, Maschinenwartung, Gericht, Gericht, SLAs.")
	secret.Name = "berichx.txt"
	alone, filtered := indexOf(t, public), indexOf(t, public, secret)
	x := search.New(search.Options{})
	t.Cleanup(x.Close)
	apply(t, x, search.Batch{Add: []*search.Segment{segment(t, public, secret)}})
	apply(t, x, search.Batch{Remove: []string{"secret"}})
	masked := filtered.Restrict(new(search.AccessCache), search.Reader{
		RuleOf: func(id string) (*kb.AccessRule, bool) { return map[string]*kb.AccessRule{"secret": {}}[id], true },
		Allows: func(rule *kb.AccessRule) bool { return rule == nil }})
	onlyPublic, err := filter.Parse(`document = "public"`)
	if err != nil {
		t.Fatal(err)
	}
	for typed, want := range map[string]string{"Zepelin": "", "Falken": "Falkon", "Falkin": "Falkon", "Wartung": "Warnung", "Xericht": "Bericht", "berichx": "bericht"} {
		q := words(typed)
		got := []string{correct(t, alone, q).Text, correct(t, x.View(), q).Text, correct(t, masked, q).Text}
		q.Filter = onlyPublic
		c := correct(t, filtered, q)
		if got = append(got, c.Text); !slices.Equal(got, []string{want, want, want, want}) {
			t.Errorf(
				"%s: corrected to %q without the document, after its deletion, with a mask and with a filter, want %q",
				typed,
				got,
				want,
			)
		}
		q.Text, q.Selection = "Projekt", c.Selection
		if r := find(t, filtered, q); len(r.Hits) != 1 || r.Plan.Allowed != 1 || r.Plan.Chunks != 2 {
			t.Errorf("%s: the reused filter finds %v", typed, ids(r.Hits))
		}
	}
}

func FuzzCorrect(f *testing.F) {
	for _, seed := range []string{"clsuter 16 GB FY2022", "`a` \"boosk", "Kündigungsfirst\xff-'x", "SLAs किताबें 1,5\u00a0kg", "e\u0301\u0301\u0301\u0301\u0301aaaaa"} {
		f.Add(seed, "pto, paid time off; 粮仓 => C++")
	}
	v := spellingIndex(f)
	f.Fuzz(func(t *testing.T, text, synonyms string) {
		q := words(text)
		rules, _ := settings.ParseSynonyms(synonyms)
		q.Synonyms = search.NewSynonyms(rules)
		c := correct(t, v, q)
		for _, w := range c.Corrections {
			if !strings.Contains(text, w.Original) || !strings.Contains(c.Text, w.Corrected) ||
				utf8.ValidString(text) && !utf8.ValidString(c.Text) {
				t.Errorf("%q became %q with %v", text, c.Text, c.Corrections)
			}
		}
		q.Text, q.Corrections = c.Corrections.FixSlips(text), c.Corrections
		r := find(t, v, q)
		r.Highlighter(text).Show(text, "en")
		segment(t, in("", "d", text))
	})
}
