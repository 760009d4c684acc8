package oauth

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/zitadel/oidc/v3/pkg/oidc"
)

// registration is the request and the response of dynamic client registration (RFC 7591). Other metadata is ignored.
type registration struct {
	ClientName    string   `json:"client_name,omitempty"`
	RedirectURIs  []string `json:"redirect_uris"`
	AuthMethod    string   `json:"token_endpoint_auth_method"`
	GrantTypes    []string `json:"grant_types"`
	ResponseTypes []string `json:"response_types"`
	Scope         string   `json:"scope"`

	ClientID        string `json:"client_id"`
	IssuedAt        int64  `json:"client_id_issued_at"`
	ClientSecret    string `json:"client_secret,omitempty"`
	SecretExpiresAt int64  `json:"client_secret_expires_at"` // 0: never
}

// register serves dynamic client registration. Anybody may register, because that grants and stores nothing.
func (a adapter) register(w http.ResponseWriter, r *http.Request) {
	refuse := func(code, description string) {
		writeJSON(w, http.StatusBadRequest, map[string]string{"error": code, "error_description": description})
	}

	var asked registration
	if json.NewDecoder(http.MaxBytesReader(w, r.Body, maxMetadataBytes)).Decode(&asked) != nil {
		refuse("invalid_client_metadata", "the body must be client metadata in JSON, of at most 16 KiB")
		return
	}
	if len(asked.RedirectURIs) == 0 {
		refuse("invalid_redirect_uri", "redirect_uris is required")
		return
	}
	for _, uri := range asked.RedirectURIs {
		if err := checkRedirectURI(uri); err != nil {
			refuse("invalid_redirect_uri", err.Error())
			return
		}
	}

	method := cmp.Or(asked.AuthMethod, string(oidc.AuthMethodBasic)) // the default of RFC 7591
	if !slices.Contains(authMethods, method) {
		refuse("invalid_client_metadata", "token_endpoint_auth_method must be none, or one with a client secret")
		return
	}
	id, secret, err := a.Clients.register(asked.ClientName, asked.RedirectURIs, method != string(oidc.AuthMethodNone))
	if err != nil {
		refuse("invalid_redirect_uri", err.Error())
		return
	}

	writeJSON(w, http.StatusCreated, registration{
		ClientName:    cleanName(asked.ClientName),
		RedirectURIs:  asked.RedirectURIs,
		AuthMethod:    method,
		GrantTypes:    grantTypes,
		ResponseTypes: []string{string(oidc.ResponseTypeCode)},
		Scope:         Scope,
		ClientID:      id,
		IssuedAt:      time.Now().Unix(),
		ClientSecret:  secret,
	})
}
