// Package llmtest provides a fake OpenAI-compatible chat completions server for tests. It can
// respond correctly or misbehave on purpose.
package llmtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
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
	Body   []byte      `json:"-"`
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

	Images []Image `json:"-"`
}

// Prompt returns all messages of the request as one text.
func (r Request) Prompt() string {
	var b strings.Builder
	for _, m := range r.Messages {
		b.WriteString(m.Role + ": " + m.Content + "\n")
	}
	return b.String()
}

// HasToolResult reports whether the request ends with the result of a tool call.
func (r Request) HasToolResult() bool { return r.Messages[len(r.Messages)-1].Role == "tool" }

// Server is the fake server. Create it with [Start].
type Server struct {
	URL     string // base URL, without /chat/completions
	KeyFile string // a file that holds [Key]

	mu    sync.Mutex
	asked []Request
	serve func(http.ResponseWriter, *http.Request, Request)
}

// Start runs a server until the test ends. It answers with the text.
func Start(t testing.TB, text string) *Server {
	s := &Server{KeyFile: filepath.Join(t.TempDir(), "key")}
	if err := os.WriteFile(s.KeyFile, []byte(Key+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.Say(text)

	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/models", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, `{"data":[]}`)
	})
	mux.HandleFunc("POST /v1/chat/completions", func(w http.ResponseWriter, r *http.Request) {
		q := Request{Header: r.Header}
		q.Body, _ = io.ReadAll(r.Body) // a partial body fails to decode
		err := json.Unmarshal(q.Body, &q)
		if errors.Is(err, errInvalidImage) {
			http.Error(w, `{"error":{"type":"invalid_request_error","code":"invalid_image"}}`, http.StatusBadRequest)
			return
		}
		if err != nil || r.Header.Get("Authorization") != "Bearer "+Key {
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

// CallTool makes the server call a tool in its first reply to a request with tools, and say text otherwise.
func (s *Server) CallTool(name, arguments, text string) {
	s.SetHandler(func(w http.ResponseWriter, _ *http.Request, q Request) {
		Begin(w)
		if q.Tools != nil && !q.HasToolResult() {
			ToolCall(w, 0, name, arguments)
		} else {
			Piece(w, text)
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
	Delta(w, `{"role":"assistant","content":""}`)
}

// chunkFields are the fields that every event of a stream has.
const chunkFields = `"id":"chatcmpl-1","object":"chat.completion.chunk","created":1,"model":"small-1"`

// Delta sends a fragment of the message, given as JSON.
func Delta(w http.ResponseWriter, delta string) {
	Event(w, `{`+chunkFields+`,"choices":[{"index":0,"delta":`+delta+`,"finish_reason":null}]}`)
}

// Piece sends a piece of the answer.
func Piece(w http.ResponseWriter, text string) {
	data, _ := json.Marshal(text) // cannot fail
	Delta(w, `{"content":`+string(data)+`}`)
}

// ToolCall sends the tool call with an index. Its arguments need not be valid.
func ToolCall(w http.ResponseWriter, index int, name, arguments string) {
	function, _ := json.Marshal(map[string]string{"name": name, "arguments": arguments}) // cannot fail
	Delta(
		w,
		fmt.Sprintf(`{"tool_calls":[{"index":%d,"id":"c%[1]d","type":"function","function":%s}]}`, index, function),
	)
}

// End ends a stream correctly.
func End(w http.ResponseWriter) {
	Event(w, `{`+chunkFields+`,"choices":[{"index":0,"delta":{},"finish_reason":"stop"}]}`)
	Event(w, `{`+chunkFields+`,"choices":[],"usage":{"prompt_tokens":321,"completion_tokens":12,"total_tokens":333}}`)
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
		"id":      "chatcmpl-1",
		"object":  "chat.completion",
		"created": 1,
		"model":   "small-1",
		"usage":   map[string]int{"prompt_tokens": 321, "completion_tokens": 12, "total_tokens": 333},
		"choices": []any{map[string]any{
			"index":         0,
			"message":       map[string]string{"role": "assistant", "content": text},
			"finish_reason": "stop",
		}},
	})
}
