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

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func newPermissionWorld(t *testing.T) *world {
	w := &world{matrix: *newMatrix(t), tenant: "acme"}
	w.admin = w.matrix.admin(w.tenant)
	ok(
		w.admin.KBs.CreateKnowledgeBase(
			t.Context(),
			&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: w.kb, KeepVersions: durationpb.New(time.Hour)},
		),
	)(
		t,
	)
	return w
}

func (w *world) clientsOf(g auth.Grant) *nodetest.Clients {
	g.Tenant = w.tenant
	return nodetest.Dial(w.T, w.w.base, ok(w.authority.Issue(g))(w.T).Reveal())
}

// found returns the ids of the documents that a search for "plan" finds, or its error.
func (w *world) found(c *nodetest.Clients, edit ...func(*granaryv1.SearchRequest)) string {
	req := &granaryv1.SearchRequest{KnowledgeBase: w.kb, Query: "plan"}
	for _, e := range edit {
		e(req)
	}
	res, err := c.Search.Search(w.Context(), req)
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

func (w *world) expect(want string, c *nodetest.Clients, edit ...func(*granaryv1.SearchRequest)) {
	w.Helper()
	for range 3 { // the third answer comes from the result cache
		if got := w.found(c, edit...); got != want {
			w.Fatalf("found %q, want %q", got, want)
		}
	}
}

func (w *world) setRule(id string, allow ...string) {
	w.Helper()
	ok(
		w.admin.Rules.SetAccessRule(
			w.Context(),
			&granaryv1.SetAccessRuleRequest{KnowledgeBase: w.kb, Rule: namedRule(id, allow...)},
		),
	)(
		w.T,
	)
}

func TestChangedRulesApplyAtOnceAndToOldRevisions_M1(t *testing.T) {
	t.Parallel()
	w := newPermissionWorld(t)
	ada := w.clientsOf(auth.Grant{Subject: "ada", Roles: []string{"viewer"}, Groups: []string{"ops"}})
	w.setRule("shared", "group:ops")
	w.add("a", "a.txt", "The first plan.", &granaryv1.AccessRule{Id: "shared"})
	w.add("b", "b.txt", "The second plan.", nil)
	revision := ok(
		w.admin.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: w.kb}),
	)(
		t,
	).GetKnowledgeBase().GetRevision()
	past := func(r *granaryv1.SearchRequest) { r.AsOfRevision = revision }
	w.add("b", "b.txt", "The second plan, revised.", nil)
	w.expect("a b", ada)
	w.expect("a b", ada, past)

	w.setRule("shared", "group:board")
	w.expect("b", ada)
	w.setAccess("b", inlineRule([]string{"user:ada"}, []string{"everyone"}))
	w.expect("", ada)
	w.expect("", ada, past)
	w.expect("a b", w.admin, past)

	ok(
		w.admin.KBs.RestoreKnowledgeBase(
			t.Context(),
			&granaryv1.RestoreKnowledgeBaseRequest{Name: w.kb, Revision: revision},
		),
	)(
		t,
	)
	awaitIdle(t, w.admin, w.kb)
	w.expect("", ada)
	w.setAccess("a", nil)
	w.expect("a", ada)
	if d := ok(
		ada.Documents.GetDocument(t.Context(), &granaryv1.GetDocumentRequest{Name: w.name() + "/documents/a"}),
	)(
		t,
	).GetDocument(); d.GetVersion() != 1 ||
		d.GetAttempts() != 1 {
		t.Errorf("changing its rule processed the document: %v", d)
	}
}

