package auth

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	tenantAudiencePrefix = "urn:granary:tenant:"
	maxEndpointBytes     = 2048
)

// providerAlgorithms are those of [methods] without ES512, which takes milliseconds to verify.
var providerAlgorithms = []string{"RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "EdDSA"}

// TenantAudience returns the audience by which a token names its tenant.
func TenantAudience(tenant string) string { return tenantAudiencePrefix + tenant }

// ProviderConfig returns a tenant's provider as an issuer for that tenant alone, with all defaults applied.
func ProviderConfig(tenant string, p *v1.IdentityProvider) IssuerConfig {
	audience := TenantAudience(tenant)
	if p.GetUseIdToken() {
		audience = p.GetClientId()
	}

	c := IssuerConfig{
		Issuer:     p.GetIssuer(),
		Audiences:  []string{cmp.Or(p.GetAudience(), audience)},
		Algorithms: providerAlgorithms,
		Discovery:  true,
		Tenant:     tenant,
		Roles:      p.GetRoles(),
		Scopes:     p.GetScopes(),
		TrustEmail: p.GetTrustEmail(),
		Claims: ClaimNames{
			Subject: p.GetSubjectClaim(),
			Roles:   p.GetRolesClaim(),
			Groups:  p.GetGroupsClaim(),
			Email:   p.GetEmailClaim(),
		},
	}
	if c.Roles == nil {
		c.Roles = map[string]string{} // nil would make the provider's own role "admin" an admin here
	}
	if len(c.Scopes) == 0 {
		c.Scopes = p.GetEndpoints().GetDefaultScopes()
	}
	if len(c.Scopes) == 0 {
		c.Scopes = []string{"email"} // the address links a user to a member
	}

	if p.GetClientId() != "" {
		c.Console = &ConsoleClient{
			ClientID:   p.GetClientId(),
			Name:       cmp.Or(p.GetDisplayName(), presetOf(p).name),
			Parameters: p.GetParameters(),
			IDToken:    p.GetUseIdToken(),
		}
	}
	return c.withDefaults()
}

// Discover validates the settings of a tenant's provider, and checks that its keys can be fetched. It returns the
// endpoints for the console, or nil if the settings have no client. Its error is an *apierror.Error or the context's.
func (p *Providers) Discover(
	ctx context.Context,
	tenant string,
	provider *v1.IdentityProvider,
) (*v1.IdentityProviderEndpoints, error) {
	if err := p.checkSettings(tenant, provider); err != nil {
		return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonProviderInvalid,
			"The identity provider cannot be used: %v.", err)
	}

	endpoints, err := p.probe(ctx, provider)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonProviderUnreachable,
			"The identity provider's discovery document or keys cannot be read: %.600s.",
			strings.TrimPrefix(p.explain(err), ErrKeySet.Error()+": "))
	}
	return endpoints, p.checkSecret(ctx, provider, endpoints.GetToken())
}

func (p *Providers) checkSettings(tenant string, provider *v1.IdentityProvider) error {
	c := ProviderConfig(tenant, provider)
	audience := c.Audiences[0]

	switch {
	case provider.GetUseIdToken() && provider.GetClientId() == "":
		return errors.New("use_id_token requires client_id")
	case provider.GetUseIdToken() && audience != provider.GetClientId():
		return errors.New("with use_id_token, leave audience empty, because ID tokens are issued to the client")
	case strings.HasPrefix(audience, tenantAudiencePrefix) && audience != TenantAudience(tenant):
		return fmt.Errorf("the audience %q names another tenant", audience)
	case provider.GetTrustUnverifiedEmail() && len(provider.GetDomains()) == 0:
		return errors.New("unverified addresses can be trusted only within your domains, so name at least one")
	case p.operators[audience]:
		return fmt.Errorf("the audience %q is reserved", audience)
	case strings.Contains(c.Issuer, "?"):
		return errors.New("the issuer must not have a query")
	}

	// The source comes first, because its error says that an issuer is a URL.
	return cmp.Or(c.checkSource(), c.checkTrust(), c.checkMeaning(), c.checkConsole(), checkPreset(provider))
}

// probe reads a provider's discovery document and keys.
func (p *Providers) probe(ctx context.Context, provider *v1.IdentityProvider) (*v1.IdentityProviderEndpoints, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTime)
	defer cancel()

	doc, err := discover(ctx, p.client, provider.GetIssuer())
	if err != nil {
		return nil, err
	}
	keys, err := get(ctx, p.client, doc.Keys, maxProviderSetBytes)
	if err != nil {
		return nil, err
	}
	if _, _, err := parseProviderSet(keys); err != nil {
		return nil, err
	}

	if provider.GetClientId() == "" {
		return nil, nil
	}
	return doc.providerEndpoints(provider)
}

// providerEndpoints checks the endpoints of a sign-in at a tenant's provider, and converts them.
func (d discovery) providerEndpoints(provider *v1.IdentityProvider) (*v1.IdentityProviderEndpoints, error) {
	if err := d.check(); err != nil {
		return nil, err
	}

	addresses := d.addresses()
	if provider.GetPreset() == "" {
		d.Userinfo = ""
	} else if d.Userinfo != "" {
		addresses = append(addresses, d.Userinfo)
	}
	for _, address := range addresses {
		if len(address) > maxEndpointBytes {
			return nil, fmt.Errorf("an endpoint is longer than %d bytes", maxEndpointBytes)
		}

		// Plain HTTP is for a provider on loopback. A remote one must not point at the user's own machine with it.
		if !isHTTPS(address) && isHTTPS(d.Issuer) {
			return nil, fmt.Errorf("%.256q must use https", address)
		}
	}

	var scopes []string
	_ = json.Unmarshal(d.Scopes, &scopes) // without a list, no optional scope is requested

	isUnused := func(alg string) bool { return !slices.Contains(d.IDTokenAlgorithms, alg) }
	return &v1.IdentityProviderEndpoints{
		Authorization:     d.Authorization,
		Token:             d.Token,
		Revocation:        d.Revocation,
		EndSession:        d.EndSession,
		IdTokenAlgorithms: slices.DeleteFunc(slices.Clone(providerAlgorithms), isUnused),
		SendsIssuer:       d.NamesItself,
		Userinfo:          d.Userinfo,
		DefaultScopes:     presetOf(provider).defaultScopes(scopes),
	}, nil
}

func isHTTPS(address string) bool { return strings.HasPrefix(strings.ToLower(address), "https:") }
