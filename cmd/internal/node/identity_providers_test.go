package node_test

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/testkit/apptest"
	"granary.dev/granary/internal/testkit/oidctest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func allowLoopback(c *node.Config) { c.Fetch.AllowLoopback = true }

// providerSettings returns settings under which the provider's roles viewer and admin count.
func providerSettings(idp *oidctest.Provider) *v1.IdentityProvider {
	return &v1.IdentityProvider{
		Issuer:   idp.URL,
		ClientId: "console",
		Roles:    map[string]string{"viewer": "viewer", "admin": "admin"},
	}
}

func setProvider(t *testing.T, admin *nodetest.Clients, settings *v1.IdentityProvider) error {
	_, err := admin.Providers.SetIdentityProvider(
		t.Context(),
		&v1.SetIdentityProviderRequest{IdentityProvider: settings},
	)
	return err
}

func mustSetProvider(t *testing.T, admin *nodetest.Clients, settings *v1.IdentityProvider) {
	t.Helper()
	if err := setProvider(t, admin, settings); err != nil {
		t.Fatal(err)
	}
}

func storedProvider(t *testing.T, admin *nodetest.Clients) *v1.IdentityProvider {
	t.Helper()
	return ok(
		admin.Providers.GetIdentityProvider(t.Context(), &v1.GetIdentityProviderRequest{}),
	)(
		t,
	).GetIdentityProvider()
}

// providerToken returns a token whose audience names a tenant.
func providerToken(idp *oidctest.Provider, tenant, role string) string {
	return idp.Sign(oidctest.Claims{"aud": auth.TenantAudience(tenant), "roles": role})
}

// awaitCaller waits until a server accepts a credential, which can take a second, and returns whom it identifies.
func awaitCaller(t *testing.T, url, token string) (who *v1.WhoAmIResponse) {
	t.Helper()
	c := nodetest.Dial(t, url, token)
	nodetest.Await(t, "the credential is accepted", func() bool {
		var err error
		who, err = c.Access.WhoAmI(t.Context(), &v1.WhoAmIRequest{})
		return err == nil
	})
	return who
}

func TestATenantsProviderAppliesAndEndsOnEveryNode_M8_M3(t *testing.T) {
	first, second := oidctest.Start(t), oidctest.Start(t)
	c := nodetest.StartCluster(t, pg.Database(t), 2, allowLoopback)
	oldToken, newToken := providerToken(first, "dev", "viewer"), providerToken(second, "dev", "viewer")

	mustSetProvider(t, c.Nodes[0].Clients, providerSettings(first))
	for _, m := range c.Nodes {
		awaitCaller(t, m.URL, oldToken)
	}

	mustSetProvider(t, c.Nodes[1].Clients, providerSettings(second))
	for _, m := range c.Nodes {
		awaitCaller(t, m.URL, newToken)
		awaitRejection(t, m.URL, oldToken)
	}

	ok(c.Nodes[0].Providers.DeleteIdentityProvider(t.Context(), &v1.DeleteIdentityProviderRequest{}))(t)
	for _, m := range c.Nodes {
		awaitRejection(t, m.URL, newToken)
	}
}

func TestAChangeOfTheProviderEndsItsScopedTokensAndStreams_M8(t *testing.T) {
	t.Parallel()
	idp := oidctest.Start(t)
	s := nodetest.Start(t, allowLoopback)
	s.CreateKB(t, "wiki")
	settings := providerSettings(idp)
	mustSetProvider(t, s.Clients, settings)

	token := providerToken(idp, "dev", "admin")
	ada := nodetest.Dial(t, s.URL, token)
	scoped := mint(t, s.URL, ada, &v1.TokenScope{KnowledgeBases: []string{"wiki"}, CallsPerMinute: 1_000_000})
	awaitCaller(t, s.URL, scoped.Token)

	stream := ok(ada.Events.WatchEvents(t.Context(), &v1.WatchEventsRequest{KnowledgeBase: "wiki", FromStart: true}))(t)
	defer func() { _ = stream.Close() }()
	ok(stream.Receive())(t)

	settings.Roles["admin"] = "viewer"
	mustSetProvider(t, s.Clients, settings)
	awaitRejection(t, s.URL, scoped.Token)
	if grants := awaitCaller(t, s.URL, token).GetGrants(); len(grants) != 1 || grants[0].GetRole() != "viewer" {
		t.Errorf("after the change, the token has %v", grants)
	}

	// A stream may use what it knows of its caller for this long. Then a new event makes it check again.
	time.Sleep(caller.AccessTTL)
	s.AddText(t, "wiki", "secret.md", "Added after the change.")
	for {
		message, err := stream.Receive()
		if err != nil {
			expectReason(t, "the stream", err, apierror.ReasonUnauthenticated)
			return
		}
		if strings.Contains(message.String(), "secret.md") {
			t.Fatalf("the stream goes on: %v", message)
		}
	}
}

