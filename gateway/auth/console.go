package auth

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// ConsoleClient is the web console's registration at an issuer, as a public OAuth client without a secret. All fields
// are public.
type ConsoleClient struct {
	ClientID string `yaml:"client_id"`
	// Name is the issuer's display name. Default: its host.
	Name string `yaml:"name"`
	// Scopes are requested in addition to openid. Default: those of the issuer.
	Scopes []string `yaml:"scopes"`
	// Parameters are added to the authorization request, such as audience or resource.
	Parameters map[string]string `yaml:"parameters"`
	// IDToken makes the ID token the credential, for issuers whose access tokens are not JWTs.
	IDToken bool `yaml:"id_token"`
}

func (c *IssuerConfig) checkConsole() error {
	client := c.Console
	switch {
	case client == nil:
		return nil
	case client.ClientID == "":
		return errors.New("console.client_id is not set")
	case client.IDToken && !slices.Contains(c.Audiences, client.ClientID):
		return errors.New(
			"console.id_token: audiences must include the client id, because ID tokens are issued to the client",
		)
	}
	for name := range client.Parameters {
		switch name {
		case "client_secret":
			return errors.New(
				"console.parameters are public: register the console as a public client and remove client_secret",
			)
		case "client_id", "redirect_uri", "response_type", "response_mode", "scope", "state", "nonce",
			"code_challenge", "code_challenge_method":
			return fmt.Errorf("console.parameters: %q is reserved; the console sets it", name)
		}
	}
	if err := errors.Join(checkURL(c.Issuer), checkScopes(client.Scopes)); err != nil {
		return fmt.Errorf("console: %w", err)
	}
	return nil
}

// Endpoints holds the parts of an issuer's discovery document that a browser needs to sign in.
type Endpoints struct {
	Authorization string `json:"authorization_endpoint"`
	Token         string `json:"token_endpoint"`
	Revocation    string `json:"revocation_endpoint,omitempty"`
	EndSession    string `json:"end_session_endpoint,omitempty"`

	IDTokenAlgorithms []string `json:"id_token_signing_alg_values_supported,omitempty"`
	// NamesItself means that its authorization responses carry the parameter iss (RFC 9207).
	NamesItself bool `json:"authorization_response_iss_parameter_supported,omitempty"`
}

// DiscoverEndpoints fetches an issuer's sign-in endpoints. All must use https, or http on loopback.
func DiscoverEndpoints(ctx context.Context, issuer string) (Endpoints, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTime)
	defer cancel()
	doc, err := discover(ctx, newClient(), issuer)
	if err != nil {
		return Endpoints{}, err
	}
	if err := doc.check(); err != nil {
		return Endpoints{}, err
	}
	return doc.Endpoints, nil
}

// addresses returns the endpoints that the issuer has.
func (e Endpoints) addresses() []string {
	all := []string{e.Authorization, e.Token, e.Revocation, e.EndSession}
	return slices.DeleteFunc(all, func(address string) bool { return address == "" })
}

func (e Endpoints) check() error {
	if e.Authorization == "" || e.Token == "" {
		return errors.New("the OIDC discovery document lacks authorization_endpoint or token_endpoint")
	}
	for _, address := range e.addresses() {
		if err := checkURL(address); err != nil {
			return err
		}
	}
	return nil
}
