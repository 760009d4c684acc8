package prompts

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func writer(t *testing.T, s *llmtest.Server, change ...func(*llm.Config)) *Writer {
	t.Helper()
	breakers := breaker.New(breaker.Config{})
	t.Cleanup(breakers.Close)
	c := llm.Config{
		Provider: llm.OpenAI,
		BaseURL:  s.URL,
		Model:    "small",
		APIKey:   service.Secret(llmtest.Key),
		Breakers: breakers,

		FirstRetryDelay: time.Microsecond,
	}
	for _, f := range change {
		f(&c)
	}
	model, err := llm.New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(model.Close)
	return New(model)
}

func breakerOf(w *Writer) *breaker.Breaker {
	return w.config.Breakers.For(breaker.ExternalAPI, llm.Operation)
}

// write returns the answer with the numbers of its passages.
func write(ctx context.Context, w *Writer, q Question) (string, End, error) {
	return writeAnd(ctx, w, q, func() {})
}

// writeAnd is like write, and calls told for each statement.
func writeAnd(ctx context.Context, w *Writer, q Question, told func()) (string, End, error) {
	var b strings.Builder
	end, err := w.Write(ctx, q, func(s answercheck.Statement) error {
		told()
		b.WriteString(strings.TrimSpace(s.Text) + fmt.Sprint(s.Passages))
		return nil
	})
	return b.String(), end, err
}

var hours = Question{Text: "When does the office open?", Passages: []answercheck.Passage{
	{Title: "keys.md", Text: "Ask before noon."},
	{Title: "hours.md", Text: "The office opens at 8."},
}}

func TestL3_AnswersAreReadFromWhateverServersSend(t *testing.T) {
	s := llmtest.Start(t, "")
	refuse := func(allowed func(llmtest.Request) bool, text string) func(http.ResponseWriter, *http.Request, llmtest.Request) {
		return func(w http.ResponseWriter, _ *http.Request, q llmtest.Request) {
			switch {
			case !allowed(q):
				http.Error(w, `{"error":{"code":"unsupported_parameter"}}`, http.StatusBadRequest)
			case q.Stream:
				llmtest.Begin(w)
				llmtest.Piece(w, text)
				llmtest.End(w)
			default:
				llmtest.Whole(w, text)
			}
		}
	}
	const text, want = "It opens at 8 [2].", "It opens at 8.[2]"
	for name, serve := range map[string]func(http.ResponseWriter, *http.Request, llmtest.Request){
		"as it should be":       refuse(func(llmtest.Request) bool { return true }, text),
		"no max_tokens":         refuse(func(q llmtest.Request) bool { return q.MaxTokens == 0 }, text),
		"no streams":            refuse(func(q llmtest.Request) bool { return !q.Stream }, text),
		"whole, though streams": func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) { llmtest.Whole(w, text) },
		"thinks aloud":          refuse(func(llmtest.Request) bool { return true }, "<think>\nThe user wants hours. [1]\n</think>\n\n"+text),
		"a slow first word, no usage, no end": func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
			llmtest.Begin(w)
			_, _ = io.WriteString(w, ": still here\n\n")
			time.Sleep(20 * time.Millisecond)
			llmtest.Event(w, `{"choices":[{"delta":{"content":[{"type":"thinking","thinking":[]},{"type":"text","text":"It opens at 8 [2]."}]}}]}`)
			llmtest.Event(w, `{"choices":[{"delta":{},"finish_reason":"stop"}],"usage":null}`)
		},
	} {
		s.SetHandler(serve)
		w := writer(t, s)
		for range 2 { // the second request uses the negotiated format
			got, end, err := write(t.Context(), w, hours)
			if err != nil || got != want || end.Cited != 1 || end.Refused {
				t.Errorf("%s: %q, %+v, %v", name, got, end, err)
			}
		}
	}
}

func TestL3_ModelsSayThatPassagesHoldNoAnswer(t *testing.T) {
	s := llmtest.Start(t, "")
	w := writer(t, s)
	for text, want := range map[string]string{
		"NO_ANSWER":                            "",
		"**NO_ANSWER**. The rest":              "",
		"I am afraid I cannot say. NO_ANSWER":  "I am afraid I cannot say.[]",
		"It opens at 8 [2]. Closes: NO_ANSWER": "It opens at 8.[2]Closes: (no answer)[]",
		"It opens at 8 [2]. NO_ANSWER":         "It opens at 8.[2]",
		"None of them says so.":                "None of them says so.[]",
	} {
		partial := strings.Contains(text, "NO_ANSWER")
		refused := partial && !strings.Contains(text, "[2]")

		for _, output := range []string{text, strings.ReplaceAll(text, "_", `\_`)} {
			s.Say(output)
			got, end, err := write(t.Context(), w, hours)
			if err != nil || got != want || end.Refused != refused || end.Partial != partial {
				t.Errorf("%q: %q, %+v, %v", output, got, end, err)
			}
		}
	}
}

func TestO5_ARefusalKeepsTheTokensThatItsProviderReports(t *testing.T) {
	q := hours
	q.Usage = new(llm.Usage)

	_, end, err := write(t.Context(), writer(t, llmtest.Start(t, "NO_ANSWER.")), q)
	if err != nil || !end.Refused || q.Usage.Estimated || q.Usage.Input != 321 {
		t.Errorf("%+v, %+v, %v", end, q.Usage, err)
	}
}

