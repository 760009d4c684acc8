package node_test

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/testkit/apptest"
	"granary.dev/granary/internal/testkit/oidctest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const ssoClient, ssoSecret = "granary", "Q~8.client+secret/of=granary"

// company is a server whose tenant dev signs in at a fake provider, where ada has an account.
type company struct {
	*nodetest.Server
	t        *testing.T
	idp      *oidctest.Fake
	client   oidctest.Client
	settings *v1.IdentityProvider
}

// recheckOften makes a change at the provider apply within seconds.
func recheckOften(c *node.Config) { c.Auth.SSOMaxAge = 2 * time.Second }

func newCompany(t *testing.T, flavor oidctest.Flavor, edit ...func(*node.Config)) *company {
	c := &company{Server: nodetest.Start(t, append(edit, allowLoopback)...), t: t}
	c.prepare(flavor)
	c.save()
	return c
}

// prepare starts another provider, with the settings that the manual gives for it.
func (c *company) prepare(flavor oidctest.Flavor) {
	c.idp = oidctest.StartFake(c.t, flavor)
	c.client = oidctest.Client{
		ID:           ssoClient,
		Secret:       ssoSecret,
		RedirectURIs: []string{c.URL + "/console/sign-in/tenants/dev"},
		Groups:       true,
	}
	c.idp.SetClient(c.client)
	c.idp.SetAccount(oidctest.Account{ID: "ada", Email: adaAddress, Groups: []string{"sales"}})

	c.settings = &v1.IdentityProvider{
		Preset:       "oidc",
		Issuer:       c.idp.Issuer,
		ClientId:     ssoClient,
		ClientSecret: ssoSecret,
		DefaultRole:  "viewer",
		UseIdToken:   true,
	}
	switch flavor {
	case oidctest.Google:
		c.settings.Preset, c.settings.Domains = "google", []string{"example.com"}
	case oidctest.Entra:
		c.settings.Preset, c.settings.TrustEmail = "entra", true
	case oidctest.Okta, oidctest.OktaCustom:
		c.settings.Preset = "okta"
	case oidctest.Standard:
	}
}

func (c *company) save() { mustSetProvider(c.t, c.Clients, c.settings) }

// authorize takes an account to the provider and back.
func (c *company) authorize(account string) *v1.FinishSingleSignOnRequest {
	c.t.Helper()
	var begun *v1.BeginSingleSignOnResponse
	nodetest.Await(c.t, "the provider is offered", func() bool {
		begun, _ = c.Sessions.BeginSingleSignOn(c.t.Context(), &v1.BeginSingleSignOnRequest{})
		return strings.HasPrefix(begun.GetAuthorizationUrl(), c.idp.URL)
	})

	callback := ok(c.idp.Authorize(begun.GetAuthorizationUrl(), account))(c.t)
	return &v1.FinishSingleSignOnRequest{Attempt: begun.GetAttempt(), CallbackUrl: fmt.Sprint(callback)}
}

func (c *company) signIn(account string) string {
	c.t.Helper()
	return ok(c.Sessions.FinishSingleSignOn(c.t.Context(), c.authorize(account)))(c.t).GetSession().GetToken()
}

func (c *company) expectNoSignIn(account, reason string) {
	c.t.Helper()
	_, err := c.Sessions.FinishSingleSignOn(c.t.Context(), c.authorize(account))
	expectReason(c.t, "the sign-in of "+account, err, reason)
}

func (c *company) idToken(account string) string {
	return "dev~" + ok(c.idp.IDToken(ssoClient, account))(c.t)
}

func (c *company) as(token string) *nodetest.Clients { return nodetest.Dial(c.t, c.URL, token) }

func (c *company) awaitCode(token string, want connect.Code) {
	c.t.Helper()
	caller := c.as(token)
	nodetest.Await(c.t, fmt.Sprint("calls end with ", want), func() bool {
		_, err := caller.Access.WhoAmI(c.t.Context(), &v1.WhoAmIRequest{})
		return connect.CodeOf(err) == want
	})
}

