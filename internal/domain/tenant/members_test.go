package tenant

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

const adaEmail = "ada@example.com"

// team is a tenant with a clock.
type team struct {
	*testing.T
	tenant *Tenant
	now    time.Time
	events []kb.Event
}

func newTeam(t *testing.T) *team {
	return &team{T: t, tenant: New("acme", settings.TierStarter), now: time.Unix(1_000_000, 0).UTC()}
}

func adminNamed(subject string) Admin {
	return Admin{Subject: subject, Grants: []Grant{{Role: RoleAdmin}}}
}

func (tm *team) apply(events []kb.Event, err error) {
	tm.Helper()
	if err != nil {
		tm.Fatal(err)
	}
	for _, e := range events {
		if err := tm.tenant.Apply(tm.tenant.Revision()+1, e); err != nil {
			tm.Fatal(err)
		}
	}
	tm.events = append(tm.events, events...)
}

// invite adds a member whose link has their address as its digest.
func (tm *team) invite(by Admin, email string, role Role, groups ...string) {
	tm.Helper()
	link := &Invitation{Digest: email, Expires: tm.now.Add(time.Hour)}
	m := Member{ID: fmt.Sprint("id", tm.tenant.Revision()), Email: email, Created: tm.now, Invitation: link}
	tm.apply(tm.tenant.Members().AddMember(by, m, []Grant{{Role: role}}, groups))
}

func (tm *team) signIn(r SignIn, session string) ([]kb.Event, error) {
	tm.now = tm.now.Add(time.Second)
	r.Session = Session{
		Digest:      session,
		Expires:     tm.now.Add(24 * time.Hour),
		IdleTimeout: 8 * time.Hour,
		LastUsed:    tm.now,
	}
	return tm.tenant.Members().StartSession(r)
}

func (tm *team) member(email string) Member {
	m, _ := tm.tenant.Members().Find(email)
	return m
}

func (tm *team) isSignedIn(session string) bool {
	_, s, found := tm.tenant.Members().FindSession(session)
	return found && s.IsValid(tm.now)
}

// backup returns a copy that has gone through a snapshot.
func (tm *team) backup() *team {
	data, err := tm.tenant.Freeze()()
	tm.apply(nil, err)
	restored, err := Restore("acme", settings.TierStarter, data)
	tm.apply(nil, err)
	return &team{T: tm.T, tenant: restored, now: tm.now}
}

func TestALinkWorksOnceAndExpires_M6(t *testing.T) {
	tm := newTeam(t)
	tm.invite(adminNamed("root"), adaEmail, RoleViewer)
	accept := SignIn{Invitation: adaEmail, NewPasswordHash: "hash"}

	late := tm.backup()
	late.now = late.now.Add(time.Hour)
	if _, err := late.signIn(accept, "s"); !apierror.Is(err, apierror.ReasonInvitationInvalid) {
		t.Errorf("an expired link: %v", err)
	}

	tm.apply(tm.signIn(accept, "s"))
	for _, digest := range []string{adaEmail, "s"} { // the used link, and a session in its place
		accept.Invitation = digest
		if _, err := tm.signIn(accept, "t"); !apierror.Is(err, apierror.ReasonInvitationInvalid) {
			t.Errorf("the link %q: %v", digest, err)
		}
	}
	if restored := tm.backup(); !reflect.DeepEqual(restored.tenant.members, tm.tenant.members) {
		t.Errorf("a snapshot has %+v, want %+v", restored.tenant.members, tm.tenant.members)
	}
}

func TestOnlyAnAdminOfTheWholeTenantIssuesLinks_M6(t *testing.T) {
	tm := newTeam(t)
	tm.invite(adminNamed("root"), adaEmail, RoleViewer)

	for _, g := range []Grant{{Role: RoleEditor, AllDocuments: true}, {Role: RoleAdmin, KnowledgeBase: "wiki"}} {
		by := Admin{Subject: "eve", Grants: []Grant{g}}
		_, addErr := tm.tenant.Members().AddMember(by, Member{Email: "ceo@example.com"}, nil, nil)
		_, resetErr := tm.tenant.Members().ResetPassword(by, tm.member(adaEmail), Invitation{}, tm.now)
		_, groupsErr := tm.tenant.Members().SetMemberGroups(by, tm.member(adaEmail), []string{"board"})
		for _, err := range []error{addErr, resetErr, groupsErr} {
			if !apierror.Is(err, apierror.ReasonPermission) {
				t.Errorf("with %+v: %v", g, err)
			}
		}
	}
}

