package auth

import (
	"context"
	"net/http"
	"slices"
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// groupsScope is in no standard, but providers such as Dex send no groups without it.
const groupsScope = "groups"

// scopesOf returns what a sign-in requests besides openid.
func scopesOf(provider *v1.IdentityProvider) []string { return ProviderConfig("", provider).Scopes }

// LimitScopes takes groups out of the default scopes of the preset oidc where asking would do harm, and returns what the
// admin should know about that, or nil. next has its endpoints, and stored may be nil.
func (p *Providers) LimitScopes(
	ctx context.Context,
	stored, next *v1.IdentityProvider,
	redirectURI string,
) *v1.IdentityProviderProblem {
	offered := next.GetEndpoints().GetDefaultScopes()
	if next.GetPreset() != "oidc" || !slices.Contains(offered, groupsScope) {
		return nil
	}

	// Groups give access as well as denying it, so saving the settings for another reason must not bring them in. Nor may
	// it drop them, which would end denials.
	var isWanted bool
	switch {
	case len(next.GetScopes()) > 0: // the defaults are unused, and must not make the same settings look changed
	case stored.GetPreset() == "oidc" && stored.GetIssuer() == next.GetIssuer():
		isWanted = slices.Contains(scopesOf(stored), groupsScope)
	default:
		isWanted = !p.rejectsScopes(ctx, next, redirectURI)
	}

	if !isWanted {
		isGroups := func(scope string) bool { return scope == groupsScope }
		next.Endpoints.DefaultScopes = slices.DeleteFunc(slices.Clone(offered), isGroups)
	}
	return checkGroupsScope(next, offered)
}

// rejectsScopes starts a sign-in that shows no page. Keycloak lists the scopes of the whole realm, and fails each sign-in
// that requests one which the client lacks.
func (p *Providers) rejectsScopes(ctx context.Context, provider *v1.IdentityProvider, redirectURI string) bool {
	ctx, cancel := context.WithTimeout(ctx, fetchTime)
	defer cancel()

	address := NewAttempt("", provider, redirectURI).AuthorizationURL(provider)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, http.NoBody)
	if err != nil {
		return false
	}
	query := req.URL.Query()
	query.Set("prompt", "none")
	req.URL.RawQuery = query.Encode()

	res, err := p.client.Do(req)
	if err != nil {
		return false
	}
	defer func() { _ = res.Body.Close() }()

	callback, err := res.Location()
	return err == nil && callback.Query().Get("error") == "invalid_scope"
}

// checkGroupsScope reports a provider that offers groups and is not asked for them, unless an admin has chosen the scopes.
func checkGroupsScope(provider *v1.IdentityProvider, offered []string) *v1.IdentityProviderProblem {
	isMissing := slices.Contains(offered, groupsScope) && !slices.Contains(scopesOf(provider), groupsScope)
	if !isMissing || len(provider.GetScopes()) > 0 {
		return nil
	}

	return &v1.IdentityProviderProblem{
		Message: "Granary does not request the identity provider's scope groups, so rules that deny a group may miss " +
			"its members.",
		Fix: "Allow the client that scope, check what your rules and roles give to its groups, and set the scopes: " +
			"granary sso set --scope " + strings.Join(offered, " --scope "),
	}
}