func TestEachPresetSignsInAndNoticesALeaver_M9(t *testing.T) {
	t.Parallel()
	for _, flavor := range []oidctest.Flavor{oidctest.Standard, oidctest.Google, oidctest.Entra, oidctest.Okta, oidctest.OktaCustom} {
		t.Run(string(flavor), func(t *testing.T) {
			t.Parallel()
			c := newCompany(t, flavor, recheckOften, func(c *node.Config) { c.Auth.Passwords.Disabled = true })
			session := c.signIn("ada")
			app := apptest.Register(t, c.URL, "none")
			tokens := app.Connect(session, "/mcp")

			who := awaitCaller(t, c.URL, session)
			hasGroup := slices.Contains(who.GetPrincipals(), "group:sales")
			if who.GetSubject() != adaAddress || who.GetPasswordSession() || hasGroup == (flavor == oidctest.Google) {
				t.Errorf("signed in as %v", who)
			}

			// The second recheck needs the token that the first has got.
			nodetest.Await(
				t,
				"two rechecks",
				func() bool { return awaitCaller(t, c.URL, session) != nil && c.idp.Refreshes() > 2 },
			)

			c.idp.ChangeAccount("ada", func(a *oidctest.Account) { a.Disabled = true })
			awaitDisconnection(t, app, tokens)
			c.awaitCode(session, connect.CodeUnauthenticated)

			log := ok(c.Audit.ListAuditEvents(t.Context(), &v1.ListAuditEventsRequest{PageSize: 1000}))(t).String()
			if strings.Contains(log+storedProvider(t, c.Clients).String(), ssoSecret) || c.Logged(ssoSecret) {
				t.Error("the client secret can be read")
			}
		})
	}
}

func TestAnOutageOfTheProviderSuspendsSessionsAndSparesAnExemptAdmin_M9(t *testing.T) {
	t.Parallel()
	c, ctx := newCompany(t, oidctest.Okta, recheckOften), t.Context()
	byPassword, admin := c.Join(t, adaAddress, "viewer"), c.as(c.Join(t, bobAddress, "admin"))
	require := func(sso *v1.SsoPolicy) error {
		_, err := admin.Members.UpdateSignInPolicy(
			ctx,
			&v1.UpdateSignInPolicyRequest{Policy: &v1.SignInPolicy{Sso: sso}},
		)
		return err
	}
	exemptBob := &v1.SsoPolicy{Required: true, ExemptMembers: []string{bobAddress}}

	expectReason(t, "before any sign-in", require(exemptBob), apierror.ReasonSSOUntested)
	session := c.signIn("ada")
	expectReason(t, "locking oneself out", require(&v1.SsoPolicy{Required: true}), apierror.ReasonSSOUntested)
	ok(0, require(exemptBob))(t)
	ok(0, require(nil))(t) // as a client of release 0.6.0 would

	c.awaitCode(byPassword, connect.CodeUnauthenticated)
	_, err := c.Sessions.SignIn(ctx, &v1.SignInRequest{Email: adaAddress, Password: nodetest.Password})
	expectReason(t, "a password", err, apierror.ReasonSSORequired)
	_, err = admin.Providers.DeleteIdentityProvider(ctx, &v1.DeleteIdentityProviderRequest{})
	expectReason(t, "removing the provider", err, apierror.ReasonSSORequired)

	c.idp.SetDown(true)
	c.awaitCode(session, connect.CodeUnavailable)
	ok(c.Sessions.SignIn(ctx, &v1.SignInRequest{Email: bobAddress, Password: nodetest.Password}))(t)

	c.idp.SetDown(false)
	c.Restart()
	awaitCaller(t, c.URL, session)
}

func TestOnlyAVouchedAddressOfTheCompanySignsIn_M9(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Google)
	c.idp.SetAccount(oidctest.Account{ID: "private", Email: bobAddress, Personal: true})
	c.idp.SetAccount(oidctest.Account{ID: "rival", Email: "bob@example.org"})
	for _, account := range []string{"private", "rival"} {
		c.expectNoSignIn(account, apierror.ReasonSSORejected)
		c.awaitCode(c.idToken(account), connect.CodeUnauthenticated)
	}
	c.settings.Domains = nil
	expectReason(t, "Google without a domain", setProvider(t, c.Clients, c.settings), apierror.ReasonProviderInvalid)

	c.prepare(oidctest.Entra)
	c.settings.TrustEmail = false
	c.save()
	c.expectNoSignIn("ada", apierror.ReasonSSORejected)

	c.settings.TrustEmail, c.settings.DefaultRole = true, ""
	c.save()
	c.expectNoSignIn("ada", apierror.ReasonSSORejected) // she has no role
	c.Join(t, adaAddress, "viewer")
	c.idp.SetAccount(oidctest.Account{ID: "guest", Email: adaAddress, Claims: oidctest.Claims{"xms_edov": false}})
	c.expectNoSignIn("guest", apierror.ReasonSSORejected)
	c.signIn("ada")
}

