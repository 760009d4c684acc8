package llm

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/service"
)

type handler = func(http.ResponseWriter, *http.Request, llmtest.Request)

// newTestClient returns a client whose requests go to serve, and never to the network.
func newTestClient(t *testing.T, config Config, serve handler) (*Client, *llmtest.Transport) {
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

func streamOf(events ...string) handler {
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
