// Package answertest has a server that speaks the protocol of OpenAI's chat completions, for
// tests: well, or badly on purpose.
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

// Key is what the server wants to be shown.
const Key = "sk-sesame-open"

// Request is what the server was asked.
type Request struct {
	Model     string
	Stream    bool
	MaxTokens int `json:"max_tokens"`
	Messages  []struct{ Role, Content string }

	Header http.Header `json:"-"`
}

// Prompt is all that the model was told.
func (r Request) Prompt() string {
	var b strings.Builder
	for _, m := range r.Messages {
		b.WriteString(m.Role + ": " + m.Content + "\n")
	}
	return b.String()
}

// Server is the server. Make it with [Start].
type Server struct {
	URL string // up to and without /chat/completions

	mu    sync.Mutex
	asked []Request
	serve func(http.ResponseWriter, *http.Request, Request)
}

// Start runs a server until the test ends. It answers with the text.
func Start(t testing.TB, text string) *Server {
	s := &Server{}
	s.Say(text)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /v1/models", func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, `{"data":[]}`) })
	mux.HandleFunc("POST /v1/chat/completions", func(w http.ResponseWriter, r *http.Request) {
		q := Request{Header: r.Header}
		if err := json.NewDecoder(r.Body).Decode(&q); err != nil || r.Header.Get("Authorization") != "Bearer "+Key {
			http.Error(w, `{"error":{"message":"bad key `+r.Header.Get("Authorization")+`","code":"invalid_api_key"}}`, http.StatusUnauthorized)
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

// Say has the server answer with a text from now on, word by word or whole, as it is asked.
func (s *Server) Say(text string) {
	s.Behave(func(w http.ResponseWriter, _ *http.Request, q Request) {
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

// Behave has the server do something else from now on.
func (s *Server) Behave(serve func(http.ResponseWriter, *http.Request, Request)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serve = serve
}

// Asked are the requests with the right key.
func (s *Server) Asked() []Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]Request(nil), s.asked...)
}

// Begin begins a stream.
func Begin(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
	Event(w, `{"model":"small-1","choices":[{"index":0,"delta":{"role":"assistant","content":""},"finish_reason":null}]}`)
}

// Piece sends a piece of the answer.
func Piece(w http.ResponseWriter, text string) {
	data, err := json.Marshal(text)
	if err != nil {
		return // no text does that
	}
	Event(w, `{"model":"small-1","choices":[{"index":0,"delta":{"content":`+string(data)+`},"finish_reason":null}]}`)
}

// End ends a stream as it should.
func End(w http.ResponseWriter) {
	Event(w, `{"model":"small-1","choices":[{"index":0,"delta":{},"finish_reason":"stop"}]}`)
	Event(w, `{"model":"small-1","choices":[],"usage":{"prompt_tokens":321,"completion_tokens":12}}`)
	Event(w, "[DONE]")
}

// Event sends an event, whatever it is.
func Event(w http.ResponseWriter, data string) {
	_, _ = fmt.Fprintf(w, "data: %s\n\n", data)
	_ = http.NewResponseController(w).Flush() // who is gone hears nothing
}

// Whole sends an answer in one piece.
func Whole(w http.ResponseWriter, text string) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]any{"model": "small-1", "usage": map[string]int{"prompt_tokens": 321, "completion_tokens": 12},
		"choices": []any{map[string]any{"index": 0, "message": map[string]string{"role": "assistant", "content": text}, "finish_reason": "stop"}}})
}
