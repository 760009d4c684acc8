//go:build unix

package main

import (
	"fmt"

	"granary.dev/granary/internal/testkit/oidctest"
)

// In the eighth release's fixtures, a member has changed her address, and a newcomer has got the old one.
const (
	reusedAddress = "kim@example.com"
	formerAddress = "kim.nord@example.com" // the present address of its former holder
	heirAddress   = "lou@example.com"      // another reused one, whose newcomer has got the earlier grants
)

// reuseAddress grants one document to each holder of an address, and removes the deactivated member.
func (m *fixtureBuilder) reuseAddress() {
	grant := func(id string) {
		memo := m.tempFile(id+".md", "A memo with the "+id+".")
		m.run("acme", "doc", "add", "staff", memo, "--id", id, "--name", id+".md",
			"--allow", "user:"+reusedAddress, "--wait")
	}

	m.run("acme", "member", "add", reusedAddress, "--role", "viewer", "--no-link")
	grant("payslip")
	m.run("acme", "member", "change-address", reusedAddress, formerAddress)
	m.run("acme", "member", "add", reusedAddress, "--role", "viewer", "--no-link")
	grant("welcome")

	m.run("acme", "member", "add", heirAddress, "--no-link")
	m.run("acme", "member", "change-address", heirAddress, "lou.west@example.com")
	m.run("acme", "member", "add", heirAddress, "--no-link")
	m.run("acme", "member", "move-grants", heirAddress, heirAddress)

	m.run("acme", "member", "remove", leaverAddress, "--revoke-keys=false")
}

// replaceProvider retires the tenant's issuer, for one whose unverified addresses are trusted.
func (m *fixtureBuilder) replaceProvider(idp *oidctest.Fake) {
	redirect := m.url + "/console/sign-in/tenants/acme"
	idp.SetClient(oidctest.Client{ID: "granary", Secret: "secret", RedirectURIs: []string{redirect}, Groups: true})

	m.mustPost("IdentityProviderService/SetIdentityProvider", fmt.Sprintf(`{"identityProvider": {"preset": "oidc",
		"issuer": %q, "clientId": "granary", "clientSecret": "secret", "domains": ["example.com"],
		"trustUnverifiedEmail": true}}`, idp.Issuer))
}
