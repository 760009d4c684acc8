package oidctest

import (
	"encoding/base64"
	"encoding/json"
	"io"
	"math/big"
	"net/http"
)

// routes returns the handlers of the issuer's host, and of the provider's other hosts.
func (f *Fake) routes() (login, api *http.ServeMux) {
	login, api = http.NewServeMux(), http.NewServeMux()
	handle := func(e endpoint, handler http.HandlerFunc, methods ...string) {
		if e.path == "" {
			return
		}

		mux := login
		if e.onAPI {
			mux = api
		}
		for _, method := range methods {
			mux.Handle(method+" "+e.path, f.whileUp(handler))
		}
	}

	d := f.dialect
	handle(endpoint{path: d.issuerPath + "/.well-known/openid-configuration"}, f.serveDiscovery, http.MethodGet)
	handle(d.keys, f.serveKeys, http.MethodGet)
	handle(d.authorize, f.serveAuthorization, http.MethodGet, http.MethodPost)
	handle(d.token, f.serveToken, http.MethodPost)
	handle(d.userinfo, f.serveUserinfo, http.MethodGet, http.MethodPost)
	handle(d.revoke, f.serveRevocation, http.MethodPost)
	handle(d.logout, serveLogout, http.MethodGet)
	handle(d.memberObjects, f.serveMemberObjects, http.MethodPost)

	// Tests outside Go change the provider here, also during an outage.
	login.Handle("POST /control/clients", control(f.SetClient))
	login.Handle("POST /control/accounts", control(f.SetAccount))
	login.Handle("POST /control/down", control(f.SetDown))
	return login, api
}

// whileUp runs a handler under the provider's lock, unless there is an outage.
func (f *Fake) whileUp(handler http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		f.mu.Lock()
		defer f.mu.Unlock()

		w.Header().Set("Access-Control-Allow-Origin", "*")
		if f.isDown {
			writeJSON(w, http.StatusServiceUnavailable, outageError())
			return
		}
		handler(w, r)
	}
}

// control calls a setter with the JSON value of a request.
func control[T any](set func(T)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var value T
		decoder := json.NewDecoder(r.Body)
		decoder.DisallowUnknownFields()
		if err := decoder.Decode(&value); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}

		set(value)
		w.WriteHeader(http.StatusNoContent)
	}
}

func (f *Fake) urlOf(e endpoint) string {
	if e.onAPI {
		return f.APIURL + e.path
	}
	return f.URL + e.path
}

func (f *Fake) serveDiscovery(w http.ResponseWriter, _ *http.Request) {
	d := f.dialect
	document := map[string]any{
		"issuer":                                f.Issuer,
		"scopes_supported":                      d.scopes,
		"response_types_supported":              []string{"code"},
		"subject_types_supported":               []string{"public"},
		"id_token_signing_alg_values_supported": []string{"RS256"},
		"token_endpoint_auth_methods_supported": []string{"client_secret_post", "client_secret_basic"},
	}
	if d.hasPairwiseSubjects {
		document["subject_types_supported"] = []string{"pairwise"}
	}
	if !d.hasSparseMetadata {
		document["code_challenge_methods_supported"] = []string{"S256"}
	}
	if d.hasIssuerInResponse {
		document["authorization_response_iss_parameter_supported"] = true
	}

	for field, e := range map[string]endpoint{
		"authorization_endpoint": d.authorize,
		"token_endpoint":         d.token,
		"jwks_uri":               d.keys,
		"userinfo_endpoint":      d.userinfo,
		"revocation_endpoint":    d.revoke,
		"end_session_endpoint":   d.logout,
	} {
		if e.path != "" {
			document[field] = f.urlOf(e)
		}
	}
	writeJSON(w, http.StatusOK, document)
}

func (f *Fake) serveKeys(w http.ResponseWriter, _ *http.Request) {
	key := map[string]string{
		"kty": "RSA",
		"use": "sig",
		"kid": f.keyID,
		"n":   base64.RawURLEncoding.EncodeToString(f.key.N.Bytes()),
		"e":   base64.RawURLEncoding.EncodeToString(big.NewInt(int64(f.key.E)).Bytes()),
	}
	if !f.dialect.hasSparseMetadata {
		key["alg"] = "RS256"
	}
	writeJSON(w, http.StatusOK, map[string]any{"keys": []any{key}})
}

// serveLogout has no session to end, because every sign-in asks for the account.
func serveLogout(w http.ResponseWriter, _ *http.Request) {
	_, _ = io.WriteString(w, "You have signed out.\n")
}

func writeJSON(w http.ResponseWriter, status int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(value)
}

// oauthError is an error response of RFC 6749.
type oauthError struct {
	Code        string `json:"error"`
	Description string `json:"error_description"`
}

func (e *oauthError) Error() string { return e.Code + ": " + e.Description }

func (e *oauthError) write(w http.ResponseWriter) {
	status := http.StatusBadRequest
	if e.Code == "invalid_client" {
		status = http.StatusUnauthorized
	}
	writeJSON(w, status, e)
}

func outageError() *oauthError { return &oauthError{"temporarily_unavailable", "Try again later."} }
