package answerer_test

import (
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const frenchRefusal = "Je n'ai pas trouvé la réponse."

// startRephrasing has an LLM that knows the handbook's word for a fridge, and answers only from the page that has it.
func startRephrasing(t *testing.T) *testEnv {
	w := start(t, node.AnswersConfig{})
	w.add("kitchen", "The refrigerator is emptied on Fridays.")
	w.add("gifts", "Guests get a fridge magnet.")

	w.llm.SetHandler(func(out http.ResponseWriter, _ *http.Request, q llmtest.Request) {
		switch {
		case strings.Contains(q.Messages[0].Content, `"queries"`):
			llmtest.Whole(out, `{"queries": ["refrigerator"], "refusal": "`+frenchRefusal+`"}`)
		case strings.Contains(q.Prompt(), "Fridays") && !strings.Contains(q.Prompt(), "Who bought"):
			llmtest.Whole(out, "On Fridays [1].")
		default:
			llmtest.Whole(out, "NO_ANSWER")
		}
	})
	return w
}

func TestL9_ASecondSearchPrecedesARefusal(t *testing.T) {
	t.Parallel()
	w := startRephrasing(t)
	const question = "When do they clear the fridge?"

	for name, c := range map[string]struct {
		question, filter string
		off              bool
		order            string
		calls            int
	}{
		"answered at once":   {question: "When is the refrigerator emptied?", order: "fte", calls: 1},
		"in other words":     {question: question, order: "fte", calls: 3},
		"without any hit":    {question: "When do they clear the icebox?", order: "fte", calls: 2},
		"outside the filter": {question: question, filter: `name = "gifts"`, order: "fe", calls: 2},
		"nothing new":        {question: "Who bought the refrigerator?", order: "fe", calls: 2},
		"refused twice":      {question: "Who bought the fridge?", order: "fe", calls: 3},
		"turned off":         {question: question, off: true, order: "fe", calls: 1},
	} {
		settings := keywordSettings(func(r *v1.RetrievalConfig) { r.SecondSearch = new(!c.off) })
		got := w.ask(w.Clients, &v1.AskRequest{Question: c.question, Filter: c.filter, Retrieval: settings})
		if got.order != c.order || len(got.requests) != c.calls {
			t.Errorf("%s: %d calls, and the messages\n%s", name, len(got.requests), got.all)
		}

		for _, s := range got.statements {
			if cited := got.hits[s.GetCitations()[0].GetHit()-1]; cited.GetDisplayName() != "kitchen" {
				t.Errorf("%s: the citation points to %v", name, cited)
			}
		}
		if isRefused := c.order == "fe" && !c.off; (got.end.GetRefusal() == frenchRefusal) != isRefused {
			t.Errorf("%s: the end is %v", name, got.end)
		}
	}
}

func TestL9_ARefusalHasTheOwnersWordsAndNoSources(t *testing.T) {
	t.Parallel()
	w := startRephrasing(t)
	chat := func() string {
		const body = `{"model": "k", "messages": [{"role": "user", "content": "Who bought the fridge?"}]}`
		_, reply := w.send(w.Clients, http.MethodPost, "/v1/chat/completions", body)
		return reply
	}
	if reply := chat(); !strings.Contains(reply, "pas trouvé") || strings.Contains(reply, "gifts") {
		t.Errorf("the default refusal is %s", reply)
	}

	config := &v1.Config{Assistant: &v1.AssistantConfig{Refusal: new("Ask at https://desk.example/new_ticket")}}
	w.check(w.KBs.UpdateKnowledgeBase(t.Context(), &v1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &v1.KnowledgeBase{Name: "k", Config: config},
		UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"config.assistant.refusal"}},
	}))
	if reply := chat(); !strings.Contains(reply, `"Ask at https://desk.example/new_ticket"`) {
		t.Errorf("the owner's refusal is %s", reply)
	}
}
