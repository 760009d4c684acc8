package answercheck

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/llm"
)

// continued returns what a reader makes of some fragments, after the statements begun.
func continued(t *testing.T, fragments []string, begun ...string) (text string) {
	t.Helper()
	r := NewReader([]Passage{{}}, "", StylePlain, func(s Statement) error {
		text += s.Text
		return nil
	})
	r.Continue(begun)

	for _, fragment := range fragments {
		if r.Add(fragment) != nil {
			break
		}
	}
	if err := r.End(llm.Reply{}); err != nil {
		t.Fatal(err)
	}

	if r.Refused || r.Partial && r.Cited == 0 {
		return "refused"
	}
	return text
}

func TestL9_AnOpenPartIsToldFromARefusal(t *testing.T) {
	for output, want := range map[string]string{
		"NO_ANSWER: price in Oslo\nPorto is free [1].": "price in Oslo: (no answer)\nPorto is free.",
		"**NO_ANSWER:** Oslo\n\nPorto is free [1].":    "Oslo: (no answer)\n\nPorto is free.",
		"Porto is free [1].\nNO_ANSWER: Oslo":          "Porto is free.\nOslo: (no answer)",

		"NO_ANSWER: Oslo":                                  "refused",
		"NO_ANSWER: Oslo\nIt may be free.":                 "refused",
		"NO_ANSWER\nThey cover Porto [1].":                 "refused",
		"NO_ANSWER: not stated\nThey cover Porto [1].":     "refused",
		"NO_ANSWER: It is unknown.\nThey cover Porto [1].": "refused",
		"Antwort: NO_ANSWER\nEs geht um Porto [1].":        "refused",
		"Oslo: NO_ANSWER [1].\nPorto: **NO_ANSWER**. [1]":  "refused",
	} {
		for _, fragments := range [][]string{{output}, strings.Split(output, "")} {
			if got := continued(t, fragments); got != want {
				t.Errorf("%q in %d fragments: %q", output, len(fragments), got)
			}
		}
	}
}

func TestL9_AContinuationDoesNotRepeatTheStartAfterAnOpenPart(t *testing.T) {
	got := continued(t, []string{"Oslo: NO_ANSWER\nPorto is free [1].\nRome is not [1]."}, "Porto is free.\n")
	if got != "Oslo: (no answer)\nRome is not." {
		t.Errorf("%q", got)
	}
}

func TestL9_AContinuationFollowsOneEmptyLine(t *testing.T) {
	for _, previous := range []string{"A.", "A.\n", "A.\n\n"} {
		s := Statement{Text: "B."}
		if s.StartParagraph(previous); previous+s.Text != "A.\n\nB." {
			t.Errorf("after %q: %q", previous, s.Text)
		}
	}
}
