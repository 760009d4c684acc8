package llm

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline"
)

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
	logged := func(c *Config) { c.Log = slog.New(slog.NewTextHandler(log, nil)) }

	_, err := clientOf(t, s, logged).Complete(ctx, question)
	if !errors.Is(err, context.Canceled) || !strings.Contains(log.String(), "delay=20s") || len(s.Requests()) != 1 {
		t.Errorf("%v after %d requests: %s", err, len(s.Requests()), log)
	}
}

func TestAnEmptyAnswerIsAnError_L3(t *testing.T) {
	for _, text := range []string{"", " \n", "<think>Hm.</think>"} {
		_, err := clientOf(t, llmtest.Start(t, text)).Complete(t.Context(), question)
		if pipeline.ReasonOf(err) != "ANSWERS_EMPTY_REPLY" {
			t.Errorf("%q: %v", text, err)
		}
	}
}