func TestASignInAcceptsOnlyTheResponseToItsOwnRequest_M9(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Standard)

	for name, change := range map[string]func(*v1.FinishSingleSignOnRequest){
		"another attempt": func(r *v1.FinishSingleSignOnRequest) { r.Attempt = c.authorize("ada").GetAttempt() },
		"a cut attempt":   func(r *v1.FinishSingleSignOnRequest) { r.Attempt = r.GetAttempt()[4:] },
		"a used code":     func(r *v1.FinishSingleSignOnRequest) { ok(c.Sessions.FinishSingleSignOn(t.Context(), r))(t) },
		"another tenant's address": func(r *v1.FinishSingleSignOnRequest) {
			r.CallbackUrl = strings.Replace(r.GetCallbackUrl(), "/dev?", "/acme?", 1)
		},
		"another issuer": func(r *v1.FinishSingleSignOnRequest) {
			r.CallbackUrl = strings.Replace(r.GetCallbackUrl(), "?", "?iss=other&", 1)
		},
	} {
		request := c.authorize("ada")
		change(request)
		_, err := c.Sessions.FinishSingleSignOn(t.Context(), request)
		expectReason(t, name, err, apierror.ReasonSSOFailed)
	}

	for _, claim := range []string{"nonce", "aud", "azp", "iss", "sub", "exp"} {
		c.idp.SetAccount(oidctest.Account{ID: claim, Email: bobAddress, Claims: oidctest.Claims{claim: "other"}})
		c.expectNoSignIn(claim, apierror.ReasonSSOFailed)
	}
	c.expectNoSignIn("", apierror.ReasonSSOFailed) // cancelled
}

func TestGroupsThatEntraLeavesOutAreFetchedOrElseDenied_M9_M7(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Entra)
	c.idp.ChangeAccount("ada", func(a *oidctest.Account) {
		for n := range 300 {
			a.Groups = append(a.Groups, fmt.Sprint("g", n))
		}
	})
	if who := awaitCaller(
		t,
		c.URL,
		c.signIn("ada"),
	); who.GetGroupsIncomplete() ||
		!slices.Contains(who.GetPrincipals(), "group:g299") {
		t.Errorf("with Graph: %v", who)
	}

	c.settings.Scopes = []string{"email", "profile"}
	c.save()
	nodetest.Await(t, "without Graph, every denial of a group applies", func() bool {
		time.Sleep(200 * time.Millisecond) // sign-ins are throttled
		return awaitCaller(t, c.URL, c.signIn("ada")).GetGroupsIncomplete()
	})
}

func TestATestSignInSavesNothingAndANewProviderNeedsARelink_M9(t *testing.T) {
	t.Parallel()
	c, ctx := newCompany(t, oidctest.Standard), t.Context()
	session, before := c.signIn("ada"), storedProvider(t, c.Clients)

	c.prepare(oidctest.Okta)
	c.client.NoRefresh = true
	c.idp.SetClient(c.client)
	c.idp.SetAccount(oidctest.Account{ID: "bob", Email: bobAddress, Groups: []string{"R&D"}})
	begun := ok(c.Providers.BeginTestSignIn(ctx, &v1.BeginTestSignInRequest{IdentityProvider: c.settings}))(t)
	callback := fmt.Sprint(ok(c.idp.Authorize(begun.GetAuthorizationUrl(), "bob"))(t))

	_, err := c.Sessions.FinishSingleSignOn(
		ctx,
		&v1.FinishSingleSignOnRequest{Attempt: begun.GetAttempt(), CallbackUrl: callback},
	)
	expectReason(t, "a test as a sign-in", err, apierror.ReasonSSOFailed)
	result := ok(
		c.Providers.FinishTestSignIn(
			ctx,
			&v1.FinishTestSignInRequest{Attempt: begun.GetAttempt(), CallbackUrl: callback},
		),
	)(
		t,
	)
	if !result.GetIsNewMember() || result.GetClaims()["groups"] != `["R&D"]` || len(result.GetGrants()) != 1 ||
		len(result.GetWarnings()) != 1 {
		t.Errorf("the test shows %v", result)
	}
	_, err = c.Members.GetMember(ctx, &v1.GetMemberRequest{Name: bobAddress})
	expectReason(t, "the tested person", err, apierror.ReasonMemberNotFound)

	// The stored secret stays with its client, and a change that keeps the client keeps the sessions.
	before.DisplayName = "Example"
	mustSetProvider(t, c.Clients, before)
	awaitCaller(t, c.URL, session)
	before.ClientSecret = "wrong"
	expectReason(t, "a wrong secret", setProvider(t, c.Clients, before), apierror.ReasonProviderInvalid)
	before.Issuer, before.ClientSecret = c.idp.Issuer, ""
	expectReason(t, "the secret for another issuer", setProvider(t, c.Clients, before), apierror.ReasonProviderInvalid)

	c.save()
	c.awaitCode(session, connect.CodeUnauthenticated)
	c.expectNoSignIn("ada", apierror.ReasonSSORejected)
	ok(c.Members.RelinkMembers(ctx, &v1.RelinkMembersRequest{Members: &v1.RelinkMembersRequest_All{All: true}}))(t)
	if who := awaitCaller(t, c.URL, c.signIn("ada")); time.Until(who.GetExpireTime().AsTime()) > 24*time.Hour {
		t.Errorf("without a refresh token: %v", who)
	}
}

