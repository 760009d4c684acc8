package tenant

import (
	"testing"

	"granary.dev/granary/internal/domain/apierror"
)

func TestOnlyATenantAdminGivesTheSCIMRoleAndOnlyToAKey_M9(t *testing.T) {
	tm, root, scim := newTeam(t), adminNamed("root").Grants, Grant{Role: RoleSCIM}
	creates := func(giver []Grant, grants ...Grant) bool {
		_, err := tm.tenant.CreateKey(giver, APIKey{ID: "k", Grants: grants}, tm.now)
		return err == nil
	}

	if !creates(root, scim) || creates([]Grant{{Role: RoleAdmin, KnowledgeBase: "wiki"}}, scim) {
		t.Error("want only an admin of the tenant to create the key")
	}
	if creates(root, scim, Grant{Role: RoleViewer}) || creates(root, Grant{Role: RoleSCIM, AllDocuments: true}) {
		t.Error("the key has further permissions")
	}
	if _, err := tm.tenant.Bind(root, Binding{Subject: adaEmail, Grant: scim}); err == nil {
		t.Error("a person has the role")
	}
}

func TestTheSCIMRolePassesOnNoPrivilege_M9(t *testing.T) {
	const other, prepared = "other@example.com", "next@example.com"
	tm := newProvisionedTeam(t)
	for _, subject := range []string{adaEmail, kingEmail, prepared, "left@example.com", "group:IT", "group:Owners"} {
		tm.apply(tm.tenant.Bind(adminNamed("root").Grants, Binding{Subject: subject, Grant: Grant{Role: RoleAdmin}}))
	}

	user := func(id, login, email string, inactive bool) SCIMChange {
		return SCIMChange{Resource: SCIMResource{ID: id, Name: login, Email: email, Inactive: inactive}}
	}
	group := func(id, name, externalID string, add ...string) SCIMChange {
		return SCIMChange{Resource: SCIMResource{ID: id, IsGroup: true, Name: name, ExternalID: externalID}, Add: add}
	}
	add := func(c SCIMChange) string { return tm.provision(c.Resource, c.Add...).ID }

	ada, king := add(user("", adaEmail, adaEmail, false)), add(user("", kingEmail, kingEmail, false))
	eve, left := add(user("", "eve", "eve@example.com", false)), add(user("", "left", "left@example.com", true))
	it, staff := add(group("", "IT", "")), add(group("", "Staff", "", eve))
	tm.apply(tm.signOn("u1", kingEmail))

	provision := func(c SCIMChange) error {
		c.NewID = "new"
		_, err := tm.tenant.SCIM().Provision(Admin{Subject: "key:k", Grants: []Grant{{Role: RoleSCIM}}}, c, tm.now)
		return err
	}

	for name, c := range map[string]SCIMChange{
		"joining admins":            group(it, "IT", "", eve),
		"nesting in admins":         group(it, "IT", "", staff),
		"taking their name":         group(staff, "Owners", ""),
		"taking it as an id":        group("", "New", "Owners", eve),
		"an admin's address":        user(ada, adaEmail, other, false),
		"an admin's login":          user(ada, other, adaEmail, false),
		"a prepared address":        user(eve, "eve", prepared, false),
		"a login for that address":  user("", other, prepared, false),
		"the return of an ex-admin": user(left, "left", "left@example.com", false),
	} {
		if err := provision(c); !apierror.Is(err, apierror.ReasonPermission) {
			t.Errorf("%s: %v", name, err)
		}
	}

	for name, c := range map[string]SCIMChange{
		"a new user":               user("", other, other, false),
		"an expected admin":        user("", prepared, prepared, false),
		"an ex-admin's address":    user("", other, "left@example.com", false),
		"a rename":                 user(eve, other, other, false),
		"a linked admin's rename":  user(king, other, other, false),
		"an admin's deactivation":  user(ada, other, other, true),
		"an ordinary group":        group(staff, "People", "", ada),
		"an admin who joins peers": group(it, "IT", "", ada),
	} {
		if err := provision(c); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestASCIMKeyDoesNotBringBackADeletedAdmin_M9(t *testing.T) {
	tm, root := newProvisionedTeam(t), adminNamed("root").Grants
	tm.apply(tm.tenant.CreateKey(root, APIKey{ID: "k", Grants: []Grant{{Role: RoleSCIM}}}, tm.now))
	tm.apply(tm.tenant.Bind(root, Binding{Subject: adaEmail, Grant: Grant{Role: RoleAdmin}}))
	user := tm.provision(SCIMResource{Name: adaEmail, Email: adaEmail})
	tm.apply(tm.signOn("u1", adaEmail))
	tm.apply(tm.tenant.SCIM().Delete(false, user.ID, tm.now))

	tm.provision(SCIMResource{Name: kingEmail, Email: kingEmail})
	if _, err := tm.signOn("u1", kingEmail); err == nil {
		t.Error("she is back without an admin")
	}

	tm.apply(tm.member(adaEmail).SetDeactivated(false, tm.now), nil)
	tm.apply(tm.signOn("u1", kingEmail))
	if m := tm.member(kingEmail); m.Subject() != adaEmail {
		t.Errorf("after her reactivation: %+v", m)
	}
}
