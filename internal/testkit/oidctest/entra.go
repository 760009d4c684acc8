package oidctest

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"
)

// EntraTenant is the directory ID in the issuer and the tid claim of the flavor [Entra].
const EntraTenant = "7d3c1f52-9a40-4b6e-8c15-2e6f0b9d4a71"

// entraOverageLimit is the most groups in a token, by Microsoft's "ID token claims reference".
const entraOverageLimit = 200

func entraDialect() dialect {
	const tenant = "/" + EntraTenant
	return dialect{
		issuerPath:    tenant + "/v2.0",
		authorize:     endpoint{path: tenant + "/oauth2/v2.0/authorize"},
		token:         endpoint{path: tenant + "/oauth2/v2.0/token"},
		keys:          endpoint{path: tenant + "/discovery/v2.0/keys"},
		logout:        endpoint{path: tenant + "/oauth2/v2.0/logout"},
		userinfo:      endpoint{path: "/oidc/userinfo", onAPI: true},
		memberObjects: endpoint{path: "/v1.0/me/getMemberObjects", onAPI: true},

		scopes:      []string{"openid", "profile", "email", "offline_access", "User.Read"},
		claims:      entraClaims,
		checkClient: checkEntraClient,

		unknownClient: "AADSTS700016: The application was not found in the directory.",
		wrongSecret:   "AADSTS7000215: Invalid client secret provided.",
		wrongRedirect: "AADSTS50011: The redirect URI does not match those configured for the application.",
		wrongScope:    "AADSTS70011: The provided value for the input parameter 'scope' is not valid.",
		disabled:      "AADSTS50057: The user account is disabled.",

		renewal:             addToken,
		hasPairwiseSubjects: true,
		hasSparseMetadata:   true,
	}
}

func entraClaims(d disclosure) (idToken, userinfo Claims) {
	idToken = d.only("email", "name", "preferred_username", "groups")
	idToken["ver"] = "2.0"
	idToken["tid"] = EntraTenant
	if slices.Contains(d.scopes, "profile") {
		idToken["oid"] = d.account.ID
	}

	// The real pointer names the former Azure AD Graph, so this one leads nowhere either.
	if d.client.Groups && len(d.account.Groups) > entraOverageLimit {
		pointer := d.apiURL + "/" + EntraTenant + "/users/" + d.account.ID + "/getMemberObjects"
		delete(idToken, "groups")
		idToken["_claim_names"] = Claims{"groups": "src1"}
		idToken["_claim_sources"] = Claims{"src1": Claims{"endpoint": pointer}}
	}
	return idToken, d.only("email", "name")
}

// checkEntraClient tells the platforms Web and Single-page application apart.
func checkEntraClient(c Client, r *http.Request, secret string) *oauthError {
	isSPA, isCrossOrigin := c.Secret == "", r.Header.Get("Origin") != ""
	switch {
	case isSPA && secret != "":
		return &oauthError{"invalid_client", "AADSTS700025: Client is public, so it must present no 'client_secret'."}
	case isSPA && !isCrossOrigin:
		return &oauthError{"invalid_request", "AADSTS9002327: Tokens issued for the 'Single-Page Application' " +
			"client-type may only be redeemed via cross-origin requests."}
	case !isSPA && isCrossOrigin:
		return &oauthError{"invalid_request", "AADSTS9002326: Cross-origin token redemption is permitted only " +
			"for the 'Single-Page Application' client-type."}
	case !isSPA && secret == "":
		return &oauthError{"invalid_client", "AADSTS7000218: The request body must contain 'client_secret'."}
	}
	return nil
}

// serveMemberObjects is the call of Microsoft Graph that resolves a groups overage.
func (f *Fake) serveMemberObjects(w http.ResponseWriter, r *http.Request) {
	fail := func(status int, code string) { writeJSON(w, status, Claims{"error": Claims{"code": code}}) }

	var body struct {
		SecurityEnabledOnly *bool `json:"securityEnabledOnly"`
	}
	isJSON := strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") &&
		json.NewDecoder(r.Body).Decode(&body) == nil

	switch g, isValid := f.bearerGrant(r); {
	case !isValid:
		fail(http.StatusUnauthorized, "InvalidAuthenticationToken")
	case !slices.Contains(g.scopes, "User.Read"):
		fail(http.StatusForbidden, "Authorization_RequestDenied")
	case !isJSON || body.SecurityEnabledOnly == nil:
		fail(http.StatusBadRequest, "Request_BadRequest")
	default:
		writeJSON(w, http.StatusOK, Claims{"value": append([]string{}, f.accounts[g.account].Groups...)})
	}
}
