package answerer_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAnswersGetTheContextThatTheQuestionNeeds_L6(t *testing.T) {
	w := start(t, node.AnswersConfig{MaxPromptBytes: 4 << 10})
	w.add("staff-guide.md", sections(20))
	w.add("long.md", sections(80))
	for i, decision := range []string{"The meeting decided what the last meeting had decided.", "The boilers get a meeting.", "We lease a boiler."} {
		w.add(fmt.Sprintf("minutes-2024-0%d-10.md", i+1), "# Team meeting\n\n"+decision, func(s *v1.DocumentSpec) {
			s.Metadata = map[string]string{"held": fmt.Sprintf("2023-0%d-01", 1+(i+1)%3)}
		})
	}
	w.add("minutes-2099-01-10.md", "# Team meeting\n\nAgenda.")
	w.add("rooms-2025-01-10.md", "# Meeting rooms\n\nBook early.")
	user := w.scoped(&v1.TokenScope{})
	ask := func(question string) exchange {
		return w.ask(user, &v1.AskRequest{
			Question:  question,
			Retrieval: &v1.RetrievalConfig{TopN: new(int32(1)), Mode: v1.SearchMode_SEARCH_MODE_KEYWORD.Enum()},
		})
	}
	for _, question := range []string{"Summarize staff-guide.md.", "Give me a summary of the staff guide", "Which desks does staff-guide.md name?"} {
		got := ask(question)
		if n := strings.Count(got.prompts, "handles it"); n < 20 || len(got.requests) < 3 || got.end.GetPartial() ||
			got.end.GetOutputTokens() != int64(12*len(got.requests)) {
			t.Fatalf("%s: %d sections in %d calls: %v", question, n, len(got.requests), got.end)
		}
		if cited := got.hits[got.statements[1].GetCitations()[0].GetHit()-1]; cited.GetChunk() == 0 ||
			!strings.Contains(got.requests[1].Prompt(), strings.TrimSpace(cited.GetText())) {
			t.Errorf("%s: the second part cites %v", question, cited)
		}
	}
	for _, question := range []string{"Summarize long.md", "Who handles rule 79 in long.md?", "Summarize our records"} {
		if end := ask(question).end; !end.GetPartial() || end.GetMessage() == "" {
			t.Errorf("%s: %v", question, end)
		}
	}
	for question, want := range map[string]string{
		"What was decided in the last meeting?":     "We lease a boiler.",
		"How many documents are there?":             ": 7.",
		"How many files mention the boiler?":        ": 2.",
		"Which documents mention boiler and lease?": ": 1.\n- minutes-2024-03-10.md",
		"How many documents mention zebras?":        ": 0.",
		"Where are records kept?":                   "cabinet",
	} {
		if got := ask(question); len(got.requests) != 1 || !strings.Contains(got.hits[0].GetText(), want) ||
			got.end.GetPartial() {
			t.Errorf("%s: %d calls: %s", question, len(got.requests), got.all)
		}
	}
	if got := w.ask(
		w.Clients,
		&v1.AskRequest{Question: "Which desks does staff-guide.md name?", Research: new(true)},
	); !strings.Contains(
		got.prompts,
		"D19 handles",
	) {
		t.Errorf("research without tool calls read less than the default mode: %v", got.end)
	}
	byKey := &v1.AskRequest{
		Question:  "What was decided in the last team meeting?",
		Retrieval: &v1.RetrievalConfig{DateKey: new("held")},
	}
	if got := w.ask(user, byKey); got.hits[0].GetDisplayName() != "minutes-2024-02-10.md" {
		t.Errorf("with a date key: %s", got.all)
	}
	w.llm.Say(`["How many documents mention the agenda?"]`)
	if got := w.ask(
		user,
		&v1.AskRequest{
			Question: "And the agenda?",
			History:  []*v1.Turn{{Question: "How many files mention the boiler?"}},
		},
	); !strings.Contains(
		got.prompts,
		`"agenda": 1.`,
	) {
		t.Errorf("a follow-up: %s", got.all)
	}
}

// twoHops returns a test environment, and a question that needs a second search.
func twoHops(t *testing.T) (w *testEnv, question string) {
	w = start(t, node.AnswersConfig{})
	w.add("billing.md", "Billing belongs to Orion.")
	w.add("teams.md", "Orion has 12 members.")
	w.script("It has 12 members [1]. It has 17 desks [1].",
		[2]string{"query", `{"query": "Orion members", "top_n": "1"}`}, [2]string{"read", `{"id": "k/teams.md"}`})
	return w, "How large is the owner of billing?"
}

