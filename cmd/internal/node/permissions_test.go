package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newPermissionEnv(t *testing.T, edit ...func(*node.Config)) *tenantEnv {
	env := &tenantEnv{matrix: *newMatrix(t, edit...), tenant: "acme"}
	env.admin = env.matrix.admin(env.tenant)
	ok(
		env.admin.KBs.CreateKnowledgeBase(
			t.Context(),
			&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: env.kb, KeepVersions: durationpb.New(time.Hour)},
		),
	)(
		t,
	)
	return env
}

func (env *tenantEnv) clientsOf(g auth.Grant) *nodetest.Clients {
	g.Tenant = env.tenant
	return nodetest.Dial(env.T, env.w.base, ok(env.authority.Issue(g))(env.T).Reveal())
}

// found returns the ids of the documents that a search for "plan" finds, or its error.
func (env *tenantEnv) found(c *nodetest.Clients, edit ...func(*granaryv1.SearchRequest)) string {
	req := &granaryv1.SearchRequest{KnowledgeBase: env.kb, Query: "plan"}
	for _, e := range edit {
		e(req)
	}
	res, err := c.Search.Search(env.Context(), req)
	if err != nil {
		return err.Error()
	}
	var ids []string
	for _, h := range res.GetHits() {
		ids = append(ids, path.Base(h.GetDocument()))
	}
	slices.Sort(ids)
	return strings.Join(ids, " ")
}

func (env *tenantEnv) expect(want string, c *nodetest.Clients, edit ...func(*granaryv1.SearchRequest)) {
	env.Helper()
	for range 3 { // the third answer comes from the result cache
		if got := env.found(c, edit...); got != want {
			env.Fatalf("found %q, want %q", got, want)
		}
	}
}

func (env *tenantEnv) setRule(id string, allow ...string) {
	env.Helper()
	ok(
		env.admin.Rules.SetAccessRule(
			env.Context(),
			&granaryv1.SetAccessRuleRequest{KnowledgeBase: env.kb, Rule: namedRule(id, allow...)},
		),
	)(
		env.T,
	)
}

func TestChangedRulesApplyAtOnceAndToOldRevisions_M1(t *testing.T) {
	t.Parallel()
	onBothVectorStores(t, testChangedRulesApplyAtOnceAndToOldRevisions)
}

func testChangedRulesApplyAtOnceAndToOldRevisions(t *testing.T, vectors func(*node.Config)) {
	env := newPermissionEnv(t, vectors)
	ada := env.clientsOf(auth.Grant{Subject: "ada", Roles: []string{"viewer"}, Groups: []string{"ops"}})
	env.setRule("shared", "group:ops")
	env.add("a", "a.txt", "The first plan.", &granaryv1.AccessRule{Id: "shared"})
	env.add("b", "b.txt", "The second plan.", nil)
	revision := ok(
		env.admin.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: env.kb}),
	)(
		t,
	).GetKnowledgeBase().GetRevision()
	past := func(r *granaryv1.SearchRequest) { r.AsOfRevision = revision }
	env.add("b", "b.txt", "The second plan, revised.", nil)
	env.expect("a b", ada)
	env.expect("a b", ada, past)

	env.setRule("shared", "group:board")
	env.expect("b", ada)
	env.setAccess("b", inlineRule([]string{"user:ada"}, []string{"everyone"}))
	env.expect("", ada)
	env.expect("", ada, past)
	env.expect("a b", env.admin, past)

	ok(
		env.admin.KBs.RestoreKnowledgeBase(
			t.Context(),
			&granaryv1.RestoreKnowledgeBaseRequest{Name: env.kb, Revision: revision},
		),
	)(
		t,
	)
	awaitIdle(t, env.admin, env.kb)
	env.expect("", ada)
	env.setAccess("a", nil)
	env.expect("a", ada)
	if d := ok(
		ada.Documents.GetDocument(t.Context(), &granaryv1.GetDocumentRequest{Name: env.name() + "/documents/a"}),
	)(
		t,
	).GetDocument(); d.GetVersion() != 1 ||
		d.GetAttempts() != 1 {
		t.Errorf("changing its rule processed the document: %v", d)
	}
}

func TestNestedGroupsGiveRolesAndDocuments_M1(t *testing.T) {
	t.Parallel()
	onBothVectorStores(t, testNestedGroupsGiveRolesAndDocuments)
}

