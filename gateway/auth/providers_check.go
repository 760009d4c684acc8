package auth

import (
	"context"
	"errors"
	"net/http"

	"golang.org/x/oauth2"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Check contacts a tenant's saved provider, and returns what an admin should correct. The texts repeat nothing that the
// tenant or the provider has written, so an operator may see them.
func (p *Providers) Check(
	ctx context.Context,
	tenantID string,
	provider *v1.IdentityProvider,
) (problems []*v1.IdentityProviderProblem) {
	offered, err := p.probe(ctx, provider)
	if err != nil {
		return []*v1.IdentityProviderProblem{{
			Message: "The identity provider's discovery document or keys cannot be read.",
			Fix:     "To see the cause, save the settings again: granary sso set",
		}}
	}

	if p.wasClientRejected(tenantID, provider) || provider.GetPreset() != "" && p.RejectsClient(ctx, provider) {
		problems = append(problems, &v1.IdentityProviderProblem{
			Message: "The identity provider rejects the client id or client secret, so single sign-on fails.",
			Fix:     "Create a new secret at the provider, and save it: granary sso set --client-secret-file FILE",
		})
	}
	if problem := checkGroupsScope(provider, offered.GetDefaultScopes()); problem != nil {
		problems = append(problems, problem)
	}
	return problems
}

// checkSecret refuses a secret that would stop every session.
func (p *Providers) checkSecret(ctx context.Context, provider *v1.IdentityProvider, tokenURL string) error {
	if provider.GetClientSecret() == "" || !p.rejectsClientAt(ctx, provider, tokenURL) {
		return nil
	}
	return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonProviderInvalid,
		"The identity provider rejects this client id or secret (invalid_client).")
}

// RejectsClient redeems a made-up code, to learn whether the provider rejects the client. Any other response passes, since
// some providers look at the code first.
func (p *Providers) RejectsClient(ctx context.Context, provider *v1.IdentityProvider) bool {
	return p.rejectsClientAt(ctx, provider, provider.GetEndpoints().GetToken())
}

func (p *Providers) rejectsClientAt(ctx context.Context, provider *v1.IdentityProvider, tokenURL string) bool {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, oauth2.HTTPClient, p.client), fetchTime)
	defer cancel()

	client := clientOf("", provider, "")
	client.Endpoint.TokenURL = tokenURL
	_, err := requestTokens(client, func(c *oauth2.Config) (*oauth2.Token, error) {
		// Without PKCE, a provider may take a public client for one that has forgotten its secret.
		return c.Exchange(ctx, "granary-checks-its-client-secret", oauth2.VerifierOption(oauth2.GenerateVerifier()))
	})
	return isClientRejected(err)
}

// isClientRejected reports whether a token request failed for its client id or secret. Keycloak calls a wrong secret
// unauthorized_client, which with status 400 means a forbidden grant type.
func isClientRejected(err error) bool {
	response, ok := errors.AsType[*oauth2.RetrieveError](err)
	if !ok {
		return false
	}

	isUnauthorized := response.Response.StatusCode == http.StatusUnauthorized
	return response.ErrorCode == "invalid_client" || response.ErrorCode == "unauthorized_client" && isUnauthorized
}

// noteTokenResponse remembers what a real request has shown about the saved client, which a made-up code may not.
func (p *Providers) noteTokenResponse(tenantID string, provider *v1.IdentityProvider, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	switch {
	case err == nil:
		delete(p.rejectedClients, tenantID)
	case isClientRejected(err) && len(p.rejectedClients) < maxProviders:
		p.rejectedClients[tenantID] = caller.ProviderVersion(provider)
	}
}

func (p *Providers) wasClientRejected(tenantID string, provider *v1.IdentityProvider) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	version, found := p.rejectedClients[tenantID]
	return found && version == caller.ProviderVersion(provider)
}
