package tenant

import (
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// SCIMPolicy says whether a sign-in may add a member whom SCIM has not provisioned.
type SCIMPolicy struct {
	Required bool      `json:"required,omitempty"`
	Time     time.Time `json:"time"` // when it was set
}

// SCIMPolicySet replaces the policy.
type SCIMPolicySet struct {
	Policy SCIMPolicy `json:"policy"`
}

// Type implements Event.
func (*SCIMPolicySet) Type() string { return "tenant.scim_policy_set" }

// MemberEmail implements MemberRevocation. The event is about all members.
func (*SCIMPolicySet) MemberEmail() string { return "*" }

// IsRequired reports whether only SCIM adds the people of the tenant's provider.
func (s *SCIM) IsRequired() bool { return s.policy.Required }

// SetRequired decides the policy. It returns no events if nothing changes.
func (s *SCIM) SetRequired(required bool, now time.Time) []kb.Event {
	if required == s.policy.Required {
		return nil
	}
	return []kb.Event{&SCIMPolicySet{Policy: SCIMPolicy{Required: required, Time: now}}}
}

// repeatPolicy is [Members.RepeatMemberRevocation] for the policy.
func (s *SCIM) repeatPolicy(lost SCIMPolicy) []kb.Event {
	if !lost.Required || !s.policy.Time.Before(lost.Time) {
		return nil
	}
	return s.SetRequired(true, lost.Time)
}

// RefusesToken reports whether the policy keeps out the holder of a token. One without any address may be a program's,
// which SCIM does not provision.
func (s *SCIM) RefusesToken(i Identity, match Match) bool {
	isPerson := len(i.Addresses) > 0 || principal.IsAddress(i.Subject)
	_, hasNamesake := s.owner.members.Find(NormalizeEmail(i.Subject)) // such a token ends with that member
	return s.policy.Required && i.Own && isPerson && match.Member.ID == "" && !hasNamesake
}

// NotProvisionedError refuses a person because of the policy.
func NotProvisionedError(who string) error {
	return SSORejectedError("Only people whom the identity provider has provisioned can sign in here. "+
		"Ask an admin to assign %s to this application there.", who)
}
