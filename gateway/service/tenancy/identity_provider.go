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
}

// identityProviders serves granary.v1.IdentityProviderService.
type identityProviders struct{ *base }

// GetIdentityProvider implements the service.
func (s identityProviders) GetIdentityProvider(
	ctx context.Context,
	_ *v1.GetIdentityProviderRequest,
) (*v1.GetIdentityProviderResponse, error) {
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{IdentityProvider: true}},
	}, "")
	if err := rpc.Check(reply.GetAccess(), err); err != nil {
		return nil, err
	}

	tenant, server := caller.FromContext(ctx).Principal.Tenant, s.cfg.BaseURL(ctx)
	return &v1.GetIdentityProviderResponse{
		IdentityProvider: reply.GetAccess().GetIdentityProvider(),
		RedirectUri:      signin.RedirectURI(server, tenant),
		TenantAudience:   auth.TenantAudience(tenant),
		SignInUrl:        signin.TenantURL(server, tenant),
		Forbidden:        s.cfg.Providers == nil,
	}, nil
}

// SetIdentityProvider implements the service.
func (s identityProviders) SetIdentityProvider(
	ctx context.Context,
	req *v1.SetIdentityProviderRequest,
) (*v1.SetIdentityProviderResponse, error) {
	if s.cfg.Providers == nil {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonProviderForbidden,
			"The operator of this server does not allow tenants to set their own identity provider.").
			With("setting", "auth.forbid_tenant_providers")
	}
	if !s.Allows(kb.FeatureIdentityProviders) {
		return nil, kb.UpgradeUnfinished()
	}

	provider := req.GetIdentityProvider()
	endpoints, err := s.cfg.Providers.Discover(ctx, caller.FromContext(ctx).Principal.Tenant, provider)
	if err != nil {
		return nil, err
	}
	provider.Endpoints = endpoints
	provider.UpdateTime = nil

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

// DeleteIdentityProvider implements the service.
func (s identityProviders) DeleteIdentityProvider(
	ctx context.Context,
	req *v1.DeleteIdentityProviderRequest,
) (*emptypb.Empty, error) {
	key := rpc.TakeRequestID(&req.RequestId)
	call := &nodev1.TenantCall{Operation: &nodev1.TenantCall_DeleteIdentityProvider{DeleteIdentityProvider: req}}
	return s.ChangeTenant(ctx, call, key)
}