// However a server misbehaves, the answer ends with a specific reason, and the API key never leaks.
func TestL3_ServersThatMisbehaveEndInAClearError(t *testing.T) {
	s := llmtest.Start(t, "")
	status := func(code int, headers ...string) func(http.ResponseWriter, *http.Request, llmtest.Request) {
		return func(w http.ResponseWriter, r *http.Request, _ llmtest.Request) {
			for i := 0; i < len(headers); i += 2 {
				w.Header().Set(headers[i], headers[i+1])
			}
			http.Error(w, "you sent "+r.Header.Get("Authorization"), code)
		}
	}
	begun := func(then func(http.ResponseWriter, *http.Request)) func(http.ResponseWriter, *http.Request, llmtest.Request) {
		return func(w http.ResponseWriter, r *http.Request, _ llmtest.Request) {
			llmtest.Begin(w)
			llmtest.Piece(w, "It opens at 8 [2]. And it ")
			then(w, r)
		}
	}
	for name, c := range map[string]struct {
		serve  func(http.ResponseWriter, *http.Request, llmtest.Request)
		reason string
		told   bool
	}{
		"401":                {status(401), "ANSWERS_UNAUTHORIZED", false},
		"404":                {status(404), "ANSWERS_NOT_FOUND", false},
		"400":                {status(400), "ANSWERS_REJECTED", false},
		"429":                {status(429, "Retry-After", "700"), "ANSWERS_RATE_LIMITED", false},
		"500":                {status(500), "ANSWERS_UNAVAILABLE", false},
		"a page of a proxy":  {status(200, "Content-Type", "text/html"), "ANSWERS_BAD_RESPONSE", false},
		"silence":            {func(_ http.ResponseWriter, r *http.Request, _ llmtest.Request) { <-r.Context().Done() }, "ANSWERS_TIMEOUT", false},
		"silence in between": {begun(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }), "ANSWERS_TIMEOUT", true},
		"broken JSON":        {begun(func(w http.ResponseWriter, _ *http.Request) { llmtest.Event(w, `{"choices":[{"del`) }), "ANSWERS_BAD_RESPONSE", true},
		"an error in between": {begun(func(w http.ResponseWriter, _ *http.Request) {
			llmtest.Event(w, `{"error":{"message":"overloaded"}}`)
		}), "ANSWERS_UNAVAILABLE", true},
		"a broken connection": {begun(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }), "ANSWERS_UNAVAILABLE", true},
		"no end":              {begun(func(http.ResponseWriter, *http.Request) {}), "ANSWERS_UNAVAILABLE", true},
		"an endless line": {begun(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, "data: "+strings.Repeat("x", 2<<20))
		}),
			"ANSWERS_BAD_RESPONSE", true},
	} {
		s.SetHandler(c.serve)
		w := writer(t, s)
		hurry := func() {
			if strings.HasPrefix(name, "silence") {
				w.config.IdleTimeout = 100 * time.Millisecond
			}
		}
		if !c.told { // otherwise after the first statement, which may be slow
			hurry()
		}
		got, _, err := writeAnd(t.Context(), w, hours, hurry)
		if pipeline.ReasonOf(err) != c.reason || (got == "It opens at 8.[2]") != c.told {
			t.Errorf("%s: %q, %v", name, got, err)
		}
		var log strings.Builder
		slog.New(slog.NewTextHandler(&log, nil)).Error("x", "error", err)
		if strings.Contains(log.String(), llmtest.Key) {
			t.Errorf("%s: the log has the key: %s", name, log.String())
		}
		if after, asked := service.RetryAfter(err); asked != (name == "429") || asked && after != 700*time.Second {
			t.Errorf("%s: come back after %v", name, after)
		}
	}
}

func TestL3_AnEndlessAnswerIsCut(t *testing.T) {
	s := llmtest.Start(t, "")
	gone := make(chan struct{})
	s.SetHandler(func(w http.ResponseWriter, r *http.Request, _ llmtest.Request) {
		defer close(gone)
		llmtest.Begin(w)
		for r.Context().Err() == nil {
			llmtest.Piece(w, strings.Repeat("It opens at 8 [2]. ", 50))
		}
	})
	_, end, err := write(t.Context(), writer(t, s, func(c *llm.Config) { c.MaxTokens = 10 }), hours)
	if err != nil || !end.Truncated || end.Cited < 50 {
		t.Errorf("%+v, %v", end, err)
	}
	<-gone
}

func TestL3_CallerCanCancelAnAnswer(t *testing.T) {
	s := llmtest.Start(t, "")
	s.SetHandler(func(w http.ResponseWriter, r *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		llmtest.Piece(w, "It opens at 8 [2]. And ")
		<-r.Context().Done()
	})
	w := writer(t, s)
	ctx, leave := context.WithCancel(t.Context())
	_, err := w.Write(ctx, hours, func(answercheck.Statement) error { leave(); return nil })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("%v", err)
	}
	gone := errors.New("nobody listens")
	if _, err := w.Write(t.Context(), hours, func(answercheck.Statement) error { return gone }); err != gone {
		t.Errorf("%v", err)
	}
	if state := breakerOf(w).State(); state.Failures != 0 || state.InFlight != 0 {
		t.Errorf("the service is blamed: %+v", state)
	}
}