func TestResearchCitesWhatToolsReturn_L6(t *testing.T) {
	w, question := twoHops(t)
	got := w.ask(w.Clients, &v1.AskRequest{Question: question, Research: new(true)})
	if got.order != "sssftte" || got.end.GetPartial() || got.end.GetInputTokens() != 4*321 ||
		strings.Contains(got.all, "error:") ||
		got.statements[0].GetCitations()[0].GetDocument() != "knowledgeBases/k/documents/teams.md" ||
		got.statements[0].GetUnsupportedFigures() != nil ||
		!slices.Equal(got.statements[1].GetUnsupportedFigures(), []string{"17"}) {
		t.Fatal(got.all, got.reason)
	}
	plain := w.scoped(&v1.TokenScope{})
	for path, body := range map[string]string{
		"/v1/chat/completions": `"reasoning_effort": "high", "stream_options": {"include_usage": true}, "messages": [{"role": "user", "content": "billing"}]}`,
		"/v1/responses":        `"reasoning": {"effort": "high"}, "input": "billing"}`,
	} {
		for _, stream := range []string{"true", "false"} {
			for c, tokens := range map[*nodetest.Clients]string{w.Clients: "1332", plain: "333"} {
				_, text := w.send(c, http.MethodPost, path, `{"model": "k", "stream": `+stream+", "+body)
				if !strings.Contains(text, "(not in the source: 17)") ||
					!strings.Contains(text, `"total_tokens":`+tokens) {
					t.Errorf("%s, want %s tokens: %s", path, tokens, text)
				}
			}
		}
	}
	if got := w.ask(
		plain,
		&v1.AskRequest{Question: question, Retrieval: &v1.RetrievalConfig{Research: new(true)}},
	); got.reason != "RESEARCH_NOT_ALLOWED" {
		t.Errorf("a token without research: %+v", got)
	}
	w.check(
		w.Tenants.UpdateTenantConfig(
			t.Context(),
			&v1.UpdateTenantConfigRequest{
				DefaultConfig: &v1.Config{Retrieval: &v1.RetrievalConfig{Research: new(true)}},
			},
		),
	)
	nodetest.Await(t, "the setting applies", func() bool {
		got = w.ask(w.Clients, &v1.AskRequest{Question: question})
		return got.end.GetResearch()
	})
	if got.order != "ftte" {
		t.Errorf("a client that did not ask for steps got %s", got.order)
	}
	if w.ask(plain, &v1.AskRequest{Question: question}).end.GetResearch() ||
		w.ask(w.Clients, &v1.AskRequest{Question: question, Research: new(false)}).end.GetResearch() {
		t.Error("the setting overrides a token or a request")
	}
	if got := w.ask(
		w.scoped(&v1.TokenScope{Research: true, CallsPerMinute: 1}),
		&v1.AskRequest{Question: question},
	); !strings.Contains(
		got.end.GetMessage(),
		"rate limit",
	) {
		t.Errorf("at the token's rate limit: %s %s", got.all, got.reason)
	}
}

func TestAnAnswerReportsItsFallbacks_L6(t *testing.T) {
	w, question := twoHops(t)
	w.llm.Say("It has 12 members [1].")

	end := w.ask(w.Clients, &v1.AskRequest{Question: question, Research: new(true)}).end
	if !end.GetPartial() || !strings.Contains(end.GetMessage(), "made no tool call") {
		t.Errorf("research without tool calls: %v", end)
	}

	history := []*v1.Turn{{Question: question}}
	end = w.ask(w.Clients, &v1.AskRequest{Question: "And Orion?", History: history}).end
	if end.GetPartial() || !strings.Contains(end.GetMessage(), "Rules wrote the search queries") {
		t.Errorf("a follow-up without a rewrite: %v", end)
	}
}

func TestATenantsTokensAreCountedAndCapped_L6(t *testing.T) {
	w, question := twoHops(t)
	used := func() int64 {
		r, err := w.Tenants.GetUsage(t.Context(), &v1.GetUsageRequest{})
		w.check(r, err)
		quotas := r.GetUsage().GetQuotas()
		q := quotas[slices.IndexFunc(quotas, func(q *v1.Quota) bool { return q.GetMetric() == "llm_tokens_per_day" })]
		if left := time.Until(q.GetResetTime().AsTime()); left < 5*time.Minute {
			t.Skip("the quota is about to reset")
		}
		return q.GetUsed()
	}
	w.check(w.Operator.Admin.UpdateTenant(t.Context(), &v1.UpdateTenantRequest{
		Name:           "dev",
		LimitOverrides: &v1.TenantLimits{LlmTokensPerDay: 400},
	}))
	used()
	if got := w.ask(
		w.Clients,
		&v1.AskRequest{Question: question, Research: new(true)},
	); !got.end.GetPartial() ||
		used() != 333 {
		t.Errorf("research near the cap used %d: %s", used(), got.all)
	}
	w.llm.SetHandler(func(out http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		llmtest.Begin(out)
		llmtest.Piece(out, "It breaks [1]. Off")
	})
	w.ask(w.Clients, &v1.AskRequest{Question: question})
	if metric := w.Metrics(t).Sum("granary_answer_tokens_total"); used() < 500 || int64(metric) != used() {
		t.Errorf("after an answer that broke off: %d, in the metrics %v", used(), metric)
	}
	w.Restart()
	if got := w.ask(
		w.Clients,
		&v1.AskRequest{Question: question},
	); got.reason != "LLM_TOKEN_LIMIT" ||
		len(got.requests) > 0 {
		t.Errorf("above the cap: %+v", got)
	}
}

