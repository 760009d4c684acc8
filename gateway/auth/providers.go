package auth

import (
	"context"
	"crypto/rsa"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/gateway/caller"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Limits on what a tenant's provider can make a node do.
const (
	// maxProviders is the number of key sets that a node keeps. An evicted one is fetched again when it is needed.
	maxProviders        = 4096
	maxProviderSetBytes = 128 << 10
	maxProviderRSABits  = 4096
)

// ProvidersConfig is what [Providers] needs to reach addresses that tenants choose.
type ProvidersConfig struct {
	// Transport must refuse the addresses that tenants may not reach.
	Transport http.RoundTripper
	// Explain returns the text of an error that a tenant may see, since those of Transport may describe the server's
	// network.
	Explain func(error) string

	// MaxAge is how long a provider's word on a person holds before a recheck must have renewed it.
	MaxAge time.Duration
	// MaxAgeWithoutRefresh takes its place if the provider issues no refresh token.
	MaxAgeWithoutRefresh time.Duration
}

// Providers verifies the tokens of tenants' own identity providers. Each tenant has its own keys, fetches and waiters,
// so a slow provider delays only its own tenant. It is safe for concurrent use.
type Providers struct {
	client    *http.Client
	explain   func(error) string
	operators map[string]bool // the audiences of operators' tokens
	now       func() time.Time

	maxAge, maxAgeWithoutRefresh time.Duration

	mu     sync.Mutex
	keys   map[string]*providerKeys // by tenant
	closed bool
	// rejectedClients has, by tenant, the version of the settings whose client the provider has last rejected.
	rejectedClients map[string]int64
}

// providerKeys is the key set of one version of a tenant's provider.
type providerKeys struct {
	*keySet
	version int64
	cancel  context.CancelFunc
}

// stop ends the fetch in progress. It is safe on nil.
func (k *providerKeys) stop() {
	if k != nil {
		k.cancel()
		k.close()
	}
}

// NewProviders returns the verifier of tenants' providers. It refuses what t accepts from operators.
func (t *Tokens) NewProviders(cfg ProvidersConfig) *Providers {
	return &Providers{
		client:    &http.Client{Transport: cfg.Transport, CheckRedirect: refuseRedirect},
		explain:   cfg.Explain,
		operators: t.operators,
		now:       t.now,
		keys:      make(map[string]*providerKeys),

		rejectedClients: make(map[string]int64),

		maxAge:               cfg.MaxAge,
		maxAgeWithoutRefresh: cfg.MaxAgeWithoutRefresh,
	}
}

// Close returns when no fetch is in progress. Tokens are refused afterwards.
func (p *Providers) Close() {
	p.mu.Lock()
	all := p.keys
	p.keys = nil
	p.closed = true
	p.mu.Unlock()

	for _, keys := range all {
		keys.stop()
	}
	p.client.CloseIdleConnections()
}

// TenantOf implements [caller.ProviderVerifier]. A token that names several tenants names none.
func (p *Providers) TenantOf(token string) string {
	t, err := parse(token)
	if err != nil {
		return ""
	}

	audiences, _ := texts(t.claims["aud"])
	named := ""
	for _, audience := range audiences {
		tenant, ok := strings.CutPrefix(audience, tenantAudiencePrefix)
		switch {
		case !ok:
		case named != "" && named != tenant:
			return ""
		default:
			named = tenant
		}
	}
	return named
}

// Verify implements [caller.ProviderVerifier]. Nothing is cached for a token, so the current settings always apply.
func (p *Providers) Verify(
	ctx context.Context,
	tenant string,
	provider *v1.IdentityProvider,
	token string,
) (caller.Principal, error) {
	t, err := parse(token)
	if err != nil {
		return caller.Principal{}, err
	}
	if !isIssuedBy(t, provider) {
		return caller.Principal{}, errShape("iss")
	}

	keys := p.keysOf(tenant, provider)
	if keys == nil {
		return caller.Principal{}, caller.Unreachable()
	}

	i := p.issuerOf(tenant, provider, keys)
	verified, err := i.check(ctx, t)
	if err != nil {
		return caller.Principal{}, err
	}

	// The tenant is the one that set the provider. A claim of that name is the provider's own business.
	delete(verified.claims, i.Claims.Tenant)
	return i.principal(verified)
}

// isIssuedBy reports whether an unverified token names a provider. Google documents that it may leave out the scheme.
func isIssuedBy(t parsed, provider *v1.IdentityProvider) bool {
	name, _ := t.claims["iss"].(string)
	return name == provider.GetIssuer() || provider.GetPreset() == "google" && "https://"+name == provider.GetIssuer()
}

func (p *Providers) issuerOf(tenant string, provider *v1.IdentityProvider, keys *keySet) *issuer {
	return &issuer{
		IssuerConfig: ProviderConfig(tenant, provider),
		keys:         keys,
		now:          p.now,
		operators:    p.operators,
		provider:     provider,
	}
}

// keysOf returns the key set of a tenant's provider, or nil after Close.
func (p *Providers) keysOf(tenant string, provider *v1.IdentityProvider) *keySet {
	// Stopping waits for a canceled fetch, so it happens after the lock is released.
	var dropped *providerKeys
	defer func() { dropped.stop() }()

	p.mu.Lock()
	defer p.mu.Unlock()

	version := caller.ProviderVersion(provider)
	kept := p.keys[tenant]
	switch {
	case p.closed:
		return nil
	case kept != nil && kept.version == version:
		return kept.keySet
	case kept != nil:
		dropped = kept
	case len(p.keys) >= maxProviders:
		dropped = p.evictAny()
	}

	p.keys[tenant] = p.newKeys(provider.GetIssuer(), version)
	return p.keys[tenant].keySet
}

// evictAny removes a random key set. p.mu is held.
func (p *Providers) evictAny() *providerKeys {
	for tenant, keys := range p.keys {
		delete(p.keys, tenant)
		return keys
	}
	return nil
}

func (p *Providers) newKeys(issuer string, version int64) *providerKeys {
	base, cancel := context.WithCancel(context.Background())
	keys := &keySet{
		name: issuer,
		read: func(ctx context.Context) ([]byte, error) {
			doc, err := discover(ctx, p.client, issuer)
			if err != nil {
				return nil, err
			}
			return get(ctx, p.client, doc.Keys, maxProviderSetBytes)
		},
		parse: parseProviderSet,
		now:   p.now,
		log:   slog.New(slog.DiscardHandler), // a tenant must not be able to fill the operator's log
		base:  base,
	}
	return &providerKeys{keySet: keys, version: version, cancel: cancel}
}

// parseProviderSet is [parseSet] without the keys that would make a forged token expensive to refuse: very large ones,
// and further ones with the same id and type, which would all be tried.
func parseProviderSet(text []byte) (keys []publicKey, skipped []error, err error) {
	all, skipped, err := parseSet(text)
	if err != nil {
		return nil, skipped, err
	}

	for _, k := range all {
		large, isRSA := k.key.(*rsa.PublicKey)
		isTooLarge := isRSA && large.N.BitLen() > maxProviderRSABits
		isRepeated := slices.ContainsFunc(keys, k.competesWith)
		if slices.ContainsFunc(providerAlgorithms, k.fits) && !isTooLarge && !isRepeated {
			keys = append(keys, k)
		}
	}

	if len(keys) == 0 {
		return nil, skipped, fmt.Errorf("%w: no key is RSA of at most %d bits, P-256, P-384 or Ed25519",
			ErrKeySet, maxProviderRSABits)
	}
	return keys, skipped, nil
}

// competesWith reports whether one token header can select both keys.
func (k publicKey) competesWith(other publicKey) bool {
	fitsBoth := func(alg string) bool { return k.fits(alg) && other.fits(alg) }
	return k.kid == other.kid && slices.ContainsFunc(providerAlgorithms, fitsBoth)
}
