package node_test

import (
	"net/http"
	"strconv"
	"strings"
	"testing"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/testkit/oidctest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAProvidersTokenOpensOnlyItsRoleInItsTenant_M8_INV13(t *testing.T) {
	t.Parallel()
	ofAcme, ofGlobex := oidctest.Start(t), oidctest.Start(t)
	m := newMatrix(t, allowLoopback)
	m.settle()
	mustSetProvider(t, m.admin("acme"), providerSettings(ofAcme))
	mustSetProvider(t, m.admin("globex"), providerSettings(ofGlobex))

	// The provider of globex says whatever might get its user further.
	claim := func(issuer string, audience ...string) string {
		roles := []string{"admin", "operator"}
		return ofGlobex.Sign(oidctest.Claims{"iss": issuer, "aud": audience, "tenant": "acme", "roles": roles})
	}
	viewer := providerToken(ofAcme, "acme", "viewer")
	foreign := claim(ofGlobex.URL, auth.TenantAudience("globex"))
	invalid := map[string]string{
		"acme's audience":            claim(ofGlobex.URL, auth.TenantAudience("acme")),
		"acme's issuer and audience": claim(ofAcme.URL, auth.TenantAudience("acme")),
		"acme's prefix":              "acme~" + foreign,
		"the server's issuer":        "globex~" + claim(auth.Issuer, auth.Audience),
		"the operators' audience":    claim(ofGlobex.URL, auth.TenantAudience("globex"), auth.OperatorAudience),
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
			expect("an admin's token", foreign, connect.CodeUnauthenticated)
			expect("an admin's token with its prefix", "globex~"+foreign, connect.CodeUnauthenticated)
			continue
		}
		if p.GetScope() == granaryv1.PermissionScope_PERMISSION_SCOPE_KNOWLEDGE_BASE {
			expect("a foreign admin's token", foreign, connect.CodeNotFound)
		}
		if p.GetRole() != granaryv1.PermissionRole_PERMISSION_ROLE_VIEWER {
			expect("a viewer's token", viewer, connect.CodePermissionDenied)
		}
	}

	for _, row := range doorRows {
		for who, token := range invalid {
			a := m.knock(row.method, row.path, row.body, "Bearer "+token)
			if !strings.HasPrefix(a.text, strconv.Itoa(http.StatusUnauthorized)) {
				t.Errorf("%s %s with %s: %s", row.method, row.path, who, a.text)
			}
		}
	}
}

func TestAnAdminOfPartOfATenantCannotSetItsProvider_M8_M7(t *testing.T) {
	t.Parallel()
	idp := oidctest.Start(t)
	m := newMatrix(t, allowLoopback)
	admin := m.admin("acme")
	admin.CreateKB(t, m.kb)
	mustSetProvider(t, admin, providerSettings(idp))
	key := ok(admin.Access.CreateApiKey(t.Context(), &granaryv1.CreateApiKeyRequest{
		Grants: []*granaryv1.AccessGrant{{Role: "admin", KnowledgeBase: m.kb}},
	}))(t)

	inWorkspace := oidctest.Claims{"aud": auth.TenantAudience("acme"), "roles": "admin", "workspace": "legal"}
	for who, token := range map[string]string{
		"of a knowledge base":            key.GetSecret(),
		"of a workspace":                 strings.TrimPrefix(m.token("acme", "legal", "admin"), "Bearer "),
		"of a workspace at the provider": idp.Sign(inWorkspace),
	} {
		err := setProvider(t, nodetest.Dial(t, m.w.base, token), providerSettings(idp))
		if connect.CodeOf(err) != connect.CodePermissionDenied {
			t.Errorf("an admin %s: %v", who, err)
		}
	}
}
