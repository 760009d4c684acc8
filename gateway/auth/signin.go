package auth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/zitadel/oidc/v3/pkg/oidc"
	"golang.org/x/oauth2"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The server as a relying party: the authorization code flow of OpenID Connect, and rechecks with its refresh token.

// DefaultMaxAge is the default of [ProvidersConfig.MaxAge].
const DefaultMaxAge = time.Hour

const (
	// signInTimeout covers all requests to the provider for one sign-in or recheck.
	signInTimeout = 20 * time.Second
	// maxRefreshTokenBytes is several times the size of Entra ID's. The tenant keeps one for each member in memory.
	maxRefreshTokenBytes = 8 << 10
)

// SignIn is what a provider has stated about a person.
type SignIn struct {
	Confirmation *nodev1.Confirmation
	// Claims is also set with an error of the reason SSO_REJECTED, so that a test can show them.
	Claims map[string]any
	// Warnings say what an admin should correct at the provider.
	Warnings []string
}

// FinishSignIn redeems the code of an attempt, and returns the person. Its error is an *apierror.Error.
func (p *Providers) FinishSignIn(
	ctx context.Context,
	a Attempt,
	provider *v1.IdentityProvider,
	callbackURL string,
) (SignIn, error) {
	code, err := a.codeIn(callbackURL, provider)
	if err != nil {
		return SignIn{}, err
	}

	ctx, cancel := context.WithTimeout(context.WithValue(ctx, oauth2.HTTPClient, p.client), signInTimeout)
	defer cancel()

	tokens, err := requestTokens(
		clientOf(a.Tenant, provider, a.RedirectURI),
		func(c *oauth2.Config) (*oauth2.Token, error) {
			return c.Exchange(ctx, code, oauth2.VerifierOption(a.Verifier))
		},
	)
	if a.Tested == nil {
		p.noteTokenResponse(a.Tenant, provider, err)
	}
	if err != nil {
		return SignIn{}, p.explainTokenError(err, provider.GetClientSecret())
	}

	if a.Tested == nil {
		return p.readPerson(ctx, p.issuerOf(a.Tenant, provider, p.keysOf(a.Tenant, provider)), tokens, a.Nonce)
	}

	// A test must not displace the keys of the saved provider.
	keys := p.newKeys(provider.GetIssuer(), 0)
	defer keys.stop()
	return p.readPerson(ctx, p.issuerOf(a.Tenant, provider, keys.keySet), tokens, a.Nonce)
}

// Recheck implements [caller.Rechecker].
func (p *Providers) Recheck(
	ctx context.Context,
	tenantID string,
	provider *v1.IdentityProvider,
	refreshToken string,
) (*nodev1.Confirmation, error) {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, oauth2.HTTPClient, p.client), signInTimeout)
	defer cancel()

	tokens, err := refresh(ctx, tenantID, provider, refreshToken)
	p.noteTokenResponse(tenantID, provider, err)
	switch {
	case slices.Contains(grantEnded, errorCodeOf(err)):
		return nil, tenant.SSORejectedError("The identity provider has ended the sign-in: %s.", errorCodeOf(err))
	case err != nil:
		return nil, p.explainTokenError(err, provider.GetClientSecret(), refreshToken)
	}

	var person SignIn
	i := p.issuerOf(tenantID, provider, p.keysOf(tenantID, provider))
	if idTokenOf(tokens) == "" { // OpenID Connect Core, section 12.2, allows that
		person.Confirmation = p.confirm(nil, tokens)
		person.Confirmation.Userinfo, err = p.readUserinfo(ctx, i, tokens)
	} else {
		person, err = p.readPerson(ctx, i, tokens, "")
	}
	if err != nil {
		return &nodev1.Confirmation{RefreshToken: refreshTokenOf(tokens)}, err
	}
	return person.Confirmation, nil
}