func TestALinkEndsWithItsIssuersAdminRole_M6(t *testing.T) {
	const boss = "boss@example.com"
	root := adminNamed("root")
	for issuer, demote := range map[string]func(*team){
		boss:    func(tm *team) { tm.apply(tm.tenant.Members().RemoveMember(tm.member(boss)), nil) },
		"key:k": func(tm *team) { tm.apply(tm.tenant.RevokeKey("k"), nil) },
		"u1":    func(tm *team) { tm.apply(tm.tenant.DeleteGroup("admins"), nil) },
	} {
		tm := newTeam(t)
		tm.invite(root, boss, RoleAdmin)
		tm.apply(tm.tenant.CreateKey(root.Grants, APIKey{ID: "k", Grants: root.Grants}, tm.now))
		tm.apply(tm.tenant.ChangeGroup("admins", []string{"user:u1"}, nil, false))
		tm.apply(tm.tenant.Bind(root.Grants, Binding{Subject: "group:admins", Grant: root.Grants[0]}))

		tm.invite(adminNamed(issuer), adaEmail, RoleAdmin)
		if _, err := tm.tenant.Members().Invitee(adaEmail, tm.now); err != nil {
			t.Fatalf("the link of %s: %v", issuer, err)
		}
		demote(tm)
		if _, err := tm.tenant.Members().Invitee(adaEmail, tm.now); err == nil {
			t.Errorf("the link of %s outlives their role", issuer)
		}
	}
}

func TestTheLinksThatEndWithAnAdminAreCounted_M6(t *testing.T) {
	tm := newTeam(t)
	tm.invite(adminNamed("root"), adaEmail, RoleAdmin)
	tm.invite(adminNamed(adaEmail), "bob@example.com", RoleViewer)
	tm.invite(adminNamed("root"), "cy@example.com", RoleViewer)

	if n := tm.tenant.Members().CountInvitationsBy(adaEmail, tm.now); n != 1 {
		t.Errorf("%d links now", n)
	}
	if n := tm.tenant.Members().CountInvitationsBy(adaEmail, tm.now.Add(time.Hour)); n != 0 {
		t.Errorf("%d links after their expiry", n)
	}
}

func TestSessionsEndWhenIdleOldOrTooMany_M6(t *testing.T) {
	tm := newTeam(t)
	tm.invite(adminNamed("root"), adaEmail, RoleViewer)
	withPassword := SignIn{Email: adaEmail, PasswordHash: "hash"}
	tm.apply(tm.signIn(SignIn{Invitation: adaEmail, NewPasswordHash: "hash"}, "used"))
	tm.apply(tm.signIn(withPassword, "idle"))

	for hour := 1; hour <= 25; hour++ {
		tm.now = tm.now.Add(time.Hour)
		if tm.isSignedIn("used") != (hour < 24) || tm.isSignedIn("idle") != (hour < 8) {
			t.Fatalf("after %d hours: %+v", hour, tm.member(adaEmail).Sessions)
		}
		tm.apply(tm.tenant.Members().RenewSession("used", tm.now), nil)
		if hour >= 8 {
			tm.apply(tm.tenant.Members().RenewSession("idle", tm.now), nil) // too late
		}
	}

	for i := range maxSessions + 1 {
		tm.apply(tm.signIn(withPassword, fmt.Sprint(i)))
	}
	if tm.isSignedIn("0") || !tm.isSignedIn("1") || len(tm.tenant.members.index) != maxSessions+2 { // id and subject
		t.Errorf("sessions: %v", tm.tenant.members.index)
	}
}

