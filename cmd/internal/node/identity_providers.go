package node

import (
	"context"
	"errors"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/fetch"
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
	return providers
}

// explainFetchError leaves out the cause of the guard's errors, which may tell a tenant about the server's network.
func explainFetchError(err error) string {
	if failed, ok := errors.AsType[*pipeline.Error](err); ok {
		return failed.Message
	}
	return err.Error()
}
