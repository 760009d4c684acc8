package oidctest

import (
	"net/http"
	"slices"
)

// oktaOrgDialect has a thin ID token: the groups need their scope, and are only in userinfo.
func oktaOrgDialect() dialect {
	d := oktaDialect("/oauth2")
	d.scopes = append(d.scopes, "groups")
	d.claims = func(d disclosure) (Claims, Claims) {
		d.client.Groups = d.client.Groups && slices.Contains(d.scopes, "groups")
		return d.only("email", "name", "preferred_username"), d.standardClaims()
	}
	return d
}

// oktaCustomDialect has no scope for groups. Its admin adds a claim that every ID token includes.
func oktaCustomDialect() dialect {
	d := oktaDialect("/oauth2/default")
	d.issuerPath = "/oauth2/default"
	d.claims = func(d disclosure) (Claims, Claims) {
		return d.only("email", "name", "preferred_username", "groups"), d.standardClaims()
	}
	return d
}

func oktaDialect(base string) dialect {
	return dialect{
		authorize: endpoint{path: base + "/v1/authorize"},
		token:     endpoint{path: base + "/v1/token"},
		keys:      endpoint{path: base + "/v1/keys"},
		userinfo:  endpoint{path: base + "/v1/userinfo"},
		revoke:    endpoint{path: base + "/v1/revoke"},
		logout:    endpoint{path: base + "/v1/logout"},

		scopes:      []string{"openid", "profile", "email", "address", "phone", "offline_access"},
		checkClient: checkOktaClient,

		unknownClient: "Invalid value for 'client_id' parameter.",
		wrongSecret:   "The client secret supplied for a confidential client is invalid.",
		wrongRedirect: "The 'redirect_uri' parameter must be a Login redirect URI in the client app settings.",
		wrongScope:    "One or more scopes are not configured for the authorization server resource.",
		disabled:      "The refresh token is invalid or expired.",

		maxGroups: 100,
	}
}

// checkOktaClient requires the default method of a registration: client_secret_basic, or none for a public client.
func checkOktaClient(c Client, r *http.Request, _ string) *oauthError {
	if _, _, isBasic := r.BasicAuth(); isBasic != (c.Secret != "") {
		return &oauthError{"invalid_client", "The client is registered with another authentication method."}
	}
	return nil
}
