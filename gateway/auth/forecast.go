package auth

import (
	"context"
	"maps"
	"slices"
	"strings"

	"golang.org/x/oauth2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/caller"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// What settings that are not saved yet would make of a person. A nil identity means that they could not sign in.

// Forecast returns what is left of an identity under the next settings. The claims themselves are not stored, so it drops
// whatever the change puts in doubt. About another issuer nothing is known, so there it drops only what is impossible.
func Forecast(identity *nodev1.Identity, stored, next *v1.IdentityProvider) *nodev1.Identity {
	out := proto.CloneOf(identity)
	out.Issuer = next.GetIssuer()

	switch {
	case stored.GetIssuer() == next.GetIssuer():
		dropDoubtfulClaims(out, stored, next)
	case slices.Contains(slices.Collect(maps.Values(next.GetRoles())), caller.RoleAdmin):
		out.Roles = []string{caller.RoleAdmin}
	default:
		out.Roles = nil
	}

	// Google's domain need not be that of the address, so the same list is taken to admit the same people.
	hasSameRule := slices.Equal(stored.GetDomains(), next.GetDomains())
	isAdmitted := len(next.GetDomains()) == 0 || hasDomain(next, domainOf(out.GetEmail())) ||
		hasSameRule && out.GetEmail() != ""
	if !isAdmitted {
		return nil
	}
	return out
}

func dropDoubtfulClaims(identity *nodev1.Identity, stored, next *v1.IdentityProvider) {
	before, after := ProviderConfig("", stored).Claims, ProviderConfig("", next).Claims

	losesTrust := stored.GetTrustEmail() && !next.GetTrustEmail() ||
		stored.GetTrustUnverifiedEmail() && !next.GetTrustUnverifiedEmail()
	changesClaim := before.Email != after.Email ||
		presetOf(stored).fallbackEmailClaim != presetOf(next).fallbackEmailClaim
	if losesTrust || changesClaim {
		identity.Email = ""
	}
	if before.Groups != after.Groups {
		identity.Groups = nil
	}
	if before.Subject != after.Subject { // the new claim may not even exist
		*identity = nodev1.Identity{Issuer: identity.GetIssuer()}
	}

	for theirs, ours := range stored.GetRoles() {
		if before.Roles != after.Roles || next.GetRoles()[theirs] != ours {
			identity.Roles = slices.DeleteFunc(identity.Roles, func(role string) bool { return role == ours })
		}
	}
}

// WithoutDroppedScopes removes from an identity, which may be nil, what the next sign-in would no longer ask for. No token
// shows that, because it keeps the scopes with which it was issued.
func WithoutDroppedScopes(identity *nodev1.Identity, stored, next *v1.IdentityProvider) *nodev1.Identity {
	drops := func(scope string) bool {
		return slices.Contains(scopesOf(stored), scope) && !slices.Contains(scopesOf(next), scope)
	}
	switch {
	case identity == nil || stored.GetIssuer() != next.GetIssuer():
		return identity
	case drops("email") && len(next.GetDomains()) > 0:
		return nil
	}

	// By convention, a scope has the name of its claim.
	out, claims := proto.CloneOf(identity), ProviderConfig("", next).Claims
	if drops(claims.Groups) {
		out.Groups = nil
	}
	if drops(claims.Roles) {
		out.Roles = nil
	}
	return out
}

// TryToken reads the claims of a credential that is already verified under the next settings. Its audience does not
// matter, since its holder can get a token for another one.
func (p *Providers) TryToken(tenantID string, next *v1.IdentityProvider, authorization string) *nodev1.Identity {
	t, err := parse(authorization[strings.LastIndexAny(authorization, " "+caller.ProviderSeparator)+1:])
	if err != nil {
		return nil
	}

	identity, _ := p.issuerOf(tenantID, next, nil).identify(checked{claims: t.claims})
	return identity
}

// TryRefresh asks the provider about a person, and reads its answer under the next settings. It also returns the refresh
// token that may have replaced the used one.
func (p *Providers) TryRefresh(
	ctx context.Context,
	tenantID string,
	next *v1.IdentityProvider,
	refreshToken string,
) (identity *nodev1.Identity, nextToken string) {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, oauth2.HTTPClient, p.client), signInTimeout)
	defer cancel()

	tokens, err := refresh(ctx, tenantID, next, refreshToken)
	if err != nil {
		return nil, ""
	}

	keys := p.newKeys(next.GetIssuer(), 0)
	defer keys.stop()
	person, _ := p.readPerson(ctx, p.issuerOf(tenantID, next, keys.keySet), tokens, "")
	return person.Confirmation.GetIdentity(), refreshTokenOf(tokens)
}
