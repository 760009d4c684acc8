package node_test

import (
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// matrixMember is the address of acme's member that the matrix's requests name.
const matrixMember = "eve@example.com"

func TestASessionOpensOnlyItsRoleInItsTenant_M6_INV13(t *testing.T) {
	t.Parallel()
	m := newMatrix(t)
	m.settle()
	viewer := m.admin("acme").Join(t, adaAddress, "viewer")
	foreign := m.admin("globex").Join(t, adaAddress, "admin") // the same address is another member there

	added := ok(m.admin("acme").Members.CreateMember(t.Context(), &granaryv1.CreateMemberRequest{
		Email:  bobAddress,
		Grants: []*granaryv1.AccessGrant{{Role: "admin"}},
	}))(t)
	link := added.GetInvitation().GetToken()
	m.admin("acme").Join(t, "cy@example.com", "admin")
	app := m.admin("acme").SetUpSecondFactor(t, "acme", "cy@example.com")
	invalid := map[string]string{
		"a recovery code":             app.RecoveryCodes[0],
		"a link":                      link,
		"a link as a session":         strings.Replace(link, "grni_", "grnm_", 1),
		"a session of another tenant": strings.Replace(foreign, "globex", "acme", 1),
	}

	for _, rpc := range everyRPC() {
		expect := func(who, token string, want connect.Code) {
			if a := m.try(rpc, overConnect, "Bearer "+token); a.code != want {
				t.Errorf("%s with %s: %v, want %v", rpc.FullName(), who, a.code, want)
			}
		}
		for who, token := range invalid {
			expect(who, token, connect.CodeUnauthenticated)
		}

		p := permissionOf(rpc)
		if p.GetScope() == granaryv1.PermissionScope_PERMISSION_SCOPE_CLUSTER {
			expect("an admin's session", foreign, connect.CodeUnauthenticated)
			continue
		}
		if p.GetScope() == granaryv1.PermissionScope_PERMISSION_SCOPE_KNOWLEDGE_BASE {
			expect("a foreign admin's session", foreign, connect.CodeNotFound)
		}
		if p.GetRole() != granaryv1.PermissionRole_PERMISSION_ROLE_VIEWER {
			expect("a viewer's session", viewer, connect.CodePermissionDenied)
		}
	}
}

func TestPublicMethodsTrustOnlyTheProofInTheirRequest_M6(t *testing.T) {
	t.Parallel()
	m := newMatrix(t)
	session := m.admin("acme").Join(t, adaAddress, "admin")
	m.admin("globex").CreateKB(t, "plans")

	// Each request has a proof that is valid for something else.
	requests := map[protoreflect.Name]proto.Message{
		"IssueAppTokens":   &granaryv1.IssueAppTokensRequest{RefreshToken: session},
		"RevokeAppToken":   &granaryv1.RevokeAppTokenRequest{Token: session},
		"SignIn":           &granaryv1.SignInRequest{Tenant: "globex", Email: adaAddress, Password: nodetest.Password},
		"GetInvitation":    &granaryv1.GetInvitationRequest{Token: session},
		"AcceptInvitation": &granaryv1.AcceptInvitationRequest{Token: session, Password: otherPassword},
		"ChangePassword": &granaryv1.ChangePasswordRequest{
			Tenant:      "acme",
			Email:       adaAddress,
			Password:    session,
			NewPassword: otherPassword,
		},
		"PrepareSecondFactor": &granaryv1.PrepareSecondFactorRequest{InvitationToken: session},
		"ChangeSecondFactor": &granaryv1.ChangeSecondFactorRequest{
			Tenant:   "acme",
			Email:    adaAddress,
			Password: session,
			Change:   &granaryv1.ChangeSecondFactorRequest_Remove{Remove: true},
		},
		"BeginSingleSignOn":  &granaryv1.BeginSingleSignOnRequest{Tenant: "acme"},
		"FinishSingleSignOn": &granaryv1.FinishSingleSignOnRequest{Attempt: session, CallbackUrl: "/"},
		"SignOut":            &granaryv1.SignOutRequest{Token: session[:len(session)-1]},
	}

	for _, rpc := range slices.DeleteFunc(allRPCs(), needsCredential) {
		request, known := requests[rpc.Name()]
		if !known {
			t.Fatalf("%s is public, and has no request here", rpc.FullName())
		}
		for _, authorization := range []string{"", "Bearer " + session, m.token("acme", "", "admin")} {
			a := m.w.call(rpc, overConnect, authorization, request)
			refusal := connect.CodeUnauthenticated
			if strings.HasSuffix(string(rpc.Name()), "SingleSignOn") {
				refusal = connect.CodeFailedPrecondition
			}
			if (a.code == refusal) == (rpc.Name() == "SignOut") {
				t.Errorf("%s: %v %s", rpc.FullName(), a.code, a.text)
			}
		}
	}
	ok(nodetest.Dial(t, m.w.base, session).Access.WhoAmI(t.Context(), &granaryv1.WhoAmIRequest{}))(t)
}
