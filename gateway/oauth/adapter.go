package oauth

import (
	"encoding/json"
	"net/http"
	"net/url"

	"connectrpc.com/connect/v2"
	"github.com/zitadel/oidc/v3/pkg/oidc"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Scope is the only scope. Every app gets it, whatever it requests.
const Scope = "documents:read"

// What this server supports of OAuth.
var (
	grantTypes  = []string{string(oidc.GrantTypeCode), string(oidc.GrantTypeRefreshToken)}
	authMethods = []string{string(oidc.AuthMethodNone), string(oidc.AuthMethodPost), string(oidc.AuthMethodBasic)}
)

// Config configures the adapter.
type Config struct {
	Settings
	Clients   Clients
	PublicURL string // the gateway's
}

type adapter struct {
	Config
	apps granaryv1connect.AppServiceClient
}

// Adapter serves the endpoints below /oauth, and the metadata that leads to them.
func Adapter(cfg Config) inprocess.Adapter {
	return inprocess.Adapter{Protocol: "oauth", Routes: func(api *connect.Client) map[string]http.Handler {
		a := adapter{Config: cfg, apps: granaryv1connect.NewAppServiceClient(api)}
		return map[string]http.Handler{
			"GET /.well-known/oauth-authorization-server/{path...}": a.ifEnabled(a.describeServerWithPath),
			"GET /.well-known/oauth-authorization-server":           a.ifEnabled(a.describeServer),
			"POST /oauth/register":                                  a.ifEnabled(a.register),
			"GET /oauth/authorize":                                  a.ifEnabled(authorize),
			"POST /oauth/token":                                     a.ifEnabled(a.issueTokens),
			"POST /oauth/revoke":                                    http.HandlerFunc(a.revoke),
		}
	}}
}

func (a adapter) ifEnabled(next http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if a.Disabled {
			http.Error(w, "Connected apps are turned off on this server. Use an API key.", http.StatusNotFound)
			return
		}
		next(w, r)
	})
}

// describeServer serves the authorization server's metadata (RFC 8414).
func (a adapter) describeServer(w http.ResponseWriter, r *http.Request) {
	base := inprocess.BaseURL(a.PublicURL, r)
	writeJSON(w, http.StatusOK, map[string]any{
		"issuer":                 base,
		"authorization_endpoint": base + "/oauth/authorize",
		"token_endpoint":         base + "/oauth/token",
		"registration_endpoint":  base + "/oauth/register",
		"revocation_endpoint":    base + "/oauth/revoke",

		"scopes_supported":                               []string{Scope},
		"response_types_supported":                       []oidc.ResponseType{oidc.ResponseTypeCode},
		"response_modes_supported":                       []oidc.ResponseMode{oidc.ResponseModeQuery},
		"grant_types_supported":                          grantTypes,
		"code_challenge_methods_supported":               []oidc.CodeChallengeMethod{oidc.CodeChallengeMethodS256},
		"token_endpoint_auth_methods_supported":          authMethods,
		"revocation_endpoint_auth_methods_supported":     authMethods,
		"authorization_response_iss_parameter_supported": true,
		"client_id_metadata_document_supported":          a.Clients.Web != nil,
	})
}

// describeServerWithPath serves the metadata where clients look for it if the public URL has a path.
func (a adapter) describeServerWithPath(w http.ResponseWriter, r *http.Request) {
	public, err := url.Parse(a.PublicURL)
	if err != nil || public.Path != "/"+r.PathValue("path") {
		http.NotFound(w, r)
		return
	}
	a.describeServer(w, r)
}

// authorize leads to the console, which has the member sign in, and only then has the request checked.
func authorize(w http.ResponseWriter, r *http.Request) {
	// Relative, since a proxy may serve the server under a path prefix.
	w.Header().Set("Location", "../console/authorize?"+r.URL.RawQuery)
	w.WriteHeader(http.StatusFound)
}

func writeJSON(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // fails only if the client has gone
}
