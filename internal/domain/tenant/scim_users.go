package tenant

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// IsProvisioned reports whether the identity provider maintains a member.
func (s *SCIM) IsProvisioned(m Member) bool { return s.userOf[m.ID] != "" }

// UserOf returns a member's user, or the zero value.
func (s *SCIM) UserOf(m Member) SCIMResource {
	user, _ := s.Find(false, s.userOf[m.ID])
	return user
}

// memberWithLogin looks up a member by their userName. At Entra ID, that may be the only address that a sign-in states.
func (s *SCIM) memberWithLogin(email string) (Member, bool) {
	at := slices.IndexFunc(s.users, func(r SCIMResource) bool { return principal.SameUser(r.Name, email) })
	if at < 0 {
		return Member{}, false
	}
	return s.owner.members.FindID(s.users[at].MemberID)
}

// key is what the provider knows a user by.
func (r SCIMResource) key() string { return cmp.Or(r.ExternalID, r.Name) }

// putUser decides what a new or changed user does to the members. It returns the id of the user's member.
func (s *SCIM) putUser(
	by Admin,
	before, r SCIMResource,
	newID string,
	now time.Time,
) (memberID string, events []kb.Event, err error) {
	members := &s.owner.members
	m, isMember := members.FindID(before.MemberID)

	if before.Inactive && !s.keepsMember(m, before, r) {
		events, isMember = s.leaveGroups(m), false
	}

	isArriving := !isMember || before.Inactive
	if !isMember {
		m, isMember = s.findUnprovisioned(r)
	}

	// Only what the provider changes is applied, so that it does not undo an admin's change. Nothing about an address may
	// hold up a deactivation.
	wantsAddress := r.Email != "" && (!isMember || !r.Inactive && (isArriving || r.Email != before.Email))
	holder, isHeld := members.Find(r.Email)

	switch {
	case !wantsAddress || !isHeld || isMember && holder.ID == m.ID:
	case holder.Deactivated:
		// The leaver keeps their account under an address that nobody can have. The next steps must see the address
		// as free, so they work on a copy of the members with this event applied.
		vacated := &MemberAddressChanged{ID: holder.ID, Email: invalidAddress(holder.Email, holder.ID), Time: now}
		events = append(events, vacated)
		members = &s.owner.cloneAccess().members
		members.apply(vacated)
	default:
		return "", nil, addressTakenError(r.Email)
	}

	if !isMember {
		added, err := s.addMember(by, members, r, newID, now)
		return newID, append(events, added...), err
	}

	switch {
	case r.Inactive:
		events = append(events, m.offboard(now)...)
	case isArriving:
		events = append(events, m.SetDeactivated(false, now)...)
	}
	if !wantsAddress {
		return m.ID, events, nil
	}

	changed, err := members.ChangeAddress(m, r.Email, now)
	return m.ID, append(events, changed...), err
}

// addMember decides the member of a new user, with the provider's default role.
func (s *SCIM) addMember(by Admin, to *Members, r SCIMResource, id string, now time.Time) ([]kb.Event, error) {
	m := Member{
		ID:          id,
		Email:       cmp.Or(r.Email, invalidAddress(r.Name, id)),
		Created:     now,
		Deactivated: r.Inactive,
	}

	return to.AddMember(by, m, to.defaultGrants(m.Email), nil)
}

// defaultGrants returns the provider's default role, unless an admin has prepared roles for the address.
func (ms *Members) defaultGrants(email string) []Grant {
	if p := ms.owner.sso.provider; p != nil && p.DefaultRole != "" && len(ms.owner.GrantsOf(email)) == 0 {
		return []Grant{{Role: p.DefaultRole}}
	}
	return nil
}

var notInAddress = regexp.MustCompile(`[^\w.]+`)

// invalidAddress returns an address of one member in the top-level domain that RFC 2606 reserves. An admin recognizes
// the name in it.
func invalidAddress(name, memberID string) string {
	return strings.ToLower(fmt.Sprintf("%.230s@%.10s.invalid", notInAddress.ReplaceAllString(name, "-"), memberID))
}

// isPlaceholder reports whether an address is a member's [invalidAddress].
func isPlaceholder(address, memberID string) bool {
	return strings.HasSuffix(address, invalidAddress("", memberID))
}

// offboard decides to deactivate a member and to end their password, because the provider may later activate their user
// for somebody else.
func (m Member) offboard(now time.Time) []kb.Event {
	events := m.SetDeactivated(true, now)
	if m.PasswordHash != "" {
		events = append(events, &CredentialsSet{Email: m.Email, ID: m.ID, Time: now})
	}
	return events
}
