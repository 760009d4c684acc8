package mcp

import (
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/gateway/oauth"
)

const wellKnown = "/.well-known/oauth-protected-resource"

// Issuer is an external authorization server in the server's configuration.
type Issuer struct {
	URL       string
	Tenants   []string // for which it may vouch; empty for all
	Audiences []string
	Scopes    []string // that clients should request from it
}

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
	path := strings.TrimPrefix(r.URL.Path, wellKnown)
	if path == "" {
		path = "/mcp"
	}

	described := c.describe(inprocess.BaseURL(c.PublicURL, r), path)
	if len(described.AuthorizationServers) == 0 {
		http.Error(w,
			"OAuth login is not configured on this server. Use an API key or a token from `granary token issue`.",
			http.StatusNotFound)
		return
	}

	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(described) // fails only if the client has gone
}

// describe returns the metadata of the MCP address with a path. Clients sign in at the first authorization server.
func (c Config) describe(base, path string) resource {
	out := resource{Resource: base + path, Name: "Granary", BearerMethods: []string{"header"}}

	issuers := c.issuersFor(base, path)
	for _, issuer := range issuers {
		out.AuthorizationServers = append(out.AuthorizationServers, issuer.URL)
		out.Scopes = append(out.Scopes, issuer.Scopes...)
	}
	out.Scopes = slices.Compact(slices.Sorted(slices.Values(out.Scopes)))
	if c.Apps.Disabled {
		return out
	}

	// Nothing tells which tenant the user belongs to. This server's own sign-in asks, so it works for all of them.
	hasSeveralTenants := slices.ContainsFunc(issuers, func(i Issuer) bool {
		return !slices.Equal(i.Tenants, issuers[0].Tenants)
	})
	if len(issuers) == 0 || hasSeveralTenants || c.Apps.Preferred {
		out.AuthorizationServers = slices.Insert(out.AuthorizationServers, 0, base)
		out.Scopes = []string{oauth.Scope}
	} else {
		out.AuthorizationServers = append(out.AuthorizationServers, base)
	}
	return out
}

// issuersFor returns the issuers that have an MCP address as their audience. If there are none, it returns those that
// are not meant for other knowledge bases only.
func (c Config) issuersFor(base, path string) []Issuer {
	var own, general []Issuer
	for _, issuer := range c.Issuers {
		namesKnowledgeBase := func(audience string) bool { return strings.HasPrefix(audience, base+"/mcp/") }

		switch {
		case slices.Contains(issuer.Audiences, base+path):
			own = append(own, issuer)
		case slices.Contains(issuer.Audiences, base+"/mcp"), !slices.ContainsFunc(issuer.Audiences, namesKnowledgeBase):
			general = append(general, issuer)
		}
	}

	if len(own) > 0 {
		return own
	}
	return general
}

// challenge points a client to the OAuth metadata.
func (c Config) challenge(w http.ResponseWriter, r *http.Request, parts ...string) {
	base, path := inprocess.BaseURL(c.PublicURL, r), strings.TrimSuffix(r.URL.EscapedPath(), "/")

	described := c.describe(base, path)
	if len(described.AuthorizationServers) > 0 {
		parts = append(parts, `resource_metadata="`+base+wellKnown+path+`"`)
	}
	if len(described.Scopes) > 0 {
		parts = append(parts, `scope="`+strings.Join(described.Scopes, " ")+`"`)
	}

	out := `Bearer realm="granary"`
	for _, part := range parts {
		if part != "" {
			out += ", " + part
		}
	}
	w.Header().Set("WWW-Authenticate", out)
}