func refresh(ctx context.Context, tenantID string, provider *v1.IdentityProvider, token string) (*oauth2.Token, error) {
	return requestTokens(clientOf(tenantID, provider, ""), func(c *oauth2.Config) (*oauth2.Token, error) {
		return c.TokenSource(ctx, &oauth2.Token{RefreshToken: token}).Token()
	})
}

// grantEnded lists the errors after which only a new sign-in helps. An expired client secret is not among them, because
// it says nothing about the person.
var grantEnded = []string{
	"invalid_grant", "invalid_scope", "access_denied", "interaction_required", "login_required", "consent_required",
	"admin_policy_enforced",
}

func (p *Providers) confirm(identity *nodev1.Identity, tokens *oauth2.Token) *nodev1.Confirmation {
	c := &nodev1.Confirmation{
		Identity:     identity,
		Lifetime:     durationpb.New(p.maxAge),
		RefreshToken: refreshTokenOf(tokens),
	}
	if c.GetRefreshToken() == "" {
		c.Lifetime = durationpb.New(p.maxAgeWithoutRefresh)
	}
	return c
}

func refreshTokenOf(tokens *oauth2.Token) string {
	if len(tokens.RefreshToken) > maxRefreshTokenBytes {
		return ""
	}
	return tokens.RefreshToken
}

func idTokenOf(tokens *oauth2.Token) string {
	token, _ := tokens.Extra("id_token").(string)
	return token
}

func clientOf(tenantID string, provider *v1.IdentityProvider, redirectURI string) *oauth2.Config {
	scopes := ProviderConfig(tenantID, provider).Scopes
	if !slices.Contains(scopes, oidc.ScopeOpenID) {
		scopes = append([]string{oidc.ScopeOpenID}, scopes...)
	}

	return &oauth2.Config{
		ClientID:     provider.GetClientId(),
		ClientSecret: provider.GetClientSecret(),
		RedirectURL:  redirectURI,
		Scopes:       scopes,
		Endpoint: oauth2.Endpoint{
			AuthURL:  provider.GetEndpoints().GetAuthorization(),
			TokenURL: provider.GetEndpoints().GetToken(),
		},
	}
}

// requestTokens sends a secret in the header, which is the standard's default, and in the body if the provider rejects
// that. The library's own detection would repeat the request after any error, and so use a code or a token twice.
func requestTokens(c *oauth2.Config, request func(*oauth2.Config) (*oauth2.Token, error)) (*oauth2.Token, error) {
	if c.ClientSecret != "" {
		c.Endpoint.AuthStyle = oauth2.AuthStyleInHeader
		if tokens, err := request(c); errorCodeOf(err) != "invalid_client" {
			return tokens, err
		}
	}

	c.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	return request(c)
}

// errorCodeOf returns the code of an error response (RFC 6749, section 5.2), or "".
func errorCodeOf(err error) string {
	if response, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		return response.ErrorCode
	}
	return ""
}

// explainTokenError repeats neither the body of an unexpected response, nor a secret that the provider quotes.
func (p *Providers) explainTokenError(err error, secrets ...string) error {
	response, ok := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case !ok:
		return tenant.SSOFailedError("The identity provider's token endpoint cannot be used: %.300s.", p.explain(err))
	case response.ErrorCode == "":
		return tenant.SSOFailedError(
			"The identity provider's token endpoint returned HTTP %d.",
			response.Response.StatusCode,
		)
	case isClientRejected(err):
		return tenant.SSOFailedError(
			"The identity provider has rejected Granary's client id or secret (invalid_client). " +
				"Ask an admin whether the secret has expired.",
		)
	}

	description := response.ErrorDescription
	for _, secret := range secrets {
		if secret != "" {
			description = strings.ReplaceAll(description, secret, redacted)
		}
	}
	return providerError(response.ErrorCode, description)
}

func providerError(code, description string) error {
	text := strings.TrimSpace(fmt.Sprintf("%.64s. %.400s", code, description))
	return tenant.SSOFailedError("The identity provider returned the error %s", strings.ToValidUTF8(text, "?"))
}
