package mcp

import (
	"encoding/json"
	"net/http"
	"strings"

	"granary.dev/granary/gateway/inprocess"
)

const wellKnown = "/.well-known/oauth-protected-resource"

// resource is what clients read to find out where to log in (RFC 9728).
type resource struct {
	Resource             string   `json:"resource"`
	Name                 string   `json:"resource_name"`
	AuthorizationServers []string `json:"authorization_servers"`
	Scopes               []string `json:"scopes_supported,omitempty"`
	BearerMethods        []string `json:"bearer_methods_supported"`
}

// metadata serves what is said of /mcp, or of /mcp/ID, to anybody.
func (c Config) metadata(w http.ResponseWriter, r *http.Request) {
	if len(c.Issuers) == 0 {
		http.Error(w, "OAuth login is not configured on this server. Use an API key or a token from `granary token issue`.", http.StatusNotFound)
		return
	}
	path := strings.TrimPrefix(r.URL.Path, wellKnown)
	if path == "" {
		path = "/mcp"
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(resource{Resource: inprocess.BaseURL(c.PublicURL, r) + path, Name: "Granary", // nobody is left to tell
		AuthorizationServers: c.Issuers, Scopes: c.Scopes, BearerMethods: []string{"header"}})
}

// challenge says where a client learns how to log in.
func (c Config) challenge(w http.ResponseWriter, r *http.Request, parts ...string) {
	if len(c.Issuers) > 0 {
		parts = append(parts, `resource_metadata="`+inprocess.BaseURL(c.PublicURL, r)+wellKnown+strings.TrimSuffix(r.URL.EscapedPath(), "/")+`"`)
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
