package tenant

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// staff changes a tenant's members an hour apart, as this release or as 0.8.0 does.
type staff struct {
	*team
	isOld bool
}

func (s *staff) step(events []kb.Event, err error) time.Time {
	s.Helper()
	events = s.tenant.WithHandovers(events, s.now)
	if s.isOld {
		DropFormerSubjects(events)
	}
	s.apply(events, err)

	s.now = s.now.Add(time.Hour)
	return s.now.Add(-time.Minute)
}

func (s *staff) hire(id, address string) time.Time {
	members := s.tenant.Members()
	hired := Member{ID: id, Email: address, Created: s.now, PasswordHash: "x"}
	events, err := members.AddMember(adminNamed("root"), hired, nil, nil)

	if added := &events[0].(*MemberAdded).Member; s.isOld {
		added.FixedSubject = ""
		for n := 2; members.hasSubject(added.Subject()); n++ {
			added.FixedSubject = numberedSubject(address, n)
		}
	}
	return s.step(events, err)
}

func (s *staff) rename(from, to string) time.Time {
	return s.step(s.tenant.Members().ChangeAddress(s.member(from), to, s.now))
}

func (s *staff) dismiss(address string) time.Time {
	return s.step(s.tenant.Members().RemoveMember(s.member(address)), nil)
}

func (s *staff) expectMeant(user string, want ...string) {
	s.Helper()
	var got []string
	for _, p := range s.tenant.People().Find(user) {
		got = append(got, p.Name)
	}
	if !slices.Equal(got, want) {
		s.Errorf("%s means %v instead of %v", user, got, want)
	}
}

// expectAuthor checks that exactly one of some people has written something.
func (s *staff) expectAuthor(author string, at time.Time, want string, others ...string) {
	s.Helper()
	for _, name := range append(others, want) {
		if p := s.tenant.People().Find(name)[0]; p.Wrote(author, at) != (name == want) {
			s.Errorf("what %s wrote at %v is %s's, but %s has %+v", author, at, want, name, p.Claims)
		}
	}
}

func eachRelease(t *testing.T, test func(*staff)) {
	for _, isOld := range []bool{false, true} {
		t.Run(fmt.Sprint("old=", isOld), func(t *testing.T) { test(&staff{team: newTeam(t), isOld: isOld}) })
	}
}

const kim, lou = "kim@example.com", "lou@example.com"

func TestALeaverAndANewcomerAreTwoPeople_M12(t *testing.T) {
	eachRelease(t, func(s *staff) {
		first := s.hire("a", kim)
		between := s.dismiss(kim)
		s.expectMeant(kim, "member:a")
		second := s.hire("b", kim)
		s.expectMeant("Kim@Example.com", "member:a", "member:b")

		s.expectAuthor(kim, first, "member:a", "member:b")
		s.expectAuthor(s.member(kim).Subject(), second, "member:b", "member:a")
		s.expectAuthor("user:"+kim, between, "member:a", "member:b")
		s.expectAuthor("user:KIM@example.com", second, "member:b", "member:a")

		people := s.tenant.People().Find(kim)
		if people[0].SharesSubject() != s.isOld || people[1].SharesSubject() != s.isOld {
			s.Errorf("the people are %+v", people)
		}
		if since := s.tenant.Members().SubjectSince(s.member(kim)); since.IsZero() == s.isOld {
			s.Errorf("the newcomer has had the subject since %v", since)
		}
		if slices.Contains(people[0].Subjects(), s.member(kim).Subject()) {
			s.Errorf("the leaver has the newcomer's conversations: %v", people[0].Subjects())
		}
	})
}

func TestARenamedLeaverIsFoundByEitherAddress_M12(t *testing.T) {
	eachRelease(t, func(s *staff) {
		s.hire("a", kim)
		renamed := s.rename(kim, lou)
		s.expectMeant(kim, "member:a", kim+"#0")
		s.expectAuthor("user:"+kim, renamed, kim+"#0", "member:a")

		// The newcomer's subject has a number, which 0.8.0 did not record at their removal.
		both := s.hire("b", kim)
		s.dismiss(kim)
		s.dismiss(lou)

		s.expectMeant(lou, "member:a")
		s.expectMeant(kim+"#2", "member:b")
		s.expectAuthor(kim, both, "member:a", "member:b")
		s.expectAuthor(kim+"#2", both, "member:b", "member:a")
		s.expectAuthor("user:"+kim, both, "member:b", "member:a")
		s.expectAuthor("user:"+lou, both, "member:a", "member:b")
		s.expectMeant("u17")
	})
}

func TestNoSubjectIsUsedAgain_M12(t *testing.T) {
	eachRelease(t, func(s *staff) {
		used := make(map[string]bool)
		for i := range 8 {
			s.isOld = s.isOld && i < 4
			s.hire(fmt.Sprint(i), kim)

			subject := s.member(kim).Subject()
			if used[subject] && !s.isOld {
				s.Errorf("member %d gets %s again", i, subject)
			}
			used[subject] = true

			if i%3 == 0 {
				s.rename(kim, fmt.Sprint(i, lou))
			} else {
				s.dismiss(kim)
			}
		}
	})
}

func TestAMemberWhoReturnsWithTheirAccountIsOnePerson_M12(t *testing.T) {
	s := &staff{team: newProvisionedTeam(t)}
	before := s.step(s.signOn("u1", adaEmail))
	s.dismiss(adaEmail)
	s.step(s.signOn("u1", adaEmail))

	name := PersonPrefix + s.member(adaEmail).ID
	s.expectMeant(adaEmail, name)
	s.expectAuthor(adaEmail, before, name)
	if p := s.tenant.People().Find(name)[0]; !p.IsMember() || p.SharesIDs() {
		t.Errorf("the person is %+v", p)
	}
}