func TestResponsesAreRetrievedAndDeleted_L6(t *testing.T) {
	w, _ := twoHops(t)
	create := func(question string) (path, body string) {
		_, body = w.send(
			w.Clients,
			http.MethodPost,
			"/v1/responses",
			`{"model": "any", "input": "`+question+`", "metadata": {"a": "b"}, "tools": [{"type": "file_search", "vector_store_ids": ["vs_k"]}]}`,
		)
		return "/v1/responses/" + regexp.MustCompile(`resp_[\w-]+`).FindString(body), body
	}
	expect := func(c *nodetest.Clients, method, path string, want int) string {
		t.Helper()
		status, body := w.send(c, method, path, "")
		if status != want {
			t.Errorf("%s %s: %d %s", method, path, status, body)
		}
		return body
	}
	path, created := create("billing")
	when := regexp.MustCompile(`"created_at":\d+`)
	got := expect(w.Clients, http.MethodGet, path, 200)
	if when.ReplaceAllString(got, "") != when.ReplaceAllString(created, "") {
		t.Errorf("retrieved %s\ncreated   %s", got, created)
	}
	other := w.scoped(&v1.TokenScope{User: "eve"})
	expect(other, http.MethodGet, path, 404)
	expect(other, http.MethodDelete, path, 404)
	expect(w.Clients, http.MethodDelete, path, 200)
	expect(w.Clients, http.MethodGet, path, 404)
	cites, _ := create("billing")
	lists, _ := create("List all documents")
	expect(w.Clients, http.MethodGet, lists, 200)
	w.check(
		w.Documents.DeleteDocument(
			t.Context(),
			&v1.DeleteDocumentRequest{Name: "knowledgeBases/k/documents/billing.md"},
		),
	)
	expect(w.Clients, http.MethodGet, cites, 404)
	expect(w.Clients, http.MethodGet, lists, 404)
}

func TestRunsScoreAnswersInBothModes_L6(t *testing.T) {
	w, _ := twoHops(t)
	w.check(w.Quality.SetTestQuestions(t.Context(), &v1.SetTestQuestionsRequest{
		KnowledgeBase: "k",
		Questions: []*v1.TestQuestion{
			{Query: "billing", Phrase: "12 Members", Documents: []*v1.ExpectedDocument{{Id: "teams.md"}}}, {
				Query:  "desks",
				Phrase: "7 desks",
			}},
	}))
	for i, want := range []string{"1/2 0/1 666", "1/2 1/1 2664"} {
		stream, err := w.Quality.TestAnswers(t.Context(), &v1.TestAnswersRequest{
			KnowledgeBase: "k",
			Retrieval:     &v1.RetrievalConfig{Research: new(i == 1)},
		})
		for w.check(stream, err); err == nil; {
			_, err = stream.Receive()
		}
		stream.Close()
		r, _ := w.Quality.GetTestRun(t.Context(), &v1.GetTestRunRequest{KnowledgeBase: "k", Number: int32(i + 1)})
		a := r.GetRun().GetAnswers()
		if got := fmt.Sprintf(
			"%d/%d %d/%d %d",
			a.GetPhrasesPresent(),
			a.GetPhrasesExpected(),
			a.GetDocumentsCited(),
			a.GetDocumentsExpected(),
			a.GetTokens(),
		); got != want ||
			r.GetRun().GetRetrieval().GetResearch() != (i == 1) {
			t.Errorf("%v after %v, want %s", r, err, want)
		}
	}
}

// BenchmarkResearchStep is an upper bound of what Granary adds to a step: it includes the tool, the fake LLM and a tenth of the answer.
func BenchmarkResearchStep(b *testing.B) {
	const steps = 10
	w := start(b, node.AnswersConfig{})
	w.add("long.md", sections(300))
	var calls [][2]string
	for i := range steps {
		calls = append(calls, [2]string{"read", fmt.Sprintf(`{"id": "long.md", "offset": %d}`, 12_000*i)})
	}
	w.script("It is desk D3 [1].", calls...)
	for b.Loop() {
		if end := w.ask(
			w.Clients,
			&v1.AskRequest{Question: "records", Research: new(true)},
		).end; end.GetStepCount() != steps+1 {
			b.Fatal(end)
		}
	}
	b.ReportMetric(b.Elapsed().Seconds()*1000/float64(b.N*steps), "ms/step")
}
