package answerer_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The tokens that the fake LLM reports for each call.
const reportedInput, reportedOutput = 321, 12

// bill restarts the node, which stores all that it has counted, and returns the usage of a tenant.
func (w *testEnv) bill(tenant string) *v1.UsageFigures {
	w.Restart()
	r, err := w.Operator.Cluster.GetUsageReport(w.t.Context(), &v1.GetUsageReportRequest{Tenant: tenant, Days: 2})
	w.check(r, err)
	return r.GetTotal()
}

// useLLMInEveryWay returns the number of answers. It fails unless llm has had a request of each kind.
func (w *testEnv) useLLMInEveryWay(llm *llmtest.Server, figureWidth int) int64 {
	llm.SetHandler(see)
	w.add(fmt.Sprint("wiring", figureWidth), illustrated(figureWidth), asMarkdown)

	questions := []*v1.AskRequest{
		{Question: "And when is it open on Monday?", History: []*v1.Turn{{Question: hoursQuestion}}},
		{Question: hoursQuestion, Research: new(true)},
		{Question: "What is the total revenue by region?"},
	}
	for _, q := range questions {
		before := len(llm.Requests())
		if got := w.ask(w.Clients, q); got.end == nil || len(llm.Requests())-before < 2 {
			w.t.Fatalf("%v took %d calls: %s%s", q, len(llm.Requests())-before, got.all, got.reason)
		}
	}
	w.send(w.Clients, http.MethodPost, "/v1/chat/completions",
		`{"model":"k","messages":[{"role":"user","content":"`+hoursQuestion+`"}]}`)

	var prompts strings.Builder
	for _, r := range llm.Requests() {
		prompts.WriteString(r.Prompt())
	}
	for _, kind := range []string{"You describe a picture", "You write one SQL query"} {
		if !strings.Contains(prompts.String(), kind) {
			w.t.Fatalf("no prompt says %q", kind)
		}
	}
	return int64(len(questions)) + 1
}

func TestO5_EveryCallOfAnLLMIsBilledToWhoeverPaysForIt(t *testing.T) {
	w := startDescribing(t, node.AnswersConfig{})
	w.add("hours", "The office is open from 8 to 18.")
	w.add("sales.csv", salesCSV)
	answers := w.useLLMInEveryWay(w.llm, 301)
	serverCalls := int64(len(w.llm.Requests()))
	w.answerOf(w.otherTenant())

	own := llmtest.Start(t, "")
	w.connect(w.Clients, own)
	answers += w.useLLMInEveryWay(own, 302)
	w.check(w.LLMs.TestLlm(t.Context(), &v1.TestLlmRequest{}))
	ownCalls := int64(len(own.Requests()))

	got := w.bill("dev")
	if got.GetAnswers() != answers ||
		got.GetLlmInputTokens() != serverCalls*reportedInput ||
		got.GetLlmOutputTokens() != serverCalls*reportedOutput ||
		got.GetOwnLlmInputTokens() != ownCalls*reportedInput ||
		got.GetOwnLlmOutputTokens() != ownCalls*reportedOutput ||
		got.GetLlmEstimatedTokens()+got.GetOwnLlmEstimatedTokens() != 0 {
		t.Errorf(
			"after %d answers, %d calls of the server's LLM and %d of the own: %v",
			answers,
			serverCalls,
			ownCalls,
			got,
		)
	}
	if other := w.bill("other"); other.GetAnswers() != 1 || other.GetLlmInputTokens() != reportedInput {
		t.Errorf("the other tenant: %v", other)
	}
}

func TestO5_UnreportedTokensAndFailedAnswersAreNotBilledAsSuch(t *testing.T) {
	w := startForTenantLLMs(t)
	w.llm.SetHandler(func(out http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		llmtest.Begin(out)
		llmtest.Piece(out, "It is so [1]. And the stream bre")
	})
	if got := w.ask(w.Clients, &v1.AskRequest{Question: hoursQuestion}); got.reason == "" {
		t.Fatalf("the answer has succeeded: %s", got.all)
	}

	got := w.bill("dev")
	if got.GetAnswers() != 0 || got.GetLlmInputTokens()+got.GetLlmOutputTokens() != 0 ||
		got.GetLlmEstimatedTokens() == 0 {
		t.Errorf("after a broken stream: %v", got)
	}
}
