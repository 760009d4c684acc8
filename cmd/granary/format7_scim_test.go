//go:build unix

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/oidctest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// The members whom SCIM has added to the seventh release's fixtures.
const (
	provisionedAddress = "grace@example.com"
	leaverAddress      = "lee@example.com"
)

// scimResponse is a user, a group, or a list of either.
type scimResponse struct {
	ID        string
	Members   []struct{ Value string }
	Resources []scimResponse
}

func (s *server) callSCIM(method, path, body string) scimResponse {
	s.t.Helper()
	return s.callSCIMAs("acme", method, path, body)
}

func (s *server) callSCIMAs(as, method, path, body string) (response scimResponse) {
	s.t.Helper()
	req, err := http.NewRequestWithContext(s.t.Context(), method, s.url+"/scim/v2/"+path, strings.NewReader(body))
	check(s.t, err)
	req.Header = http.Header{"Authorization": {"Bearer " + s.token(as)}, "Content-Type": {"application/scim+json"}}
	req.Close = true

	res, err := http.DefaultClient.Do(req)
	check(s.t, err)
	defer res.Body.Close()

	if res.StatusCode >= http.StatusBadRequest {
		s.t.Fatalf("%s %s: %s", method, path, res.Status)
	}
	check(s.t, json.NewDecoder(res.Body).Decode(&response))
	return response
}

// provision sets up single sign-on, and adds two users and a group with SCIM.
func (m *fixtureBuilder) provision(idp *oidctest.Fake) {
	redirect := m.url + "/console/sign-in/tenants/acme"
	idp.SetClient(oidctest.Client{ID: "granary", Secret: "secret", RedirectURIs: []string{redirect}, Groups: true})
	m.call("IdentityProviderService/SetIdentityProvider", fmt.Sprintf(`{"identityProvider": {"preset": "oidc",
		"issuer": %q, "clientId": "granary", "clientSecret": "secret", "defaultRole": "viewer"}}`, idp.Issuer))

	const user = `{"userName": %q, "externalId": %q, "title": "Miller", "active": true}`
	const group = `{"displayName": "Millers", "externalId": "g-1", "members": [{"value": %q}]}`
	grace := m.callSCIM(http.MethodPost, "Users", fmt.Sprintf(user, provisionedAddress, "u-1"))
	m.callSCIM(http.MethodPost, "Users", fmt.Sprintf(user, leaverAddress, "u-2"))
	m.callSCIM(http.MethodPost, "Groups", fmt.Sprintf(group, grace.ID))

	m.linkAccount(idp, oidctest.Account{ID: "grace", Email: provisionedAddress, Groups: []string{"sales"}})
}

// linkAccount signs in at the provider, which gives the member with the account's address an identity.
func (m *fixtureBuilder) linkAccount(idp *oidctest.Fake, account oidctest.Account) {
	idp.SetAccount(account)
	sessions, ctx := nodetest.Dial(m.t, m.url, "").Sessions, m.t.Context()

	var begun *v1.BeginSingleSignOnResponse
	m.await("the offer of single sign-on", func() bool {
		begun, _ = sessions.BeginSingleSignOn(ctx, &v1.BeginSingleSignOnRequest{Tenant: "acme"})
		return begun.GetAttempt() != ""
	})
	callback, err := idp.Authorize(begun.GetAuthorizationUrl(), account.ID)
	check(m.t, err)

	finish := &v1.FinishSingleSignOnRequest{Attempt: begun.GetAttempt(), CallbackUrl: callback}
	_, err = sessions.FinishSingleSignOn(ctx, finish)
	check(m.t, err)
}

// checkProvisioning expects that the provider finds its user and group by its own ids.
func (s *server) checkProvisioning() {
	users := s.callSCIM(http.MethodGet, "Users?filter="+url.QueryEscape(`externalId eq "u-1"`), "").Resources
	groups := s.callSCIM(http.MethodGet, "Groups?filter="+url.QueryEscape(`externalId eq "g-1"`), "").Resources
	if len(users) != 1 || len(groups) != 1 {
		s.t.Fatalf("SCIM finds the users %v and the groups %v", users, groups)
	}

	if members := groups[0].Members; len(members) != 1 || members[0].Value != users[0].ID {
		s.t.Errorf("the group has %v instead of %s", members, users[0].ID)
	}
}
