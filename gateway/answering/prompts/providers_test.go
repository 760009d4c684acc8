package prompts

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
)

type handler = llmtest.Handler

func logTo(out io.Writer) func(*llm.Config) {
	return func(c *llm.Config) { c.Log = slog.New(slog.NewTextHandler(out, nil)) }
}

func TestAShortenedTranscriptLosesOnlyClaudesSignatures_L6(t *testing.T) {
	for maxBytes, want := range map[int]int{1000: 2, 50: 1} {
		details := []llm.ReasoningDetail{{"format": "anthropic-claude-v1"}, {"format": "google-gemini-v1"}}
		var tr transcript
		tr.addResult(llm.Message{Role: "user"}, []renderedPassage{{whole: strings.Repeat("a", 100), short: "a"}}, "")
		tr.messages = append(tr.messages, llm.Message{
			Role:      "assistant",
			ToolCalls: make([]llm.ToolCall, 1),
			Reasoning: llm.Reasoning{ReasoningDetails: details},
		})

		fits := tr.fit(maxBytes)
		kept := tr.messages[1].ReasoningDetails
		if !fits || len(kept) != want || kept[want-1]["format"] != "google-gemini-v1" {
			t.Errorf("within %d bytes: %v", maxBytes, kept)
		}
	}
}

func TestBriefFailuresAreRetried_L6(t *testing.T) {
	for name, fail := range map[string]handler{
		"429":            llmtest.RejectWith(429, `{"error":{"code":"rate_limit_exceeded"}}`),
		"500":            llmtest.RejectWith(500, `{"error":{"type":"server_error"}}`),
		"529":            llmtest.RejectWith(529, `{"error":{"type":"overloaded_error"}}`),
		"an empty reply": llmtest.ReplyWith(""),
		"a malformed call": func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
			llmtest.Begin(w)
			llmtest.Event(w, `{"choices":[{"delta":{},"finish_reason":"MALFORMED_FUNCTION_CALL"}]}`)
		},
	} {
		s := llmtest.Start(t, "")
		w := writer(t, s)

		s.SetHandler(llmtest.InTurn(llmtest.CallAfter(), fail, llmtest.ReplyWith(done)))
		found, err := w.Research(t.Context(), Question{Text: "Why?"}, &recordingBox{})
		if err != nil || found.Limit != "" || found.Fallback != (Fallback{}) || !s.Requests()[2].HasToolResult() {
			t.Errorf("%s once in research: %+v, %v", name, found, err)
		}

		s.SetHandler(llmtest.InTurn(fail, llmtest.ReplyWith("It opens at 8 [2].")))
		if got, _, err := write(t.Context(), w, hours); err != nil || got != "It opens at 8.[2]" {
			t.Errorf("%s once in an answer: %q, %v", name, got, err)
		}

		// A lasting failure is not taken for a model without tools, or for the end of the research.
		s.SetHandler(llmtest.InTurn(llmtest.CallAfter(), fail))
		found, err = writer(t, s).Research(t.Context(), Question{Text: "Why?"}, &recordingBox{})
		if err != nil || found.Limit != LimitModel || found.Fallback != (Fallback{}) ||
			!strings.Contains(found.Gap(), llm.Explain(found.Cause)) {
			t.Errorf("%s always: %+v, %v", name, found, err)
		}
	}
}

func TestAPromptThatIsTooLongIsShortenedAndReported_L3(t *testing.T) {
	q := Question{Text: "When?"}
	for range 20 {
		q.Passages = append(q.Passages, answercheck.Passage{Text: strings.Repeat("It opens at 8. ", 40)})
	}

	for _, body := range []string{
		`{"error":{"code":"context_length_exceeded"}}`,
		`{"error":{"type":"exceed_context_size_error"}}`,
		`{"object":"error","type":"BadRequestError","message":"This model's maximum context length is 8192 tokens."}`,
		`{"error":{"code":"400","message":"litellm.ContextWindowExceededError: no"}}`,
		`{"error":{"message":"prompt is too long: 9000 tokens > 8192 maximum"}}`,
		`{"error":"the input length exceeds the context length"}`,
	} {
		s := llmtest.Start(t, "")
		s.SetHandler(llmtest.InTurn(llmtest.RejectWith(400, body), llmtest.ReplyWith("It opens at 8 [2].")))

		_, end, err := write(t.Context(), writer(t, s), q)
		if err != nil || !end.Fallback.Partial || !strings.Contains(end.Fallback.Message, "context window") {
			t.Errorf("%s: %+v, %v", body, end, err)
		}
	}
}

func TestAFailedRewriteIsReported_L3(t *testing.T) {
	q := conversation("When does the canteen open?", "And on Sundays?")
	for cause, serve := range map[string]handler{
		"status 429":      llmtest.RejectWith(429, "{}"),
		"no usable query": llmtest.ReplyWith("At nine."),
	} {
		s := llmtest.Start(t, "")
		s.SetHandler(serve)
		var log strings.Builder

		plan := writer(t, s, logTo(&log)).Plan(t.Context(), q)
		if !strings.Contains(plan.Fallback.Message, cause) || !strings.Contains(log.String(), cause) {
			t.Errorf("%s: reported %+v, and logged %s", cause, plan.Fallback, &log)
		}
	}
}

func TestCheckToolsMakesACallAndReturnsItsResult_L6(t *testing.T) {
	for name, c := range map[string]struct {
		serve handler
		works bool
	}{
		"tools work":             {llmtest.InTurn(llmtest.CallAfter(), llmtest.ReplyWith(done)), true},
		"tools are ignored":      {llmtest.ReplyWith("Hello."), false},
		"tools are rejected":     {llmtest.RejectWith(400, "{}"), false},
		"the result is rejected": {llmtest.InTurn(llmtest.CallAfter(), llmtest.RejectWith(400, "{}")), false},
	} {
		s := llmtest.Start(t, "")
		s.SetHandler(c.serve)
		if err := writer(t, s).CheckTools(t.Context()); (err == nil) != c.works {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAMissingResponsesAPIIsReported_L6(t *testing.T) {
	const toolsNeedResponses = `{"error":{"message":"To use function tools, use /v1/responses."}}`
	s := llmtest.Start(t, "")
	s.SetHandler(llmtest.InTurn(llmtest.RejectWith(400, toolsNeedResponses), llmtest.ReplyWith("[]")))

	found, err := writer(t, s).Research(t.Context(), Question{Text: "Why?"}, &recordingBox{})
	if err != nil || !strings.Contains(found.Fallback.Message, "needs the Responses API") {
		t.Errorf("%+v, %v", found, err)
	}
}
