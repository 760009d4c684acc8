package llm

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"sync"
	"testing"

	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline"
)

// The items and events of this file have the required fields of the types in OpenAI's Python SDK 3.76.1.
const (
	reasoningItem = `{"type":"reasoning","id":"rs_1","summary":[],"encrypted_content":"c2VjcmV0"}`
	callItemJSON  = `{"type":"function_call","id":"fc_1","call_id":"call_1","name":"query","arguments":"{\"query\":\"a\"}"}`

	toolsNeedResponses = `{"error":{"type":"invalid_request_error","param":"reasoning_effort",
		"message":"To use function tools, use /v1/responses or set reasoning_effort to 'none'."}}`
)

func messageItem(text string) string {
	return fmt.Sprintf(`{"type":"message","id":"msg_1","role":"assistant","status":"completed","phase":"commentary",`+
		`"content":[{"type":"output_text","annotations":[],"text":%q}]}`, text)
}

// responseJSON returns a response. state has its status, and the fields that explain it.
func responseJSON(state string, items ...string) string {
	return `{"id":"resp_1","object":"response","created_at":1,"model":"large-1","parallel_tool_calls":true,` +
		`"tool_choice":"auto","tools":[],` + state + `,"output":[` + strings.Join(items, ",") + `],` +
		`"usage":{"input_tokens":500,"output_tokens":20,"total_tokens":520,` +
		`"input_tokens_details":{"cached_tokens":0,"cache_write_tokens":0},"output_tokens_details":{"reasoning_tokens":8}}}`
}

// streamResponse streams the items and then the text, if there is one.
func streamResponse(w http.ResponseWriter, text string, items ...string) {
	w.Header().Set("Content-Type", "text/event-stream")
	if text != "" {
		llmtest.Event(w, fmt.Sprintf(`{"type":"response.output_text.delta","sequence_number":0,"output_index":0,`+
			`"content_index":0,"item_id":"msg_1","logprobs":[],"delta":%q}`, text))
		items = append(items, messageItem(text))
	}
	for i, item := range items {
		llmtest.Event(w, fmt.Sprintf(
			`{"type":"response.output_item.done","sequence_number":1,"output_index":%d,"item":%s}`, i, item))
	}
	llmtest.Event(w, `{"type":"response.completed","sequence_number":2,"response":`+
		responseJSON(`"status":"completed"`, items...)+`}`)
}

// responsesServer rejects all chat completions, and records the requests.
type responsesServer struct {
	mu        sync.Mutex
	chatCalls int
	bodies    [][]byte
}

// start returns a client whose requests to the Responses API go to serve, with their number from 0.
func (s *responsesServer) start(t *testing.T, rejection string, serve func(w http.ResponseWriter, n int)) *Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if r.URL.Path != "/responses" {
			s.chatCalls++
			http.Error(w, rejection, http.StatusBadRequest)
			return
		}
		body, _ := io.ReadAll(r.Body)
		s.bodies = append(s.bodies, body)
		serve(w, len(s.bodies)-1)
	}))
	t.Cleanup(server.Close)
	return clientOf(t, &llmtest.Server{URL: server.URL}, func(c *Config) { c.ReasoningEffort = "low" })
}

func TestToolsUseTheResponsesAPIWhereChatCompletionsRejectsThem_L6(t *testing.T) {
	for rejection, wantChatCalls := range map[string]int{toolsNeedResponses: 1, `{"error":"no"}`: 5} {
		var s responsesServer
		client := s.start(t, rejection, func(w http.ResponseWriter, n int) {
			if n == 0 {
				streamResponse(w, "", reasoningItem, messageItem("Let me search."), callItemJSON)
			} else {
				streamResponse(w, "DONE [1]")
			}
		})
		var used Usage
		callAndReturn(t, client, &used)

		s.mu.Lock()
		if s.chatCalls != wantChatCalls || used != (Usage{Input: 1000, Output: 40}) {
			t.Errorf("%d chat completions, and the usage %+v", s.chatCalls, used)
		}
		checkSecondRequest(t, s.bodies[1])
		s.mu.Unlock()
	}
}

func checkSecondRequest(t *testing.T, body []byte) {
	t.Helper()
	for _, want := range []string{`"store":false`, `"strict":false`, `"name":"query"`, `"reasoning":{"effort":"low"}`} {
		if !strings.Contains(string(body), want) {
			t.Errorf("the request lacks %s: %s", want, body)
		}
	}

	var sent struct{ Input []map[string]any }
	if err := json.Unmarshal(body, &sent); err != nil || len(sent.Input) != 6 {
		t.Fatalf("%s: %v", body, err)
	}
	for i, want := range []string{reasoningItem, messageItem("Let me search."), callItemJSON} {
		if got := sent.Input[2+i]; !reflect.DeepEqual(got, decodeObject(t, []byte(want))) {
			t.Errorf("sent back %v, want %s", got, want)
		}
	}
	if result := sent.Input[5]; result["call_id"] != "call_1" ||
		!strings.Contains(fmt.Sprint(result["output"]), "fact 0") {
		t.Errorf("the result is %v", result)
	}
}

func TestAWholeResponseEndsAsItsStatusSays_L3(t *testing.T) {
	const incomplete = `"status":"incomplete","incomplete_details":`
	for state, want := range map[string]string{
		`"status":"completed"`:                                             "It opens at 8 [2].",
		incomplete + `{"reason":"max_output_tokens"}`:                      "It opens at 8 [2]., truncated",
		incomplete + `{"reason":"content_filter"}`:                         "ANSWERS_FILTERED",
		`"status":"failed","error":{"code":"server_error","message":"no"}`: "ANSWERS_UNAVAILABLE",
		`"status":"queued"`:                                                "ANSWERS_BAD_RESPONSE",
	} {
		var s responsesServer
		client := s.start(
			t,
			`{"error":{"message":"Only supported in v1/responses."}}`,
			func(w http.ResponseWriter, _ int) {
				w.Header().Set("Content-Type", "application/json")
				_, _ = io.WriteString(w, responseJSON(state, reasoningItem, messageItem("It opens at 8 [2].")))
			},
		)

		reply, err := client.Complete(t.Context(), question)
		got := reply.Text
		if reply.Truncated {
			got += ", truncated"
		}
		if err != nil {
			got = pipeline.ReasonOf(err)
		}
		if got != want {
			t.Errorf("%s: %s, want %s", state, got, want)
		}
	}
}

func TestK8_TheResponsesAPIGetsImages(t *testing.T) {
	var s responsesServer
	client := s.start(t, toolsNeedResponses, func(w http.ResponseWriter, _ int) { streamResponse(w, "A chart.") })

	image := Attachment{Image: Image{MediaType: "image/png", Data: llmtest.PNG(10)}}
	got, err := client.Complete(
		t.Context(),
		Request{Messages: []Message{{Role: "user", Attachments: []Attachment{image}}}},
	)
	want := `{"detail":"auto","image_url":"data:image/png;base64,` +
		base64.StdEncoding.EncodeToString(llmtest.PNG(10)) + `","type":"input_image"}`
	if err != nil || got.Text != "A chart." || !bytes.Contains(s.bodies[0], []byte(want)) {
		t.Errorf("%q, %v: %s", got.Text, err, s.bodies)
	}
}
