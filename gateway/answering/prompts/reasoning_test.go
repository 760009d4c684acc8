package prompts

import (
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline"
)

func TestL3_ReasoningWithoutAnOpeningTagIsNoAnswer(t *testing.T) {
	const answer, want = "It opens at 8 [2].", "It opens at 8.[2]"
	const usual = "The rule says NO_ANSWER otherwise. Maybe it opens at 10 [1]. No, at 8.\n</think>\n\n" + answer
	const citing = "Maybe it opens at 10 [1]. No, at 8. So be it.</think>" + answer
	s := llmtest.Start(t, "")
	for name, steps := range map[string][]struct{ output, want, reason string }{
		"from the first answer on":  {{usual, want, ""}, {citing, want, ""}, {answer, want, ""}, {usual, want, ""}},
		"learned after one failure": {{citing, "", "ANSWERS_REASONING"}, {citing, want, ""}},
		"after a change of model":   {{answer, want, ""}, {citing, "", "ANSWERS_REASONING"}, {usual, want, ""}},
		"in thought tags":           {{answer, want, ""}, {"<thought>Maybe at 10 [1]. No.</thought>" + answer, want, ""}},
		"in Bedrock's blocks": {
			{"<reasoning>Maybe at 10 [1]. No.</reasoning>" + answer, want, ""},
			{`<reasoning>It says "10"</reasoning><reasoning> [1]. So? </reasoning> <reasoning>No.</reasoning>` + answer, want, ""},
		},
		"a quoted tag is just text": {{"It ends with `</think>` [1].", "It ends with `</think>`.[1]", ""}},
	} {
		w := writer(t, s)
		for i, step := range steps {
			s.Say(step.output)
			got, _, err := write(t.Context(), w, hours)
			if step.reason != "" && pipeline.ReasonOf(err) != step.reason ||
				step.reason == "" && (err != nil || got != step.want) {
				t.Errorf("%s, answer %d: %q, %v", name, i+1, got, err)
			}
		}
	}
}

func TestL3_AnAnswerThatBreaksOffNamesTheCause(t *testing.T) {
	finish := func(text, reason string) func(http.ResponseWriter, *http.Request, llmtest.Request) {
		return func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
			llmtest.Begin(w)
			llmtest.Piece(w, text)
			llmtest.Event(w, `{"choices":[{"delta":{},"finish_reason":"`+reason+`"}]}`)
			llmtest.Event(w, "[DONE]")
		}
	}
	reject := func(code int, body string) func(http.ResponseWriter, *http.Request, llmtest.Request) {
		return func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) { http.Error(w, body, code) }
	}
	const half = "Visitors may enter [1] unless they"
	for _, c := range []struct {
		serve  func(http.ResponseWriter, *http.Request, llmtest.Request)
		says   string
		outage bool
	}{
		{finish(half, "content_filter"), "content filter", false},
		{finish(half, "content_filter: RECITATION"), "content filter", false},
		{finish(half, "PROHIBITED_CONTENT"), "content filter", false},
		{finish(half, "insufficient_system_resource"), "broke off", true},
		{finish("", "length"), "answers.max_tokens", false},
		{finish("<think>Let me see. The", "model_length"), "answers.max_tokens", false},
		{reject(400, `{"error":{"code":"content_filter"}}`), "content filter", false},
		{reject(400, `{"error":{"type":"invalid_request_error","message":"Your credit balance is too low"}}`), "no credit", false},
		{reject(429, `{"error":{"code":"insufficient_quota"}}`), "no credit", false},
		{reject(400, `[{"error":{"code":400,"message":"API key not valid."}}]`), "rejected the API key", false},
	} {
		s := llmtest.Start(t, "")
		s.SetHandler(c.serve)
		w := writer(t, s, func(c *llm.Config) { c.MaxTokens = llm.DefaultMaxTokens })
		got, _, err := write(t.Context(), w, hours)
		if err == nil || !strings.Contains(err.Error(), c.says) || got != "" || len(s.Requests()) != 1 ||
			(breakerOf(w).State().Failures > 0) != c.outage {
			t.Errorf("%s: %q, %v after %d requests, %+v", c.says, got, err, len(s.Requests()), breakerOf(w).State())
		}
	}
}