func TestRemovingTheProviderEndsOnlyTheAppsConnectedThroughIt_M8(t *testing.T) {
	t.Parallel()
	idp := oidctest.Start(t)
	s := nodetest.Start(t, allowLoopback)
	s.CreateKB(t, "wiki")
	session := s.Join(t, adaAddress, "viewer")
	mustSetProvider(t, s.Clients, providerSettings(idp))
	token := idp.Sign(oidctest.Claims{"aud": auth.TenantAudience("dev"), "email": adaAddress, "email_verified": true})

	app := apptest.Register(t, s.URL, "none")
	withProvider, withPassword := app.Connect(token, "/mcp"), app.Connect(session, "/mcp")
	statusOf := func(tokens apptest.Tokens) int {
		return app.CallTool("/mcp", tokens.Access, "search", map[string]any{"query": "budget"}).Status
	}
	if status := statusOf(withProvider); status != http.StatusOK {
		t.Fatalf("before the removal: %d", status)
	}

	ok(s.Providers.DeleteIdentityProvider(t.Context(), &v1.DeleteIdentityProviderRequest{}))(t)
	nodetest.Await(t, "the app is rejected", func() bool { return statusOf(withProvider) == http.StatusUnauthorized })
	if r := app.Refresh(withProvider.Refresh); r.Fields["error"] != "invalid_grant" {
		t.Errorf("its refresh token gets %s", r.Body)
	}
	if status := statusOf(withPassword); status != http.StatusOK {
		t.Errorf("the app that was connected with a password: %d", status)
	}
}

func TestNamingAnothersIssuerTakesNothingFromThem_M8_INV13(t *testing.T) {
	t.Parallel()
	shared := oidctest.Start(t)
	m := newMatrix(t, allowLoopback, func(c *node.Config) {
		c.Auth.Issuers = []auth.IssuerConfig{{
			Issuer:     shared.URL,
			Audiences:  []string{"kb"},
			Algorithms: []string{"EdDSA"},
			Discovery:  true,
			Tenant:     "initech",
		}}
	})

	// The squatter comes first, and copies the issuer and the audience of the server's file.
	copied := providerSettings(shared)
	copied.Audience = "kb"
	mustSetProvider(t, m.admin("globex"), copied)
	mustSetProvider(t, m.admin("acme"), providerSettings(shared))

	ofAcme := providerToken(shared, "acme", "viewer")
	ofFile := shared.Sign(oidctest.Claims{"aud": "kb", "roles": "viewer"})
	ofBoth := shared.Sign(oidctest.Claims{"aud": []string{"kb", auth.TenantAudience("globex")}, "roles": "viewer"})
	for token, want := range map[string]string{
		ofAcme:             "acme",
		"acme~" + ofAcme:   "acme",
		ofFile:             "initech",
		ofBoth:             "initech",
		"globex~" + ofFile: "globex", // which globex has chosen to accept
	} {
		if got := awaitCaller(t, m.w.base, token).GetTenant(); got != "tenants/"+want {
			t.Errorf("a token for %s is one of %s", want, got)
		}
	}

	ambiguous := []string{auth.TenantAudience("acme"), auth.TenantAudience("globex")}
	for _, token := range []string{
		"globex~" + ofAcme,
		"acme~" + ofFile,
		"initech~" + ofFile,
		shared.Sign(oidctest.Claims{"aud": ambiguous, "roles": "viewer"}),
	} {
		awaitRejection(t, m.w.base, token)
	}
}

