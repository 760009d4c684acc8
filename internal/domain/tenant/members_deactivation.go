package tenant

import (
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// MemberDeactivationSet deactivates a member, which ends their link, sessions and apps, or reactivates them.
type MemberDeactivationSet struct {
	Email       string    `json:"email"`
	ID          string    `json:"id"`
	Deactivated bool      `json:"deactivated"`
	Time        time.Time `json:"time"`
}

// Type implements Event.
func (*MemberDeactivationSet) Type() string { return "tenant.member_deactivation_set" }

// MemberEmail implements MemberRevocation.
func (e *MemberDeactivationSet) MemberEmail() string { return e.Email }

// SetDeactivated decides to deactivate or reactivate the member. It returns no events if nothing changes.
func (m Member) SetDeactivated(deactivated bool, now time.Time) []kb.Event {
	if m.Deactivated == deactivated {
		return nil
	}
	return []kb.Event{&MemberDeactivationSet{Email: m.Email, ID: m.ID, Deactivated: deactivated, Time: now}}
}

func (m *Member) applyDeactivation(e *MemberDeactivationSet) {
	m.Deactivated = e.Deactivated
	m.DeactivationSet = e.Time

	if e.Deactivated {
		m.endSSOAccess()
		m.Invitation = nil
		m.Sessions = nil
		m.Apps = nil
	}
}

func deactivatedError() error {
	return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonMemberDeactivated,
		"Your account has been deactivated. Ask an admin of your organization to activate it, or to add you again.")
}
