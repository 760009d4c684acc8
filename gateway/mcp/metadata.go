package mcp

import (
	"encoding/json"
	"net/http"
	"strings"

	"granary.dev/granary/gateway/inprocess"
)

const wellKnown = "/.well-known/oauth-protected-resource"

// resource is the OAuth protected resource metadata (RFC 9728).
type resource struct {
	Resource             string   `json:"resource"`
	Name                 string   `json:"resource_name"`
	AuthorizationServers []string `json:"authorization_servers"`
	Scopes               []string `json:"scopes_supported,omitempty"`
	BearerMethods        []string `json:"bearer_methods_supported"`
}

// metadata serves that of /mcp or /mcp/ID, without authentication.
func (c Config) metadata(w http.ResponseWriter, r *http.Request) {
	if len(c.Issuers) == 0 {
		http.Error(w,
			"OAuth login is not configured on this server. Use an API key or a token from `granary token issue`.",
			http.StatusNotFound)
		return
	}
	path := strings.TrimPrefix(r.URL.Path, wellKnown)
	if path == "" {
		path = "/mcp"
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(resource{
		Resource:             inprocess.BaseURL(c.PublicURL, r) + path,
		Name:                 "Granary", // fails only if the client has gone
		AuthorizationServers: c.Issuers,
		Scopes:               c.Scopes,
		BearerMethods:        []string{"header"},
	})
}

// challenge points a client to the OAuth metadata.
func (c Config) challenge(w http.ResponseWriter, r *http.Request, parts ...string) {
	if len(c.Issuers) > 0 {
		parts = append(
			parts,
			`resource_metadata="`+inprocess.BaseURL(
				c.PublicURL,
				r,
			)+wellKnown+strings.TrimSuffix(
				r.URL.EscapedPath(),
				"/",
			)+`"`,
		)
	}
	if len(c.Scopes) > 0 {
		parts = append(parts, `scope="`+strings.Join(c.Scopes, " ")+`"`)
	}
	out := `Bearer realm="granary"`
	for _, part := range parts {
		if part != "" {
			out += ", " + part
		}
	}
	w.Header().Set("WWW-Authenticate", out)
}
