package prompts

import (
	"slices"
	"testing"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestFiguresAreCheckedAgainstWhatTheWriterWasGiven_L6(t *testing.T) {
	q := Question{
		Text:        "And the others?",
		Conclusions: "Two flats in Bonn and one in Ulm cost 700 + 700 [1] + 450 [2] = €1,850. The deposit is €2,000 [1].",
		History:     []*v1.Turn{{Question: "Is any rent above €900?", Answer: "One is €950."}},
		Passages: []answercheck.Passage{
			{Title: "bonn_20240310.md", Text: "The rent in Bonn is €700."},
			{Title: "ulm.md", Text: "The rent in Ulm is €450."},
			{Title: "Documents", Text: "Documents that mention rent: 37.", FromTool: true},
		},
	}
	const header = "| City | Rent |\n|---|---|\n"
	s := llmtest.Start(t, "")
	w := writer(t, s)

	for text, want := range map[string][]string{
		header + "| Bonn | €700 [1] |\n| Ulm | €450 [2] |\n| Both | €1,150 [1] |": nil,
		header + "| Bonn | €450 [1] |\n| Ulm | €700 [2] |":                        {"€450", "€700"},
		header + "| Bonn | €700 |\n| Ulm | €450 |\n[1][2]":                        nil,

		"The three flats cost €1,850 [1][2].":                                      nil,
		"The three flats cost €1,850 [1].":                                         {"€1,850"},
		"The deposit is €2,000 [1].":                                               {"€2,000"},
		"Bonn costs €700 [1]. Ulm costs €450 [2]. The difference is 55.6% [1][2].": nil,

		"37 documents mention rent [1].":       nil,
		"38 documents mention rent [1].":       {"38"},
		"The rent is €37 [1].":                 {"€37"},
		"It was agreed on March 10, 2024 [1].": nil,
		"It was agreed on March 10, 2024 [2].": {"March 10, 2024"},
		"Ulm is below €900 [2].":               nil,
		"Ulm is below €950 [2].":               {"€950"},
	} {
		s.Say(text)
		var got []string
		_, err := w.Write(t.Context(), q, func(s answercheck.Statement) error {
			got = append(got, s.Unsupported...)
			return nil
		})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: marked %q, want %q: %v", text, got, want, err)
		}
	}
}
