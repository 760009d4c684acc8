package llmtest

import (
	"net/http"
	"sync/atomic"
)

// Handler responds to a request.
type Handler = func(http.ResponseWriter, *http.Request, Request)

// RejectWith responds with an error.
func RejectWith(status int, body string) Handler {
	return func(w http.ResponseWriter, _ *http.Request, _ Request) { http.Error(w, body, status) }
}

// ReplyWith responds with a text in one piece.
func ReplyWith(text string) Handler {
	return func(w http.ResponseWriter, _ *http.Request, _ Request) { Whole(w, text) }
}

// InTurn responds with each handler once, and then keeps to the last one.
func InTurn(handlers ...Handler) Handler {
	var calls atomic.Int32
	return func(w http.ResponseWriter, r *http.Request, q Request) {
		handlers[min(int(calls.Add(1)), len(handlers))-1](w, r, q)
	}
}

// CallAfter streams the deltas, and then a tool call.
func CallAfter(deltas ...string) Handler {
	return func(w http.ResponseWriter, _ *http.Request, _ Request) {
		Begin(w)
		for _, delta := range deltas {
			Delta(w, delta)
		}
		ToolCall(w, 0, "query", `{"query":"a"}`)
		End(w)
	}
}
