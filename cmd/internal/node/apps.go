package node

import (
	"net/http"
	"strings"

	"granary.dev/granary/gateway/mcp"
	"granary.dev/granary/internal/pipeline/fetch"
)

// loginIssuers returns the OIDC issuers at which the users of tenants sign in.
func (c *Completed) loginIssuers() (issuers []mcp.Issuer) {
	for _, i := range c.Auth.Issuers {
		if i.Operator || !strings.HasPrefix(i.Issuer, "https://") && !strings.HasPrefix(i.Issuer, "http://") {
			continue
		}

		issuer := mcp.Issuer{URL: i.Issuer, Tenants: i.Tenants, Audiences: i.Audiences, Scopes: i.Scopes}
		if i.Tenant != "" {
			issuer.Tenants = []string{i.Tenant}
		}
		issuers = append(issuers, issuer)
	}
	return issuers
}

// appMetadataTransport returns the transport that fetches the metadata of apps. An app chooses that address, so it
// passes the address guard.
func (c *Completed) appMetadataTransport() http.RoundTripper {
	if c.Auth.Apps.RegistrationOnly {
		return nil
	}
	return fetch.New(c.fetchConfig()).Client().Transport
}
