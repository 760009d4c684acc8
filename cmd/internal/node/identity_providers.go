package node

import (
	"context"
	"errors"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// startIdentityProviders returns the verifier of tenants' own identity providers, or nil if the operator forbids them.
// It reaches them through the address guard of connectors.
func (n *Node) startIdentityProviders() gateway.IdentityProviders {
	if n.cfg.Auth.ForbidTenantProviders {
		return nil
	}

	providers := n.tokens.NewProviders(auth.ProvidersConfig{
		Transport: fetch.New(n.cfg.fetchConfig()).Client().Transport,
		Explain:   explainFetchError,

		MaxAge:               n.cfg.Auth.SSOMaxAge,
		MaxAgeWithoutRefresh: n.cfg.Auth.Apps.SSOLifetime,
	})
	n.push("identity providers of tenants", func(context.Context) error {
		providers.Close()
		return nil
	})
	n.providers = providers
	return providers
}

// checkIdentityProvider returns the problems of a tenant's own provider, for the doctor.
func (n *Node) checkIdentityProvider(ctx context.Context, tenant string) ([]*v1.IdentityProviderProblem, error) {
	if n.providers == nil {
		return nil, nil
	}

	message, err := n.asker.Ask(ctx, grain.KindTenant, tenant, tenant, &nodev1.TenantCall{
		Header:    caller.SystemHeader(tenant),
		Operation: &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{IdentityProvider: true}},
	})
	reply, _ := message.(*nodev1.TenantReply)
	access := reply.GetAccess()
	if access.GetIdentityProvider() == nil || access.GetState() != v1.TenantState_TENANT_STATE_ACTIVE {
		return nil, err
	}
	return n.providers.Check(ctx, tenant, access.GetIdentityProvider()), nil
}

// explainFetchError leaves out the cause of the guard's errors, which may tell a tenant about the server's network.
func explainFetchError(err error) string {
	if failed, ok := errors.AsType[*pipeline.Error](err); ok {
		return failed.Message
	}
	return err.Error()
}
