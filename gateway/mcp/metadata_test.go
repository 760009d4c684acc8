package mcp

import (
	"strings"
	"testing"

	"granary.dev/granary/gateway/oauth"
)

func TestClientsAreNotSentToAnotherTenantsSignIn_M8(t *testing.T) {
	const base = "https://kb"
	issuer := func(tenant, audience string) Issuer {
		return Issuer{URL: tenant, Tenants: []string{tenant}, Audiences: []string{audience}}
	}
	perAddress := []Issuer{issuer("acme", base+"/mcp/acme"), issuer("globex", base+"/mcp/globex")}
	one := []Issuer{issuer("acme", "granary")}

	for _, c := range []struct {
		config     Config
		path, want string
	}{
		{Config{}, "/mcp", base},
		{Config{Issuers: one}, "/mcp/wiki", "acme " + base},
		{Config{Issuers: one, Apps: oauth.Settings{Preferred: true}}, "/mcp", base + " acme"},
		{Config{Issuers: one, Apps: oauth.Settings{Disabled: true}}, "/mcp", "acme"},
		{Config{Issuers: perAddress}, "/mcp/globex", "globex " + base},
		{Config{Issuers: perAddress}, "/mcp/other", base},
		{Config{Issuers: append(one, issuer("globex", "granary"))}, "/mcp", base + " acme globex"},
	} {
		if got := strings.Join(c.config.describe(base, c.path).AuthorizationServers, " "); got != c.want {
			t.Errorf("%s with %+v: %s, want %s", c.path, c.config, got, c.want)
		}
	}
}
