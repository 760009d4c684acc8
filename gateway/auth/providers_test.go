package auth

import (
	"crypto/rsa"
	"encoding/json"
	"errors"
	"math/big"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// providerNetwork is a transport that dials nothing. Each host is a provider, and slow.test never answers.
type providerNetwork struct {
	mu        sync.Mutex
	requests  map[string]int // by host
	overrides map[string]any // of the discovery document
}

func (n *providerNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	n.mu.Lock()
	n.requests[r.URL.Host]++
	n.mu.Unlock()

	if r.URL.Host == "slow.test" {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}

	w := httptest.NewRecorder()
	if r.URL.Path == "/keys" {
		_, _ = w.Write(setOf(jwkOf("k", "", testKeys()["ed"].Public())))
		return w.Result(), nil
	}

	issuer := "https://" + r.URL.Host
	document := map[string]any{
		"issuer":                 issuer,
		"jwks_uri":               issuer + "/keys",
		"authorization_endpoint": issuer + "/authorize",
		"token_endpoint":         issuer + "/token",
	}
	for field, value := range n.overrides {
		document[field] = value
	}
	err := json.NewEncoder(w).Encode(document)
	return w.Result(), err
}

func (n *providerNetwork) requestsTo(host string) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.requests[host]
}

func newTestProviders(t *testing.T) (*Providers, *providerNetwork) {
	operators := IssuerConfig{
		Issuer:     "https://ops.test",
		Audiences:  []string{"ops"},
		Algorithms: []string{"EdDSA"},
		Discovery:  true,
		Operator:   true,
	}
	server, err := NewTokens(Config{Issuers: []IssuerConfig{operators}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)

	network := &providerNetwork{requests: map[string]int{}}
	providers := server.NewProviders(ProvidersConfig{Transport: network, Explain: error.Error})
	t.Cleanup(providers.Close)
	return providers, network
}

// verifyFor signs a token of a provider with a key id and further claims, and verifies it for a tenant.
func verifyFor(t *testing.T, p *Providers, tenant, issuer, kid string, more jwt.MapClaims) (caller.Principal, error) {
	claims := jwt.MapClaims{"iss": issuer, "aud": TenantAudience(tenant), "sub": "ada", "exp": time.Now().Unix() + 600}
	for name, value := range more {
		claims[name] = value
	}

	token := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims)
	token.Header["kid"] = kid
	signed, err := token.SignedString(testKeys()["ed"])
	if err != nil {
		t.Error(err)
	}
	return p.Verify(t.Context(), tenant, &v1.IdentityProvider{Issuer: issuer}, signed)
}

func TestAProviderVouchesOnlyForAUserOfItsTenant_M8(t *testing.T) {
	providers, _ := newTestProviders(t)
	verify := func(claims jwt.MapClaims) (caller.Principal, error) {
		return verifyFor(t, providers, "acme", "https://a.test", "k", claims)
	}

	p, err := verify(jwt.MapClaims{"tenant": "globex", "roles": []string{"admin", "operator"}})
	if err != nil || p.Tenant != "acme" || len(p.Roles) > 0 {
		t.Errorf("with another tenant and unmapped roles: %+v, %v", p, err)
	}

	for name, claims := range map[string]jwt.MapClaims{
		"another issuer":           {"iss": "https://b.test"},
		"another tenant's token":   {"aud": TenantAudience("globex")},
		"the server's audience":    {"aud": Audience},
		"an operator's token":      {"aud": []string{TenantAudience("acme"), "ops"}},
		"an expired token":         {"exp": time.Now().Unix() - 600},
		"the subject of a key":     {"sub": "key:aaaaaaaaaaaaaaaa"},
		"an operator as a subject": {"sub": "operator:olga"},
		"the cluster as a subject": {"sub": "system"},
	} {
		if p, err := verify(claims); !errors.Is(err, ErrToken) {
			t.Errorf("%s: %+v, %v", name, p, err)
		}
	}
}

func TestForgedTokensCauseOneFetchInFiveSeconds_M8(t *testing.T) {
	testKeys()
	synctest.Test(t, func(t *testing.T) {
		providers, network := newTestProviders(t)
		for range 100 {
			if _, err := verifyFor(t, providers, "acme", "https://a.test", "unknown", nil); !errors.Is(err, ErrToken) {
				t.Fatal(err)
			}
			time.Sleep(refetchAfter / 50)
		}

		if got := network.requestsTo("a.test"); got != 4 {
			t.Errorf("%d requests in ten seconds, want the document and the keys twice", got)
		}
	})
}

