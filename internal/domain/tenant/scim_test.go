package tenant

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

func newProvisionedTeam(t *testing.T) *team {
	tm := newTeam(t)
	tm.apply(
		tm.tenant.SSO().SetIdentityProvider(
			IdentityProvider{Issuer: "idp", Preset: "entra", DefaultRole: RoleViewer},
			tm.now,
		),
		nil,
	)
	return tm
}

// provision stores a user or a group, and returns it with its id.
func (tm *team) provision(r SCIMResource, members ...string) SCIMResource {
	tm.Helper()
	tm.now = tm.now.Add(time.Second)
	id := fmt.Sprint("s", tm.now.Unix())
	tm.apply(tm.tenant.SCIM().Put(adminNamed("root"), SCIMChange{Resource: r, Add: members, NewID: id}, tm.now))
	r.ID = cmp.Or(r.ID, id)
	return r
}

func (tm *team) signOn(account, email string) ([]kb.Event, error) {
	sso := tm.tenant.SSO()
	i := Identity{
		Issuer:    "idp",
		Own:       true,
		Account:   account,
		Subject:   account,
		Email:     email,
		Addresses: []string{email},
	}
	c := Confirmation{Time: tm.now, Expires: tm.now.Add(time.Hour), ProviderVersion: sso.provider.Updated.UnixNano()}
	return sso.StartSession(i, c, "of "+account, Session{Digest: account, LastUsed: tm.now})
}

func TestAUserIsOneMemberByLoginOrAddressAndAfterADeletion_M9(t *testing.T) {
	const login = "a123@example.com"
	ada := SCIMResource{Name: "A123@example.com", Email: adaEmail, ExternalID: "a123"}

	for _, signsInFirst := range []bool{false, true} {
		tm := newProvisionedTeam(t)
		if signsInFirst {
			tm.apply(tm.signOn("u1", login))
		}
		user := tm.provision(ada)
		tm.apply(tm.signOn("u1", login))

		tm.apply(tm.tenant.SCIM().Delete(false, user.ID, tm.now))
		if _, err := tm.signOn("u1", login); err == nil {
			t.Error("she signs in after her deletion")
		}
		tm.provision(ada)
		tm.apply(tm.signOn("u1", login))

		if _, err := tm.signOn("u2", login); err == nil || len(tm.tenant.members.list) != 1 {
			t.Errorf("another account: %v, with the members %+v", err, tm.tenant.members.list)
		}
	}
}

func TestARestoredTenantStaysInStepWithItsProvider_M9(t *testing.T) {
	tm := newProvisionedTeam(t)
	ada := tm.provision(SCIMResource{Name: adaEmail, Email: adaEmail})
	backup := tm.backup()

	ada.Inactive = true
	tm.provision(ada)
	tm.provision(SCIMResource{Name: kingEmail, Email: kingEmail, Inactive: true})
	late := tm.provision(SCIMResource{IsGroup: true, Name: "late"}, ada.ID)

	backup.tenant.KeepRevoked(tm.tenant, func(string) bool { return true })
	restored := newTeam(t)
	restored.now = tm.now
	restored.apply(restored.tenant.RestoreFrom(backup.tenant, nil, tm.now))

	if _, err := restored.signOn("u2", kingEmail); err == nil {
		t.Error("an inactive user signs in")
	}
	ada.Inactive = false
	restored.provision(ada)
	restored.apply(restored.signOn("u1", adaEmail))
	if groups := restored.tenant.SCIM().GroupsOf(restored.member(adaEmail)); !slices.Equal(groups, []string{"late"}) {
		t.Errorf("her groups are %v", groups)
	}

	// An import has the members of a group without its resource.
	restored.apply([]kb.Event{&SCIMResourceDeleted{ID: late.ID}}, nil)
	restored.provision(SCIMResource{IsGroup: true, Name: "late"})
	if reader, _ := restored.tenant.Expand(
		[]string{"user:" + adaEmail},
	); slices.Contains(
		reader.Principals,
		"group:late",
	) {
		t.Errorf("she is still %v", reader.Principals)
	}
}

func TestOnlyAPermanentIDBringsBackAUserWhoNeverSignedIn_M9(t *testing.T) {
	for id, want := range map[string]bool{"ada": false, "0b5c7a1e-93d2-4f60-8a41-6c2e9d7f3b10": true} {
		tm, ada := newProvisionedTeam(t), SCIMResource{Name: adaEmail, Email: adaEmail, ExternalID: id}
		user := tm.provision(ada)
		before := tm.member(adaEmail)
		tm.apply(tm.tenant.SCIM().Delete(false, user.ID, tm.now))

		tm.provision(ada)
		if m := tm.member(adaEmail); (m.ID == before.ID) != want || m.Deactivated {
			t.Errorf("%s: %+v", id, m)
		}
	}
}

func TestAnotherEmployeeNumberIsAnotherPersonBeforeTheFirstSignIn_M9(t *testing.T) {
	const attributes = `{"urn:ietf:params:scim:schemas:extension:enterprise:2.0:User": {"employeeNumber": %q}}`

	for number, isSame := range map[string]bool{"17": true, "": true, "18": false} {
		tm := newProvisionedTeam(t)
		user := SCIMResource{Name: adaEmail, Email: adaEmail, ExternalID: "ada"}
		user.Inactive, user.Attributes = true, fmt.Sprintf(attributes, "17")
		user = tm.provision(user)
		before := tm.member(adaEmail)

		user.Inactive, user.Attributes = false, fmt.Sprintf(attributes, number)
		tm.provision(user)
		if m := tm.member(adaEmail); (m.ID == before.ID) != isSame {
			t.Errorf("%q: %+v", number, m)
		}
	}
}