func testNestedGroupsGiveRolesAndDocuments(t *testing.T, vectors func(*node.Config)) {
	env := newPermissionEnv(t, vectors)
	env.add("a", "a.txt", "The first plan.", inlineRule(nil, []string{"group:staff"}))
	ok(
		env.admin.Groups.SetGroup(
			t.Context(),
			&granaryv1.SetGroupRequest{Group: "staff", Members: []string{"group:ops", "user:bob"}},
		),
	)(
		t,
	)
	ok(env.admin.Access.SetRoleBinding(t.Context(), &granaryv1.SetRoleBindingRequest{
		Binding: &granaryv1.RoleBinding{
			Subject: "group:staff",
			Grant:   &granaryv1.AccessGrant{Role: "viewer", KnowledgeBase: env.kb},
		},
	}))(t)
	eve := env.clientsOf(auth.Grant{Subject: "eve", Groups: []string{"ops"}})
	bob := env.clientsOf(auth.Grant{Subject: "bob"})
	env.expect("a", eve)
	env.expect("a", bob)
	if got := env.found(
		env.clientsOf(auth.Grant{Subject: "group:staff"}),
	); !strings.Contains(
		got,
		"permission_denied",
	) {
		t.Errorf("a subject that is named like a group got %q", got)
	}

	explained := ok(env.admin.Rules.ExplainAccess(t.Context(), &granaryv1.ExplainAccessRequest{
		Document: env.name() + "/documents/a",
		AsUser:   &granaryv1.EndUser{User: "eve", Groups: []string{"ops"}},
	}))(t)
	if !explained.GetVisible() ||
		fmt.Sprint(
			explained.GetPrincipals(),
			explained.GetAllowedBy()[0].GetPrincipals(),
		) != "[group:ops group:staff user:eve] [group:staff]" {
		t.Errorf("explanation: %v", explained)
	}
	asBob := func(r *granaryv1.SearchRequest) { r.AsUser = &granaryv1.EndUser{User: "bob"} }
	env.expect("a", env.admin, asBob)
	ok(
		env.admin.Groups.UpdateGroupMembers(
			t.Context(),
			&granaryv1.UpdateGroupMembersRequest{Group: "staff", Remove: []string{"user:bob"}},
		),
	)(
		t,
	)
	env.expect("", env.admin, asBob)
	await(func() bool { return strings.Contains(env.found(bob), "permission_denied") })
}

func TestSeeingAllDocumentsIsAPermissionOfItsOwnAndAudited_M1(t *testing.T) {
	t.Parallel()
	env := newPermissionEnv(t)
	env.add("a", "a.txt", "The first plan.", inlineRule(nil, []string{"user:ada"}))
	key := func(all bool) *nodetest.Clients {
		return nodetest.Dial(
			t,
			env.w.base,
			ok(env.admin.Access.CreateApiKey(t.Context(), &granaryv1.CreateApiKeyRequest{
				Grants: []*granaryv1.AccessGrant{{Role: "editor", AllDocuments: all}}}))(t).GetSecret(),
		)
	}
	plain, all := key(false), key(true)
	env.expect("", plain)
	env.expect("a", all)
	env.expect("a", all, func(r *granaryv1.SearchRequest) { r.AsUser = &granaryv1.EndUser{User: "ada"} })
	_, err := plain.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: env.kb, DocumentId: "a"},
		Source: &granaryv1.CreateDocumentRequest_Text{Text: "Overwritten."},
	})
	if err == nil || !strings.Contains(err.Error(), "not available") || strings.Contains(err.Error(), "a.txt") {
		t.Errorf("replacing a hidden document: %v", err)
	}
	await(func() bool {
		reasons := make(map[string]int)
		for _, e := range ok(env.admin.Audit.ListAuditEvents(t.Context(), &granaryv1.ListAuditEventsRequest{PageSize: 500}))(t).GetEvents() {
			if strings.HasSuffix(e.GetMethod(), "/Search") {
				reasons[e.GetReason()]++
			}
		}
		if reasons[""]+reasons["ALL_DOCUMENTS"]+reasons["AS_USER ada"] > 9 || reasons[""] > 3 {
			t.Fatalf("audited searches by reason: %v", reasons)
		}
		return reasons[""] == 3 && reasons["ALL_DOCUMENTS"] == 3 && reasons["AS_USER ada"] == 3
	})
}