func TestASlowProviderDelaysOnlyItsTenant_M8(t *testing.T) {
	testKeys()
	synctest.Test(t, func(t *testing.T) {
		providers, network := newTestProviders(t)
		start := time.Now()

		var callers sync.WaitGroup
		for range maxWaiters + 10 {
			callers.Go(func() {
				if _, err := verifyFor(
					t,
					providers,
					"slow",
					"https://slow.test",
					"k",
					nil,
				); !caller.IsUnavailable(
					err,
				) {
					t.Errorf("the slow tenant: %v", err)
				}
			})
		}
		synctest.Wait()

		if _, err := verifyFor(t, providers, "acme", "https://a.test", "k", nil); err != nil || time.Since(start) > 0 {
			t.Errorf("another tenant: %v after %v", err, time.Since(start))
		}

		callers.Wait()
		if waited, requests := time.Since(start), network.requestsTo("slow.test"); waited > fetchTime || requests != 1 {
			t.Errorf("the slow tenant waited %v, with %d requests", waited, requests)
		}
	})
}

func TestAProviderCannotMakeTokensExpensiveToRefuse_M8(t *testing.T) {
	ordinary := jwkOf("k", "", testKeys()["rsa"].Public())
	modulus := new(big.Int).SetBit(big.NewInt(1), 2*maxProviderRSABits-1, 1)
	huge := jwkOf("huge", "", &rsa.PublicKey{N: modulus, E: 65537})
	p521 := jwkOf("p521", "", testKeys()["p521"].Public())

	set := setOf(ordinary, ordinary, huge, p521)
	if all, _, err := parseSet(set); len(all) != 4 {
		t.Fatalf("the server's issuers get %d keys: %v", len(all), err)
	}
	if keys, _, err := parseProviderSet(set); len(keys) != 1 || keys[0].kid != "k" {
		t.Errorf("a tenant's provider gets %d keys: %v", len(keys), err)
	}
}

func TestInvalidProvidersAreRefusedBeforeAnyRequest_M8(t *testing.T) {
	const issuer = "https://a.test"
	providers, network := newTestProviders(t)

	for want, provider := range map[string]*v1.IdentityProvider{
		"absolute URL":         {Issuer: Issuer},
		"must use https":       {Issuer: "http://a.test"},
		"a query":              {Issuer: issuer + "/?x="},
		"names another tenant": {Issuer: issuer, Audience: TenantAudience("globex")},
		`"ops" is reserved`:    {Issuer: issuer, Audience: "ops"},
		`to "operator"`:        {Issuer: issuer, Roles: map[string]string{"sre": "operator"}},
		"requires client_id":   {Issuer: issuer, UseIdToken: true},
		"not a valid scope":    {Issuer: issuer, Scopes: []string{"a b"}},
		"remove client_secret": {Issuer: issuer, ClientId: "c", Parameters: map[string]string{"client_secret": "s"}},
		"the console sets it":  {Issuer: issuer, ClientId: "c", Parameters: map[string]string{"redirect_uri": issuer}},
		"leave audience empty": {Issuer: issuer, ClientId: "c", UseIdToken: true, Audience: "api"},
		"without credentials":  {Issuer: "https://ada:secret@a.test"},
	} {
		_, err := providers.Discover(t.Context(), "acme", provider)
		if !apierror.Is(err, apierror.ReasonProviderInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if len(network.requests) > 0 {
		t.Errorf("requests: %v", network.requests)
	}
}

func TestAProviderSendsBrowsersOnlyToHTTPS_M8(t *testing.T) {
	providers, network := newTestProviders(t)
	provider := &v1.IdentityProvider{Issuer: "https://a.test", ClientId: "console"}
	if got, err := providers.Discover(t.Context(), "acme", provider); got.GetToken() != "https://a.test/token" {
		t.Fatal(got, err)
	}

	for field, value := range map[string]string{
		"issuer":                 "https://b.test",
		"authorization_endpoint": "javascript://a.test/",
		"token_endpoint":         "http://localhost/token",
		"revocation_endpoint":    "https://a.test/" + strings.Repeat("x", maxEndpointBytes),
		"end_session_endpoint":   "http://a.test/",
	} {
		network.overrides = map[string]any{field: value}
		_, err := providers.Discover(t.Context(), "acme", provider)
		if !apierror.Is(err, apierror.ReasonProviderUnreachable) {
			t.Errorf("%s: %v", field, err)
		}
	}
}
