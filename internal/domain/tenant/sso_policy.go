package tenant

import (
	"slices"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// SSOPolicy says whether members must use single sign-on.
type SSOPolicy struct {
	Required bool `json:"required,omitempty"`
	// Exempt has the sorted ids of the members whose password keeps working, so that no exemption passes on with an address.
	Exempt []string  `json:"exempt,omitempty"`
	Time   time.Time `json:"time"` // when it was set
}

// SSOPolicySet replaces the policy, and ends what the passwords that it forbids have started.
type SSOPolicySet struct {
	Policy SSOPolicy `json:"policy"`
}

// Type implements Event.
func (*SSOPolicySet) Type() string { return "tenant.sso_policy_set" }

// MemberEmail implements MemberRevocation. The event is about all members.
func (*SSOPolicySet) MemberEmail() string { return "*" }

// IsRequired reports whether members must use single sign-on.
func (s *SSO) IsRequired() bool { return s.policy.Required }

// AllowsPassword reports whether a member may sign in with a password.
func (s *SSO) AllowsPassword(m Member) bool {
	return !s.policy.Required || slices.Contains(s.policy.Exempt, m.ID)
}

// ExemptMembers returns the addresses of the members whom the requirement spares, in order.
func (s *SSO) ExemptMembers() (emails []string) {
	for _, id := range s.policy.Exempt {
		if m, found := s.owner.members.FindID(id); found {
			emails = append(emails, m.Email)
		}
	}
	slices.Sort(emails)
	return emails
}

// SetPolicy decides whether members need single sign-on. It returns no events if nothing changes.
func (s *SSO) SetPolicy(by Admin, required bool, exempt []string, now time.Time) ([]kb.Event, error) {
	next := SSOPolicy{Required: required, Time: now}
	for _, name := range exempt {
		m, err := s.owner.members.Named(name)
		if err != nil {
			return nil, err
		}
		next.Exempt = union(next.Exempt, []string{m.ID})
	}

	if next.Required == s.policy.Required && slices.Equal(next.Exempt, s.policy.Exempt) {
		return nil, nil
	}
	if err := s.checkNoLockout(by, next); err != nil {
		return nil, err
	}
	return []kb.Event{&SSOPolicySet{Policy: next}}, nil
}

// checkNoLockout rejects a requirement before single sign-on is known to work, for the tenant and for the caller.
func (s *SSO) checkNoLockout(by Admin, next SSOPolicy) error {
	members := &s.owner.members
	usesSSO := func(m Member) bool {
		return slices.ContainsFunc(m.Identities, func(i Identity) bool {
			return i.isLinked() && (!i.Own || s.provider != nil && s.provider.Issuer == i.Issuer)
		})
	}
	caller, isMember := members.Find(members.AddressOf(by.Subject))

	switch {
	case !next.Required:
	case !s.policy.Required && !slices.ContainsFunc(members.list, usesSSO):
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSSOUntested,
			"No member has used single sign-on yet. Sign in with it once before you require it.")
	case isMember && (!usesSSO(caller) || s.mayNeedPassword(caller)) && !slices.Contains(next.Exempt, caller.ID):
		return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSSOUntested,
			"This could lock you out. Sign in with single sign-on first, or exempt yourself.")
	}
	return nil
}

// HasEmergencyAdmin reports whether one of some members could manage the tenant while its provider does not work.
func (s *SSO) HasEmergencyAdmin(names []string, now time.Time) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		m, _ := s.owner.members.Named(name)
		return m.PasswordHash != "" && s.owner.members.isAdmin(m.Subject(), now)
	})
}

// CheckWayBack rejects a member's change of the provider if a mistake in it would leave no admin able to sign in.
func (s *SSO) CheckWayBack(caller string, now time.Time) error {
	_, isMember := s.owner.members.Find(s.owner.members.AddressOf(caller))
	if !isMember || !s.policy.Required || s.HasEmergencyAdmin(s.ExemptMembers(), now) {
		return nil
	}
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSSORequired,
		"Single sign-on is required, so a mistake in these settings would lock you out. "+
			"Exempt an admin who has a password, or make the change with an admin API key.")
}

func (s *SSO) applyPolicy(policy SSOPolicy) {
	s.policy = policy
	for _, m := range s.owner.members.list {
		if !s.AllowsPassword(m) {
			s.owner.members.change(m.Email, (*Member).endPasswordAccess)
		}
	}
}
