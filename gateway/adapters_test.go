package gateway_test

import (
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"granary.dev/granary/gateway"
)

// pathValue matches a wildcard in a route.
var pathValue = regexp.MustCompile(`\{[a-z.]+\}`)

// B1: every adapter route tells a caller without a valid credential only that. cmd/internal/node tests the
// responses for each credential.
func TestB1_L1_EveryRouteOfOtherProtocolsAsksForACredential(t *testing.T) {
	env := start(t)
	client := httpClient(t, false)
	patterns := gateway.AdapterRoutes()
	if len(patterns) < 30 {
		t.Fatalf("only %d routes: %v", len(patterns), patterns)
	}
	for _, pattern := range patterns {
		method, path, ok := strings.Cut(pattern, " ")
		if !ok {
			method, path = http.MethodPost, pattern
		}
		if strings.HasPrefix(path, "/.well-known/") { // public: it says where to get a credential
			continue
		}
		path = pathValue.ReplaceAllString(strings.TrimSuffix(path, "{$}"), "anything")
		for _, credential := range []string{"", "Bearer nonsense", "Basic YWRhOnB3", "Bearer " + env.operatorToken()} {
			for _, body := range []string{"", "{}", `{"query":"x","name":"x","file_id":"x"}`} {
				if method == http.MethodGet && body != "" {
					continue
				}
				req, err := http.NewRequestWithContext(t.Context(), method, env.url+path, strings.NewReader(body))
				if err != nil {
					t.Fatal(err)
				}
				req.Header.Set("Content-Type", "application/json")
				if credential != "" {
					req.Header.Set("Authorization", credential)
				}
				res, err := client.Do(req)
				if err != nil {
					t.Fatal(err)
				}
				text, err := io.ReadAll(res.Body)
				_ = res.Body.Close()
				if err != nil || res.StatusCode != http.StatusUnauthorized {
					t.Errorf("%s %s %s with %.15q: %d %s %v", method, path, body, credential, res.StatusCode, text, err)
				}
			}
		}
	}
	if asked := env.grains.all(); len(asked) != 0 {
		t.Errorf("grains were asked: %v", asked)
	}
}
