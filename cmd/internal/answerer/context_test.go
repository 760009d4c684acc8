package answerer_test

import (
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const checklistSteps = 8

// checklist returns a page of which only the fourth step has the word "boiler". Each step is a chunk.
func checklist() string {
	return "# Winter\n\n" + strings.Replace(sections(checklistSteps), "D3 handles it", "D3 handles the boiler", 1)
}

func keywordSettings(edit ...func(*v1.RetrievalConfig)) *v1.RetrievalConfig {
	settings := &v1.RetrievalConfig{Mode: v1.SearchMode_SEARCH_MODE_KEYWORD.Enum()}
	for _, e := range edit {
		e(settings)
	}
	return settings
}

// stepsIn returns how many steps of the checklist a text has in their order.
func stepsIn(text string) (n int) {
	for i := range checklistSteps {
		if _, rest, found := strings.Cut(text, fmt.Sprintf("Desk D%d ", i)); found {
			text, n = rest, n+1
		}
	}
	return n
}

func TestL9_ThePromptHasTheTextAroundAHitUnlessItIsLimited(t *testing.T) {
	t.Parallel()
	w := start(t, node.AnswersConfig{})
	w.add("winter.md", checklist())

	for name, c := range map[string]struct {
		edit  func(*v1.RetrievalConfig)
		steps int
	}{
		"default":          {func(*v1.RetrievalConfig) {}, checklistSteps},
		"turned off":       {func(r *v1.RetrievalConfig) { r.ExpandContext = new(false) }, 1},
		"top_n":            {func(r *v1.RetrievalConfig) { r.TopN = new(int32(1)) }, 1},
		"max_per_document": {func(r *v1.RetrievalConfig) { r.MaxPerDocument = new(int32(1)) }, 1},
		"a limit, and turned on": {
			func(r *v1.RetrievalConfig) { r.TopN, r.ExpandContext = new(int32(1)), new(true) },
			checklistSteps,
		},
	} {
		got := w.ask(w.Clients, &v1.AskRequest{Question: "Who has the boiler?", Retrieval: keywordSettings(c.edit)})
		if stepsIn(got.prompts) != c.steps || len(got.hits) != c.steps || len(got.requests) != 1 {
			t.Fatalf("%s: %d hits, and the prompts\n%s", name, len(got.hits), got.prompts)
		}

		cited := got.statements[0].GetCitations()[0]
		if text := checklist()[cited.GetStart():cited.GetEnd()]; stepsIn(text) != 1 ||
			!strings.Contains(text, "boiler") {
			t.Errorf("%s: the first passage is cited as %q", name, text)
		}
		if len(got.hits[0].GetBefore()) > 0 || got.hits[0].GetSupplementary() {
			t.Errorf("%s: the hit is %v", name, got.hits[0])
		}
	}
}

func TestL9_AContextHasEachSentenceOnceWithinItsBudget(t *testing.T) {
	t.Parallel()
	const budget = 6 << 10
	w := start(t, node.AnswersConfig{MaxPromptBytes: budget})

	var sentences []string
	for i := range 400 {
		sentences = append(sentences, fmt.Sprintf("The crew then checks valve v%dx and writes down its state.", i))
	}
	w.add("valves.txt", strings.Join(sentences, " "))

	got := w.ask(w.Clients, &v1.AskRequest{Question: "Where is v200x?", Retrieval: keywordSettings()})
	if n := len(regexp.MustCompile(` passage \d+[,:]`).FindAllString(got.prompts, -1)); n != len(got.hits) {
		t.Errorf("the caller got %d passages, and the LLM %d", len(got.hits), n)
	}

	req := &v1.SearchRequest{KnowledgeBase: "k", Query: "v200x", Retrieval: keywordSettings(), ContextBytes: budget}
	var context string
	for range 3 { // the last comes from the result cache
		found, err := w.Search.Search(t.Context(), req)
		w.check(found, err)

		context = ""
		for _, h := range found.GetContext() {
			context += h.GetText()
			if want := strings.Join(sentences, " ")[h.GetStart():h.GetEnd()]; h.GetText() != want {
				t.Errorf("the offsets of %q point to %q", h.GetText(), want)
			}
		}
	}

	for route, text := range map[string]string{"ask": got.prompts, "search": context} {
		size := 0
		for i, sentence := range sentences {
			n := strings.Count(text, sentence)
			if isNear := 175 <= i && i <= 225; n > 1 || n == 0 && isNear {
				t.Errorf("%s has sentence %d %d times", route, i, n)
			}
			size += n * len(sentence)
		}
		if size > budget {
			t.Errorf("%s has %d bytes", route, size)
		}
	}

	req.PageSize = 5
	if _, err := w.Search.Search(t.Context(), req); inprocess.ProblemOf(err).Reason != "REQUEST_INVALID" {
		t.Errorf("a paged context: %v", err)
	}
}

func TestL9_AContextObeysAFilterOnPages(t *testing.T) {
	t.Parallel()
	w := start(t, node.AnswersConfig{})
	w.add("plant.chunks", `{"chunks": [{"text": "Salaries are listed here.", "page": 1},
		{"text": "The boiler is red.", "page": 2}, {"text": "It was painted in May.", "page": 2}]}`)

	for filter, want := range map[string]bool{"": true, "page >= 2": false} {
		got := w.ask(w.Clients, &v1.AskRequest{Question: "Which boiler?", Filter: filter, Retrieval: keywordSettings()})
		if strings.Contains(got.prompts+got.all, "Salaries") != want || !strings.Contains(got.prompts, "painted") {
			t.Errorf("with the filter %q, the prompt is\n%s", filter, got.prompts)
		}
	}
}

func TestL9_AModelWithASmallWindowStillGetsAllHits(t *testing.T) {
	t.Parallel()
	w := start(t, node.AnswersConfig{})
	w.add("winter.md", checklist())
	w.llm.SetHandler(func(out http.ResponseWriter, _ *http.Request, q llmtest.Request) {
		if stepsIn(q.Prompt()) > 2 {
			http.Error(out, `{"error": {"code": "context_length_exceeded"}}`, http.StatusBadRequest)
			return
		}
		llmtest.Whole(out, "It is so [1].")
	})

	got := w.ask(w.Clients, &v1.AskRequest{Question: "Who has the boiler or D7?", Retrieval: keywordSettings()})
	if len(got.requests) != 2 || stepsIn(got.requests[1].Prompt()) != 2 || got.end.GetPartial() ||
		!strings.Contains(got.end.GetMessage(), "shortened") {
		t.Errorf("%d calls ended with %v", len(got.requests), got.end)
	}
}

func TestL9_AFollowUpKeepsTheCitedPassagesThatItMayRead(t *testing.T) {
	t.Parallel()
	w := start(t, node.AnswersConfig{Rewrite: "rules"})
	const sheds = 10
	answer := ""
	for i := range sheds {
		w.add(fmt.Sprint("shed", i), fmt.Sprintf("Shed s%dx holds the ladders.", i))
		w.add(fmt.Sprint("other", i), fmt.Sprintf("Office %d can shorten a form.", i))
		answer += fmt.Sprintf("See shed s%dx [%d]. ", i, i+1)
	}
	const question = "Where are the ladders?"
	w.llm.Say(answer)
	first := w.ask(w.Clients, &v1.AskRequest{Question: question, Store: true, Retrieval: keywordSettings()})

	followUp := func(req *v1.AskRequest) int {
		req.Question, req.Retrieval = "Shorten that", cmp.Or(req.GetRetrieval(), keywordSettings())
		hits := w.ask(w.Clients, req).hits
		return len(slices.DeleteFunc(hits, func(h *v1.Hit) bool { return !strings.Contains(h.GetText(), "ladders") }))
	}
	if n := followUp(&v1.AskRequest{PreviousAnswerId: first.answerID}); n != sheds {
		t.Errorf("a stored conversation keeps %d passages", n)
	}
	limited := keywordSettings(func(r *v1.RetrievalConfig) { r.TopN = new(int32(8)) })
	if n := followUp(&v1.AskRequest{PreviousAnswerId: first.answerID, Retrieval: limited}); n < 5 || n > 8 {
		t.Errorf("eight hits keep %d passages", n)
	}
	if n := followUp(&v1.AskRequest{History: []*v1.Turn{{Question: question, Answer: answer}}}); n != sheds {
		t.Errorf("a client's history keeps %d passages", n)
	}
	if n := followUp(&v1.AskRequest{PreviousAnswerId: first.answerID, Filter: `NOT name : "shed*"`}); n != 0 {
		t.Errorf("%d passages pass a filter that excludes them", n)
	}
}

func TestL9_AFollowUpAppliesNoKnowledgeBasesLimitToAnother(t *testing.T) {
	t.Parallel()
	w := start(t, node.AnswersConfig{Rewrite: "rules"})
	w.CreateKB(t, "other")
	w.add("desk.md", "The front desk handles it.")
	w.add("winter.md", checklist(), func(s *v1.DocumentSpec) { s.KnowledgeBase = "other" })

	config := &v1.Config{Retrieval: &v1.RetrievalConfig{MaxPerDocument: new(int32(1))}}
	w.check(w.KBs.UpdateKnowledgeBase(t.Context(), &v1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &v1.KnowledgeBase{Name: "k", Config: config},
		UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"config.retrieval.max_per_document"}},
	}))

	req := &v1.AskRequest{
		KnowledgeBases: []*v1.SearchTarget{{KnowledgeBase: "k"}, {KnowledgeBase: "other"}},
		Question:       "Which desk handles it?",
		Retrieval:      keywordSettings(),
		Store:          true,
	}
	for turn := range 2 {
		got := w.ask(w.Clients, req)
		if n := stepsIn(got.prompts); n != checklistSteps {
			t.Errorf("turn %d has %d steps", turn, n)
		}
		req.PreviousAnswerId = got.answerID
	}
}

