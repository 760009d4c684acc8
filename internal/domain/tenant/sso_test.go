package tenant

import (
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

const kingEmail = "king@example.com"

// sendToken records a token of an issuer of the server, which is newer than all before it.
func (tm *team) sendToken(account, email string, groups ...string) Identity {
	tm.now = tm.now.Add(time.Second)
	i := Identity{
		Issuer:    "idp",
		Account:   account,
		Subject:   account,
		Email:     email,
		Addresses: []string{email},
		Groups:    groups,
		Issued:    tm.now,
	}
	tm.apply(tm.tenant.SSO().RecordToken(i, 0, tm.now), nil)
	return i
}

func (tm *team) isDenied(email, principal string) bool {
	reader, _ := tm.tenant.SSO().Expand([]string{"user:" + email}, nil, tm.now)
	return len(reader.DeniedBy([]string{principal})) > 0
}

func TestTheNewestTokenDecidesAndRepetitionsStoreNothing_M9(t *testing.T) {
	tm := newTeam(t)
	tm.invite(adminNamed("root"), adaEmail, RoleViewer)
	old := tm.sendToken("u1", adaEmail, "temps")
	tm.sendToken("u1", kingEmail, "staff")

	tm.events = nil
	tm.apply(tm.tenant.SSO().RecordToken(old, 0, tm.now), nil)
	tm.sendToken("u1", kingEmail, "staff")
	tm.sendToken("u2", kingEmail, "temps")
	if len(tm.events) > 0 {
		t.Errorf("stored %v", tm.events)
	}

	tm = tm.backup()
	if tm.isDenied(kingEmail, "group:temps") || !tm.isDenied(kingEmail, "group:staff") ||
		!tm.isDenied(kingEmail, "user:"+adaEmail) {
		t.Errorf("the member is %+v", tm.member(kingEmail))
	}
	if match := tm.tenant.SSO().Match(old); !match.Found || !match.ForeignAddress {
		t.Errorf("the old token: %+v", match)
	}
	if subjects := tm.tenant.Members().SubjectsOf(adaEmail); slices.Contains(subjects, adaEmail) {
		t.Errorf("her former address has the subjects %v", subjects)
	}
}

func TestAnAddressChangeWaitsUntilTheAddressIsFree_M9(t *testing.T) {
	tm := newTeam(t)
	tm.invite(adminNamed("root"), adaEmail, RoleViewer)
	tm.invite(adminNamed("root"), kingEmail, RoleAdmin)
	tm.sendToken("u1", adaEmail)

	if match := tm.tenant.SSO().Match(
		tm.sendToken("u1", kingEmail),
	); match.Member.Email != adaEmail ||
		!match.ForeignAddress {
		t.Errorf("with another member's address: %+v", match)
	}

	tm.apply(tm.tenant.Members().RemoveMember(tm.member(kingEmail)), nil)
	tm.sendToken("u1", kingEmail)
	if grants := tm.tenant.GrantsOf(
		kingEmail,
	); tm.member(kingEmail).Subject() != adaEmail ||
		!slices.Equal(grants, []Grant{{Role: RoleViewer}}) {
		t.Errorf("afterwards: %+v with %v", tm.member(kingEmail), grants)
	}
}

func TestRestoresKeepWhatWasRevokedAcrossAnAddressChange_M9_M7(t *testing.T) {
	root, tm := adminNamed("root"), newTeam(t)
	tm.invite(root, adaEmail, RoleAdmin, "hr", "staff")
	replayed, restored := tm.backup(), tm.backup()

	tm.events = nil
	tm.apply(tm.tenant.Members().SetMemberGroups(root, tm.member(adaEmail), []string{"staff"}))
	tm.sendToken("u1", adaEmail)
	tm.sendToken("u1", kingEmail, "temps")
	tm.apply(tm.tenant.Members().SetMemberGrants(root, tm.member(kingEmail), nil))
	tm.apply(tm.tenant.SSO().SetPolicy(root, true, nil, tm.now))
	tm.apply(tm.member(kingEmail).SetDeactivated(true, tm.now), nil)

	restored.tenant.KeepRevoked(tm.tenant, func(string) bool { return true })
	for _, e := range replayed.tenant.MissedRevocations(tm.tenant, tm.events) {
		events := []kb.Event{e}
		if _, isOfMember := e.(MemberRevocation); isOfMember {
			events = replayed.tenant.Members().RepeatMemberRevocation(e)
		}
		replayed.apply(events, nil)
	}

	for name, after := range map[string]*team{"replay": replayed, "restore": restored} {
		m, groups := after.member(kingEmail), after.tenant.Members().GroupsOfMember(kingEmail)
		hasLostAccess := len(after.tenant.Bindings("")) == 0 && slices.Equal(groups, []string{"staff"})
		if !hasLostAccess || !m.Deactivated || !after.isDenied(kingEmail, "group:temps") ||
			!after.tenant.SSO().IsRequired() {
			t.Errorf("%s: %+v in %v with %v", name, m, groups, after.tenant.Bindings(""))
		}
	}
}

func TestAnAdminWhoHasUsedSingleSignOnCountsAsOne_M9(t *testing.T) {
	tm := newTeam(t)
	tm.invite(adminNamed("root"), adaEmail, RoleAdmin)
	tm.invite(adminNamed(adaEmail), kingEmail, RoleAdmin)
	leave := func() error {
		return tm.tenant.Members().CheckAdminRemains(
			adaEmail,
			tm.tenant.Members().RemoveMember(tm.member(adaEmail)),
			tm.now,
		)
	}

	before := leave()
	tm.sendToken("u2", kingEmail)
	signedIn := leave()
	tm.apply(tm.member(kingEmail).SetDeactivated(true, tm.now), nil)
	if before == nil || signedIn != nil || leave() == nil {
		t.Errorf("invited: %v; signed in: %v; deactivated: %v", before, signedIn, leave())
	}
}

func TestARemovalEndsTheRolesOfTheAccountAndAnAdminKeepsAWayBack_M9(t *testing.T) {
	tm := newProvisionedTeam(t)
	tm.apply(tm.tenant.Bind(adminNamed("root").Grants, Binding{Subject: "u1", Grant: Grant{Role: RoleAdmin}}))
	tm.apply(tm.signOn("u1", adaEmail))
	tm.apply(tm.tenant.SSO().SetPolicy(adminNamed(adaEmail), true, nil, tm.now))
	if tm.tenant.SSO().CheckWayBack(adaEmail, tm.now) == nil || tm.tenant.SSO().CheckWayBack("key:k", tm.now) != nil {
		t.Error("want only a key to change the provider")
	}

	tm.apply(tm.tenant.Members().RemoveMember(tm.member(adaEmail)), nil)
	if left := tm.tenant.Bindings(""); len(left) > 0 {
		t.Errorf("left: %v", left)
	}
}
