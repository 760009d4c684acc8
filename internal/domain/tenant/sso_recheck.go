package tenant

import (
	"cmp"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// maxClaimsAge ends the sessions of a provider that renews tokens without ever stating the person's groups again.
const maxClaimsAge = 24 * time.Hour

// Recheck is what a provider said when the server used a member's refresh token.
type Recheck struct {
	Used     Secret
	Rejected bool
	Identity *Identity // nil if the provider stated no claims
	// Confirmation has no Expires if the provider was unavailable. It may have replaced the refresh token all the same.
	Confirmation Confirmation
}

// DueRefreshToken returns a member's refresh token if it is time for a recheck, or else "". That is after half the
// confirmation's lifetime, so that nobody who is at work waits for one, and a short outage goes unnoticed.
func (s *SSO) DueRefreshToken(m Member, now time.Time) Secret {
	c := m.confirmation()
	if now.Sub(c.Time) < c.Expires.Sub(c.Time)/2 && s.isCurrentVersion(c.ProviderVersion) {
		return ""
	}
	return c.RefreshToken
}

// FinishRecheck decides what the result of a recheck does. It returns no events if a sign-in or a revocation came first.
func (s *SSO) FinishRecheck(m Member, r Recheck, now time.Time) []kb.Event {
	stored, _ := m.ownIdentity()
	before, next := m.confirmation(), r.Confirmation
	if r.Used == "" || r.Used != before.RefreshToken {
		return nil
	}
	next.RefreshToken = cmp.Or(next.RefreshToken, before.RefreshToken)

	switch {
	case r.Rejected:
	case next.Expires.IsZero() && next.RefreshToken == before.RefreshToken:
		return nil
	case next.Expires.IsZero():
		before.RefreshToken = next.RefreshToken
		return []kb.Event{&IdentityConfirmed{Email: m.Email, Confirmation: before}}
	case r.Identity == nil:
		if s.isCurrentVersion(before.ProviderVersion) && now.Sub(m.LastSignIn) < maxClaimsAge {
			next.ProviderVersion = before.ProviderVersion
			return []kb.Event{&IdentityConfirmed{Email: m.Email, Confirmation: next}}
		}
	case r.Identity.key() == stored.key() && !s.Match(*r.Identity).SubjectTaken:
		i := *r.Identity
		i.Confirmation = &next
		events, _ := s.record(m, i, now)
		return events
	}
	return []kb.Event{&IdentityRevoked{Email: m.Email, ID: m.ID, Time: now}}
}
