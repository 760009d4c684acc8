package llm

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"go.uber.org/goleak"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/service"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// newTestClient returns a client whose requests go to serve, and never to the network.
func newTestClient(t *testing.T, config Config, serve llmtest.Handler) (*Client, *llmtest.Transport) {
	t.Helper()
	transport := &llmtest.Transport{Serve: serve}

	config.Provider = cmp.Or(config.Provider, OpenAI)
	config.Model = cmp.Or(config.Model, "small")
	config.APIKey = service.Secret(llmtest.Key)
	config.TenantTransport = transport
	config.FirstRetryDelay = time.Microsecond

	c, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	return c, transport
}

var question = Request{Messages: NewMessages("Be brief.", "When?")}

func mustComplete(t *testing.T, c *Client, req Request) Reply {
	t.Helper()
	reply, err := c.Complete(t.Context(), req)
	if err != nil {
		t.Fatal(err)
	}
	return reply
}

func streamOf(events ...string) llmtest.Handler {
	return func(w http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for _, e := range events {
			llmtest.Event(w, e)
		}
	}
}

func decodeObject(t *testing.T, data []byte) (object map[string]any) {
	t.Helper()
	if err := json.Unmarshal(data, &object); err != nil {
		t.Errorf("%s: %v", data, err)
	}
	return object
}

// sentValues lists a field of all requests.
func sentValues(t *testing.T, s *llmtest.Transport, field string) string {
	var values []any
	for _, q := range s.Requests {
		values = append(values, decodeObject(t, q.Body)[field])
	}
	return fmt.Sprint(values)
}

// clientOf returns a client of a server, with a circuit breaker.
func clientOf(t *testing.T, s *llmtest.Server, change ...func(*Config)) *Client {
	t.Helper()
	config := Config{
		Provider:        OpenAI,
		BaseURL:         s.URL,
		Model:           "small",
		APIKey:          service.Secret(llmtest.Key),
		Breakers:        breaker.New(breaker.Config{}),
		FirstRetryDelay: time.Microsecond,
	}
	t.Cleanup(config.Breakers.Close)
	for _, f := range change {
		f(&config)
	}

	c, err := New(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// callAndReturn has the model call a tool, and sends it the result.
func callAndReturn(t *testing.T, c *Client, used *Usage) {
	t.Helper()
	req := Request{Messages: question.Messages, Tools: []Tool{{Name: "query"}}, Usage: used}

	reply := mustComplete(t, c, req)
	if len(reply.ToolCalls) != 1 {
		t.Fatalf("calls: %+v", reply.ToolCalls)
	}

	req.Messages = append(req.Messages,
		Message{Role: "assistant", ToolCalls: reply.ToolCalls, Reasoning: reply.Reasoning},
		Message{Role: "tool", ToolCallID: reply.ToolCalls[0].ID, Content: "fact 0"},
	)
	mustComplete(t, c, req)
}
