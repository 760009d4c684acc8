// Package oidctest has OpenID Connect providers for tests, on loopback.
//
// A [Provider] serves a discovery document and a signing key, and signs any claims. A [Fake] has accounts and clients,
// and performs the authorization code flow with the defaults of Google, Entra ID or Okta. The fakes follow what is
// published about those providers, and were not compared with the live services, so do not rely on an error's wording.
package oidctest

import (
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
)

// Claims are those of a token. A nil value removes a default.
type Claims = map[string]any

// Provider is a running provider. It is safe for concurrent use.
type Provider struct {
	// URL is its issuer, and Port the port in it.
	URL  string
	Port uint16

	t   testing.TB
	key ed25519.PrivateKey

	mu       sync.Mutex
	document map[string]any
	requests int
}

// Start starts a provider with a new key, until the end of the test.
func Start(t testing.TB) *Provider {
	t.Helper()
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}

	p := &Provider{t: t, key: key}
	server := httptest.NewServer(http.HandlerFunc(p.serve))
	t.Cleanup(server.Close)

	p.mu.Lock()
	defer p.mu.Unlock()

	p.URL = server.URL
	p.Port = server.Listener.Addr().(*net.TCPAddr).AddrPort().Port()
	p.document = map[string]any{
		"issuer":                 p.URL,
		"jwks_uri":               p.URL + "/keys",
		"authorization_endpoint": p.URL + "/authorize",
		"token_endpoint":         p.URL + "/token",
	}
	return p
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests++

	switch r.URL.Path {
	case "/.well-known/openid-configuration":
		_ = json.NewEncoder(w).Encode(p.document)
	case "/keys":
		public := base64.RawURLEncoding.EncodeToString(p.key.Public().(ed25519.PublicKey))
		key := map[string]string{"kty": "OKP", "crv": "Ed25519", "kid": "k", "x": public}
		_ = json.NewEncoder(w).Encode(map[string]any{"keys": []any{key}})
	case "/moved":
		http.Redirect(w, r, "/keys", http.StatusFound)
	default:
		http.NotFound(w, r)
	}
}

// Publish changes a field of the discovery document. The path /moved redirects to the keys.
func (p *Provider) Publish(field string, value any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.document[field] = value
}

// Requests returns the number of requests that the provider has received.
func (p *Provider) Requests() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests
}

// Sign returns a token. By default it is valid for an hour, and its subject is ada.
func (p *Provider) Sign(claims Claims) string {
	p.t.Helper()
	all := jwt.MapClaims{"iss": p.URL, "sub": "ada", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(all, claims)
	maps.DeleteFunc(all, func(_ string, value any) bool { return value == nil })

	token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, all)
	token.Header["kid"] = "k"
	signed, err := token.SignedString(p.key)
	if err != nil {
		p.t.Fatal(err)
	}
	return signed
}
