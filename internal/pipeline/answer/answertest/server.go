// Package answertest provides a fake OpenAI-compatible chat completions server for tests. It can
// respond correctly or misbehave on purpose.
package answertest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// Key is the API key that the server requires.
const Key = "sk-sesame-open"

// Request is a request that the server received.
type Request struct {
	Model     string
	Stream    bool
	MaxTokens int `json:"max_tokens"`
	Messages  []Message
	Tools     []struct{ Function struct{ Name string } }

	Header http.Header `json:"-"`
}

// Message is a message of a request.
type Message struct {
	Role, Content string
	ToolCallID    string `json:"tool_call_id"`
	ToolCalls     []struct {
		ID       string
		Function struct{ Name, Arguments string }
		Extra    json.RawMessage `json:"extra_content"`
	} `json:"tool_calls"`
}

// Prompt returns all messages of the request as one text.
func (r Request) Prompt() string {
	var b strings.Builder
	for _, m := range r.Messages {
		b.WriteString(m.Role + ": " + m.Content + "\n")
	}
	return b.String()
}

// Server is the fake server. Create it with [Start].
type Server struct {
	URL string // base URL, without /chat/completions

	mu    sync.Mutex
	asked []Request
	serve func(http.ResponseWriter, *http.Request, Request)
}

// Start runs a server until the test ends. It answers with the text.
func Start(t testing.TB, text string) *Server {
	s := &Server{}
	s.Say(text)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/models", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, `{"data":[]}`)
	})
	mux.HandleFunc("POST /v1/chat/completions", func(w http.ResponseWriter, r *http.Request) {
		q := Request{Header: r.Header}
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil || r.Header.Get("Authorization") != "Bearer "+Key {
			http.Error(
				w,
				`{"error":{"message":"bad key `+r.Header.Get("Authorization")+`","code":"invalid_api_key"}}`,
				http.StatusUnauthorized,
			)
			return
		}
		s.mu.Lock()
		s.asked = append(s.asked, q)
		serve := s.serve
		s.mu.Unlock()
		serve(w, r, q)
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	s.URL = server.URL + "/v1"
	return s
}

// Say makes the server respond with text, streamed word by word if the request asks for streaming.
func (s *Server) Say(text string) {
	s.SetHandler(func(w http.ResponseWriter, _ *http.Request, q Request) {
		if !q.Stream {
			Whole(w, text)
			return
		}
		Begin(w)
		for word := range strings.SplitAfterSeq(text, " ") {
			Piece(w, word)
		}
		End(w)
	})
}

// SetHandler replaces the server's handler.
func (s *Server) SetHandler(serve func(http.ResponseWriter, *http.Request, Request)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serve = serve
}

// Requests returns the authenticated requests received so far.
func (s *Server) Requests() []Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]Request(nil), s.asked...)
}

// Begin begins a stream.
func Begin(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
	Event(
		w,
		`{"model":"small-1","choices":[{"index":0,"delta":{"role":"assistant","content":""},"finish_reason":null}]}`,
	)
}

// Piece sends a piece of the answer.
func Piece(w http.ResponseWriter, text string) {
	data, err := json.Marshal(text)
	if err != nil {
		return // marshaling a string cannot fail
	}
	Event(w, `{"model":"small-1","choices":[{"index":0,"delta":{"content":`+string(data)+`},"finish_reason":null}]}`)
}

// ToolCall sends the tool call with an index. Its arguments need not be valid.
func ToolCall(w http.ResponseWriter, index int, name, arguments string) {
	function, _ := json.Marshal(map[string]string{"name": name, "arguments": arguments}) // cannot fail
	Event(
		w,
		fmt.Sprintf(
			`{"choices":[{"index":0,"delta":{"tool_calls":[{"index":%d,"id":"c%[1]d","type":"function","function":%s}]}}]}`,
			index,
			function,
		),
	)
}

// End ends a stream correctly.
func End(w http.ResponseWriter) {
	Event(w, `{"model":"small-1","choices":[{"index":0,"delta":{},"finish_reason":"stop"}]}`)
	Event(w, `{"model":"small-1","choices":[],"usage":{"prompt_tokens":321,"completion_tokens":12}}`)
	Event(w, "[DONE]")
}

// Event sends an arbitrary server-sent event.
func Event(w http.ResponseWriter, data string) {
	_, _ = fmt.Fprintf(w, "data: %s\n\n", data)
	_ = http.NewResponseController(w).Flush() // fails only if the client has disconnected
}

// Whole sends an answer in one piece.
func Whole(w http.ResponseWriter, text string) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{
		"model": "small-1",
		"usage": map[string]int{"prompt_tokens": 321, "completion_tokens": 12},
		"choices": []any{map[string]any{
			"index":         0,
			"message":       map[string]string{"role": "assistant", "content": text},
			"finish_reason": "stop",
		}},
	})
}