func TestNestedGroupsGiveRolesAndDocuments_M1(t *testing.T) {
	t.Parallel()
	w := newPermissionWorld(t)
	w.add("a", "a.txt", "The first plan.", inlineRule(nil, []string{"group:staff"}))
	ok(
		w.admin.Groups.SetGroup(
			t.Context(),
			&granaryv1.SetGroupRequest{Group: "staff", Members: []string{"group:ops", "user:bob"}},
		),
	)(
		t,
	)
	ok(w.admin.Access.SetRoleBinding(t.Context(), &granaryv1.SetRoleBindingRequest{
		Binding: &granaryv1.RoleBinding{
			Subject: "group:staff",
			Grant:   &granaryv1.AccessGrant{Role: "viewer", KnowledgeBase: w.kb},
		},
	}))(t)
	eve, bob := w.clientsOf(
		auth.Grant{Subject: "eve", Groups: []string{"ops"}},
	), w.clientsOf(
		auth.Grant{Subject: "bob"},
	)
	w.expect("a", eve)
	w.expect("a", bob)
	if got := w.found(w.clientsOf(auth.Grant{Subject: "group:staff"})); !strings.Contains(got, "permission_denied") {
		t.Errorf("a subject that is named like a group got %q", got)
	}

	explained := ok(w.admin.Rules.ExplainAccess(t.Context(), &granaryv1.ExplainAccessRequest{
		Document: w.name() + "/documents/a",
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
	w.expect("a", w.admin, asBob)
	ok(
		w.admin.Groups.UpdateGroupMembers(
			t.Context(),
			&granaryv1.UpdateGroupMembersRequest{Group: "staff", Remove: []string{"user:bob"}},
		),
	)(
		t,
	)
	w.expect("", w.admin, asBob)
	await(func() bool { return strings.Contains(w.found(bob), "permission_denied") })
}

func TestSeeingAllDocumentsIsAPermissionOfItsOwnAndAudited_M1(t *testing.T) {
	t.Parallel()
	w := newPermissionWorld(t)
	w.add("a", "a.txt", "The first plan.", inlineRule(nil, []string{"user:ada"}))
	key := func(all bool) *nodetest.Clients {
		return nodetest.Dial(t, w.w.base, ok(w.admin.Access.CreateApiKey(t.Context(), &granaryv1.CreateApiKeyRequest{
			Grants: []*granaryv1.AccessGrant{{Role: "editor", AllDocuments: all}}}))(t).GetSecret())
	}
	plain, all := key(false), key(true)
	w.expect("", plain)
	w.expect("a", all)
	w.expect("a", all, func(r *granaryv1.SearchRequest) { r.AsUser = &granaryv1.EndUser{User: "ada"} })
	_, err := plain.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: w.kb, DocumentId: "a"},
		Source: &granaryv1.CreateDocumentRequest_Text{Text: "Overwritten."},
	})
	if err == nil || !strings.Contains(err.Error(), "not available") || strings.Contains(err.Error(), "a.txt") {
		t.Errorf("replacing a hidden document: %v", err)
	}
	await(func() bool {
		reasons := make(map[string]int)
		for _, e := range ok(w.admin.Audit.ListAuditEvents(t.Context(), &granaryv1.ListAuditEventsRequest{PageSize: 500}))(t).GetEvents() {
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
	w := newPermissionWorld(t)
	w.setRule("shared", "group:ops")
	w.add("a", "a.txt", "The first plan.", &granaryv1.AccessRule{Id: "shared"})
	w.add("b", "b.txt", "The second plan.", inlineRule([]string{"group:ops"}, []string{"everyone"}))
	w.add("c", "c.txt", "The third plan.", &granaryv1.AccessRule{Id: "shared"})
	ok(w.admin.Groups.SetGroup(t.Context(), &granaryv1.SetGroupRequest{Group: "ops", Members: []string{"user:ada"}}))(t)
	var archive bytes.Buffer
	for stream := ok(w.admin.Archives.ExportTenant(t.Context(), &granaryv1.ExportTenantRequest{}))(t); ; {
		piece, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			break
		}
		archive.Write(ok(piece, err)(t).GetData())
	}

	w.tenant, w.admin = "globex", w.matrix.admin("globex")
	stream := ok(w.admin.Archives.ImportTenant(t.Context()))(t)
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
	awaitIdle(t, w.admin, w.kb)
	ann := w.clientsOf(auth.Grant{Subject: "ann", Roles: []string{"viewer"}})
	w.expect("b", ann)
	w.expect("a c", w.admin, func(r *granaryv1.SearchRequest) { r.AsUser = &granaryv1.EndUser{User: "ada"} })
	w.setRule("shared", "user:ann")
	w.expect("a b c", ann)
}

// tryAsOwner calls a method with the role that it needs. The rule that GetAccessRule reads exists only briefly,
// because an editor may not use every method in a knowledge base with access rules.
func (m *matrix) tryAsOwner(rpc protoreflect.MethodDescriptor) answer {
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
	w := newPermissionWorld(t)
	w.add("a", "a.txt", "The first plan.", inlineRule(nil, []string{"user:bob"}))
	w.add("b", "b.txt", "The second plan.", inlineRule(nil, []string{"group:admins"}))
	ok(
		w.admin.Groups.SetGroup(
			t.Context(),
			&granaryv1.SetGroupRequest{Group: "admins", Members: []string{"user:eve"}},
		),
	)(
		t,
	)
	ok(w.admin.Access.SetRoleBinding(t.Context(), &granaryv1.SetRoleBindingRequest{
		Binding: &granaryv1.RoleBinding{
			Subject: "group:admins",
			Grant:   &granaryv1.AccessGrant{Role: "admin", KnowledgeBase: w.kb},
		},
	}))(t)
	bob := mint(t, w.w.base, w.clientsOf(auth.Grant{Subject: "eve"}), &granaryv1.TokenScope{
		KnowledgeBases: []string{w.kb},
		User:           "bob",
		CallsPerMinute: 100_000,
	})
	w.expect("a", bob)

	// The token ends with its parent's membership, even if its own user has the role.
	ok(
		w.admin.Groups.SetGroup(
			t.Context(),
			&granaryv1.SetGroupRequest{Group: "admins", Members: []string{"user:bob"}},
		),
	)(
		t,
	)
	await(func() bool { return strings.Contains(w.found(bob), "permission_denied") })
}
