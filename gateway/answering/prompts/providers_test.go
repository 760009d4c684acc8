package prompts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline"
)

type handler = func(http.ResponseWriter, *http.Request, llmtest.Request)

func logTo(out io.Writer) func(*llm.Config) {
	return func(c *llm.Config) { c.Log = slog.New(slog.NewTextHandler(out, nil)) }
}

func rejectWith(status int, body string) handler {
	return func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) { http.Error(w, body, status) }
}

func replyWith(text string) handler {
	return func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) { llmtest.Whole(w, text) }
}

// inTurn responds with each handler once, and then keeps to the last one.
func inTurn(handlers ...handler) handler {
	var calls atomic.Int32
	return func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
		handlers[min(int(calls.Add(1)), len(handlers))-1](w, r, q)
	}
}

// callAfter streams the deltas, and then a tool call.
func callAfter(deltas ...string) handler {
	return func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		for _, delta := range deltas {
			llmtest.Delta(w, delta)
		}
		llmtest.ToolCall(w, 0, "query", `{"query":"a"}`)
		llmtest.End(w)
	}
}

func decodeObject(t *testing.T, data []byte) (object map[string]any) {
	t.Helper()
	if err := json.Unmarshal(data, &object); err != nil {
		t.Errorf("%s: %v", data, err)
	}
	return object
}

func TestTemperatureAndReasoningEffortAreSettings_L3(t *testing.T) {
	for want, change := range map[string]func(*llm.Config){
		"0.2 <nil>":   func(*llm.Config) {},
		"<nil> <nil>": func(c *llm.Config) { c.Model = "google/gemini-3.5-flash" },
		"0 <nil>":     func(c *llm.Config) { c.Temperature = new(0.0) },
		"0.2 low":     func(c *llm.Config) { c.ReasoningEffort = "low" },
	} {
		s := llmtest.Start(t, "It opens at 8 [2].")
		if _, _, err := write(t.Context(), writer(t, s, change), hours); err != nil {
			t.Fatal(err)
		}
		sent := decodeObject(t, s.Requests()[0].Body)
		if got := fmt.Sprintf("%v %v", sent["temperature"], sent["reasoning_effort"]); got != want {
			t.Errorf("sent %s, want %s", got, want)
		}
	}

	for _, c := range []llm.Config{{Temperature: new(2.5)}, {Temperature: new(math.NaN())}, {ReasoningEffort: "hard"}} {
		c.Provider, c.Model = llm.OpenAI, "m"
		if c.Check() == nil {
			t.Errorf("%+v is accepted", c)
		}
	}
}

func TestARejectedSettingIsNamedAndNotDropped_L3(t *testing.T) {
	for _, param := range []string{"temperature", "reasoning_effort"} {
		s := llmtest.Start(t, "")
		s.SetHandler(rejectWith(400, `{"error":{"code":"unsupported_value","param":"`+param+`"}}`))
		w := writer(t, s, func(c *llm.Config) { c.Temperature, c.ReasoningEffort = new(0.5), "max" })

		_, _, err := write(t.Context(), w, hours)
		if err == nil || !strings.Contains(err.Error(), "answers."+param) || len(s.Requests()) != 1 {
			t.Errorf("%s: %v after %d requests", param, err, len(s.Requests()))
		}
	}
}

