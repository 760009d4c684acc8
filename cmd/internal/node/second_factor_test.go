package node_test

import (
	"bytes"
	"image/png"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/testkit/nodetest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func signInWithCode(t *testing.T, c *nodetest.Clients, tenant, email, code string) (token string, err error) {
	request := &v1.SignInRequest{Tenant: tenant, Email: email, Password: nodetest.Password, Code: code}
	res, err := c.Sessions.SignIn(t.Context(), request)
	return res.GetSession().GetToken(), err
}

func requireSecondFactor(t *testing.T, admin *nodetest.Clients) {
	policy := &v1.SignInPolicy{RequireSecondFactor: true}
	ok(admin.Members.UpdateSignInPolicy(t.Context(), &v1.UpdateSignInPolicyRequest{Policy: policy}))(t)
}

func accountOf(t *testing.T, url, token string) *v1.Account {
	return ok(nodetest.Dial(t, url, token).Account.GetAccount(t.Context(), &v1.GetAccountRequest{}))(t).GetAccount()
}

func TestASecondFactorGuardsEveryWayToASession_M8(t *testing.T) {
	t.Parallel()
	s, ctx := nodetest.Start(t), t.Context()
	before := s.Join(t, adaAddress, "viewer")
	app := s.SetUpSecondFactor(t, "dev", adaAddress)
	awaitRejection(t, s.URL, before)

	code := app.NextCode(t)
	for _, step := range [][2]string{
		{"", "CODE_REQUIRED"},
		{code, ""},
		{code, "CODE_INVALID"},
		{app.RecoveryCodes[0], ""},
		{app.RecoveryCodes[0], "CODE_INVALID"},
	} {
		_, err := signInWithCode(t, s.Clients, "dev", adaAddress, step[0])
		expectReason(t, "the code "+step[0], err, step[1])
	}

	change := &v1.ChangePasswordRequest{Email: adaAddress, Password: nodetest.Password, NewPassword: otherPassword}
	_, err := s.Sessions.ChangePassword(ctx, change)
	expectReason(t, "a change of the password", err, "CODE_REQUIRED")

	reset := ok(s.Members.ResetMemberPassword(ctx, &v1.ResetMemberPasswordRequest{Name: adaAddress}))(t)
	accept := &v1.AcceptInvitationRequest{Token: reset.GetInvitation().GetToken(), Password: nodetest.Password}
	_, err = s.Sessions.AcceptInvitation(ctx, accept)
	expectReason(t, "a reset link", err, "CODE_REQUIRED")
	accept.Code = app.RecoveryCodes[1]
	session := ok(s.Sessions.AcceptInvitation(ctx, accept))(t).GetSession().GetToken()

	account := accountOf(t, s.URL, session)
	events := account.GetEvents() // the link, the reset, and the invitation
	if account.GetRecoveryCodesLeft() != 8 || len(events) != 3 || events[0].GetIpAddress() == "" ||
		events[1].GetKind() != v1.AccountEventKind_ACCOUNT_EVENT_KIND_PASSWORD_RESET || events[1].GetAdmin() != "dev" {
		t.Errorf("her account: %v", account)
	}

	for range 5 {
		_, err = signInWithCode(t, s.Clients, "dev", adaAddress, "wrong")
		expectReason(t, "a guess", err, "CODE_INVALID")
	}
	_, err = signInWithCode(t, s.Clients, "dev", adaAddress, "wrong")
	expectReason(t, "the sixth guess", err, "SIGN_IN_LIMIT")

	// She has lost everything.
	ok(s.Members.ResetMemberSecondFactor(ctx, &v1.ResetMemberSecondFactorRequest{Name: adaAddress}))(t)
	awaitRejection(t, s.URL, session)
	ok(signInWithCode(t, s.Clients, "dev", adaAddress, ""))(t)

	if s.Logged(app.Secret) || s.Logged(app.RecoveryCodes[0]) {
		t.Error("the log has a secret")
	}
}

func TestMembersSetUpARequiredSecondFactorBeforeTheyGetASession_M8(t *testing.T) {
	t.Parallel()
	s, ctx := nodetest.Start(t), t.Context()
	session := s.Join(t, adaAddress, "viewer")
	requireSecondFactor(t, s.Clients)

	awaitRejection(t, s.URL, session)
	_, err := signInWithCode(t, s.Clients, "dev", adaAddress, "123456")
	expectReason(t, "a member without one", err, "SECOND_FACTOR_REQUIRED")
	if app := s.SetUpSecondFactor(t, "dev", adaAddress); !accountOf(t, s.URL, app.Session).GetSecondFactorRequired() {
		t.Error("her account does not show the requirement")
	}

	link := ok(s.Members.CreateMember(ctx, &v1.CreateMemberRequest{Email: bobAddress}))(t).GetInvitation().GetToken()
	accept := &v1.AcceptInvitationRequest{Token: link, Password: nodetest.Password}
	_, err = s.Sessions.AcceptInvitation(ctx, accept)
	expectReason(t, "an invitation", err, "SECOND_FACTOR_REQUIRED")

	setup := ok(s.Sessions.PrepareSecondFactor(ctx, &v1.PrepareSecondFactorRequest{InvitationToken: link}))(t)
	ok(png.Decode(bytes.NewReader(setup.GetQrCode())))(t)
	accept.NewSecondFactor = &v1.NewSecondFactor{Id: setup.GetId(), Code: "wrong"}
	_, err = s.Sessions.AcceptInvitation(ctx, accept)
	expectReason(t, "an app that does not have the key", err, "CODE_INVALID")

	accept.NewSecondFactor.Code = nodetest.Authenticator{Secret: setup.GetSecret()}.CodeAt(t, time.Now())
	codes := ok(s.Sessions.AcceptInvitation(ctx, accept))(t).GetRecoveryCodes()
	ok(signInWithCode(t, s.Clients, "dev", bobAddress, codes[9]))(t)
}

func TestAMemberListsAndEndsOnlyTheirOwnSessions_M8(t *testing.T) {
	t.Parallel()
	s, ctx := nodetest.Start(t), t.Context()
	bob, oldest := s.Join(t, bobAddress, "admin"), s.Join(t, adaAddress, "viewer")
	second := ok(signInWithCode(t, s.Clients, "dev", adaAddress, ""))(t)
	ada := nodetest.Dial(t, s.URL, ok(signInWithCode(t, s.Clients, "dev", adaAddress, ""))(t))

	sessions := accountOf(t, s.URL, ada.Token).GetSessions()
	if len(sessions) != 3 || !sessions[0].GetCurrent() || sessions[1].GetCurrent() || sessions[1].GetIpAddress() == "" {
		t.Fatalf("her sessions: %v", sessions)
	}
	if account := accountOf(t, s.URL, s.Token); account != nil {
		t.Errorf("a token that is no member has %v", account)
	}

	one := &v1.RevokeSessionsRequest{Sessions: &v1.RevokeSessionsRequest_Id{Id: sessions[2].GetId()}}
	ok(nodetest.Dial(t, s.URL, bob).Account.RevokeSessions(ctx, one))(t)
	if len(accountOf(t, s.URL, ada.Token).GetSessions()) != 3 {
		t.Error("another member has ended her session")
	}

	ok(ada.Account.RevokeSessions(ctx, one))(t)
	awaitRejection(t, s.URL, oldest)
	accountOf(t, s.URL, second)
	others := &v1.RevokeSessionsRequest{Sessions: &v1.RevokeSessionsRequest_Others{Others: true}}
	ok(ada.Account.RevokeSessions(ctx, others))(t)
	awaitRejection(t, s.URL, second)
	if len(accountOf(t, s.URL, ada.Token).GetSessions()) != 1 || len(accountOf(t, s.URL, bob).GetSessions()) != 1 {
		t.Error("more than her other sessions have ended")
	}
}

func TestARestoreRevivesNoRecoveryCodeSecondFactorOrSession_M8(t *testing.T) {
	t.Parallel()
	env, ctx := newBackupEnv(t), t.Context()
	s := env.start("")
	s.CreateKB(t, "farm")
	s.Join(t, adaAddress, "viewer")
	s.Join(t, bobAddress, "viewer")
	ada, bob := s.SetUpSecondFactor(t, "dev", adaAddress), s.SetUpSecondFactor(t, "dev", bobAddress)
	backup := env.create(s)

	later := nodetest.Dial(t, s.URL, ok(signInWithCode(t, s.Clients, "dev", adaAddress, ada.RecoveryCodes[0]))(t))
	others := &v1.RevokeSessionsRequest{Sessions: &v1.RevokeSessionsRequest_Others{Others: true}}
	env.must(later.Account.RevokeSessions(ctx, others))
	env.must(s.Members.ResetMemberSecondFactor(ctx, &v1.ResetMemberSecondFactorRequest{Name: bobAddress}))
	requireSecondFactor(t, s.Clients)

	check := func(s *nodetest.Server, tenant string) {
		t.Helper()
		_, err := signInWithCode(t, s.Clients, tenant, adaAddress, ada.RecoveryCodes[0])
		expectReason(t, "a used recovery code", err, "CODE_INVALID")
		env.must(signInWithCode(t, s.Clients, tenant, adaAddress, ada.RecoveryCodes[1]))
		_, err = signInWithCode(t, s.Clients, tenant, bobAddress, bob.RecoveryCodes[0])
		expectReason(t, "a removed second factor", err, "SECOND_FACTOR_REQUIRED")

		account := accountOf(t, s.URL, s.SetUpSecondFactor(t, tenant, bobAddress).Session)
		if !strings.Contains(account.String(), "SECOND_FACTOR_RESET") {
			t.Errorf("the reset is hidden from him: %v", account)
		}
	}

	env.run(s, "restore", backup, "--tenant", "dev", "--as", "copy", "--master-key-file", env.masterKey)
	check(s, "copy")

	ledger, data := filepath.Join(t.TempDir(), "ledger"), t.TempDir()
	env.run(s, "create", "--ledger", ledger)
	env.run(nil, "restore", backup, "--data", data, "--master-key-file", env.masterKey)
	s = env.start(data)
	env.run(s, "replay", ledger, "--yes", "--master-key-file", env.masterKey)
	awaitRejection(t, s.URL, ada.Session)
	awaitRejection(t, s.URL, bob.Session)
	check(s, "dev")
}
