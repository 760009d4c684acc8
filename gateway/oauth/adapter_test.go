package oauth

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"
)

func TestTheMetadataIsWhereClientsLookBelowAPathPrefix_M8(t *testing.T) {
	mux := http.NewServeMux()
	for pattern, handler := range Adapter(Config{PublicURL: base + "/granary"}).Routes(new(connect.Client)) {
		mux.Handle(pattern, handler)
	}

	for suffix, isServed := range map[string]bool{"": true, "/granary": true, "/other": false} {
		w := httptest.NewRecorder()
		path := "/.well-known/oauth-authorization-server" + suffix
		mux.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))

		if strings.Contains(w.Body.String(), `"issuer":"https://kb.example.com/granary"`) != isServed {
			t.Errorf("%s: %d %s", path, w.Code, w.Body)
		}
	}
}
