package tenant

import (
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// commit applies a decision as the grain does.
func (tm *team) commit(events []kb.Event, err error) {
	tm.Helper()
	tm.apply(tm.tenant.WithHandovers(events, tm.now), err)
}

func (tm *team) expectMatch(address, entry string, isAllowed, isDenied bool) {
	tm.Helper()
	r, _ := tm.tenant.SSO().Expand([]string{"user:" + address}, nil, tm.now)
	if slices.Contains(r.Principals, entry) != isAllowed || (len(r.DeniedBy([]string{entry})) > 0) != isDenied {
		tm.Errorf("%s and %s: allowed as %v, denied as %v", address, entry, r.Principals, r.DeniedAs)
	}
}

func TestASourcesGroupKeepsTheHolderThatItHasListedAllAlong_M9_M7(t *testing.T) {
	const channel = "connector/wiki/slack/private"
	tm := newProvisionedTeam(t)
	list := func(members ...string) { tm.commit(tm.tenant.ChangeGroup(channel, members, nil, true)) }

	tm.commit(tm.signOn("u1", adaEmail))
	list("user:" + adaEmail)
	tm.commit(tm.signOn("u1", kingEmail))
	tm.commit(tm.signOn("u2", adaEmail))
	list("user:" + adaEmail)
	tm.expectMatch(kingEmail, "group:"+channel, true, true)
	tm.expectMatch(adaEmail, "group:"+channel, false, true)

	for range 2 {
		tm.commit(tm.tenant.SuspendGroup(channel))
		tm.expectMatch(kingEmail, "group:"+channel, false, false)
	}
	list("user:" + adaEmail)
	tm.expectMatch(kingEmail, "group:"+channel, true, true)
	tm.expectMatch(adaEmail, "group:"+channel, false, true)

	list()
	list("user:" + adaEmail)
	tm.expectMatch(kingEmail, "group:"+channel, false, false)
	tm.expectMatch(adaEmail, "group:"+channel, true, true)
}

func TestAnImportedGroupStillDeniesAnEarlierHolder_M9_M7(t *testing.T) {
	const guests = "connector/wiki/slack/guests"
	tm := newProvisionedTeam(t)

	tm.commit(tm.tenant.ChangeGroup(guests, []string{"user:" + adaEmail + "#until-20260102-113446.120"}, nil, false))
	tm.expectMatch(adaEmail, "group:"+guests, false, true)
	tm.expectMatch(kingEmail, "group:"+guests, false, false)

	tm.commit(tm.tenant.ChangeGroup(guests, nil, nil, true))
	tm.expectMatch(adaEmail, "group:"+guests, false, false)
}

func TestARenameOfAnEarlierReleaseGivesNeitherHolderTheGrants_M9(t *testing.T) {
	tm := newProvisionedTeam(t)
	tm.apply(tm.signOn("u1", adaEmail))
	tm.apply(tm.signOn("u1", kingEmail))
	tm.commit(tm.signOn("u2", adaEmail))

	tm.expectMatch(kingEmail, "user:"+adaEmail, false, true)
	tm.expectMatch(adaEmail, "user:"+adaEmail, false, true)

	name := tm.tenant.Addresses().PeriodsOf(adaEmail)[0].Name()
	tm.expectMatch(name[len("user:"):], name, false, true)
}

func TestARestoredTenantKeepsItsLeaversPeriodsAndPolicy_M9(t *testing.T) {
	tm := newProvisionedTeam(t)
	tm.commit(tm.signOn("u1", adaEmail))
	backup := tm.backup()

	tm.commit(tm.member(adaEmail).SetDeactivated(true, tm.now), nil)
	members, ada := tm.tenant.Members(), tm.member(adaEmail)
	tm.commit(append(members.RemoveMember(ada), members.KeepOut(ada)...), nil)
	tm.commit(tm.tenant.SCIM().SetRequired(true, tm.now), nil)

	backup.tenant.KeepRevoked(tm.backup().tenant, func(string) bool { return true })
	restored := newTeam(t)
	restored.commit(restored.tenant.RestoreFrom(backup.tenant, nil, tm.now))

	for account, want := range map[string]string{"u1": apierror.ReasonMemberDeactivated, "u2": apierror.ReasonSSORejected} {
		if _, err := restored.signOn(account, adaEmail); !apierror.Is(err, want) {
			t.Errorf("%s: %v, want %s", account, err, want)
		}
	}

	restored.provision(SCIMResource{Name: adaEmail, Email: adaEmail})
	restored.commit(restored.signOn("u2", adaEmail))
	restored.expectMatch(adaEmail, "user:"+adaEmail, false, true)
}

func TestALaterProviderHasSubjectsOfItsOwn_M9(t *testing.T) {
	tm := newProvisionedTeam(t)
	sso := tm.tenant.SSO()
	tm.commit(sso.DeleteIdentityProvider(tm.now), nil)
	tm.commit(sso.SetIdentityProvider(IdentityProvider{Issuer: "next"}, tm.now), nil)

	first := sso.DataSubject(Identity{Own: true, Issuer: "idp", Subject: "7"})
	next := sso.DataSubject(Identity{Own: true, Issuer: "next", Subject: "7"})
	if erased := sso.LaterSubjects("7"); first != "7" || next == "7" || !slices.Equal(erased, []string{next}) {
		t.Errorf("the subjects are %s and %s, and an erasure adds %v", first, next, erased)
	}
}

func TestAnotherProviderIsToldWhichSubjectsHaveRoles_M9(t *testing.T) {
	tm := newProvisionedTeam(t)
	for _, subject := range []string{"7", adaEmail, "group:IT"} {
		tm.apply(tm.tenant.Bind(adminNamed("root").Grants, Binding{Subject: subject, Grant: Grant{Role: RoleAdmin}}))
	}

	same, next := tm.tenant.SSO().SubjectsPassingTo("idp"), tm.tenant.SSO().SubjectsPassingTo("next")
	if len(same) > 0 || !slices.Equal(next, []string{"7"}) {
		t.Errorf("the same issuer has %v, and another %v", same, next)
	}
}

func (tm *team) remove(address string) {
	tm.Helper()
	tm.commit(tm.tenant.Members().RemoveMember(tm.member(address)), nil)
}

// grantTo returns the entry that a new rule would get.
func (tm *team) grantTo(address string) string {
	return tm.tenant.Addresses().Handovers().Present("user:" + address)
}

func (tm *team) expectGrants(address string, want bool, entries ...string) {
	tm.Helper()
	r, _ := tm.tenant.SSO().Expand([]string{"user:" + address}, nil, tm.now)
	for _, entry := range entries {
		if slices.Contains(r.Principals, entry) != want {
			tm.Errorf("%s and %s: want %t, allowed as %v", address, entry, want, r.Principals)
		}
	}
}

func (tm *team) addMember(id, address string) {
	tm.Helper()
	m := Member{ID: id, Email: address}
	tm.commit(tm.tenant.Members().AddMember(adminNamed("root"), m, []Grant{{Role: RoleViewer}}, nil))
}

func TestAnInvitationThatIsSentAgainKeepsItsGrants_M9(t *testing.T) {
	tm := newProvisionedTeam(t)
	tm.commit(tm.signOn("u1", adaEmail))
	tm.remove(adaEmail)

	for _, address := range []string{adaEmail, kingEmail} {
		tm.addMember("first "+address, address)
		welcome := tm.grantTo(address)
		tm.remove(address)
		tm.addMember("second "+address, address)
		tm.expectGrants(address, true, welcome)
	}
	tm.expectGrants(adaEmail, false, "user:"+adaEmail)
}

func TestARemovedMembersAccountGetsItsGrantsBack_M9(t *testing.T) {
	for _, isMoved := range []bool{false, true} {
		tm := newProvisionedTeam(t)
		tm.addMember("ada", adaEmail)
		tm.addMember("heir", kingEmail)
		tm.commit(tm.signOn("u1", adaEmail))
		payslip := tm.grantTo(adaEmail)
		tm.remove(adaEmail)
		meanwhile := tm.grantTo(adaEmail)

		if isMoved {
			tm.commit(tm.tenant.Addresses().MoveGrants(adminNamed("root"), adaEmail, tm.member(kingEmail), tm.now))
		}
		tm.commit(tm.signOn("u1", adaEmail))
		tm.expectGrants(adaEmail, !isMoved, payslip, meanwhile)
	}
}

func TestAnApplicationsUserKeepsTheGrantsOfARemovedMember_M9(t *testing.T) {
	const payslip = "user:" + adaEmail
	for name, endsThem := range map[string]func(*team){
		"a new member": func(tm *team) { tm.addMember("next", adaEmail) },
		"one who is removed too": func(tm *team) {
			tm.commit(tm.signOn("u2", adaEmail))
			tm.remove(adaEmail)
		},
		"moved grants": func(tm *team) {
			tm.addMember("heir", kingEmail)
			tm.commit(tm.tenant.Addresses().MoveGrants(adminNamed("root"), adaEmail, tm.member(kingEmail), tm.now))
		},
	} {
		t.Run(name, func(t *testing.T) {
			tm := newProvisionedTeam(t)
			tm.commit(tm.signOn("u1", adaEmail))
			tm.remove(adaEmail)
			tm.expectGrants(adaEmail, true, payslip, tm.grantTo(adaEmail))

			endsThem(tm)
			tm.expectGrants(adaEmail, false, payslip)
		})
	}
}

func TestRemovalGivesNoGrantsBackToADeactivatedOrFormerAddress_M9(t *testing.T) {
	tm := newProvisionedTeam(t)
	tm.commit(tm.signOn("u1", kingEmail))
	tm.commit(tm.signOn("u1", "third@example.com"))
	tm.remove("third@example.com")
	tm.expectGrants(kingEmail, false, "user:"+kingEmail)

	tm.commit(tm.signOn("u2", adaEmail))
	tm.commit(tm.member(adaEmail).SetDeactivated(true, tm.now), nil)
	members, ada := tm.tenant.Members(), tm.member(adaEmail)
	tm.commit(append(members.RemoveMember(ada), members.KeepOut(ada)...), nil)
	tm.expectGrants(adaEmail, false, "user:"+adaEmail)
}