func TestAProvidersVerifiedAddressIsTheMemberOfItsTenant_M8(t *testing.T) {
	t.Parallel()
	idp := oidctest.Start(t)
	s := nodetest.Start(t, allowLoopback)
	s.Join(t, adaAddress, "editor", "hr")
	mustSetProvider(t, s.Clients, &v1.IdentityProvider{Issuer: idp.URL, Audience: "api"})
	sign := func(isVerified any) string {
		return "dev~" + idp.Sign(oidctest.Claims{"aud": "api", "email": adaAddress, "email_verified": isVerified})
	}

	who := awaitCaller(t, s.URL, sign(true))
	if who.GetSubject() != adaAddress || !slices.Contains(who.GetPrincipals(), "group:hr") {
		t.Errorf("with a verified address: %v", who)
	}
	for _, isVerified := range []any{false, nil} {
		_, err := nodetest.Dial(t, s.URL, sign(isVerified)).Access.WhoAmI(t.Context(), &v1.WhoAmIRequest{})
		if connect.CodeOf(err) != connect.CodePermissionDenied {
			t.Errorf("with email_verified %v: %v", isVerified, err)
		}
	}
}

func TestAProviderIsReachedOnlyThroughTheAddressGuard_M8(t *testing.T) {
	t.Parallel()
	allowed, blocked := oidctest.Start(t), oidctest.Start(t)
	s := nodetest.Start(t, func(c *node.Config) { c.Fetch.Ports = []uint16{allowed.Port} })
	expectRefusal := func(idp *oidctest.Provider, want string) {
		t.Helper()
		err := setProvider(t, s.Clients, providerSettings(idp))
		expectReason(t, want, err, apierror.ReasonProviderUnreachable)
		if err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}

	expectRefusal(blocked, "its port is not allowed")
	allowed.Publish("jwks_uri", blocked.URL+"/keys")
	expectRefusal(allowed, "its port is not allowed")
	allowed.Publish("jwks_uri", allowed.URL+"/moved")
	expectRefusal(allowed, "HTTP 302")
	if stored := storedProvider(t, s.Clients); stored != nil {
		t.Errorf("a refused provider is stored: %v", stored)
	}

	// The provider moves its keys after it has passed the check.
	allowed.Publish("jwks_uri", allowed.URL+"/keys")
	mustSetProvider(t, s.Clients, providerSettings(allowed))
	allowed.Publish("jwks_uri", blocked.URL+"/keys")
	_, err := nodetest.Dial(
		t,
		s.URL,
		providerToken(allowed, "dev", "admin"),
	).Access.WhoAmI(
		t.Context(),
		&v1.WhoAmIRequest{},
	)
	expectReason(t, "a token", err, apierror.ReasonUnavailable)

	if n := blocked.Requests(); n > 0 {
		t.Errorf("%d requests passed the guard", n)
	}
}

// getPage returns the content security policy and the body of a page, without a credential.
func getPage(t *testing.T, url string) (policy, body string) {
	t.Helper()
	req := ok(http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody))(t)
	req.Close = true
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	return res.Header.Get("Content-Security-Policy"), string(ok(io.ReadAll(res.Body))(t))
}

func TestAProviderIsShownOnlyToThoseWhoNameItsTenant_M8(t *testing.T) {
	t.Parallel()
	idp := oidctest.Start(t)
	m := newMatrix(t, allowLoopback)
	m.admin("globex").CreateKB(t, "plans")
	mustSetProvider(t, m.admin("acme"), providerSettings(idp))
	ways, requests := m.w.base+"/console/sign-in/ways", idp.Requests()

	if _, body := getPage(t, ways+"/acme"); !strings.Contains(body, idp.URL+"/authorize") {
		t.Errorf("acme's offer: %s", body)
	}
	if policy, _ := getPage(t, ways+"/acme/relay.js"); policy != "default-src 'none'; connect-src "+idp.URL {
		t.Errorf("acme's relay: %s", policy)
	}

	for _, url := range []string{
		ways,
		ways + "/globex/relay.js",
		m.w.base + "/console/?tenant=acme",
		m.w.base + "/.well-known/oauth-protected-resource/mcp",
	} {
		if policy, body := getPage(t, url); strings.Contains(policy+body, idp.URL) {
			t.Errorf("%s names the provider", url)
		}
	}
	_, withoutProvider := getPage(t, ways+"/globex")
	if _, missing := getPage(t, ways+"/initech"); missing != withoutProvider {
		t.Errorf("a missing tenant gets %s, and one without a provider %s", missing, withoutProvider)
	}

	if idp.Requests() > requests {
		t.Error("a page made the server contact the provider")
	}
}

