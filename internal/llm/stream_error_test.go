package llm

import (
	"net/http"
	"testing"
	"time"

	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/service"
)

func TestARateLimitInsideAStreamIsNoOutage_L3(t *testing.T) {
	const limit = `"code":"rate_limit_exceeded","message":"Please try again in 10m2.5s."`
	const asked = 10*time.Minute + 2500*time.Millisecond // longer than a question waits

	check := func(client *Client, event string) {
		_, err := client.Complete(t.Context(), question)
		wait, _ := service.RetryAfter(err)
		if pipeline.ReasonOf(err) != "ANSWERS_RATE_LIMITED" || client.breaker.State().Failures > 0 || wait != asked {
			t.Errorf("%s: wait %v, %v", event, wait, err)
		}
	}

	for _, event := range []string{
		`{"type":"response.failed","response":{"status":"failed","error":{` + limit + `}}}`,
		`{"type":"error",` + limit + `}`,
		`{"type":"error","error":{"type":"too_many_requests","message":"Retry after 602.5 seconds."}}`,
	} {
		var s responsesServer
		check(s.start(t, `{"error":{"message":"Only supported in v1/responses."}}`, func(w http.ResponseWriter, _ int) {
			w.Header().Set("Content-Type", "text/event-stream")
			llmtest.Event(w, event)
		}), event)
	}

	chat := llmtest.Start(t, "")
	chat.SetHandler(func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		llmtest.Begin(w)
		llmtest.Event(w, `{"error":{`+limit+`}}`)
	})
	check(clientOf(t, chat), "Chat Completions")
}
