package connectortest

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"testing"
)

// PageSize is how many results a fake service puts on a page, whatever it is asked for.
const PageSize = 3

// Object is a JSON object.
type Object = map[string]any

// Serve runs a server on a loopback address until the test ends, and returns its URL.
func Serve(t testing.TB, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// WriteJSON sends a response.
func WriteJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // the client may have left
}

// PageAt returns the page of a list at an offset, and the next offset or "".
func PageAt[T any](list []T, offset string) (page []T, next string) {
	from := min(Number(offset), len(list))
	if to := from + PageSize; to < len(list) {
		return list[from:to], strconv.Itoa(to)
	}
	return append([]T{}, list[from:]...), ""
}

// PageAfter returns the page of nodes that follows an id, and its last id if there are more.
func PageAfter(nodes []Node, id string) (page []Node, next string) {
	page, next = PageAt(slices.DeleteFunc(nodes, func(n Node) bool { return Number(n.ID) <= Number(id) }), "")
	if next != "" {
		next = page[len(page)-1].ID
	}
	return page, next
}

// Number parses a number, and returns 0 for anything else.
func Number(s string) int {
	n, _ := strconv.Atoi(s)
	return n
}

// NewKey returns a short RSA key, which is quick to make.
func NewKey(t testing.TB) *rsa.PrivateKey {
	key, err := rsa.GenerateKey(rand.Reader, 1024)
	if err != nil {
		t.Fatal(err)
	}
	return key
}