func TestReasoningIsSentBackAsItWasReceived_L6(t *testing.T) {
	for service, c := range map[string]struct {
		deltas []string
		want   string
	}{
		"Mistral":         {nil, `{}`},
		"DeepSeek":        {[]string{`{"reasoning_content":"a"}`, `{"reasoning_content":"b"}`}, `{"reasoning_content":"ab"}`},
		"DeepSeek, empty": {[]string{`{"reasoning_content":""}`}, `{"reasoning_content":""}`},
		"Ollama":          {[]string{`{"reasoning":"a","reasoning_content":null}`}, `{"reasoning":"a"}`},
		"OpenRouter": {
			[]string{
				`{"reasoning":null,"reasoning_details":[{"type":"reasoning.text","index":0,"text":"a"}]}`,
				`{"reasoning_details":[{"type":"reasoning.text","index":0,"text":"b","signature":null}]}`,
				`{"reasoning_details":[{"type":"reasoning.text","index":0,"signature":"s"}]}`,
				`{"reasoning_details":[{"type":"reasoning.encrypted","index":0,"data":"x"},{"type":"reasoning.encrypted","data":"y"}]}`,
			},
			`{"reasoning_details":[{"type":"reasoning.text","index":0,"text":"ab","signature":"s"},
				{"type":"reasoning.encrypted","index":0,"data":"x"},{"type":"reasoning.encrypted","data":"y"}]}`,
		},
	} {
		s := llmtest.Start(t, "")
		s.SetHandler(inTurn(callAfter(c.deltas...), replyWith(done)))
		if _, err := writer(t, s).Research(t.Context(), Question{Text: "Why?"}, &recordingBox{}); err != nil {
			t.Fatal(err)
		}

		reply := decodeObject(t, s.Requests()[1].Body)["messages"].([]any)[2].(map[string]any)
		delete(reply, "role")
		delete(reply, "tool_calls")
		if !reflect.DeepEqual(reply, decodeObject(t, []byte(c.want))) {
			t.Errorf("%s: sent back %v, want %s", service, reply, c.want)
		}
	}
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
		"429":            rejectWith(429, `{"error":{"code":"rate_limit_exceeded"}}`),
		"500":            rejectWith(500, `{"error":{"type":"server_error"}}`),
		"529":            rejectWith(529, `{"error":{"type":"overloaded_error"}}`),
		"an empty reply": replyWith(""),
		"a malformed call": func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
			llmtest.Begin(w)
			llmtest.Event(w, `{"choices":[{"delta":{},"finish_reason":"MALFORMED_FUNCTION_CALL"}]}`)
		},
	} {
		s := llmtest.Start(t, "")
		w := writer(t, s)

		s.SetHandler(inTurn(callAfter(), fail, replyWith(done)))
		found, err := w.Research(t.Context(), Question{Text: "Why?"}, &recordingBox{})
		if err != nil || found.Limit != "" || found.Fallback != (Fallback{}) || !s.Requests()[2].HasToolResult() {
			t.Errorf("%s once in research: %+v, %v", name, found, err)
		}

		s.SetHandler(inTurn(fail, replyWith("It opens at 8 [2].")))
		if got, _, err := write(t.Context(), w, hours); err != nil || got != "It opens at 8.[2]" {
			t.Errorf("%s once in an answer: %q, %v", name, got, err)
		}

		// A lasting failure is not taken for a model without tools, or for the end of the research.
		s.SetHandler(inTurn(callAfter(), fail))
		found, err = writer(t, s).Research(t.Context(), Question{Text: "Why?"}, &recordingBox{})
		if err != nil || found.Limit != LimitModel || found.Fallback != (Fallback{}) ||
			!strings.Contains(found.Gap(), llm.Explain(found.Cause)) {
			t.Errorf("%s always: %+v, %v", name, found, err)
		}
	}
}

// cancelOnWrite cancels a context when something is logged.
type cancelOnWrite struct {
	strings.Builder
	cancel context.CancelFunc
}

func (c *cancelOnWrite) Write(p []byte) (int, error) {
	c.cancel()
	return c.Builder.Write(p)
}

func TestARetryWaitsAsLongAsTheServiceAsks_L3(t *testing.T) {
	s := llmtest.Start(t, "")
	s.SetHandler(func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		w.Header().Set("Retry-After", "20")
		w.WriteHeader(http.StatusTooManyRequests)
	})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	log := &cancelOnWrite{cancel: cancel}

	_, _, err := write(ctx, writer(t, s, logTo(log)), hours)
	if !errors.Is(err, context.Canceled) || !strings.Contains(log.String(), "delay=20s") || len(s.Requests()) != 1 {
		t.Errorf("%v after %d requests: %s", err, len(s.Requests()), log)
	}
}

func TestAnEmptyAnswerIsAnError_L3(t *testing.T) {
	for _, text := range []string{"", " \n", "<think>Hm.</think>"} {
		_, _, err := write(t.Context(), writer(t, llmtest.Start(t, text)), hours)
		if pipeline.ReasonOf(err) != "ANSWERS_EMPTY_REPLY" {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestThinkingTokensCountAsOutput_L6(t *testing.T) {
	s := llmtest.Start(t, "")
	s.SetHandler(func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		llmtest.Piece(w, "It opens at 8 [2].")
		llmtest.Event(w, `{"usage":{"prompt_tokens":700,"completion_tokens":100,"total_tokens":1700}}`)
		llmtest.Event(w, "[DONE]")
	})
	q := hours
	q.Usage = &llm.Usage{}

	if _, _, err := write(t.Context(), writer(t, s), q); err != nil || *q.Usage != (llm.Usage{Input: 700, Output: 1000}) {
		t.Errorf("%+v, %v", q.Usage, err)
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
		s.SetHandler(inTurn(rejectWith(400, body), replyWith("It opens at 8 [2].")))

		_, end, err := write(t.Context(), writer(t, s), q)
		if err != nil || !end.Fallback.Partial || !strings.Contains(end.Fallback.Message, "context window") {
			t.Errorf("%s: %+v, %v", body, end, err)
		}
	}
}

func TestAFailedRewriteIsReported_L3(t *testing.T) {
	q := conversation("When does the canteen open?", "And on Sundays?")
	for cause, serve := range map[string]handler{
		"status 429":      rejectWith(429, "{}"),
		"no usable query": replyWith("At nine."),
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
		"tools work":             {inTurn(callAfter(), replyWith(done)), true},
		"tools are ignored":      {replyWith("Hello."), false},
		"tools are rejected":     {rejectWith(400, "{}"), false},
		"the result is rejected": {inTurn(callAfter(), rejectWith(400, "{}")), false},
	} {
		s := llmtest.Start(t, "")
		s.SetHandler(c.serve)
		if err := writer(t, s).CheckTools(t.Context()); (err == nil) != c.works {
			t.Errorf("%s: %v", name, err)
		}
	}
}
