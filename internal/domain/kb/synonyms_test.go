package kb_test

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/kb"
)

func TestSynonymRulesAreParsed_K3(t *testing.T) {
	rules, err := kb.ParseSynonyms("# a comment; with a semicolon\r\npto, paid time off ;k8s,kube=>kubernetes\n\n")
	if got, want := fmt.Sprintf("%q", rules), `[{["pto" "paid time off"] ["pto" "paid time off"]} {["k8s" "kube"] ["kubernetes"]}]`; err != nil || got != want {
		t.Errorf("parsed %s, %v", got, err)
	}
}

func TestMalformedSynonymsAreRefused_K3(t *testing.T) {
	for _, text := range []string{"alone", "a,", "a, ?", "=> b", "a => b => c", "a = b, c", "a -> b, c", "a, " + strings.Repeat("b ", kb.MaxSynonymWords+1),
		strings.Repeat("a, ", kb.MaxSynonymTerms) + "b", strings.Repeat("a, b\n", kb.MaxSynonymBytes/5+1)} {
		err := kb.Config{Retrieval: kb.RetrievalConfig{Synonyms: &text}}.Validate(nil)
		if e := refused(t, err, kb.CodeInvalidArgument, kb.ReasonConfigInvalid); e.Fields[0].Field != "config.retrieval.synonyms" {
			t.Errorf("%.30q: %v", text, e)
		}
	}
}

func TestTheSecondFormatTakesOnlyDefaultKeywordSettings_H3(t *testing.T) {
	fit := func(r kb.RetrievalConfig) error {
		return kb.Fit(kb.FormatSecond, []kb.Event{&kb.Created{UID: "u", Config: kb.Config{Retrieval: r.WithoutNewDefaults()}}})
	}
	if err := fit(kb.BuiltIn("m").Retrieval); err != nil {
		t.Errorf("the defaults: %v", err)
	}
	for _, r := range []kb.RetrievalConfig{{TypoTolerance: ptr(false)}, {Synonyms: ptr("a, b")}} {
		if err := fit(r); !kb.Is(err, kb.ReasonUpgradeUnfinished) {
			t.Errorf("%s: %v", image(t, r), err)
		}
	}
}