func TestAnOperatorCanForbidProvidersThatAreSet_M8(t *testing.T) {
	t.Parallel()
	idp := oidctest.Start(t)
	s := nodetest.Start(t, allowLoopback)
	s.CreateKB(t, "wiki")
	mustSetProvider(t, s.Clients, providerSettings(idp))
	token := providerToken(idp, "dev", "admin")
	scoped := mint(t, s.URL, nodetest.Dial(t, s.URL, token), &v1.TokenScope{KnowledgeBases: []string{"wiki"}})
	s.Stop()

	s = nodetest.Start(t, allowLoopback, func(c *node.Config) {
		c.Data = s.Data
		c.Auth.ForbidTenantProviders = true
	})
	for _, refused := range []string{token, "dev~" + token, scoped.Token} {
		awaitRejection(t, s.URL, refused)
	}
	expectReason(t, "setting one", setProvider(t, s.Clients, providerSettings(idp)), apierror.ReasonProviderForbidden)
	if storedProvider(t, s.Clients) == nil {
		t.Error("the provider is no longer stored")
	}
}

func TestARestoreRevivesNoRemovedProvider_M8_M4(t *testing.T) {
	t.Parallel()
	env, idp := newBackupEnv(t), oidctest.Start(t)
	s := env.start("", allowLoopback)
	mustSetProvider(t, s.Clients, providerSettings(idp))
	token := providerToken(idp, "dev", "admin")
	older := env.create(s)

	env.run(s, "restore", older, "--tenant", "dev", "--as", "before", "--master-key-file", env.masterKey)
	awaitCaller(t, s.URL, providerToken(idp, "before", "admin"))
	awaitRejection(t, s.URL, "before~"+token)

	env.must(s.Providers.DeleteIdentityProvider(t.Context(), &v1.DeleteIdentityProviderRequest{}))
	newer := env.create(s)
	listed := env.run(s, "restore", older, "--tenant", "dev", "--as", "after", "--master-key-file", env.masterKey)
	if stored := storedProvider(
		t,
		env.admin(s, "after"),
	); stored != nil ||
		!strings.Contains(listed, "identityProvider") {
		t.Errorf("a restore into the server has %v, and lists %s", stored, listed)
	}

	// A full restore knows nothing of the removal until a newer backup is replayed.
	data := t.TempDir()
	env.run(nil, "restore", older, "--data", data, "--master-key-file", env.masterKey)
	s = env.start(data, allowLoopback)
	awaitCaller(t, s.URL, token)
	env.run(s, "replay", newer, "--yes")
	awaitRejection(t, s.URL, token)
}

func TestAProviderIsNotExportedAndEndsWithItsTenant_M8(t *testing.T) {
	t.Parallel()
	idp := oidctest.Start(t)
	s := nodetest.Start(t, allowLoopback)
	s.CreateKB(t, "wiki")
	mustSetProvider(t, s.Clients, providerSettings(idp))
	token := providerToken(idp, "dev", "admin")
	ada := nodetest.Dial(t, s.URL, token)

	if archive := exportTenant(
		t,
		ada,
	); !bytes.Contains(archive, []byte("wiki")) ||
		bytes.Contains(archive, []byte(idp.URL)) {
		t.Error("the archive has the provider, or lacks the knowledge base")
	}

	ok(s.Operator.Admin.SuspendTenant(t.Context(), &v1.SuspendTenantRequest{Name: "dev"}))(t)
	nodetest.Await(t, "the token is locked out", func() bool {
		_, err := ada.Access.WhoAmI(t.Context(), &v1.WhoAmIRequest{})
		return reasonOrNone(t, err) == apierror.ReasonTenantSuspended
	})

	ok(
		s.Operator.Admin.DeleteTenant(
			t.Context(),
			&v1.DeleteTenantRequest{Name: "dev", UndeleteFor: durationpb.New(0)},
		),
	)(
		t,
	)
	nodetest.Await(t, "the tenant is erased", func() bool { return s.Logged("tenant erased") })
	ok(s.Operator.Admin.CreateTenant(t.Context(), &v1.CreateTenantRequest{TenantId: "dev"}))(t)
	awaitCaller(t, s.URL, s.Token)
	awaitRejection(t, s.URL, token)
}
