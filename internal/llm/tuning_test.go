package llm

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/internal/llm/llmtest"
)

// thinkFor answers after so many tokens of hidden thought, if the limit allows.
func thinkFor(tokens int) llmtest.Handler {
	return func(w http.ResponseWriter, r *http.Request, q llmtest.Request) {
		text, finish := "At 8.", "stop"
		if q.MaxTokens <= tokens {
			text, finish = "", "length"
		}
		streamOf(fmt.Sprintf(`{"choices":[{"delta":{"content":%q},"finish_reason":%q}],"usage":{"prompt_tokens":9,`+
			`"completion_tokens":%d,"completion_tokens_details":{"reasoning_tokens":%[3]d}}}`,
			text, finish, min(tokens, q.MaxTokens)))(w, r, q)
	}
}

func TestL3_OnlyAModelThatThinksGetsMoreRoomAndLessEffort(t *testing.T) {
	for name, c := range map[string]struct {
		config    Config
		thinks    int
		allowance int64
		want      string // the limits and the efforts of two auxiliary calls
	}{
		"plain":        {want: "[2048 2048] [<nil> <nil>]"},
		"thinks":       {thinks: 3000, want: "[2048 16384 16384] [<nil> low low]"},
		"could think":  {config: Config{Model: "gpt-6-luna"}, want: "[16384 16384] [<nil> <nil>]"},
		"set limit":    {config: Config{MaxTokens: 2048}, thinks: 3000, want: "[2048 2048] [<nil> low]"},
		"set high":     {config: Config{ReasoningEffort: "high"}, want: "[16384 16384] [low low]"},
		"set none":     {config: Config{ReasoningEffort: "none"}, want: "[2048 2048] [none none]"},
		"small budget": {thinks: 3000, allowance: 300, want: "[512 512] [<nil> low]"},
	} {
		client, s := newTestClient(t, c.config, thinkFor(c.thinks))
		req := Request{
			Messages:  question.Messages,
			Auxiliary: true,
			MinTokens: 512,
			Usage:     &Usage{Allowance: c.allowance},
		}
		mustComplete(t, client, req)
		mustComplete(t, client, req)

		if got := sentValues(t, s, "max_tokens") + " " + sentValues(t, s, "reasoning_effort"); got != c.want {
			t.Errorf("%s: sent %s, want %s", name, got, c.want)
		}
	}
}

func TestL3_RejectedTuningIsGivenUp(t *testing.T) {
	for _, c := range []struct {
		rejects string // a part of the request
		status  int
		message string
		next    string // the limits that the next call sends
	}{
		{"16384", 400, "The valid range of max_tokens is [1, 8192]", "[8192]"},
		{"16384", 429, "Request too large", "[8192]"},
		{"16384", 400, "The maximum context length is 12000", "[16384 8192]"},
		{"16384", 422, "", "[2048]"},
		{`"low"`, 400, "Unsupported reasoning_effort", "[16384]"},
		{"explicit", 400, "Unknown parameter: prompt_cache_options", "[16384]"},
	} {
		client, s := newTestClient(
			t,
			Config{Model: "gpt-6-luna", ReasoningEffort: "high"},
			func(w http.ResponseWriter, _ *http.Request, q llmtest.Request) {
				if strings.Contains(string(q.Body), c.rejects) {
					http.Error(w, fmt.Sprintf(`{"error":{"message":%q}}`, c.message), c.status)
					return
				}
				llmtest.Whole(w, "At 8.")
			},
		)
		req := Request{Messages: question.Messages, Auxiliary: true, Once: true}

		mustComplete(t, client, req)
		s.Requests = nil
		mustComplete(t, client, req)
		if got := sentValues(t, s, "max_tokens"); got != c.next {
			t.Errorf("%q: sent %s, want %s", c.message, got, c.next)
		}
	}
}

func TestL3_ASmallContextWindowIsRemembered(t *testing.T) {
	for name, c := range map[string]struct {
		window int
		first  string
		want   string // the limits that a short question sends after the first
	}{
		"small window": {window: 4096, first: "When?", want: "[4096 2048]"},
		"long prompt":  {window: 20000, first: strings.Repeat("7", 17000), want: "[16384]"},
	} {
		withinWindow := func(w http.ResponseWriter, _ *http.Request, q llmtest.Request) {
			if len(q.Body)+q.MaxTokens > c.window {
				http.Error(w, `{"error":{"message":"The maximum context length is exceeded"}}`, http.StatusBadRequest)
				return
			}
			llmtest.Whole(w, "At 8.")
		}
		client, s := newTestClient(t, Config{Model: "gpt-oss"}, withinWindow)
		mustComplete(t, client, Request{Messages: []Message{{Role: "user", Content: c.first}}})

		s.Requests = nil
		mustComplete(t, client, question)
		if got := sentValues(t, s, "max_tokens"); got != c.want {
			t.Errorf("%s: sent %s, want %s", name, got, c.want)
		}
	}
}

func TestL3_OpenAICachesOnlyAPromptThatContinues(t *testing.T) {
	const offThenOn, never = "[map[mode:explicit] <nil>]", "[<nil> <nil>]"
	for model, want := range map[string]string{"gpt-6-luna": offThenOn, "gpt-5.6": offThenOn, "gpt-5.5": never, "qwen3": never} {
		client, s := newTestClient(t, Config{BaseURL: "https://llm.example.com/v1", Model: model}, thinkFor(0))
		mustComplete(t, client, question)
		mustComplete(t, client, Request{Messages: question.Messages, Continues: true})

		if got := sentValues(t, s, "prompt_cache_options"); got != want {
			t.Errorf("%s: sent %s", model, got)
		}
	}
}

func TestL3_ThinkingDoesNotEnlargeOllamasWindow(t *testing.T) {
	reply := streamOf(`{"message":{"thinking":"Hm.","content":"At 8."},"done":true}`)
	client, s := newTestClient(t, Config{Provider: Ollama}, reply)
	mustComplete(t, client, question)

	room := mustComplete(t, client, question).MaxTokens
	if sent := sentValues(t, s, "options"); strings.Count(sent, "num_ctx:8192") != 2 || room < 7000 || room > 8192 {
		t.Errorf("sent %s", sent)
	}
}

func TestL6_AnAuxiliaryCallToOllamaDoesNotThink(t *testing.T) {
	auxiliary := Request{Auxiliary: true, tuning: tuning{lowEffort: true}}
	for _, c := range []struct {
		config Config
		req    Request
		want   any
	}{
		{Config{Model: "qwen3:8b"}, auxiliary, false},
		{Config{Model: "qwen3:8b", ReasoningEffort: "low"}, Request{Auxiliary: true}, false},
		{Config{Model: "gpt-oss:20b"}, auxiliary, "low"},
		{Config{Model: "qwen3:8b", ReasoningEffort: "low"}, Request{}, "low"},
		{Config{Model: "llama3.2"}, Request{Auxiliary: true}, nil},
	} {
		if got := encodeOllama(c.config, variant{}, c.req).(ollamaRequest).Think; got != c.want {
			t.Errorf(
				"%s with the effort %q: think is %v, want %v",
				c.config.Model,
				c.config.ReasoningEffort,
				got,
				c.want,
			)
		}
	}
}
