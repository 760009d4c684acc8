package answerer_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// startTwoPart has an LLM whose first search finds only the page on the shed. It writes first, or second once it has
// the page on the kitchen too. In both, {shed} and {kitchen} cite those pages.
func startTwoPart(t *testing.T) (w *testEnv, reply func(first, second string)) {
	w = start(t, node.AnswersConfig{})
	w.add("shed", "The shed is behind the house.")
	w.add("kitchen", "The refrigerator is emptied on Fridays.")

	header := regexp.MustCompile(`passage (\d+)[^:\n]*: (\w+)`)
	return w, func(first, second string) {
		w.llm.SetHandler(func(out http.ResponseWriter, _ *http.Request, q llmtest.Request) {
			text := first
			switch {
			case strings.Contains(q.Messages[0].Content, `"queries"`):
				text = `{"queries": ["refrigerator"]}`
			case strings.Contains(q.Prompt(), "Fridays"):
				text = second
			}
			if text == "" {
				http.Error(out, "{}", http.StatusForbidden)
				return
			}

			for _, m := range header.FindAllStringSubmatch(q.Prompt(), -1) {
				text = strings.ReplaceAll(text, "{"+m[2]+"}", "["+m[1]+"]")
			}
			llmtest.Whole(out, text)
		})
	}
}

const (
	twoPartQuestion = "Tell me about the shed and the fridge."
	openLast        = "Behind {shed}.\n\nFridge: NO_ANSWER"
	openFirst       = "Fridge: NO_ANSWER\n\nBehind {shed}."
	bothParts       = "Behind {shed}. On Fridays {kitchen}."
)

// resolved returns an answer with the names of the cited hits, its outcome, and whether it is partial.
func resolved(hits []*v1.Hit, statements []*v1.AnswerStatement, end *v1.AnswerEnd) string {
	var words []string
	for _, s := range statements {
		words = append(words, strings.Fields(s.GetText())...)
		for _, c := range s.GetCitations() {
			words = append(words, "<"+hits[c.GetHit()-1].GetDisplayName()+">")
		}
	}

	words = append(words, strings.TrimPrefix(end.GetOutcome().String(), "ANSWER_OUTCOME_"))
	if end.GetPartial() {
		words = append(words, "partial")
	}
	return strings.Join(words, " ")
}

func TestL9_AnIncompleteReplyGetsOneSecondSearch(t *testing.T) {
	t.Parallel()
	w, reply := startTwoPart(t)
	const (
		whole = "Behind. <shed> On Fridays. <kitchen> ANSWERED"
		half  = "Behind. <shed> Fridge: (no answer) ANSWERED partial"
	)

	for name, c := range map[string]struct {
		first, second string
		once, off     bool // the client takes the hits only once; there is no second search
		want, order   string
		calls         int
	}{
		"complete":          {first: "So. Behind {shed}.", want: "So. Behind. <shed> ANSWERED", order: "ftte", calls: 1},
		"open first":        {first: openFirst, second: bothParts, once: true, want: whole, order: "ftte", calls: 3},
		"open last":         {first: openLast, second: bothParts, want: whole, order: "ftfte", calls: 3},
		"open in a table":   {first: "| a | b |\n|-|-|\n| Behind {shed} | NO_ANSWER |", second: bothParts, want: whole, order: "ftte", calls: 3},
		"a released client": {first: openLast, second: bothParts, once: true, want: half, order: "ftte", calls: 1},
		"turned off":        {first: openLast, off: true, want: half, order: "ftte", calls: 1},
		"still open":        {first: openLast, second: openLast, want: half, order: "ftte", calls: 3},
		"then a failure":    {first: openLast, want: half, order: "ftte", calls: 3},
		"own words":         {first: "Dazu steht da nichts.", second: bothParts, want: whole, order: "ftte", calls: 3},
		"never cites":       {first: "Behind.", second: "On Fridays.", want: "On Fridays. UNCITED", order: "fte", calls: 3},
		"then refuses":      {first: "Behind.", second: "NO_ANSWER", want: "Behind. UNCITED", order: "fte", calls: 3},
		"all parts open":    {first: "Shed: NO_ANSWER\nFridge: NO_ANSWER", off: true, want: "NOT_FOUND", order: "fe", calls: 1},
		"a cited mark":      {first: "Shed: NO_ANSWER {shed}", off: true, want: "NOT_FOUND", order: "fe", calls: 1},
		"open in own words": {first: "Behind {shed}. However, I could not find the rest.", second: bothParts, want: whole, order: "ftfte", calls: 3},
		"a cited excuse":    {first: "Answer: NO_ANSWER\n\nIt is on sheds {shed}.", off: true, want: "NOT_FOUND", order: "fe", calls: 1},
	} {
		reply(c.first, c.second)
		got := w.ask(w.Clients, &v1.AskRequest{
			Question:    twoPartQuestion,
			RepeatFound: !c.once,
			Store:       true,
			Retrieval:   keywordSettings(func(r *v1.RetrievalConfig) { r.SecondSearch = new(!c.off) }),
		})
		text := resolved(got.hits, got.statements, got.end)
		if text != c.want || got.order != c.order || len(got.requests) != c.calls {
			t.Errorf("%s: %q as %s, after %d calls", name, text, got.order, len(got.requests))
		}

		stored, err := w.Answers.GetAnswer(t.Context(), &v1.GetAnswerRequest{AnswerId: got.answerID})
		if text := resolved(stored.GetFound().GetHits(), stored.GetStatements(), stored.GetEnd()); text != c.want {
			t.Errorf("%s is stored as %q: %v", name, text, err)
		}
	}
}

func TestL9_TheOpenAIRoutesCiteThePassagesOfASecondSearch(t *testing.T) {
	t.Parallel()
	w, reply := startTwoPart(t)
	reply(openLast, bothParts)

	const options = `{"model": "k", "granary": {"retrieval": {"mode": "SEARCH_MODE_KEYWORD"}}, `
	for path, body := range map[string]string{
		"/v1/chat/completions": options + `"messages": [{"role": "user", "content": "` + twoPartQuestion + `"}]}`,
		"/v1/responses":        options + `"input": "` + twoPartQuestion + `"}`,
	} {
		before := len(w.llm.Requests())
		_, got := w.send(w.Clients, http.MethodPost, path, body)
		if !strings.Contains(got, `name":"kitchen"`) || !strings.Contains(got, `name":"shed"`) ||
			len(w.llm.Requests()) != before+3 {
			t.Errorf("%s: %s", path, got)
		}
	}
}

func TestL3_AnOffTopicAnswerWithAFalseCitationIsDoubtful(t *testing.T) {
	t.Parallel()
	w := start(t, node.AnswersConfig{})
	w.add("travel", "Book trains and hotels through the travel portal.")

	for _, c := range []struct {
		question, reply string
		want            bool
	}{
		{"What is the capital of Peru?", "The capital of Peru is Lima [1].", true},
		{"What is the capital of Peru?", "Book trains through the portal [1].", false},
		{"What is the capital of Peru?", "You can reserve your journey on the travel portal [1].", false},
		{"Where do I book trains and hotels?", "Use our website for journeys [1].", false},
	} {
		w.llm.Say(c.reply)
		end := w.ask(w.Clients, &v1.AskRequest{Question: c.question}).end
		if end.GetDoubtful() != c.want || (end.GetMessage() != "") != c.want {
			t.Errorf("%s %s: %v", c.question, c.reply, end)
		}
	}
}
