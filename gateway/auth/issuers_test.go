package auth

import (
	"slices"
	"testing"

	"github.com/golang-jwt/jwt/v5"
)

// B1: tokens in the formats of common issuers verify, with only their claim names configured.
func TestTokensOfCommonIssuersVerify_B1(t *testing.T) {
	k := testKeys()["rsa"]
	for name, c := range map[string]struct {
		change func(*IssuerConfig)
		header map[string]any
		claims jwt.MapClaims
		roles  []string
	}{
		"Auth0, an organization": {func(c *IssuerConfig) {
			c.TenantNames, c.Claims.Roles = map[string]string{"org_9ybsU1dN2dKfDkBi": "acme"}, "permissions"
		}, nil,
			jwt.MapClaims{
				"sub":         "auth0|5f7c8ec7c33c6c004bbafe82",
				"aud":         []string{"api", "https://example.eu.auth0.com/userinfo"},
				"org_id":      "org_9ybsU1dN2dKfDkBi",
				"azp":         "my_client_id",
				"scope":       "openid profile",
				"permissions": []string{"viewer"},
				"iat":         epoch.Unix(),
			},
			[]string{"viewer"}},
		"Clerk, a session": {func(c *IssuerConfig) {
			c.TenantNames, c.Audiences = map[string]string{"org_2aGqJ7x": "acme"}, []string{"https://example.com"}
			c.Claims = ClaimNames{Tenant: "/o/id", Roles: "/o/rol", Audience: "azp"}
		}, map[string]any{"cat": "cl_B7d4PD111AAA"},
			jwt.MapClaims{
				"aud":    nil,
				"org_id": nil,
				"sub":    "user_2aGqJ6b",
				"azp":    "https://example.com",
				"sid":    "sess_2aGq",
				"v":      2,
				"fva":    []int{7, -1},
				"o":      map[string]any{"id": "org_2aGqJ7x", "slg": "acme-inc", "rol": "admin"},
			},
			[]string{"admin"}},
		"IdentityServer, one role": {func(c *IssuerConfig) { c.Claims.Roles, c.Tenant = "role", "acme" }, map[string]any{"typ": "at+jwt"},
			jwt.MapClaims{
				"org_id":    nil,
				"client_id": "mvc",
				"role":      "editor",
				"idp":       "local",
				"amr":       []string{"pwd"},
				"scope":     []string{"api"},
			},
			[]string{"editor"}},
		"Cognito, an access token": {func(c *IssuerConfig) {
			c.Audiences, c.Claims.Audience, c.Claims.Roles, c.Tenant = []string{"57cbishk4j24pabc1234567890"}, "client_id", "cognito:groups", "acme"
		}, nil,
			jwt.MapClaims{
				"aud":            nil,
				"org_id":         nil,
				"sub":            "aaaaaaaa-bbbb-cccc-dddd-eeeeeeeeeeee",
				"client_id":      "57cbishk4j24pabc1234567890",
				"token_use":      "access",
				"cognito:groups": []string{"viewer"},
				"version":        2,
				"username":       "janedoe@example.com",
			},
			[]string{"viewer"}},
	} {
		idp := newIDP(t, jwkOf("k", "RS256", k.Public()))
		config := idp.config()
		c.change(&config)
		a, _ := tokens(t, config)
		token := jwt.NewWithClaims(jwt.SigningMethodRS256, claimsOf(idp.URL, c.claims))
		token.Header["kid"] = "k"
		for n, v := range c.header {
			token.Header[n] = v
		}
		text, err := token.SignedString(k)
		if err != nil {
			t.Fatal(err)
		}
		if p, err := a.Verify(t.Context(), text); err != nil || p.Tenant != "acme" || !slices.Equal(p.Roles, c.roles) {
			t.Errorf("%s: %+v %v", name, p, err)
		}
	}
}
