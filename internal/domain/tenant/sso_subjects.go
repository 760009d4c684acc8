package tenant

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// Two providers can give one subject to two people. The data of the tenant's first provider is stored under its plain
// subjects, and that of each later one under subjects with a suffix.

// IssuerRetired records an issuer that the tenant's provider has had.
type IssuerRetired struct {
	Issuer string `json:"issuer"`
}

// Type implements Event.
func (*IssuerRetired) Type() string { return "tenant.issuer_retired" }

// retireIssuer decides to remember the present issuer, if next is another.
func (s *SSO) retireIssuer(next string) []kb.Event {
	if s.provider == nil || s.provider.Issuer == next || slices.Contains(s.retired, s.provider.Issuer) {
		return nil
	}
	return []kb.Event{&IssuerRetired{Issuer: s.provider.Issuer}}
}

// DataSubject returns the subject under which an account stores data while it is no member's.
func (s *SSO) DataSubject(i Identity) string {
	first := i.Issuer
	if len(s.retired) > 0 {
		first = s.retired[0]
	} else if s.provider != nil { // a replay links accounts before it changes the provider
		first = s.provider.Issuer
	}
	if !i.Own || i.Issuer == first || principal.IsAddress(i.Subject) {
		return i.Subject
	}

	sum := sha256.Sum256([]byte(i.Issuer + " " + i.Subject))
	return fmt.Sprintf("%.56s#%x", i.Subject, sum[:8]) // within 256 bytes, whatever the characters
}

// LaterSubjects returns what [SSO.DataSubject] has made of a subject, so that an export or an erasure finds all its data.
func (s *SSO) LaterSubjects(subject string) (all []string) {
	issuers := s.retired
	if len(issuers) > 0 && s.provider != nil {
		issuers = union(issuers, []string{s.provider.Issuer})
	}

	for _, issuer := range issuers {
		if later := s.DataSubject(Identity{Own: true, Issuer: issuer, Subject: subject}); later != subject {
			all = append(all, later)
		}
	}
	return all
}

// SubjectsPassingTo returns the subjects whose roles would go to whoever has the same subject at another issuer. They are
// not revoked, because a provider that only moves keeps its subjects, and a binding may be for an issuer of the server.
func (s *SSO) SubjectsPassingTo(issuer string) (subjects []string) {
	isReplacing := slices.ContainsFunc(s.retired, func(old string) bool { return old != issuer })
	if s.provider != nil {
		isReplacing = s.provider.Issuer != issuer
	}
	if !isReplacing {
		return nil
	}

	for _, b := range s.owner.bindings {
		if !b.Group && !principal.IsAddress(b.Subject) {
			subjects = append(subjects, b.Subject)
		}
	}
	return slices.Compact(subjects)
}
