package tenant

import (
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// maxFormerEmails bounds how often an address can change. None is forgotten, because a rule may deny it.
const maxFormerEmails = 32

// MemberAddressChanged gives a member another address. Their role bindings, groups and linked accounts move with it.
type MemberAddressChanged struct {
	ID    string    `json:"id"`
	Email string    `json:"email"` // the new one
	Time  time.Time `json:"time"`
}

// Type implements Event.
func (*MemberAddressChanged) Type() string { return "tenant.member_address_changed" }

// MemberEmail implements MemberRevocation. Later revocations name the new address, so they depend on this event.
func (e *MemberAddressChanged) MemberEmail() string { return e.Email }

// ChangeAddress decides to give a member another address. It returns no events if they have it.
func (ms *Members) ChangeAddress(m Member, address string, now time.Time) ([]kb.Event, error) {
	email := NormalizeEmail(address)
	_, isTaken := ms.Find(email)

	switch {
	case email == "":
		return nil, apierror.InvalidField("email", "must be an email address in ASCII")
	case email == m.Email:
		return nil, nil
	case isTaken:
		return nil, addressTakenError(email)
	case len(m.FormerEmails) >= maxFormerEmails && !slices.Contains(m.FormerEmails, email):
		return nil, tooMany("former addresses of one member", maxFormerEmails)
	}
	return []kb.Event{&MemberAddressChanged{ID: m.ID, Email: email, Time: now}}, nil
}

func addressTakenError(email string) error {
	return apierror.Errorf(
		apierror.CodeAlreadyExists,
		apierror.ReasonMemberExists,
		"%s is another member's address.",
		email,
	)
}

func (ms *Members) applyAddressChange(e *MemberAddressChanged) {
	m, found := ms.FindID(e.ID)
	if !found {
		return
	}
	ms.moveAccess(m.Email, e.Email)
	ms.remove(m.Email)

	m.FixedSubject = m.Subject()
	m.FormerEmails = append(without(m.FormerEmails, []string{e.Email}), m.Email)
	m.Email = e.Email
	m.EmailSet = e.Time
	ms.put(m)
}

// moveAccess gives an address what another one has in the tenant. The groups of connectors stay, because their source
// decides who is in them.
func (ms *Members) moveAccess(from, to string) {
	t := ms.owner
	for _, b := range t.Bindings(from) {
		t.applyAccess(&RoleUnbound{Binding: b})
		b.Subject = to
		t.applyAccess(&RoleBound{Binding: b})
	}

	for _, group := range slices.Clone(t.groups.groupsOf[kb.UserPrefix+from]) {
		id := strings.TrimPrefix(group, kb.GroupPrefix)
		if !IsSourceGroup(id) {
			joining := without([]string{kb.UserPrefix + to}, t.groups.members[id])
			t.groups.apply(id, joining, []string{kb.UserPrefix + from})
		}
	}

	for i, k := range t.keys {
		if principal.SameUser(k.CreatorEmail, from) {
			t.keys[i].CreatorEmail = to
		}
	}
}

// followAddresses gives the members of a backup the addresses that they have in a later state, so that the two can be
// compared. It returns the events that it has applied.
func (ms *Members) followAddresses(later *Members) (applied []kb.Event) {
	apply := func(e kb.Event) {
		if events := ms.RepeatMemberRevocation(e); len(events) > 0 {
			ms.owner.applyToClone(events)
			applied = append(applied, e)
		}
	}
	isBehind := func(now Member) bool {
		m, found := ms.FindID(now.ID)
		return found && m.Email != now.Email && m.EmailSet.Before(now.EmailSet)
	}

	for _, now := range later.list {
		if !isBehind(now) {
			continue
		}

		// The holder makes way. One who has yet to move waits at a placeholder, because two may have swapped addresses.
		if holder, isTaken := ms.Find(now.Email); isTaken {
			if moved, stays := later.FindID(holder.ID); !stays {
				apply(ms.RemoveMember(holder)[0])
			} else if isBehind(moved) {
				aside := invalidAddress(holder.Email, holder.ID)
				apply(&MemberAddressChanged{ID: holder.ID, Email: aside, Time: moved.EmailSet.Add(-time.Nanosecond)})
			}
		}
		apply(&MemberAddressChanged{ID: now.ID, Email: now.Email, Time: now.EmailSet})
	}
	return applied
}
