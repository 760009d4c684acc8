package oidctest

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
)

// Flavor names the provider that a [Fake] imitates.
type Flavor string

// The flavors.
const (
	Standard   Flavor = "standard" // follows OpenID Connect Core and RFC 9700
	Google     Flavor = "google"
	Entra      Flavor = "entra"
	Okta       Flavor = "okta"        // the org authorization server
	OktaCustom Flavor = "okta-custom" // the custom authorization server "default"
)

// dialect is everything in which the providers differ.
type dialect struct {
	issuerPath                       string
	authorize, token, keys, userinfo endpoint
	revoke, logout, memberObjects    endpoint // optional

	scopes []string
	// claims returns what the provider says about a person, apart from the claims of the protocol.
	claims func(disclosure) (idToken, userinfo Claims)
	// checkClient refuses a request of a known client, before its secret is compared. It may be nil.
	checkClient func(c Client, r *http.Request, secret string) *oauthError

	// These are the descriptions of errors.
	unknownClient, wrongSecret, wrongRedirect, wrongScope, disabled string

	renewal             renewal
	maxGroups           int  // a token request fails with more; 0: no limit
	usesAccessType      bool // instead of the scope offline_access
	hasPairwiseSubjects bool
	hasSparseMetadata   bool // discovery does not mention PKCE, and keys have no alg
	hasIssuerInResponse bool // RFC 9207
}

type endpoint struct {
	path  string
	onAPI bool // on another host than the issuer
}

// renewal is what a refresh does with the refresh token.
type renewal int

const (
	rotateIfPublic renewal = iota // a public client's token works once, and others get theirs back
	omitToken                     // the response has none, and the old one stays valid
	addToken                      // the response has a new one, and the old one stays valid
)

func dialectOf(flavor Flavor) (dialect, error) {
	switch flavor {
	case Standard:
		return standardDialect(), nil
	case Google:
		return googleDialect(), nil
	case Entra:
		return entraDialect(), nil
	case Okta:
		return oktaOrgDialect(), nil
	case OktaCustom:
		return oktaCustomDialect(), nil
	}
	return dialect{}, fmt.Errorf("the flavor %q is not standard, google, entra, okta or okta-custom", flavor)
}

func standardDialect() dialect {
	return dialect{
		authorize: endpoint{path: "/authorize"},
		token:     endpoint{path: "/token"},
		keys:      endpoint{path: "/keys"},
		userinfo:  endpoint{path: "/userinfo"},
		revoke:    endpoint{path: "/revoke"},
		logout:    endpoint{path: "/logout"},

		scopes: []string{"openid", "profile", "email", "offline_access", "groups"},
		claims: func(d disclosure) (Claims, Claims) { return d.standardClaims(), d.standardClaims() },

		unknownClient: "The client is unknown.",
		wrongSecret:   "The client secret is wrong.",
		wrongRedirect: "The redirect URI is not registered.",
		wrongScope:    "A scope is unknown.",
		disabled:      "The account is disabled.",

		hasIssuerInResponse: true,
	}
}

// disclosure is what decides the claims about a person.
type disclosure struct {
	account Account
	client  Client
	scopes  []string
	apiURL  string
}

// standardClaims returns the claims of the scopes, and the groups if the client is set up for them.
func (d disclosure) standardClaims() Claims {
	a, claims := d.account, Claims{}
	if slices.Contains(d.scopes, "email") && a.Email != "" {
		claims["email"] = a.Email
		claims["email_verified"] = !a.Unverified
	}
	if slices.Contains(d.scopes, "profile") {
		claims["name"] = cmp.Or(a.Name, a.ID)
		claims["preferred_username"] = cmp.Or(a.Username, a.Email, a.ID)
	}
	if d.client.Groups && len(a.Groups) > 0 {
		claims["groups"] = a.Groups
	}
	return claims
}

// only returns some of the standard claims.
func (d disclosure) only(names ...string) Claims {
	claims := d.standardClaims()
	maps.DeleteFunc(claims, func(name string, _ any) bool { return !slices.Contains(names, name) })
	return claims
}
