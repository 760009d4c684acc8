package node_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// clientOf returns clients for a subject of a tenant, with these roles.
func clientOf(t *testing.T, url, data, tenant, subject string, roles ...string) *nodetest.Clients {
	t.Helper()
	key, err := os.ReadFile(filepath.Join(data, "dev-key"))
	if err != nil {
		t.Fatal(err)
	}
	authority, err := auth.FromPEM(key)
	if err != nil {
		t.Fatal(err)
	}
	token, err := authority.Issue(auth.Grant{Tenant: tenant, Subject: subject, Roles: roles})
	if err != nil {
		t.Fatal(err)
	}
	return nodetest.Dial(t, url, token.Reveal())
}

// rejectionReason returns why a client may not list knowledge bases, or "" if it may.
func rejectionReason(t *testing.T, c *nodetest.Clients) string {
	t.Helper()
	_, err := c.KBs.ListKnowledgeBases(t.Context(), &granaryv1.ListKnowledgeBasesRequest{})
	if err == nil {
		return ""
	}
	return reason(t, err)
}

func TestUnknownTenantsAreRejectedIfConfigured_B1(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t, func(c *node.Config) { c.Tenants.RefuseUnknown = true })
	acme := clientOf(t, s.URL, s.Data, "acme", "ada", "admin")
	if got := rejectionReason(t, acme); got != apierror.ReasonUnauthenticated {
		t.Errorf("before it is created: %q", got)
	}
	if _, err := s.Operator.Admin.CreateTenant(
		t.Context(),
		&granaryv1.CreateTenantRequest{TenantId: "acme", Tier: "starter"},
	); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "acme gets in", func() bool { return rejectionReason(t, acme) == "" })
	acme.CreateKB(t, "handbook")
	if _, err := s.Operator.Admin.DeleteTenant(
		t.Context(),
		&granaryv1.DeleteTenantRequest{Name: "acme", UndeleteFor: durationpb.New(0)},
	); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "acme is erased and unknown", func() bool {
		return rejectionReason(t, acme) == apierror.ReasonUnauthenticated
	})
	list, err := s.Operator.Admin.ListTenants(t.Context(), &granaryv1.ListTenantsRequest{})
	if err != nil || strings.Contains(list.String(), "acme") {
		t.Errorf("listed: %v %v", list, err)
	}
}

// An operator's or admin's change through one node applies on all others within a second. A tenant's
// erasure, including its keys, applies to all nodes.
func TestAccessChangesApplyOnEveryNodeWithinASecond_B1_I3(t *testing.T) {
	c := nodetest.StartCluster(t, pg.Database(t), 2)
	n1, n2 := c.Nodes[0], c.Nodes[1]
	admin := func(m *nodetest.Member) *nodetest.Clients { return nodetest.Dial(t, m.URL, c.Token("acme", "admin")) }
	a1, a2 := admin(n1), admin(n2)
	operate := n1.Operator.Admin
	if _, err := operate.CreateTenant(
		t.Context(),
		&granaryv1.CreateTenantRequest{TenantId: "acme", Tier: "professional"},
	); err != nil {
		t.Fatal(err)
	}
	a2.CreateKB(t, "handbook")
	a1.Settle(t, a2.AddText(t, "handbook", "leave", "Parental leave is twelve months.").GetName())

	key, err := a1.Access.CreateApiKey(t.Context(), &granaryv1.CreateApiKeyRequest{Grants: []*granaryv1.AccessGrant{{
		Role:          "viewer",
		KnowledgeBase: "handbook",
	}}})
	if err != nil {
		t.Fatal(err)
	}
	k1, k2 := nodetest.Dial(t, n1.URL, key.GetSecret()), nodetest.Dial(t, n2.URL, key.GetSecret())
	for _, k := range []*nodetest.Clients{k1, k2} {
		if got := rejectionReason(t, k); got != "" {
			t.Errorf("a new key: %q", got)
		}
	}
	if _, err := a1.Access.RevokeApiKey(
		t.Context(),
		&granaryv1.RevokeApiKeyRequest{Name: key.GetApiKey().GetName()},
	); err != nil {
		t.Fatal(err)
	}
	within(t, "the key is refused", func() bool {
		return rejectionReason(t, k1) == apierror.ReasonUnauthenticated &&
			rejectionReason(t, k2) == apierror.ReasonUnauthenticated
	})

	if _, err := operate.SuspendTenant(
		t.Context(),
		&granaryv1.SuspendTenantRequest{Name: "acme", Reason: "unpaid"},
	); err != nil {
		t.Fatal(err)
	}
	within(t, "acme is locked out", func() bool {
		return rejectionReason(t, a1) == apierror.ReasonTenantSuspended &&
			rejectionReason(t, a2) == apierror.ReasonTenantSuspended
	})
	if got := rejectionReason(t, n2.Clients); got != "" {
		t.Errorf("another tenant: %q", got)
	}
	if _, err := n2.Operator.Admin.ResumeTenant(t.Context(), &granaryv1.ResumeTenantRequest{Name: "acme"}); err != nil {
		t.Fatal(err)
	}
	within(t, "acme is back", func() bool { return rejectionReason(t, a1) == "" && rejectionReason(t, a2) == "" })

	before := keyOf(t, n1, "acme")
	if _, err := n2.Operator.Admin.DeleteTenant(
		t.Context(),
		&granaryv1.DeleteTenantRequest{Name: "acme", UndeleteFor: durationpb.New(0)},
	); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "acme is erased and its name is free", func() bool {
		_, err := operate.CreateTenant(t.Context(), &granaryv1.CreateTenantRequest{TenantId: "acme"})
		return err == nil
	})
	if after := keyOf(t, n2, "acme"); before == "" || after == before {
		t.Errorf("sealed with %q before and %q after", before, after)
	}
	within(
		t,
		"the next acme gets in",
		func() bool { return rejectionReason(t, a1) == "" && rejectionReason(t, a2) == "" },
	)
	a1.CreateKB(t, "handbook") // the name is free
	if r, err := a2.Search.Search(
		t.Context(),
		&granaryv1.SearchRequest{KnowledgeBase: "handbook", Query: "parental leave"},
	); err != nil ||
		len(r.GetHits()) > 0 {
		t.Errorf("the next acme finds %v, %v", r.GetHits(), err)
	}
}

// keyOf returns the id of a tenant's encryption key.
func keyOf(t *testing.T, m *nodetest.Member, tenant string) string {
	t.Helper()
	keys, err := m.Operator.Keys.ListKeys(t.Context(), &granaryv1.ListKeysRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range keys.GetKeys() {
		if k.GetTenant() == "tenants/"+tenant && !k.GetDestroyed() {
			return k.GetKeyId()
		}
	}
	return ""
}

// within polls ok, which must hold for every call that starts a second or more from now.
func within(t *testing.T, what string, ok func() bool) {
	t.Helper()
	begin := time.Now()
	for {
		sent := time.Now()
		if ok() {
			return
		}
		if sent.Sub(begin) > time.Second {
			t.Fatalf("%s: not so for a call sent %v later", what, sent.Sub(begin))
		}
	}
}