func TestASessionCookieWorksOnlyWithItsCSRFToken_M9(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.Join(t, adaAddress, "viewer")
	post := func(method, body, csrf string, cookies ...*http.Cookie) (int, string, []*http.Cookie) {
		req := ok(
			http.NewRequestWithContext(
				t.Context(),
				http.MethodPost,
				s.URL+"/granary.v1."+method,
				strings.NewReader(body),
			),
		)(
			t,
		)
		req.Header = http.Header{
			"Content-Type":    {"application/json"},
			"Granary-Session": {"cookie"},
			"Origin":          {"https://kb.example.com"},
		}
		if csrf != "" {
			req.Header.Set("Authorization", "Bearer "+csrf)
		}
		for _, c := range cookies {
			req.AddCookie(c)
		}
		res := ok(http.DefaultClient.Do(req))(t)
		defer res.Body.Close()
		return res.StatusCode, regexp.MustCompile(
			`grn\w+`,
		).FindString(
			string(ok(io.ReadAll(res.Body))(t)),
		), res.Cookies()
	}
	signIn := func(replaced ...*http.Cookie) (string, *http.Cookie) {
		_, csrf, set := post(
			"SessionService/SignIn",
			fmt.Sprintf(`{"email": %q, "password": %q}`, adaAddress, nodetest.Password),
			"",
			replaced...)
		return csrf, set[0]
	}
	works := func(csrf string, cookies ...*http.Cookie) bool {
		status, _, _ := post("AccessService/WhoAmI", "{}", csrf, cookies...)
		return status == http.StatusOK
	}

	csrf, cookie := signIn()
	other, _ := signIn()
	if !cookie.HttpOnly || !cookie.Secure || cookie.SameSite != http.SameSiteStrictMode ||
		cookie.Name != "__Host-granary-session" {
		t.Errorf("the cookie is %v", cookie)
	}
	if !works(csrf, cookie) || works(csrf) || works("", cookie) || works(other, cookie) {
		t.Error("want a session to need both its cookie and its CSRF token")
	}

	nextCSRF, next := signIn(cookie)
	nodetest.Await(t, "the replaced session ends", func() bool { return !works(csrf, cookie) })
	if _, _, set := post(
		"SessionService/SignOut",
		`{"token": "`+nextCSRF+`"}`,
		"",
		next,
	); set[0].MaxAge >= 0 ||
		works(nextCSRF, next) {
		t.Errorf("after signing out: %v", set)
	}
}

func TestAnyNodeFinishesASignInAndNodesTakeTurnsAtTheRefreshToken_M9_M3(t *testing.T) {
	nodes := nodetest.StartCluster(t, pg.Database(t), 2, allowLoopback, recheckOften).Nodes
	c := &company{Server: nodes[0].Server, t: t}
	c.prepare(oidctest.Standard)
	c.client.Secret, c.settings.ClientSecret = "", "" // a public client's refresh token works only once
	c.idp.SetClient(c.client)
	c.save()
	session := ok(nodes[1].Sessions.FinishSingleSignOn(t.Context(), c.authorize("ada")))(t).GetSession().GetToken()

	nodetest.Await(t, "three rechecks", func() bool {
		for _, n := range nodes {
			awaitCaller(t, n.URL, session)
		}
		return c.idp.Refreshes() >= 3
	})

	c.idp.ChangeAccount("ada", func(a *oidctest.Account) { a.Disabled = true })
	for _, n := range nodes {
		awaitRejection(t, n.URL, session)
	}
}