func TestAPasswordThatWasReplacedDuringTheSignInStartsNoSession_M6(t *testing.T) {
	tm := newTeam(t)
	tm.invite(adminNamed("root"), adaEmail, RoleViewer)
	tm.apply(tm.signIn(SignIn{Invitation: adaEmail, NewPasswordHash: "old"}, "s"))
	tm.apply(
		tm.tenant.Members().ResetPassword(adminNamed("root"), tm.member(adaEmail), Invitation{Digest: "new"}, tm.now),
	)

	for _, hash := range []string{"old", ""} {
		if _, err := tm.signIn(SignIn{Email: adaEmail, PasswordHash: hash}, "t"); err == nil {
			t.Errorf("the hash %q starts a session", hash)
		}
	}
}

func TestRemovalTakesRolesAndGroupsButNotThoseOfConnectors_M6(t *testing.T) {
	tm := newTeam(t)
	tm.invite(adminNamed("root"), "Ada@Example.com", RoleEditor, "hr")
	tm.apply(tm.tenant.ChangeGroup("connector/wiki/drive/g", []string{"user:" + adaEmail}, nil, false))
	tm.apply(tm.tenant.Members().RemoveMember(tm.member(adaEmail)), nil)

	reader, _ := tm.tenant.Expand([]string{"user:" + adaEmail})
	want := []string{"group:connector/wiki/drive/g", "user:" + adaEmail}
	if !slices.Equal(reader.Principals, want) || len(tm.tenant.GrantsOf(adaEmail)) > 0 {
		t.Errorf("left: %v and %v", reader.Principals, tm.tenant.GrantsOf(adaEmail))
	}
}

func TestRepeatedRevocationsSpareWhatCameAfterTheRestore_M6(t *testing.T) {
	root, emails := adminNamed("root"), []string{"a@example.com", "b@example.com", "c@example.com", "d@example.com"}
	tm := newTeam(t)
	for _, email := range emails {
		tm.invite(root, email, RoleViewer)
		tm.apply(tm.signIn(SignIn{Invitation: email, NewPasswordHash: "old"}, "session of "+email))
	}
	restored := tm.backup()

	tm.events = nil
	tm.apply(tm.tenant.Members().RemoveMember(tm.member(emails[0])), nil)
	tm.apply(tm.tenant.Members().EndSession("session of "+emails[1]), nil)
	for _, email := range emails[2:] {
		tm.apply(tm.signIn(SignIn{Email: email, PasswordHash: "old", NewPasswordHash: "lost"}, "new of "+email))
	}

	restored.now = tm.now
	restored.apply(restored.signIn(SignIn{Email: emails[3], PasswordHash: "old", NewPasswordHash: "later"}, "later"))
	for _, e := range restored.tenant.MissedRevocations(tm.tenant, tm.events) {
		restored.apply(restored.tenant.Members().RepeatMemberRevocation(e), nil)
	}

	for i, want := range []string{"", "old", "lost", "later"} {
		if got := restored.member(emails[i]).PasswordHash; got != want || restored.isSignedIn("session of "+emails[i]) {
			t.Errorf("%+v, want the password %q and no old session", restored.member(emails[i]), want)
		}
	}
	if !restored.isSignedIn("later") {
		t.Error("the session from after the restore has ended")
	}
}

func TestAnAccountAllowsUnder100GuessesAnHourAndOneNetworkCannotLockIt_M6(t *testing.T) {
	start := time.Unix(1_000_000, 0)
	guess := func(throttle *AccountThrottle, networks int) (allowed int) {
		for second := range 3600 {
			remote := fmt.Sprint("192.0.2.", second%networks)
			if throttle.Charge(adaEmail, remote, start.Add(time.Duration(second)*time.Second)) == nil {
				allowed++
			}
		}
		return allowed
	}

	if allowed := guess(new(NewAccountThrottle()), 200); allowed < 30 || allowed > 90 {
		t.Errorf("%d guesses from many networks", allowed)
	}

	throttle := new(NewAccountThrottle())
	if allowed := guess(throttle, 1); allowed > 40 {
		t.Errorf("%d guesses from one network", allowed)
	}
	for range 100 {
		if err := throttle.Charge(adaEmail, "198.51.100.1", start.Add(time.Hour)); err != nil {
			t.Fatalf("the member is locked out: %v", err)
		}
		throttle.Refund(adaEmail, "198.51.100.1")
	}
}
