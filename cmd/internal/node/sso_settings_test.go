package node_test

import (
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/testkit/oidctest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestOnlyExplicitTrustAdmitsUnverifiedAddressesOfTheDomains_M9(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Okta)
	c.idp.SetAccount(oidctest.Account{ID: "bob", Email: bobAddress, Unverified: true})
	c.idp.SetAccount(oidctest.Account{ID: "rival", Email: "bob@example.org", Unverified: true})
	c.idp.SetAccount(oidctest.Account{ID: "guest", Email: adaAddress, Claims: oidctest.Claims{"xms_edov": false}})

	c.settings.TrustEmail, c.settings.Domains = true, []string{"example.com"}
	c.save()
	c.expectNoSignIn("bob", apierror.ReasonSSORejected)

	c.settings.TrustUnverifiedEmail = true
	c.save()
	c.signIn("bob")
	c.expectNoSignIn("rival", apierror.ReasonSSORejected)
	c.expectNoSignIn("guest", apierror.ReasonSSORejected)

	c.settings.Domains = nil
	expectReason(t, "without a domain", setProvider(t, c.Clients, c.settings), apierror.ReasonProviderInvalid)
}

func TestAChangeThatLocksOutItsAuthorIsRefused_M9(t *testing.T) {
	t.Parallel()
	c, ctx := newCompany(t, oidctest.Standard), t.Context()
	c.client.Secret, c.settings.ClientSecret = "", "" // a public client's refresh token works only once
	c.idp.SetClient(c.client)
	c.idp.ChangeAccount("ada", func(a *oidctest.Account) { a.Claims = oidctest.Claims{"roles": []string{"it", "ops"}} })
	c.settings.Roles = map[string]string{"it": "admin"}
	c.save()
	session, token := c.signIn("ada"), c.idToken("ada")

	for _, credential := range []string{session, token} {
		ada := c.as(credential)
		for name, change := range map[string]func(*v1.IdentityProvider){
			"another role":   func(p *v1.IdentityProvider) { p.Roles = map[string]string{"staff": "admin"} },
			"a lower role":   func(p *v1.IdentityProvider) { p.Roles["it"] = "editor" },
			"another claim":  func(p *v1.IdentityProvider) { p.RolesClaim = "typo" },
			"another domain": func(p *v1.IdentityProvider) { p.Domains = []string{"example.org"} },
			"no subject":     func(p *v1.IdentityProvider) { p.SubjectClaim = "typo" },
		} {
			next := proto.CloneOf(c.settings)
			change(next)
			expectReason(t, name, setProvider(t, ada, next), apierror.ReasonSSOLockout)
		}
		_, err := ada.Providers.DeleteIdentityProvider(ctx, &v1.DeleteIdentityProviderRequest{})
		expectReason(t, "a removal", err, apierror.ReasonSSOLockout)
	}

	next := proto.CloneOf(c.settings)
	next.ClientId = "typo"
	expectReason(t, "an unknown client", setProvider(t, c.as(session), next), apierror.ReasonSSOLockout)

	// Only the provider knows that she has the other role too.
	c.settings.Roles = map[string]string{"ops": "admin"}
	mustSetProvider(t, c.as(session), c.settings)
	ok(c.as(session).Providers.DeleteIdentityProvider(ctx, &v1.DeleteIdentityProviderRequest{AllowLockout: true}))(t)
}

func TestAnAdminWithAPasswordMayRemoveTheProvider_M9(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Standard)
	c.Join(t, adaAddress, "admin")
	ok(c.as(c.signIn("ada")).Providers.DeleteIdentityProvider(t.Context(), &v1.DeleteIdentityProviderRequest{}))(t)
}

func TestACheckReportsARejectedSecretAndGroupsThatAreNotRequested_M9(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Standard)
	check := func() []*v1.IdentityProviderProblem {
		req := &v1.GetIdentityProviderRequest{Check: true}
		return ok(c.Providers.GetIdentityProvider(t.Context(), req))(t).GetProblems()
	}
	asksForGroups := func() bool {
		return slices.Contains(storedProvider(t, c.Clients).GetEndpoints().GetDefaultScopes(), "groups")
	}

	c.save()
	if problems := check(); len(problems) > 0 || !asksForGroups() {
		t.Errorf("new settings have %v", problems)
	}

	// This leaves the scopes that release 0.7.0 stored, and saves them again.
	for _, c.settings.Scopes = range [][]string{{"email"}, nil, nil} {
		c.save()
	}
	c.client.Secret = "rotated"
	c.idp.SetClient(c.client)
	if p := check(); asksForGroups() || len(p) != 2 || !strings.Contains(p[0].GetMessage(), "client secret") {
		t.Errorf("old settings have %v", p)
	}
}

func TestARefreshWithoutAnIDTokenKeepsNoStaleGroups_M9(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Standard, recheckOften)
	c.client.NoRefreshedIDToken = true
	c.idp.SetClient(c.client)
	session := c.signIn("ada")

	c.idp.ChangeAccount("ada", func(a *oidctest.Account) { a.Groups = []string{"temps"} })
	nodetest.Await(t, "the groups of userinfo apply", func() bool {
		principals := awaitCaller(t, c.URL, session).GetPrincipals()
		return slices.Contains(principals, "group:temps") && !slices.Contains(principals, "group:sales")
	})

	c.client.Groups = false
	c.idp.SetClient(c.client)
	c.awaitCode(session, connect.CodeUnauthenticated)
}

func TestATestSignInWarnsOfEntraGroupNames_M9(t *testing.T) {
	t.Parallel()
	c, ctx := newCompany(t, oidctest.Entra), t.Context()

	for group, want := range map[string]int{"Contractors": 1, "0b5c7a1e-93d2-4f60-8a41-6c2e9d7f3b10": 0} {
		c.idp.ChangeAccount("ada", func(a *oidctest.Account) { a.Groups = []string{group} })
		begun := ok(c.Providers.BeginTestSignIn(ctx, &v1.BeginTestSignInRequest{IdentityProvider: c.settings}))(t)
		callback := ok(c.idp.Authorize(begun.GetAuthorizationUrl(), "ada"))(t)

		finish := &v1.FinishTestSignInRequest{Attempt: begun.GetAttempt(), CallbackUrl: callback}
		if warnings := ok(c.Providers.FinishTestSignIn(ctx, finish))(t).GetWarnings(); len(warnings) != want {
			t.Errorf("%s: %v", group, warnings)
		}
	}
}

func TestRequiringSCIMAlsoRefusesTheTokenOfAPersonWhoIsNoMember_M9(t *testing.T) {
	t.Parallel()
	c, ctx := newCompany(t, oidctest.Standard), t.Context()
	c.idp.ChangeAccount("ada", func(a *oidctest.Account) { a.Claims = oidctest.Claims{"roles": []string{"it"}} })
	c.settings.Roles = map[string]string{"it": "admin"}
	c.save()
	token := c.idToken("ada")
	awaitCaller(t, c.URL, token)

	require := &v1.UpdateSignInPolicyRequest{Policy: &v1.SignInPolicy{RequireScim: new(true)}}
	_, err := c.as(token).Members.UpdateSignInPolicy(ctx, require)
	expectReason(t, "her own change", err, apierror.ReasonSSOLockout)

	ok(c.Members.UpdateSignInPolicy(ctx, require))(t)
	c.awaitCode(token, connect.CodePermissionDenied)

	c.scim("scim").send(201, "POST /Users", `{"userName": "ada@example.com"}`)
	awaitCaller(t, c.URL, token)
}