func TestATenantArchiveKeepsRulesAndGroups_M1(t *testing.T) {
	t.Parallel()
	env := newPermissionEnv(t)
	env.setRule("shared", "group:ops")
	env.add("a", "a.txt", "The first plan.", &granaryv1.AccessRule{Id: "shared"})
	env.add("b", "b.txt", "The second plan.", inlineRule([]string{"group:ops"}, []string{"everyone"}))
	env.add("c", "c.txt", "The third plan.", &granaryv1.AccessRule{Id: "shared"})
	ok(
		env.admin.Groups.SetGroup(t.Context(), &granaryv1.SetGroupRequest{Group: "ops", Members: []string{"user:ada"}}),
	)(
		t,
	)
	var archive bytes.Buffer
	for stream := ok(env.admin.Archives.ExportTenant(t.Context(), &granaryv1.ExportTenantRequest{}))(t); ; {
		piece, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			break
		}
		archive.Write(ok(piece, err)(t).GetData())
	}

	env.tenant, env.admin = "globex", env.matrix.admin("globex")
	stream := ok(env.admin.Archives.ImportTenant(t.Context()))(t)
	ok(
		0,
		stream.Send(
			&granaryv1.ImportTenantRequest{
				Part: &granaryv1.ImportTenantRequest_Spec{Spec: &granaryv1.ImportTenantSpec{}},
			},
		),
	)(
		t,
	)
	ok(
		0,
		stream.Send(&granaryv1.ImportTenantRequest{Part: &granaryv1.ImportTenantRequest_Data{Data: archive.Bytes()}}),
	)(
		t,
	)
	ok(stream.CloseAndReceive())(t)
	awaitIdle(t, env.admin, env.kb)
	ann := env.clientsOf(auth.Grant{Subject: "ann", Roles: []string{"viewer"}})
	env.expect("b", ann)
	env.expect("a c", env.admin, func(r *granaryv1.SearchRequest) { r.AsUser = &granaryv1.EndUser{User: "ada"} })
	env.setRule("shared", "user:ann")
	env.expect("a b c", ann)
}

// tryAsOwner calls a method with the role that it needs. The rule that GetAccessRule reads exists only briefly,
// because an editor may not use every method in a knowledge base with access rules.
func (m *matrix) tryAsOwner(rpc protoreflect.MethodDescriptor) rawResponse {
	m.Helper()
	if rpc.Name() == "GetAccessRule" || rpc.Name() == "SetAccessRule" {
		rules := m.admin("acme").Rules
		ok(
			rules.SetAccessRule(
				m.Context(),
				&granaryv1.SetAccessRuleRequest{KnowledgeBase: m.kb, Rule: namedRule("staff", "user:bob")},
			),
		)(
			m.T,
		)
		defer func() {
			ok(
				rules.DeleteAccessRule(
					m.Context(),
					&granaryv1.DeleteAccessRuleRequest{KnowledgeBase: m.kb, Id: "staff"},
				),
			)(
				m.T,
			)
		}()
	}
	if rpc.Name() == "CreateScopedToken" { // a viewer must be an API key with a permission of its own
		return m.try(rpc, overConnect, m.token("acme", "", "admin"))
	}
	return m.try(rpc, overConnect, m.owner(permissionOf(rpc)))
}

func (m *matrix) admin(tenant string) *nodetest.Clients {
	return nodetest.Dial(m.T, m.w.base, strings.TrimPrefix(m.token(tenant, "", "admin"), "Bearer "))
}

func (m *matrix) setGroup(tenant string, members ...string) {
	m.Helper()
	ok(m.admin(tenant).Groups.SetGroup(m.Context(), &granaryv1.SetGroupRequest{Group: "staff", Members: members}))(m.T)
}

func TestAnAdminThroughAGroupCreatesScopedTokens_M2(t *testing.T) {
	t.Parallel()
	env := newPermissionEnv(t)
	env.add("a", "a.txt", "The first plan.", inlineRule(nil, []string{"user:bob"}))
	env.add("b", "b.txt", "The second plan.", inlineRule(nil, []string{"group:admins"}))
	ok(
		env.admin.Groups.SetGroup(
			t.Context(),
			&granaryv1.SetGroupRequest{Group: "admins", Members: []string{"user:eve"}},
		),
	)(
		t,
	)
	ok(env.admin.Access.SetRoleBinding(t.Context(), &granaryv1.SetRoleBindingRequest{
		Binding: &granaryv1.RoleBinding{
			Subject: "group:admins",
			Grant:   &granaryv1.AccessGrant{Role: "admin", KnowledgeBase: env.kb},
		},
	}))(t)
	bob := mint(t, env.w.base, env.clientsOf(auth.Grant{Subject: "eve"}), &granaryv1.TokenScope{
		KnowledgeBases: []string{env.kb},
		User:           "bob",
		CallsPerMinute: 100_000,
	})
	env.expect("a", bob)

	// The token ends with its parent's membership, even if its own user has the role.
	ok(
		env.admin.Groups.SetGroup(
			t.Context(),
			&granaryv1.SetGroupRequest{Group: "admins", Members: []string{"user:bob"}},
		),
	)(
		t,
	)
	await(func() bool { return strings.Contains(env.found(bob), "permission_denied") })
}
