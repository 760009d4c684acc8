package tenant

import (
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/kb"
)

func TestAnAddressThatWasStoredWithCapitalsGrantsNothingNew_M7(t *testing.T) {
	const typed = "Ada@Example.com"
	tm, admin := newTeam(t), adminNamed("root")
	tm.apply([]kb.Event{
		&RoleBound{Binding: Binding{Subject: typed, Grant: Grant{Role: RoleAdmin}}},
		&GroupChanged{ID: "guests", Add: []string{"user:" + typed}},
		&GroupChanged{ID: "outsiders", Add: []string{"group:guests"}},
	}, nil)

	reader, _ := tm.tenant.Expand([]string{"user:" + adaEmail})
	if len(tm.tenant.GrantsOf(adaEmail)) > 0 || reader.Passes(&kb.AccessRule{Allow: [][]string{{"group:guests"}}}) {
		t.Error("another spelling has gained access")
	}
	if reader.Passes(&kb.AccessRule{Allow: [][]string{{kb.Everyone}}, Deny: []string{"group:outsiders"}}) {
		t.Error("another spelling escapes a denied group")
	}
	if len(tm.tenant.GrantsOf(typed)) != 1 {
		t.Error("the stored spelling has lost its role")
	}

	tm.apply(tm.tenant.Unbind(admin.Grants, Binding{Subject: "ADA@example.com"}))
	tm.apply(tm.tenant.ChangeGroup("guests", nil, []string{"user:ADA@example.com"}, false))
	if len(tm.tenant.GrantsOf(typed))+tm.tenant.CountMembers("guests")+len(tm.tenant.groups.writtenAs) > 0 {
		t.Error("a revocation in a third spelling has left something")
	}
}

func TestLoweringARoleKeepsItsScopes_M7(t *testing.T) {
	tm, admin := newTeam(t), adminNamed("root")
	grants := []Grant{{Role: RoleAdmin, KnowledgeBase: "a"}, {Role: RoleViewer, KnowledgeBase: "b"}}
	tm.apply(tm.tenant.Members().AddMember(admin, Member{Email: adaEmail}, grants, nil))

	grants[0].Role = RoleEditor
	for range 2 {
		tm.apply(tm.tenant.Members().SetMemberRole(admin, tm.member(adaEmail), Grant{Role: RoleEditor}))
		if got := tm.tenant.GrantsOf(adaEmail); !slices.Equal(got, grants) {
			t.Errorf("the member is %v, want %v", got, grants)
		}
	}
}

func TestGrantsPassOnlyToTheOwnersNewKnowledgeBase_M7(t *testing.T) {
	for name, c := range map[string]struct {
		next KBEntry
		pass bool
	}{
		"its creator":       {KBEntry{CreatedBy: "creator"}, true},
		"its deleter":       {KBEntry{CreatedBy: "deleter"}, true},
		"a restore":         {KBEntry{}, true},
		"somebody else":     {KBEntry{CreatedBy: "other"}, false},
		"another workspace": {KBEntry{CreatedBy: "creator", Workspace: "legal"}, false},
	} {
		tm, admin := newTeam(t), adminNamed("root")
		grant, unrelated := Grant{Role: RoleAdmin, KnowledgeBase: "k"}, Grant{Role: RoleViewer, KnowledgeBase: "other"}
		tm.apply(tm.tenant.Register(KBEntry{ID: "k", UID: "1", CreatedBy: "creator"}), nil)
		tm.apply(tm.tenant.Bind(admin.Grants, Binding{Subject: "eve", Grant: grant}))
		tm.apply(tm.tenant.Bind(admin.Grants, Binding{Subject: "renewed", Grant: grant}))
		tm.apply(tm.tenant.CreateKey(admin.Grants, APIKey{ID: "only", Grants: []Grant{grant}}, tm.now))
		tm.apply(tm.tenant.CreateKey(admin.Grants, APIKey{ID: "both", Grants: []Grant{grant, unrelated}}, tm.now))

		tm.apply(tm.tenant.UnregisterDeleted("k", "1", "deleter"), nil)
		tm.apply(tm.tenant.Bind(admin.Grants, Binding{Subject: "renewed", Grant: grant}))
		tm.tenant = tm.backup().tenant
		c.next.ID, c.next.UID = "k", "2"
		tm.apply(tm.tenant.Register(c.next), nil)

		_, hasOnly := tm.tenant.Key("only")
		both, _ := tm.tenant.Key("both")
		got := []bool{slices.Contains(tm.tenant.GrantsOf("eve"), grant), hasOnly, slices.Contains(both.Grants, grant)}
		if slices.Contains(got, !c.pass) {
			t.Errorf("%s: the role and the two keys pass: %v", name, got)
		}
		if !slices.Contains(both.Grants, unrelated) || !slices.Contains(tm.tenant.GrantsOf("renewed"), grant) {
			t.Errorf("%s: a grant that is not of the deleted knowledge base has ended", name)
		}
	}
}

func TestAMembersKeysIncludeThoseCreatedWithThem_M7(t *testing.T) {
	tm := newTeam(t)
	for id, creator := range map[string]string{"own": adaEmail, "derived": "key:own", "other": "bob@example.com"} {
		tm.apply([]kb.Event{&KeyCreated{Key: APIKey{ID: id, CreatedBy: creator}}}, nil)
	}

	if keys := tm.tenant.Members().KeysOfMember(
		adaEmail,
	); len(keys) != 2 || keys[0].ID != "own" ||
		keys[1].ID != "derived" {
		t.Errorf("her keys are %v", keys)
	}
}
