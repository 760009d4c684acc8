package auth

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestConsoleClientIsChecked_J1(t *testing.T) {
	for want, client := range map[string]ConsoleClient{
		"<nil>": {
			ClientID:   "granary",
			IDToken:    true,
			Parameters: map[string]string{"audience": "granary"},
		},
		"client_id is not set":   {},
		"audiences must include": {ClientID: "console", IDToken: true},
		"is not a valid scope":   {ClientID: "console", Scopes: []string{"two words"}},
		`"state" is reserved`:    {ClientID: "console", Parameters: map[string]string{"state": "fixed"}},
		"public client":          {ClientID: "console", Parameters: map[string]string{"client_secret": "s3cret"}},
	} {
		err := CheckIssuers([]IssuerConfig{{Issuer: "https://login.example", Audiences: []string{"granary"},
			Algorithms: []string{"RS256"}, Discovery: true, Console: &client}})
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v, want %s", err, want)
		}
	}
}

func TestBrowsersAreSentToSafeEndpointsOnly_J1(t *testing.T) {
	for address, good := range map[string]bool{"https://login.example/in": true, "http://login.example/in": false, "javascript:void(0)": false, "": false} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			fmt.Fprintf(
				w,
				`{"issuer":"http://%s","authorization_endpoint":%q,"token_endpoint":"https://login.example/token"}`,
				r.Host,
				address,
			)
		}))
		got, err := DiscoverEndpoints(t.Context(), server.URL)
		server.Close()
		if good != (err == nil) || good && got.Authorization != address {
			t.Errorf("%q: %+v, %v", address, got, err)
		}
	}
}
