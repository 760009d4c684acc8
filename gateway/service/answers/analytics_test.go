package answers

import (
	"testing"

	"granary.dev/granary/gateway/answering"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL10_AStandaloneQuestionStaysInItsKnowledgeBase(t *testing.T) {
	one := &v1.AskRequest{KnowledgeBase: "knowledgeBases/canteen"}
	both := &v1.AskRequest{KnowledgeBases: []*v1.SearchTarget{{KnowledgeBase: "canteen"}, {KnowledgeBase: "hr"}}}
	result := answering.Result{Standalone: "rewritten", FirstSearch: &v1.SearchResponse{
		KnowledgeBases: []*v1.SearchedKnowledgeBase{
			{KnowledgeBase: "knowledgeBases/canteen", Contributed: true},
			{KnowledgeBase: "knowledgeBases/hr"},
		},
	}}
	citing := func(id string) []storedTurn {
		return []storedTurn{{Question: "Why?", Cited: map[string]int64{"knowledgeBases/" + id + "/documents/d": 1}}}
	}
	unknown := []storedTurn{{Question: "Is my surgery paid?"}}

	for name, c := range map[string]struct {
		stream answerStream
		want   string
	}{
		"a first question":              {answerStream{req: one}, ""},
		"a chat with one":               {answerStream{req: one, history: unknown}, "rewritten"},
		"after an answer of the same":   {answerStream{req: both, history: citing("canteen")}, "rewritten"},
		"after an answer of another":    {answerStream{req: both, history: citing("hr")}, ""},
		"after a question put to all":   {answerStream{req: both, history: unknown}, ""},
		"after the user chose this one": {answerStream{req: one, history: citing("hr")}, ""},
	} {
		if got := c.stream.standaloneQuestion(result); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
