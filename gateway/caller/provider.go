package caller

import (
	"context"
	"errors"
	"sync"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/tenant"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A token of a tenant's own identity provider names its tenant: with a prefix, or by its audience. Only that tenant's
// provider checks it. Nothing maps issuers to tenants, so no tenant can take an issuer away from another.

// ProviderSeparator separates the tenant from the JWT in a credential such as acme~eyJhbGci.
const ProviderSeparator = "~"

// The lookups that one client address gets on this node for tenants that turn out to have no provider.
const (
	providerMissBurst    = 100
	providerMissInterval = 100 * time.Millisecond
)

var (
	errNoProvider      = causedError{errors.New("the tenant has no provider"), CauseIssuer, "no_identity_provider"}
	errProviderChanged = causedError{errors.New("the provider has changed"), CauseIssuer, "identity_provider_changed"}
)

// ProviderVerifier authenticates the tokens of tenants' own identity providers.
type ProviderVerifier interface {
	// TenantOf returns the tenant that the audience of an unverified token names, or "".
	TenantOf(token string) string
	// Verify returns a principal of the given tenant, with the errors of [Verifier].
	Verify(ctx context.Context, tenant string, provider *v1.IdentityProvider, token string) (Principal, error)
}

// ProviderVersion identifies the settings of a provider. It is 0 for nil.
func ProviderVersion(provider *v1.IdentityProvider) int64 {
	if provider == nil {
		return 0
	}
	return provider.GetUpdateTime().AsTime().UnixNano()
}

// tenantOfRefused returns the tenant whose provider may accept a token that the server's issuers refused, or "".
func (auth *Authenticator) tenantOfRefused(token string, refusal error) string {
	if refusal == nil || auth.cfg.Providers == nil {
		return ""
	}
	if cause := causeOfRefusal(refusal); cause != CauseIssuer && cause != CauseAudience {
		return ""
	}
	return auth.cfg.Providers.TenantOf(token)
}

// admitProviderToken authenticates a JWT with the identity provider of a tenant.
func (auth *Authenticator) admitProviderToken(
	ctx context.Context,
	spec connect.Spec,
	tenantID, token string,
) (Principal, error) {
	found, err := auth.findProvider(ctx, tenantID, FromContext(ctx).Remote)
	if err != nil {
		return Principal{}, err
	}
	provider := found.access.GetIdentityProvider()
	if provider == nil {
		return Principal{}, errNoProvider
	}

	p, err := auth.cfg.Providers.Verify(ctx, tenantID, provider, token)
	if err != nil {
		return Principal{}, err
	}

	p.ProviderVersion = ProviderVersion(provider)
	p.providerCheckedAt = found.checkedAt
	return auth.admitToken(ctx, spec, p)
}

// FindProvider returns the identity provider of a tenant that an unauthenticated client has named. It returns nil alike
// if the tenant has none and if it does not exist. The caller must not change the result.
func (auth *Authenticator) FindProvider(ctx context.Context, tenantID, remote string) (*v1.IdentityProvider, error) {
	found, err := auth.findProvider(ctx, tenantID, remote)
	return found.access.GetIdentityProvider(), err
}

func (auth *Authenticator) findProvider(ctx context.Context, tenantID, remote string) (accessResult, error) {
	if auth.cfg.Providers == nil || auth.cfg.HasTenant == nil || !rpc.ValidTenant(tenantID) {
		return accessResult{}, nil
	}
	if auth.cache.peek(providerKey(tenantID)).GetIdentityProvider() != nil {
		return auth.lookupProvider(ctx, tenantID)
	}

	// Anybody can make up names, so the rest is rate limited, and only a tenant that exists is activated or cached.
	if !auth.providerMisses.charge(remote, auth.now()) {
		return accessResult{}, Unreachable()
	}
	exists, err := auth.cfg.HasTenant(ctx, tenantID)
	if err != nil {
		return accessResult{}, Unreachable()
	}
	if !exists {
		return accessResult{}, nil
	}

	found, err := auth.lookupProvider(ctx, tenantID)
	if found.access.GetIdentityProvider() != nil {
		auth.providerMisses.refund(remote)
	}
	return found, err
}

func providerKey(tenantID string) accessKey { return accessKey{tenant: tenantID, provider: true} }

// lookupProvider fails if the tenant is unavailable, because it may have removed its provider.
func (auth *Authenticator) lookupProvider(ctx context.Context, tenantID string) (accessResult, error) {
	t, err := auth.lookupAccess(ctx, providerKey(tenantID))
	switch {
	case err != nil && ctx.Err() != nil:
		return accessResult{}, ctx.Err()
	case !t.fresh:
		return accessResult{}, Unreachable()
	}
	return t, nil
}

// checkProvider ends what outlives the check of a provider's token, such as a stream or a scoped token, once the
// provider is changed or removed.
func (auth *Authenticator) checkProvider(ctx context.Context, p *Principal) error {
	if p.ProviderVersion == 0 || elapsed(p.providerCheckedAt, auth.now()) < AccessTTL {
		return nil
	}
	if auth.cfg.Providers == nil {
		return errProviderChanged
	}

	found, err := auth.lookupProvider(ctx, p.Tenant)
	if err != nil {
		return err
	}
	if ProviderVersion(found.access.GetIdentityProvider()) != p.ProviderVersion {
		return errProviderChanged
	}

	p.providerCheckedAt = found.checkedAt
	return nil
}

// missThrottle limits the lookups of providers by client address. It is safe for concurrent use.
type missThrottle struct {
	mu      sync.Mutex
	lookups tenant.Throttle
}

func newMissThrottle() *missThrottle {
	return &missThrottle{lookups: tenant.Throttle{Burst: providerMissBurst, Interval: providerMissInterval}}
}

func (t *missThrottle) charge(remote string, now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	return t.lookups.Charge(tenant.NetworkOf(remote), now) == nil
}

func (t *missThrottle) refund(remote string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.lookups.Refund(tenant.NetworkOf(remote))
}
