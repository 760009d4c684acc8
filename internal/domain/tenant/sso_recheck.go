package tenant

import (
	"cmp"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// maxClaimsAge ends the sessions of a provider that renews tokens without an ID token, since a change of the
// person's address does not arrive that way.
const maxClaimsAge = 24 * time.Hour

// Recheck is what a provider said when the server used a member's refresh token.
type Recheck struct {
	Used     Secret
	Rejected bool
	Identity *Identity // nil if the provider sent no ID token
	Userinfo Userinfo  // takes its place then
	// Confirmation has no Expires if the provider was unavailable. It may have replaced the refresh token all the same.
	Confirmation Confirmation
}

// Userinfo is what a provider has stated without an ID token. A claim that it has left out is unknown, and not empty.
type Userinfo struct {
	Account                   string
	Groups, Roles             []string // sorted
	StatesGroups, StatesRoles bool
}

// RefreshToken returns the one with which the provider can be asked about the member, or "".
func (m Member) RefreshToken() Secret { return m.confirmation().RefreshToken }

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
		i, isRestated := s.restate(stored, r.Userinfo)
		if isRestated && s.isCurrentVersion(before.ProviderVersion) && now.Sub(m.LastSignIn) < maxClaimsAge {
			next.ProviderVersion = before.ProviderVersion
			i.Issued, i.Confirmation = now, &next
			events, _ := s.record(m, i, now)
			return events
		}
	case r.Identity.key() == stored.key() && !s.Match(*r.Identity).SubjectTaken:
		i := *r.Identity
		i.Confirmation = &next
		events, _ := s.record(m, i, now)
		return events
	}
	return []kb.Event{&IdentityRevoked{Email: m.Email, ID: m.ID, Time: now}}
}

// restate updates an identity from userinfo. It returns false if groups or roles could be stale, so that only a sign-in
// can tell. A person without groups may have joined a denied one, if the provider is known to state any.
func (s *SSO) restate(i Identity, info Userinfo) (Identity, bool) {
	if info.Account != i.Account {
		info = Userinfo{}
	}
	hasGroups := func(m Member) bool {
		other, _ := m.ownIdentity()
		return other.Issuer == i.Issuer && (len(other.Groups) > 0 || other.GroupsIncomplete)
	}

	lacksGroups := !info.StatesGroups && slices.ContainsFunc(s.owner.members.list, hasGroups)
	lacksRoles := !info.StatesRoles && len(i.Roles) > 0
	i.Groups, i.GroupsIncomplete, i.Roles = info.Groups, false, info.Roles
	return i, !lacksGroups && !lacksRoles
}
