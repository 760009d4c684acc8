package oidctest

import (
	"maps"
	"net/http"
	"strings"
)

func googleDialect() dialect {
	return dialect{
		authorize: endpoint{path: "/o/oauth2/v2/auth"},
		token:     endpoint{path: "/token", onAPI: true},
		keys:      endpoint{path: "/oauth2/v3/certs", onAPI: true},
		userinfo:  endpoint{path: "/v1/userinfo", onAPI: true},
		revoke:    endpoint{path: "/revoke", onAPI: true},

		scopes:      []string{"openid", "email", "profile"},
		claims:      googleClaims,
		checkClient: checkGoogleClient,

		unknownClient: "The OAuth client was not found.",
		wrongSecret:   "Unauthorized",
		wrongRedirect: "redirect_uri_mismatch",
		wrongScope:    "Some requested scopes were invalid.",
		disabled:      "Token has been expired or revoked.",

		renewal:        omitToken,
		usesAccessType: true,
	}
}

// googleClaims has the account's own domain as hd. The request's hd parameter is a hint, which keeps nobody out.
func googleClaims(d disclosure) (idToken, userinfo Claims) {
	userinfo = d.only("email", "email_verified", "name")
	if _, domain, found := strings.Cut(d.account.Email, "@"); found && !d.account.Personal && domain != "gmail.com" {
		userinfo["hd"] = domain
	}

	idToken = maps.Clone(userinfo)
	idToken["azp"] = d.client.ID
	return idToken, userinfo
}

func checkGoogleClient(_ Client, _ *http.Request, secret string) *oauthError {
	if secret == "" {
		return &oauthError{"invalid_request", "client_secret is missing."}
	}
	return nil
}
