package tenancy

import (
	"context"

	"google.golang.org/protobuf/types/known/emptypb"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/console/signin"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ProviderDiscoverer checks the identity providers that tenants set.
type ProviderDiscoverer interface {
	// Discover validates the settings, contacts the provider, and returns its endpoints for the console.
	Discover(ctx context.Context, tenant string, provider *v1.IdentityProvider) (*v1.IdentityProviderEndpoints, error)
	// FinishSignIn redeems the code of a test sign-in.
	FinishSignIn(ctx context.Context, a auth.Attempt, p *v1.IdentityProvider, callbackURL string) (auth.SignIn, error)
	// LimitScopes settles the default scopes of settings that have their endpoints.
	LimitScopes(ctx context.Context, stored, next *v1.IdentityProvider, redirectURI string) *v1.IdentityProviderProblem
	// Check returns the problems of a saved provider.
	Check(ctx context.Context, tenant string, provider *v1.IdentityProvider) []*v1.IdentityProviderProblem

	// These try settings on their author. See [auth.Providers].
	RejectsClient(ctx context.Context, next *v1.IdentityProvider) bool
	TryToken(tenant string, next *v1.IdentityProvider, authorization string) *nodev1.Identity
	TryRefresh(ctx context.Context, tenant string, next *v1.IdentityProvider, token string) (*nodev1.Identity, string)
}

// identityProviders serves granary.v1.IdentityProviderService.
type identityProviders struct{ *base }

// GetIdentityProvider implements the service.
func (s identityProviders) GetIdentityProvider(
	ctx context.Context,
	req *v1.GetIdentityProviderRequest,
) (*v1.GetIdentityProviderResponse, error) {
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{IdentityProvider: true}},
	}, "")
	if err := rpc.Check(reply.GetAccess(), err); err != nil {
		return nil, err
	}

	var problems []*v1.IdentityProviderProblem
	if req.GetCheck() {
		if problems, err = s.check(ctx); err != nil {
			return nil, err
		}
	}

	tenant, server := caller.FromContext(ctx).Principal.Tenant, s.cfg.BaseURL(ctx)
	return &v1.GetIdentityProviderResponse{
		IdentityProvider: reply.GetAccess().GetIdentityProvider(),
		RedirectUri:      signin.RedirectURI(server, tenant),
		TenantAudience:   auth.TenantAudience(tenant),
		SignInUrl:        signin.TenantURL(server, tenant),
		ScimUrl:          server + "/scim/v2",
		Forbidden:        s.cfg.Providers == nil,
		Problems:         problems,
	}, nil
}

func (s identityProviders) check(ctx context.Context) ([]*v1.IdentityProviderProblem, error) {
	stored, err := s.readWithSecret(ctx)
	if stored == nil || s.cfg.Providers == nil {
		return nil, err
	}
	return s.cfg.Providers.Check(ctx, caller.FromContext(ctx).Principal.Tenant, stored), nil
}

// SetIdentityProvider implements the service.
func (s identityProviders) SetIdentityProvider(
	ctx context.Context,
	req *v1.SetIdentityProviderRequest,
) (*v1.SetIdentityProviderResponse, error) {
	if err := s.complete(ctx, req.GetIdentityProvider()); err != nil {
		return nil, err
	}
	if !req.GetAllowLockout() {
		if err := s.checkLockout(ctx, req.GetIdentityProvider()); err != nil {
			return nil, err
		}
	}

	// The provider has had seconds to answer, in which the caller may have been removed.
	if err := s.Auth.Reauthorize(ctx); err != nil {
		return nil, err
	}

	key := rpc.TakeRequestID(&req.RequestId)
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_SetIdentityProvider{SetIdentityProvider: req}}
	reply, err := s.AskTenant(ctx, call, key)
	stored := reply.GetIdentityProvider()
	return &v1.SetIdentityProviderResponse{IdentityProvider: stored}, rpc.Check(stored, err)
}

// complete checks the settings of a request, and fills in the endpoints and the stored client secret.
func (s identityProviders) complete(ctx context.Context, provider *v1.IdentityProvider) error {
	if err := s.checkAllowed(); err != nil {
		return err
	}
	isNew := provider.GetPreset() != "" || provider.GetTrustEmail() || len(provider.GetDomains()) > 0
	if !s.Allows(kb.FeatureIdentityProviders) || isNew && !s.Allows(kb.FeatureIdentities) {
		return kb.UpgradeUnfinished()
	}
	if provider.GetTrustUnverifiedEmail() && !s.Allows(kb.FeatureUnverifiedEmail) {
		return kb.UpgradeUnfinished()
	}

	stored, err := s.readWithSecret(ctx)
	if err != nil {
		return err
	}
	if provider.GetHasClientSecret() && provider.GetClientSecret() == "" {
		if err := keepSecret(stored, provider); err != nil {
			return err
		}
	}

	tenantID := caller.FromContext(ctx).Principal.Tenant
	provider.UpdateTime, provider.Endpoints = nil, nil
	if provider.Endpoints, err = s.cfg.Providers.Discover(ctx, tenantID, provider); err != nil {
		return err
	}

	redirectURI := signin.RedirectURI(s.cfg.BaseURL(ctx), tenantID)
	if problem := s.cfg.Providers.LimitScopes(ctx, stored, provider, redirectURI); problem != nil {
		rpc.Warn(ctx, problem.GetMessage()+" "+problem.GetFix())
	}
	return nil
}

func (s identityProviders) checkAllowed() error {
	if s.cfg.Providers == nil {
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonProviderForbidden,
			"The operator of this server does not allow tenants to set their own identity provider.").
			With("setting", "auth.forbid_tenant_providers")
	}
	return nil
}

// readWithSecret returns the saved provider, or nil.
func (s identityProviders) readWithSecret(ctx context.Context) (*v1.IdentityProvider, error) {
	reply, err := s.AskTenantInternally(ctx, caller.FromContext(ctx).Principal.Tenant, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{IdentityProvider: true}},
	})
	return reply.GetAccess().GetIdentityProvider(), err
}

func isSameClient(a, b *v1.IdentityProvider) bool {
	return a.GetIssuer() == b.GetIssuer() && a.GetClientId() == b.GetClientId()
}

// keepSecret keeps the secret only for the same client. Otherwise an admin could have it sent to a server of theirs.
func keepSecret(stored, provider *v1.IdentityProvider) error {
	if !isSameClient(stored, provider) {
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonProviderInvalid,
			"The stored client secret belongs to another issuer or client id. Enter the secret of the new one.")
	}
	provider.ClientSecret = stored.GetClientSecret()
	return nil
}

// DeleteIdentityProvider implements the service.
func (s identityProviders) DeleteIdentityProvider(
	ctx context.Context,
	req *v1.DeleteIdentityProviderRequest,
) (*emptypb.Empty, error) {
	if !req.GetAllowLockout() {
		if err := s.checkLockout(ctx, nil); err != nil {
			return nil, err
		}
	}

	key := rpc.TakeRequestID(&req.RequestId)
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteIdentityProvider{DeleteIdentityProvider: req}}
	return s.ChangeTenant(ctx, call, key)
}