func TestL9_OneDocumentDoesNotFillThePromptOfAList(t *testing.T) {
	t.Parallel()
	w := start(t, node.AnswersConfig{})
	w.add("rules.md", sections(60))
	for _, depot := range []string{"Bonn", "Ulm", "Kiel"} {
		w.add(strings.ToLower(depot), "The cabinet in "+depot+" is green.")
	}
	w.add("secret", "The cabinet in Jena is green.")

	ask := func(question string, topN *int32) exchange {
		settings := keywordSettings(func(r *v1.RetrievalConfig) { r.TopN, r.Diversity = topN, new(0.0) })
		return w.ask(w.Clients, &v1.AskRequest{Question: question, Retrieval: settings, Filter: `name != "secret"`})
	}
	const list, plain = "Which sites show records in the cabinet on request?", "Who shows records in the cabinet on request?"

	for question, want := range map[string]int{list: 3, plain: 0} {
		if got := strings.Count(ask(question, nil).prompts, " is green."); got != want {
			t.Errorf("%s has %d other documents, want %d", question, got, want)
		}
	}

	if !strings.Contains(ask(list, nil).prompts, "there may be more") {
		t.Error("the LLM is not told that its list may be incomplete")
	}

	usual, raised, lowered := ask(plain, nil), ask(plain, new(int32(12))), ask(list, new(int32(4)))
	if len(raised.hits) < len(usual.hits) || len(lowered.hits) != 4 {
		t.Errorf(
			"%d passages by default, %d for 12 hits, and %d for 4",
			len(usual.hits),
			len(raised.hits),
			len(lowered.hits),
		)
	}
}
