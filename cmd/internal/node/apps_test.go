package node_test

import (
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/testkit/apptest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// addBudgets creates a knowledge base with a document for each reader. Its text names the reader.
func addBudgets(t *testing.T, c *nodetest.Clients, kb string, rules map[string]*v1.AccessRule) {
	c.CreateKB(t, kb)
	for id, rule := range rules {
		c.Settle(t, ok(c.Documents.CreateDocument(t.Context(), &v1.CreateDocumentRequest{
			Spec:   &v1.DocumentSpec{KnowledgeBase: kb, DocumentId: id, Access: rule},
			Source: &v1.CreateDocumentRequest_Text{Text: "The budget of " + id},
		}))(t).GetDocument().GetName())
	}
}

func searchBudgets(app *apptest.App, token string) apptest.Response {
	return app.CallTool("/mcp", token, "search", map[string]any{"query": "budget"})
}

// awaitDisconnection waits until an app's access token is rejected, which can take a second.
func awaitDisconnection(t *testing.T, app *apptest.App, tokens apptest.Tokens) {
	t.Helper()
	nodetest.Await(t, "the app is rejected", func() bool {
		return searchBudgets(app, tokens.Access).Status == http.StatusUnauthorized
	})
	if r := app.Refresh(tokens.Refresh); r.Fields["error"] != "invalid_grant" {
		t.Errorf("the app still refreshes: %d %s", r.Status, r.Body)
	}
}

func TestAnAppReadsWhatItsMemberReadsNow_M8(t *testing.T) {
	t.Parallel()
	s, ctx := nodetest.Start(t), t.Context()
	addBudgets(t, s.Clients, "wiki", map[string]*v1.AccessRule{
		"hr":    inlineRule(nil, []string{"group:hr"}),
		"board": inlineRule(nil, []string{"group:board"}),
	})
	addBudgets(t, s.Clients, "sales", map[string]*v1.AccessRule{"sales": nil})
	session := s.Join(t, adaAddress, "editor", "hr")
	app := apptest.Register(t, s.URL, "none")

	everywhere, inWiki := app.Connect(session, "/mcp"), app.Connect(session, "/mcp/wiki")
	found := searchBudgets(app, everywhere.Access).Body
	if !strings.Contains(found, "of hr") || !strings.Contains(found, "of sales") || strings.Contains(found, "board") {
		t.Errorf("the app finds %s", found)
	}
	if found := searchBudgets(app, inWiki.Access).Body; !strings.Contains(found, "of hr") ||
		strings.Contains(found, "sales") {
		t.Errorf("the app of one knowledge base finds %s", found)
	}

	log := ok(s.Audit.ListAuditEvents(ctx, &v1.ListAuditEventsRequest{PageSize: 1000}))(t).String()
	if strings.Contains(log, everywhere.Access) || strings.Contains(log, everywhere.Refresh) {
		t.Error("the audit log has a token")
	}

	ok(s.Groups.DeleteGroup(ctx, &v1.DeleteGroupRequest{Group: "hr"}))(t)
	nodetest.Await(t, "the app loses the group", func() bool {
		return !strings.Contains(searchBudgets(app, everywhere.Access).Body, "of hr")
	})
}

func TestAnAppKeepsTheGroupsOfItsMembersToken_M8_M7(t *testing.T) {
	t.Parallel()
	s, issue := startWithIssuerOfTokens(t)
	addBudgets(t, s.Clients, "wiki", map[string]*v1.AccessRule{
		"temps": inlineRule(nil, []string{"group:temps"}),
		"staff": inlineRule([]string{"group:temps"}, []string{"everyone"}),
	})
	token := issue("1234", true, "temps")
	app := apptest.Register(t, s.URL, "none")
	s.Join(t, adaAddress, "viewer")

	found := searchBudgets(app, app.Connect(token, "/mcp").Access).Body
	if !strings.Contains(found, "of temps") || strings.Contains(found, "staff") {
		t.Errorf("the app finds %s", found)
	}

	listed := ok(s.Apps.ListConnectedApps(t.Context(), &v1.ListConnectedAppsRequest{Member: adaAddress}))(t).GetApps()[0]
	if lifetime := listed.GetExpireTime().AsTime().Sub(listed.GetCreateTime().AsTime()); lifetime.Hours() > 24 {
		t.Errorf("the app outlasts what the provider said by %v", lifetime)
	}
}

func TestAnAppEndsWithItsConsentOrItsMember_M8(t *testing.T) {
	t.Parallel()
	s, ctx := nodetest.Start(t), t.Context()
	app := apptest.Register(t, s.URL, "client_secret_post")
	disconnect := func(c *nodetest.Clients, email string) {
		apps := ok(s.Apps.ListConnectedApps(ctx, &v1.ListConnectedAppsRequest{Member: email}))(t).GetApps()
		ok(c.Apps.DisconnectApp(ctx, &v1.DisconnectAppRequest{Name: apps[0].GetName()}))(t)
	}

	ends := map[string]func(email, session string, tokens apptest.Tokens){
		"member": func(email, session string, _ apptest.Tokens) { disconnect(nodetest.Dial(t, s.URL, session), email) },
		"admin":  func(email, _ string, _ apptest.Tokens) { disconnect(s.Clients, email) },
		"app": func(_, _ string, tokens apptest.Tokens) {
			app.PostForm("/oauth/revoke", url.Values{"token": {tokens.Refresh}})
		},
		"removal": func(email, _ string, _ apptest.Tokens) {
			ok(s.Members.DeleteMember(ctx, &v1.DeleteMemberRequest{Name: email}))(t)
			s.Join(t, email, "viewer")
		},
		"reset": func(email, _ string, _ apptest.Tokens) {
			ok(s.Members.ResetMemberPassword(ctx, &v1.ResetMemberPasswordRequest{Name: email}))(t)
		},
	}
	var ended []apptest.Tokens
	for by, end := range ends {
		email := by + "@example.com"
		session := s.Join(t, email, "viewer")
		tokens := app.MustIssue(app.Refresh(app.Connect(session, "/mcp").Refresh))
		if r := searchBudgets(app, tokens.Access); r.Status != http.StatusOK {
			t.Fatalf("before its end by %s: %d %s", by, r.Status, r.Body)
		}

		end(email, session, tokens)
		ended = append(ended, tokens)
	}

	// Another member neither sees nor ends an app.
	kept := app.Connect(s.Join(t, adaAddress, "viewer"), "/mcp")
	bob := nodetest.Dial(t, s.URL, s.Join(t, bobAddress, "editor"))
	disconnect(bob, adaAddress)
	_, err := bob.Apps.ListConnectedApps(ctx, &v1.ListConnectedAppsRequest{Member: adaAddress})
	expectReason(t, "another member's list", err, "PERMISSION_DENIED")

	for _, tokens := range ended {
		awaitDisconnection(t, app, tokens)
	}
	s.Restart()
	app.Server = s.URL
	app.MustIssue(app.Refresh(kept.Refresh))
}

func TestAWindowWithAStaleRefreshTokenCatchesUp_M8(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	app := apptest.Register(t, s.URL, "none")
	shared := app.Connect(s.Join(t, adaAddress, "viewer"), "/mcp")

	busy := app.MustIssue(app.Refresh(shared.Refresh))
	busy = app.MustIssue(app.Refresh(busy.Refresh))
	s.Restart()
	app.Server = s.URL

	woken := app.MustIssue(app.Refresh(shared.Refresh))
	app.MustIssue(app.Refresh(woken.Refresh))
	app.MustIssue(app.Refresh(busy.Refresh))

	// A revocation does not wait for grace periods.
	app.PostForm("/oauth/revoke", url.Values{"token": {busy.Refresh}})
	awaitDisconnection(t, app, shared)
}

func TestACodeServesOnlyItsClientVerifierAndResource_M8(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	session := s.Join(t, adaAddress, "viewer")
	app, other := apptest.Register(t, s.URL, "client_secret_post"), apptest.Register(t, s.URL, "none")

	back := app.Consent(session, app.Request("/mcp/wiki"))
	if back.Get("state") != "a & b" || back.Get("iss") != s.URL {
		t.Errorf("the app receives %v", back)
	}
	code := back.Get("code")

	withoutSecret, withOtherVerifier := *app, *app
	withoutSecret.Secret = ""
	withOtherVerifier.Verifier = other.Verifier
	other.Verifier = app.Verifier
	redeemWith := func(name, value string) apptest.Response {
		form := url.Values{"grant_type": {"authorization_code"}, "code": {code}, "code_verifier": {app.Verifier}}
		form.Set(name, value)
		return app.PostForm("/oauth/token", form)
	}
	for what, c := range map[string]struct {
		response apptest.Response
		want     string
	}{
		"no secret":          {withoutSecret.Redeem(code), "invalid_client"},
		"another client":     {other.Redeem(code), "invalid_grant"},
		"another verifier":   {withOtherVerifier.Redeem(code), "invalid_grant"},
		"no verifier":        {redeemWith("code_verifier", ""), "invalid_grant"},
		"another URI":        {redeemWith("redirect_uri", apptest.RedirectURI+"/2"), "invalid_grant"},
		"a wider resource":   {redeemWith("resource", s.URL+"/mcp"), "invalid_target"},
		"a password":         {redeemWith("grant_type", "password"), "unsupported_grant_type"},
		"as a refresh token": {app.Refresh(code), "invalid_grant"},
	} {
		if c.response.Fields["error"] != c.want {
			t.Errorf("%s: %d %s", what, c.response.Status, c.response.Body)
		}
	}

	tokens := app.MustIssue(app.Redeem(code))
	if r := app.Redeem(code); r.Fields["error"] != "invalid_grant" {
		t.Errorf("the code works twice: %s", r.Body)
	}
	awaitDisconnection(t, app, tokens)

	_, err := s.Apps.DecideAuthorization(t.Context(),
		&v1.DecideAuthorizationRequest{Query: app.Request("/mcp").Encode(), Approve: true})
	expectReason(t, "the consent of an admin who is no member", err, "MEMBER_REQUIRED")
}

func TestAnAppsTokenOpensOnlyMCPInItsTenant_M8_INV13(t *testing.T) {
	t.Parallel()
	m := newMatrix(t)
	m.settle()
	app := apptest.Register(t, m.w.base, "none")
	own := app.Connect(m.admin("acme").Join(t, adaAddress, "admin"), "/mcp")
	foreign := app.Connect(m.admin("globex").Join(t, adaAddress, "admin"), "/mcp")

	for _, rpc := range everyRPC() {
		for _, token := range []string{own.Access, own.Refresh, app.ID} {
			if a := m.try(rpc, overConnect, "Bearer "+token); a.code != connect.CodeUnauthenticated {
				t.Errorf("%s with %.6s: %v", rpc.FullName(), token, a.code)
			}
		}
	}

	for _, row := range doorRows {
		knock := func(token string) string { return m.knock(row.method, row.path, row.body, "Bearer "+token).text }
		want := "401\n"
		if strings.HasPrefix(row.path, "/mcp") {
			want = "200\n"
		}

		if got := knock(own.Access); !strings.HasPrefix(got, want) || strings.Contains(got, `"isError":true`) {
			t.Errorf("%s %s: %s", row.path, row.body, got)
		}
		if got := knock(own.Refresh); !strings.HasPrefix(got, "401\n") {
			t.Errorf("%s with a refresh token: %s", row.path, got)
		}
		if got := knock(foreign.Access); strings.Contains(got, "road-map.md") {
			t.Errorf("%s shows acme's document to globex: %s", row.path, got)
		}
	}
}

func TestADisconnectedAppStaysSoAfterARestore_M8(t *testing.T) {
	t.Parallel()
	env := newBackupEnv(t)
	s := env.start("")
	s.CreateKB(t, "farm")
	app, session := apptest.Register(t, s.URL, "none"), s.Join(t, adaAddress, "viewer")
	revoked, kept := app.Connect(session, "/mcp"), app.Connect(session, "/mcp")
	backup := env.create(s)

	app.PostForm("/oauth/revoke", url.Values{"token": {revoked.Access}})
	kept = app.MustIssue(app.Refresh(kept.Refresh))

	// One tenant, into the running cluster.
	env.run(s, "restore", backup, "--tenant", "dev", "--as", "copy", "--master-key-file", env.masterKey)
	list := &v1.ListConnectedAppsRequest{Member: adaAddress}
	if apps := ok(env.admin(s, "copy").Apps.ListConnectedApps(t.Context(), list))(t).GetApps(); len(apps) > 0 {
		t.Errorf("the copy has apps: %v", apps)
	}

	// The whole store, and then the ledger.
	ledger, data := filepath.Join(t.TempDir(), "ledger"), t.TempDir()
	env.run(s, "create", "--ledger", ledger)
	env.run(nil, "restore", backup, "--data", data, "--master-key-file", env.masterKey)
	s = env.start(data)
	env.run(s, "replay", ledger, "--yes", "--master-key-file", env.masterKey)

	app.Server = s.URL
	awaitDisconnection(t, app, revoked)
	app.MustIssue(app.Refresh(kept.Refresh))
}

func TestTurningAppsOffRejectsTheirTokens_M8(t *testing.T) {
	t.Parallel()
	env, data := newBackupEnv(t), t.TempDir()
	s := env.start(data)
	app := apptest.Register(t, s.URL, "none")
	tokens := app.Connect(s.Join(t, adaAddress, "viewer"), "/mcp")
	s.Stop()

	app.Server = env.start(data, func(c *node.Config) { c.Auth.Apps.Disabled = true }).URL
	if r := searchBudgets(app, tokens.Access); r.Status != http.StatusUnauthorized {
		t.Errorf("MCP: %d %s", r.Status, r.Body)
	}
	if r := app.Refresh(tokens.Refresh); r.Status != http.StatusNotFound {
		t.Errorf("token endpoint: %d %s", r.Status, r.Body)
	}
}
