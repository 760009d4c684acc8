package llmtest

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
)

// Transport serves the requests of a client without a network, at any address, and so also inside testing/synctest.
// It is not safe for concurrent use.
type Transport struct {
	Serve    func(http.ResponseWriter, *http.Request, Request)
	Requests []Request
}

// RoundTrip implements http.RoundTripper. It serves only POST.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	if r.Method != http.MethodPost {
		http.NotFound(w, r)
		return w.Result(), nil
	}

	q := Request{Header: r.Header}
	q.Body, _ = io.ReadAll(r.Body) // it is in memory
	_ = json.Unmarshal(q.Body, &q) // other APIs fill only some fields
	t.Requests = append(t.Requests, q)

	t.Serve(w, r, q)
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return w.Result(), nil
}
