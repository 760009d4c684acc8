package tenancy

import (
	"cmp"
	"context"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// checkLockout refuses a change of the provider after which its author might not get back in as an admin. next is nil for
// a removal. It guards against mistakes, so it need not be atomic with the change.
func (s identityProviders) checkLockout(ctx context.Context, next *v1.IdentityProvider) error {
	stored, identity, err := s.findDependence(ctx)
	if err != nil || identity == nil {
		return err
	}

	// A program that replaces or removes the issuer of its own token means to end that token.
	isSession := caller.FromContext(ctx).Principal.Session != ""
	if !isSession && len(identity.GetAddresses()) == 0 && next.GetIssuer() != stored.GetIssuer() {
		return nil
	}

	switch {
	case next == nil:
		return lockoutError("you are an admin only through this provider")
	case isSession && s.losesClient(ctx, stored, next):
		return lockoutError("these settings have no client that the provider accepts")
	}

	// Most changes leave no doubt, and need no request to the provider.
	if isAdmin, err := s.wouldBeAdmin(ctx, auth.Forecast(identity, stored, next), stored, next); isAdmin || err != nil {
		return err
	}
	if isAdmin, err := s.wouldBeAdmin(ctx, s.tryOnAuthor(ctx, stored, next), stored, next); isAdmin || err != nil {
		return err
	}
	return lockoutError("Granary cannot confirm that these settings admit you as an admin. " +
		"Check the domains, claims and mapped roles, which replace the stored ones")
}

func lockoutError(cause string) error {
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSSOLockout,
		"This change could lock you out: %s. To make it anyway, use an admin API key or --allow-lockout.", cause)
}

// findDependence returns the provider and what it states about the caller, or nil if they are an admin without it.
func (s identityProviders) findDependence(ctx context.Context) (*v1.IdentityProvider, *nodev1.Identity, error) {
	p := caller.FromContext(ctx).Principal
	if p.Session == "" && p.ProviderVersion == 0 {
		return nil, nil, nil
	}

	// A node of release 0.7.0 names no author.
	access, err := s.askAboutAuthor(ctx, nil)
	author := access.GetAuthor()
	if author == nil || author.GetIsAdmin() && author.GetHasPassword() && !s.cfg.PasswordsDisabled {
		return nil, nil, err
	}
	return access.GetIdentityProvider(), cmp.Or(p.Identity, author.GetIdentity()), nil
}

// losesClient covers what [ProviderDiscoverer.Discover] accepts: no client, and one without a secret.
func (s identityProviders) losesClient(ctx context.Context, stored, next *v1.IdentityProvider) bool {
	isUnchecked := next.GetClientSecret() == "" && (stored.GetHasClientSecret() || !isSameClient(stored, next))
	return next.GetClientId() == "" || isUnchecked && s.cfg.Providers.RejectsClient(ctx, next)
}

// tryOnAuthor reads the caller's present claims under the next settings. It returns nil if those reject the caller, or if
// the claims are not to be had.
func (s identityProviders) tryOnAuthor(ctx context.Context, stored, next *v1.IdentityProvider) *nodev1.Identity {
	p := caller.FromContext(ctx).Principal
	info, isCall := connect.CallInfoForServerContext(ctx)
	if p.Session == "" && isCall && stored.GetIssuer() == next.GetIssuer() {
		return s.cfg.Providers.TryToken(p.Tenant, next, info.RequestHeader().Get("Authorization"))
	}

	var identity *nodev1.Identity
	s.Auth.BorrowRefreshToken(p, func(ctx context.Context, turn *nodev1.RecheckTurn) (nextToken string) {
		if isSameClient(turn.GetProvider(), next) { // a refresh token must never reach another provider
			identity, nextToken = s.cfg.Providers.TryRefresh(ctx, p.Tenant, next, turn.GetRefreshToken())
		}
		return nextToken
	})
	return identity
}

func (s identityProviders) wouldBeAdmin(
	ctx context.Context,
	identity *nodev1.Identity,
	stored, next *v1.IdentityProvider,
) (bool, error) {
	if identity = auth.WithoutDroppedScopes(identity, stored, next); identity == nil {
		return false, nil
	}
	if next.GetPreset() == "" && identity.GetEmail() == "" {
		identity.Account = "" // without a preset, only a token with an address has its member's roles
	}

	access, err := s.askAboutAuthor(ctx, identity)
	return access.GetAuthor().GetIsAdmin(), err
}

func (s identityProviders) askAboutAuthor(ctx context.Context, next *nodev1.Identity) (*nodev1.Access, error) {
	query := &nodev1.GetAccess{IdentityProvider: true, Author: true, Identity: next}
	reply, err := s.AskTenant(ctx, &nodev1.TenantCall{Operation: &nodev1.TenantCall_GetAccess{GetAccess: query}}, "")
	return reply.GetAccess(), err
}
