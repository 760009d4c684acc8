package oauth

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
)

const (
	base      = "https://kb.example.com"
	challenge = "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM" // of RFC 7636, appendix B
)

var clients = Clients{Key: []byte(strings.Repeat("k", 32))}

func requestOf(clientID, redirectURI string) url.Values {
	return url.Values{
		"response_type":         {"code"},
		"client_id":             {clientID},
		"redirect_uri":          {redirectURI},
		"code_challenge":        {challenge},
		"code_challenge_method": {"S256"},
	}
}

func mustRegister(t testing.TB, name string, uris ...string) string {
	id, _, err := clients.register(name, uris, false)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func TestACodeGoesOnlyToARegisteredDestination_M8(t *testing.T) {
	id := mustRegister(t, "Editor", "https://app.example.com/cb", "http://127.0.0.1/cb", "cursor://mcp/cb")

	for uri, destination := range map[string]string{
		"https://app.example.com/cb": "app.example.com",
		"http://127.0.0.1:33418/cb":  "127.0.0.1", // a program chooses its port when it runs
		"cursor://mcp/cb":            "cursor:",

		"":                                   "",
		"https://app.example.com/cb/":        "",
		"https://app.example.com/cb?to=x":    "",
		"https://app.example.com:8443/cb":    "",
		"https://app.example.com.evil.io/cb": "",
		"http://127.0.0.1:33418/other":       "",
		"http://evil.io@127.0.0.1/cb":        "",
		"http://127.0.0.1/cb#x":              "",
	} {
		a, err := clients.ParseAuthorization(t.Context(), base, requestOf(id, uri).Encode())
		if a.Destination != destination || (err == nil) != (destination != "") {
			t.Errorf("%q: %q, %v", uri, a.Destination, err)
		}
	}
}

func TestRedirectURIsThatABrowserWouldRunOrMisreadAreRefused_M8(t *testing.T) {
	for _, uri := range []string{
		"javascript:alert(1)", "JavaScript:alert(1)", " javascript:alert(1)", "data:text/html,x", "file:///etc/passwd",
		"http://app.example.com/cb", "/cb", "https:cb", "https://claude.ai@evil.io/", `https://evil.io\.claude.ai/`,
		"https://сlaude.ai/cb", "https://app.example.com/cb#",
	} {
		if checkRedirectURI(uri) == nil {
			t.Errorf("%q is accepted", uri)
		}
	}
}

func TestOnlyTheCodeFlowWithPKCEForThisServerIsAccepted_M8(t *testing.T) {
	const uri = "https://app.example.com/cb"
	id := mustRegister(t, "App", uri)

	for name, values := range map[string][][]string{
		"response_type":         {{"token"}, {"code token"}, nil},
		"response_mode":         {{"fragment"}},
		"code_challenge":        {{"short"}, nil},
		"code_challenge_method": {{"plain"}, nil},
		"redirect_uri":          {{uri, uri}},
		"client_id":             {{id + "x"}, {"https://app.example.com/client.json"}, nil},
		"resource":              {{"https://other.example.com/mcp"}, {base + ".evil.io/mcp"}, {base + "/mcp/a/b"}},
	} {
		for _, value := range values {
			request := requestOf(id, uri)
			request[name] = value
			_, err := clients.ParseAuthorization(t.Context(), base, request.Encode())
			if !apierror.Is(err, apierror.ReasonAuthorizationInvalid) {
				t.Errorf("%s=%q: %v", name, value, err)
			}
		}
	}
}

func TestAClientsNameCannotDisguiseTheConsentPage_M8(t *testing.T) {
	if got := cleanName("Cla\u202eude\n\n" + strings.Repeat("x", 200)); got != "Cla ude "+strings.Repeat("x", 72) {
		t.Errorf("%q", got)
	}
}

func TestAMetadataDocumentSpeaksOnlyForItsOwnURL_M8(t *testing.T) {
	const uri = "http://localhost/callback"
	site := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, more := "https://"+r.Host+r.URL.Path, ""
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/client", http.StatusFound)
			return
		case "/copy":
			id = "https://" + r.Host + "/client"
		case "/signs":
			more = `, "token_endpoint_auth_method": "private_key_jwt"`
		case "/either":
			more = `, "token_endpoint_auth_method": "private_key_jwt", "token_endpoint_auth_methods_supported": ["none"]`
		case "/large":
			more = strings.Repeat(" ", maxMetadataBytes)
		}
		_, _ = fmt.Fprintf(w, `{"client_id": %q, "client_name": "Editor", "redirect_uris": [%q]%s}`, id, uri, more)
	}))
	defer site.Close()
	fetching := Clients{Key: clients.Key, Web: site.Client().Transport}

	for path, isValid := range map[string]bool{
		"/client": true, "/either": true,
		"/moved": false, "/copy": false, "/signs": false, "/large": false, "/": false, "/a/../client": false,
	} {
		a, err := fetching.ParseAuthorization(t.Context(), base, requestOf(site.URL+path, uri).Encode())
		if (err == nil) != isValid || isValid && (a.ClientName != "Editor" || "https://"+a.Publisher != site.URL) {
			t.Errorf("%s: %+v, %v", path, a, err)
		}
	}
}

func FuzzParseAuthorization(f *testing.F) {
	id := mustRegister(f, "App", "https://app.example.com/cb", "http://127.0.0.1/cb")
	f.Add("https://app.example.com/cb", "state=a")
	f.Add("http://localhost:80/cb", "resource="+base+"/mcp/wiki")

	f.Fuzz(func(t *testing.T, uri, more string) {
		a, err := clients.ParseAuthorization(t.Context(), base, requestOf(id, uri).Encode()+"&"+more)
		if err != nil {
			return
		}
		if back, err := a.Approve(
			"code",
		); err != nil ||
			!a.IsLocal && !strings.HasPrefix(back, "https://app.example.com/cb?") {
			t.Errorf("%q leads to %q: %v", uri, back, err)
		}
	})
}
