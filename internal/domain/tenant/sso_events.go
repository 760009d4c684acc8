package tenant

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// Events of members' accounts at identity providers. ID is that of the member.
type (
	// IdentityRecorded links an account to a member, or replaces what its provider has stated.
	IdentityRecorded struct {
		Email    string   `json:"email"`
		ID       string   `json:"id"`
		Identity Identity `json:"identity"`
	}
	// IdentityConfirmed replaces the confirmation of a member whose claims have not changed.
	IdentityConfirmed struct {
		Email        string       `json:"email"`
		Confirmation Confirmation `json:"confirmation"`
	}
	// IdentityRevoked ends a member's confirmation, with the sessions and apps that depend on it.
	IdentityRevoked struct {
		Email string    `json:"email"`
		ID    string    `json:"id"`
		Time  time.Time `json:"time"`
	}
	// IdentitiesUnlinked does the same, and lets the next account with the member's address become theirs.
	IdentitiesUnlinked struct {
		Email        string    `json:"email"`
		ID           string    `json:"id"`
		Time         time.Time `json:"time"`
		OnlyOwn      bool      `json:"only_own,omitempty"` // those at the server's issuers stay
		ForgetGroups bool      `json:"forget_groups,omitempty"`
	}
)

// Type implements Event.
func (*IdentityRecorded) Type() string { return "tenant.member_identity_recorded" }

// Type implements Event.
func (*IdentityConfirmed) Type() string { return "tenant.member_identity_confirmed" }

// Type implements Event.
func (*IdentityRevoked) Type() string { return "tenant.member_identity_revoked" }

// Type implements Event.
func (*IdentitiesUnlinked) Type() string { return "tenant.member_identities_unlinked" }

// MemberEmail implements MemberRevocation. The link keeps other accounts out, and a rule may deny a group.
func (e *IdentityRecorded) MemberEmail() string { return e.Email }

// MemberEmail implements MemberRevocation.
func (e *IdentityRevoked) MemberEmail() string { return e.Email }

// MemberEmail implements MemberRevocation.
func (e *IdentitiesUnlinked) MemberEmail() string { return e.Email }

// apply applies an event of single sign-on. It returns false for any other event.
func (s *SSO) apply(event kb.Event) bool {
	members := &s.owner.members

	switch e := event.(type) {
	case *IdentityRecorded:
		members.change(e.Email, func(m *Member) {
			if e.Identity.Own && e.Identity.Confirmation == nil {
				m.endSSOAccess()
			}
			m.Identities = append(slices.DeleteFunc(m.Identities, e.Identity.hasProviderOf), e.Identity)
			members.addTokenSubject(m, s.DataSubject(e.Identity))
		})
	case *IdentityConfirmed:
		members.change(e.Email, func(m *Member) { m.setConfirmation(new(e.Confirmation)) })
	case *IdentityRevoked:
		members.change(e.Email, (*Member).endSSOAccess)
	case *IdentitiesUnlinked:
		members.change(e.Email, func(m *Member) { m.applyUnlink(e) })
	case *IssuerRetired:
		s.retired = append(slices.Clip(s.retired), e.Issuer)
	case *SSOPolicySet:
		s.applyPolicy(e.Policy)
	default:
		return s.applyIdentityProvider(event)
	}
	return true
}

// setConfirmation changes m.Identities in place.
func (m *Member) setConfirmation(c *Confirmation) {
	for at, i := range m.Identities {
		if i.Own {
			m.Identities[at].Confirmation = c
		}
	}
}

// endSSOAccess ends what a member has got by single sign-on. It changes m.Identities in place.
func (m *Member) endSSOAccess() {
	m.setConfirmation(nil)
	m.Sessions = slices.DeleteFunc(slices.Clone(m.Sessions), func(s Session) bool { return s.SSO })
	m.Apps = slices.DeleteFunc(slices.Clone(m.Apps), func(a App) bool { return a.SSO })
}

func (m *Member) applyUnlink(e *IdentitiesUnlinked) {
	m.endSSOAccess()
	if !e.OnlyOwn {
		m.Apps = slices.DeleteFunc(m.Apps, func(a App) bool { return a.Claims != nil })
	}

	for at, i := range m.Identities {
		if i.Own || !e.OnlyOwn {
			m.Identities[at].Account = ""
		}
	}
	if e.ForgetGroups {
		m.Identities = nil
	}
}

// repeatRevocation is [Members.RepeatMemberRevocation] for the events of single sign-on.
func (s *SSO) repeatRevocation(lost kb.Event) []kb.Event {
	members := &s.owner.members

	switch e := lost.(type) {
	case *IdentityRecorded:
		m, found := members.FindID(e.ID)
		holder, isHeld := members.Find(members.index[e.Identity.key()])
		stored, _ := m.identityAt(e.Identity)
		if found && (!isHeld || holder.ID == m.ID) && stored.Issued.Before(e.Identity.Issued) {
			repeated := &IdentityRecorded{Email: m.Email, ID: m.ID, Identity: e.Identity}
			repeated.Identity.Confirmation = nil // its refresh token may be used up
			return []kb.Event{repeated}
		}
	case *IdentityRevoked:
		m, _ := members.FindID(e.ID)
		if c := m.confirmation(); !c.Time.IsZero() && c.Time.Before(e.Time) {
			return []kb.Event{&IdentityRevoked{Email: m.Email, ID: m.ID, Time: e.Time}}
		}
	case *IdentitiesUnlinked:
		m, _ := members.FindID(e.ID)
		isEnded := func(i Identity) bool { return i.isLinked() && i.Issued.Before(e.Time) && (i.Own || !e.OnlyOwn) }
		if slices.ContainsFunc(m.Identities, isEnded) {
			return []kb.Event{&IdentitiesUnlinked{Email: m.Email, ID: m.ID, Time: e.Time, OnlyOwn: e.OnlyOwn}}
		}
	case *SSOPolicySet:
		if e.Policy.Required && s.policy.Time.Before(e.Policy.Time) {
			return []kb.Event{e}
		}
	}
	return nil
}
