package tenant

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/principal"
)

// A member has two names. Admins, role bindings and access rules use the address, which can change and pass to somebody
// else. What the member stores and does is recorded under their subject, which can do neither. So conversations, feedback,
// keys, quotas and the audit log follow the person, and nothing has to be moved.

// maxTokenSubjects bounds [Member.TokenSubjects]. An account that comes later has never been used without the link.
const maxTokenSubjects = 8

// Subject returns the id under which the member's data is stored.
func (m Member) Subject() string { return cmp.Or(m.FixedSubject, m.Email) }

// No digest and no id of an app has a space, so these keys cannot be mistaken for one.
func idKey(id string) string           { return "id " + id }
func subjectKey(subject string) string { return "subject " + principal.Fold(subject) }

// FindID looks up a member by their id.
func (ms *Members) FindID(id string) (Member, bool) { return ms.Find(ms.index[idKey(id)]) }

// findTokenSubject looks up the member whose account's subject a principal names.
func (ms *Members) findTokenSubject(name string) (Member, bool) {
	subject, isUser := strings.CutPrefix(name, principal.UserPrefix)
	if !isUser {
		return Member{}, false
	}

	for _, stored := range append(ms.owner.sso.LaterSubjects(subject), subject) {
		m, _ := ms.Find(ms.index[subjectKey(stored)])
		if slices.ContainsFunc(m.Identities, func(i Identity) bool { return i.Subject == subject }) {
			return m, true
		}
	}
	return Member{}, false
}

// AddressOf returns the name by which role bindings know a caller: the address of the member who has the subject, or
// else the subject itself.
func (ms *Members) AddressOf(subject string) string {
	if m, _ := ms.Find(ms.index[subjectKey(subject)]); m.FixedSubject != "" && m.FixedSubject == subject {
		return m.Email
	}
	return subject
}

// SubjectsOf returns the subjects under which the data of a user may be stored. New data goes under the first. The user
// is named by an address, or by the subject of a token.
func (ms *Members) SubjectsOf(user string) []string {
	address := NormalizeEmail(user)
	m, isMember := ms.Find(address)
	switch {
	case !isMember:
		return []string{ms.subjectOfOutsider(user)}
	case m.Subject() == m.Email:
		return append([]string{user}, m.TokenSubjects...) // earlier releases kept the letter case
	}

	subjects := append([]string{m.Subject()}, m.TokenSubjects...)
	if !ms.hasSubject(user) && ms.owner.addresses.countHolders(address, m.ID) == 0 {
		subjects = append(subjects, user)
	}
	return subjects
}

// SubjectSince returns from when a member's subject is theirs, if an earlier release may have given it to somebody
// before them. Otherwise it is zero.
func (ms *Members) SubjectSince(m Member) time.Time {
	for _, p := range ms.owner.addresses.PeriodsOf(m.Subject()) {
		if p.Holder != "" && p.Holder != m.ID && p.ReturnedAs != m.ID && !p.Until.After(m.Created) {
			return m.Created
		}
	}
	return time.Time{}
}

// subjectOfOutsider returns the subject of a user who is no member.
func (ms *Members) subjectOfOutsider(user string) string {
	holder, _ := ms.Find(ms.index[subjectKey(user)])
	last := ms.owner.addresses.lastHeld(NormalizeEmail(user))

	switch {
	case len(last.Subjects) > 0 && !ms.hasSubject(last.Subjects[0]): // a removed member goes on in an application
		if principal.SameUser(last.Subjects[0], user) {
			return user
		}
		return last.Subjects[0]
	case principal.SameUser(holder.Subject(), user), last.Holder != "" && !last.Released:
		return vacantSubject(user) // the member who had this address has taken its data along
	}
	return user
}

// newSubject returns the [Member.FixedSubject] of a new member. No member has had it: each holder of an address takes a
// higher number than there were holders before.
func (ms *Members) newSubject(email string) string {
	earlier := ms.owner.addresses.countHolders(email, "")
	if earlier == 0 && !ms.hasSubject(email) {
		return ""
	}

	wasUsed := func(subject string) bool {
		return ms.hasSubject(subject) || slices.ContainsFunc(ms.owner.addresses.PeriodsOf(email), func(p Period) bool {
			return slices.Contains(p.Subjects, subject)
		})
	}
	n := max(2, earlier+1)
	for wasUsed(numberedSubject(email, n)) {
		n++
	}
	return numberedSubject(email, n)
}

func (ms *Members) hasSubject(subject string) bool { return ms.index[subjectKey(subject)] != "" }

// numberedSubject tells the holders of one address apart, within the 256 bytes of a subject.
func numberedSubject(email string, n int) string { return fmt.Sprintf("%.250s#%d", email, n) }

// vacantSubject is for the users of an address that a member has left for another, until the next member gets it.
func vacantSubject(address string) string { return numberedSubject(address, 0) }

// addTokenSubject gives a member what was stored under the subject of their token, unless that is somebody else's.
func (ms *Members) addTokenSubject(m *Member, subject string) {
	if _, isAddress := ms.Find(NormalizeEmail(subject)); isAddress || ms.hasSubject(subject) {
		return
	}
	if len(m.TokenSubjects) < maxTokenSubjects {
		m.TokenSubjects = append(slices.Clone(m.TokenSubjects), subject)
	}
}
