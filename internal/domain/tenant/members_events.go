package tenant

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// Events of a tenant's members.
type (
	// MemberAdded adds a member.
	MemberAdded struct {
		Member Member `json:"member"`
	}
	// MemberRemoved removes a member with their password, link and sessions.
	MemberRemoved struct {
		Email string `json:"email"`
		ID    string `json:"id"`
		// Subjects says whose conversations to erase. It is empty if that is only the address.
		Subjects []string `json:"subjects,omitempty"`

		mergedInto string // the id of the member who is the same person; only for [Tenant.WithHandovers]
	}
	// CredentialsSet replaces a member's password and link, and ends all their sessions and apps.
	CredentialsSet struct {
		Email        string      `json:"email"`
		ID           string      `json:"id"`
		Time         time.Time   `json:"time"`
		PasswordHash string      `json:"password_hash,omitempty"`
		Invitation   *Invitation `json:"invitation,omitempty"`
	}
	// SessionStarted adds a session. It drops the member's expired sessions, and the oldest if there are too many.
	SessionStarted struct {
		Email   string  `json:"email"`
		Session Session `json:"session"`
	}
	// SessionRenewed restarts a session's idle timeout.
	SessionRenewed struct {
		Digest string    `json:"digest"`
		Time   time.Time `json:"time"`
	}
	// SessionEnded ends a session.
	SessionEnded struct {
		Email  string `json:"email"`
		Digest string `json:"digest"`
	}
)

// Type implements Event.
func (*MemberAdded) Type() string { return "tenant.member_added" }

// Type implements Event.
func (*MemberRemoved) Type() string { return "tenant.member_removed" }

// Type implements Event.
func (*CredentialsSet) Type() string { return "tenant.member_credentials_set" }

// Type implements Event.
func (*SessionStarted) Type() string { return "tenant.session_started" }

// Type implements Event.
func (*SessionRenewed) Type() string { return "tenant.session_renewed" }

// Type implements Event.
func (*SessionEnded) Type() string { return "tenant.session_ended" }

// MemberRevocation is an event that takes access away from a member, and so must be repeated if a restore or a
// failover loses it. See [Members.RepeatMemberRevocation].
type MemberRevocation interface {
	kb.Event
	MemberEmail() string
}

// MemberEmail implements MemberRevocation.
func (e *MemberRemoved) MemberEmail() string { return e.Email }

// MemberEmail implements MemberRevocation.
func (e *CredentialsSet) MemberEmail() string { return e.Email }

// MemberEmail implements MemberRevocation.
func (e *SessionEnded) MemberEmail() string { return e.Email }

// apply applies an event of members. It returns false for any other event.
func (ms *Members) apply(event kb.Event) bool {
	switch e := event.(type) {
	case *MemberAdded:
		ms.put(e.Member)
	case *MemberRemoved:
		ms.remove(e.Email)
		ms.owner.scim.drop(ms.owner.scim.userOf[e.ID])
	case *LeaverRecorded:
		ms.leavers = put(ms.leavers, e.Leaver, leaverID)
	case *PeriodSet:
		ms.owner.addresses.apply(e.Period)
	case *MemberAddressChanged:
		ms.applyAddressChange(e)
	case *MemberDeactivationSet:
		ms.change(e.Email, func(m *Member) { m.applyDeactivation(e) })
	case *CredentialsSet:
		ms.change(e.Email, func(m *Member) {
			m.PasswordHash = e.PasswordHash
			m.Invitation = e.Invitation
			m.CredentialsSet = e.Time
			m.Sessions = nil
			m.Apps = nil
		})
	case *SessionStarted:
		ms.change(e.Email, func(m *Member) {
			m.LastSignIn = e.Session.LastUsed
			valid := slices.DeleteFunc(m.Sessions, func(s Session) bool { return !s.IsValid(m.LastSignIn) })
			m.Sessions = append(valid, e.Session)[max(0, len(valid)+1-maxSessions):]
		})
	case *SessionRenewed:
		ms.change(ms.index[e.Digest], func(m *Member) {
			for i := range m.Sessions {
				if m.Sessions[i].Digest == e.Digest {
					m.Sessions[i].LastUsed = e.Time
				}
			}
		})
	case *SessionEnded:
		ms.change(e.Email, func(m *Member) {
			m.Sessions = slices.DeleteFunc(m.Sessions, func(s Session) bool { return s.Digest == e.Digest })
		})
	case *AccountEventRecorded:
		ms.change(e.Email, func(m *Member) { m.History = m.historyWith(e.Event) })
	default:
		return ms.applyApps(event) || ms.applySecondFactor(event)
	}
	return true
}

// change replaces a member with an edited copy.
func (ms *Members) change(email string, edit func(*Member)) {
	m, found := ms.Find(email)
	if !found {
		return
	}

	m.Sessions = slices.Clone(m.Sessions)
	m.Identities = slices.Clone(m.Identities)
	edit(&m)
	ms.put(m)
}
