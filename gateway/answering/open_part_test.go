package answering

import (
	"strings"
	"testing"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL10_AnOpenPartHasOnlyWordsOfItsQuestion(t *testing.T) {
	const (
		hotels = "What is the hotel cap in Bergen and Oslo?"
		bergen = "The hotel cap in Bergen is 140 euros. "
	)

	for name, c := range map[string]struct{ question, answered, open, want string }{
		"a label":         {hotels, bergen, "Hotels in Oslo: (no answer)", "Oslo"},
		"a sentence":      {hotels, bergen, "The passages do not mention Oslo.", "Oslo"},
		"a secret":        {hotels, bergen, "Oslo, where Project Heron closes: (no answer)", "Oslo"},
		"a longer word":   {hotels, bergen, "OsloHeron: (no answer)", ""},
		"other words":     {hotels, bergen, "Norway's capital: (no answer)", ""},
		"a cell":          {hotels, bergen, "| Oslo | (no answer) |", ""},
		"nothing open":    {hotels, bergen, "", ""},
		"only shared":     {hotels, bergen + "Oslo has trams.", "Hotels in Oslo: (no answer)", "hotel … in … Oslo"},
		"a plural":        {"Are taxis paid with the tip?", "Taxis are paid.", "Whether tips are paid: (no answer)", "tip"},
		"a longer number": {"Is it 120 or 140?", "It is not 140.", "12000: (no answer)", ""},
		"no spaces":       {"东京和大阪的上限是多少？", "东京的上限是140。", "大阪的上限：(no answer)", "大阪"},
	} {
		answer := []*v1.AnswerStatement{
			{Text: c.answered},
			{Text: c.open, Uncited: true, Unanswered: strings.Contains(c.open, "(no answer)")},
		}
		if got := OpenPart(c.question, answer); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
