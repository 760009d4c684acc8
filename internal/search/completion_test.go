package search_test

import (
	"fmt"
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
)

// complete returns the text that a search box searches for, with all corrections.
func complete(t testing.TB, v *search.View, q search.Query) string {
	t.Helper()

	var err error
	if q.Text, err = v.Complete(t.Context(), q); err != nil {
		t.Fatal(err)
	}
	spellings, _, err := v.CheckSpelling(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	corrections, err := v.CompleteMisspelled(t.Context(), q, spellings, search.Correct(q.Text, spellings))
	if err != nil {
		t.Fatal(err)
	}

	return corrections.Apply(q.Text)
}

// hiding returns a view without one document, as its access rule would make it.
func hiding(v *search.View, hidden string) *search.View {
	return v.Restrict(new(search.AccessCache), search.Reader{
		RuleOf: func(id string) (*kb.AccessRule, bool) { return map[string]*kb.AccessRule{hidden: {}}[id], true },
		Allows: func(rule *kb.AccessRule) bool { return rule == nil },
	})
}

func withSynonyms(t testing.TB, text, rules string) search.Query {
	t.Helper()

	parsed, err := settings.ParseSynonyms(rules)
	if err != nil {
		t.Fatal(err)
	}
	q := words(text)
	q.Synonyms = search.NewSynonyms(parsed)

	return q
}

func TestTheLastWordIsCompleted_K3(t *testing.T) {
	v := texts(
		t,
		"en",
		"Sony WH-1000XM5 headphones",
		"Petzl headlamp",
		"Spare headlamp strap",
		"Shower head",
		"Kubernetes runs kube proxy",
		"Permissions in SharePoint",
		"Send a résumé",
		"Call os.path.join in theory",
		"Into the inbox",
	)

	for typed, want := range map[string]string{
		"kuber":       "kubernetes",
		"Ku":          "Kube",
		"hea":         "headlamp",        // the most frequent
		"sony hea":    "sony headphones", // the one that occurs with the other word
		"sony head":   "sony headphones",
		"shower head": "shower head",
		"head":        "head",
		"kube":        "kube",
		"SharePo":     "SharePoint",
		"resu":        "résumé",
		"wh-1000x":    "wh-1000xm5",
		"os.path.jo":  "os.path.join",

		"sony hedph": "sony headphones",
		"Kubrene":    "Kubernetes",
		"snoy hedph": "snoy headphones",
		"headlmap":   "headlamp",

		"so":       "sony",
		"in":       "in", // a document has it
		"sony the": "sony the",

		"hea ":  "hea ",
		`"hea"`: `"hea"`,
		"h":     "h",
		"10":    "10",
		"xylop": "xylop",
	} {
		if got := complete(t, v, words(typed)); got != want {
			t.Errorf("%q became %q, want %q", typed, got, want)
		}
	}
}

func TestCompletionsIgnoreHiddenAndFilteredDocuments_K3_INV17(t *testing.T) {
	public := in("en", "public", "Sony headlamp and headphones")
	all := indexOf(t, public, in("en", "secret", "Acme headphones, head of Zeppelin"))
	onlyPublic, err := filter.Parse(`document = "public"`)
	if err != nil {
		t.Fatal(err)
	}

	for _, typed := range []string{"hea", "head", "acme hea", "zepp", "zpepel", "airsh", "airhsip"} {
		q := withSynonyms(t, typed, "airship => zeppelin")
		want := complete(t, indexOf(t, public), q)
		if complete(t, all, q) == want {
			t.Errorf("%q does not depend on the secret document", typed)
		}

		masked := complete(t, hiding(all, "secret"), q)
		q.Filter = onlyPublic
		if filtered := complete(t, all, q); masked != want || filtered != want {
			t.Errorf("%q became %q with a mask and %q with a filter, want %q", typed, masked, filtered, want)
		}
	}
}

func TestTyposInNamesWithInnerCapitalsAreCorrected_K3(t *testing.T) {
	v := texts(t, "en", "Share the SharePoint site", "Watch YouTube on an iPhone", "PostgreSQL calls GetUser")

	for typed, want := range map[string]string{
		"sharepiont":  "sharepoint",
		"shraepiont":  "sharepoint",
		"SharePiont":  "Sharepoint",
		"yuotube":     "youtube",
		"iphnoe":      "iphone",
		"iPhnoe":      "iphone",
		"iPhone":      "",
		"getUsre":     "",
		"postgressql": "postgresql",
		"SetUser":     "",
		"SharePoint":  "",
	} {
		if got := correct(t, v, words(typed)).Text; got != want {
			t.Errorf("%q was corrected to %q, want %q", typed, got, want)
		}
	}
}

func TestWordsOfSynonymRulesAreCorrectedAndCompleted_K3(t *testing.T) {
	const rules = "sneakers, trainers; kubernetes => k8s; annual leave => pto; dirigible => zeppelin"
	v := indexOf(t, in("en", "shoes", "White trainers"), in("en", "cluster", "Our k8s"), in("en", "hr", "Book PTO"))

	for typed, want := range map[string]string{
		"snaekers":     "[shoes/0]",
		"sneakars":     "[shoes/0]",
		"kuberentes":   "[cluster/0]",
		"anunal leave": "[hr/0]",
	} {
		q := withSynonyms(t, typed, rules)
		q.Corrections = correct(t, v, q).Corrections
		q.Text = q.Corrections.FixSlips(typed)
		if got := fmt.Sprint(ids(find(t, v, q).Hits)); got != want {
			t.Errorf("%q finds %s, want %s", typed, got, want)
		}
	}

	for typed, want := range map[string]string{"kuber": "kubernetes", "dirigibel": "dirigibel", "annual": "annual"} {
		if got := complete(t, v, withSynonyms(t, typed, rules)); got != want {
			t.Errorf("%q became %q, want %q", typed, got, want)
		}
	}
}

func TestSynonymRulesIgnoreCapitals_K3(t *testing.T) {
	const tv, lower, mixed = "A large television", "Our sharepoint site", "The OneDrive folder"
	v := texts(t, "en", tv, lower, mixed)

	for _, c := range []struct{ rules, typed, want string }{
		{"YouTube, television", "youtube", tv},
		{"youtube, television", "YouTube", tv},
		{"MacBook => television", "MacBook", tv},
		{"MacBook => television", "Macbook", tv},
		{"MacBook => television", "MACBOOK", tv},
		{"MacBook => television", "mac book", tv},
		{"MacBook => television", "macboko", tv},
		{"MacBook => television", "macb", tv},
		{"MacBook ProMax => television", "macbook ProMax", tv},
		{"intranet => SharePoint", "intranet", lower},
		{"backups => onedrive folder", "backups", mixed},
	} {
		q := reading(withSynonyms(t, c.typed, c.rules))
		q.Text = complete(t, v, q)
		if got := fmt.Sprint(ids(find(t, v, q).Hits)); got != "["+c.want+"/0]" {
			t.Errorf("with %q, %q finds %s, want %s", c.rules, c.typed, got, c.want)
		}
	}
}
