package tenant

import (
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// readerClaims collects the principals of one reader before their groups are expanded.
type readerClaims struct {
	allowed          []string
	deniedAs         []string // count only in deny lists, and so do their groups
	deniedAlone      []string // count only in deny lists, and their groups are somebody else's
	periods          []string // count only in allow lists, and have no groups
	groupsIncomplete bool
}

// Expand is [Tenant.Expand] with all that the tenant knows about the members whom the principals name. Every credential
// passes here, and so do explanations and searches as a user. deniedAs has principals that count only in deny lists.
// Only the token of an identity provider has any.
func (s *SSO) Expand(principals, deniedAs []string, now time.Time) (kb.Reader, []Grant) {
	claims := readerClaims{deniedAs: slices.Clone(deniedAs)}

	for _, p := range principals {
		if holder, found := s.owner.members.findTokenSubject(p); found {
			claims.deniedAs = append(claims.deniedAs, kb.UserPrefix+holder.Email)
			s.addDenials(&claims, holder)
		}

		m, isMember := s.MemberNamedBy(p)
		s.addDenials(&claims, m)
		if m.Deactivated || principal.IsQualified(p) { // only the tenant says whose a period is
			claims.deniedAs = append(claims.deniedAs, p)
			continue
		}

		claims.allowed = append(claims.allowed, p)
		s.owner.addresses.addGrants(&claims, p, m)
		if !isMember && len(deniedAs) == 0 { // a provider may have given the address to another account
			s.owner.addresses.addReleased(&claims, p)
		}
		if i, isConfirmed := s.Confirmed(m, now); isConfirmed {
			claims.allowed = append(claims.allowed, i.principals()...)
		}
	}
	for _, p := range deniedAs {
		m, _ := s.MemberNamedBy(p)
		s.addDenials(&claims, m)
	}

	s.owner.addresses.addDenials(&claims)

	allowed, grants := s.owner.Expand(claims.allowed)
	held := slices.Concat(allowed.Principals, allowed.DeniedAs, claims.deniedAs)
	denied := append(s.owner.scim.expandDenials(held), claims.deniedAlone...)

	granted := s.owner.addresses.forAllowLists(allowed.Principals, &claims)
	reader := kb.NewReader(granted, without(denied, granted)...)
	reader.GroupsIncomplete = claims.groupsIncomplete
	return reader, grants
}

// MemberNamedBy returns the member whose address a principal has.
func (s *SSO) MemberNamedBy(principal string) (Member, bool) {
	address, isUser := strings.CutPrefix(principal, kb.UserPrefix)
	if !isUser {
		return Member{}, false
	}
	return s.owner.members.Find(NormalizeEmail(address))
}

// addDenials adds all other names by which a rule may deny a member.
func (s *SSO) addDenials(claims *readerClaims, m Member) {
	addresses := slices.Concat(m.FormerEmails, m.TokenSubjects)
	for _, i := range m.Identities {
		addresses = append(addresses, i.Addresses...)
		claims.deniedAs = append(claims.deniedAs, i.principals()...)
		claims.groupsIncomplete = claims.groupsIncomplete || i.GroupsIncomplete
	}

	for _, address := range addresses {
		if _, isMember := s.owner.members.Find(address); isMember {
			claims.deniedAlone = append(claims.deniedAlone, kb.UserPrefix+address)
		} else {
			claims.deniedAs = append(claims.deniedAs, kb.UserPrefix+address)
		}
	}
}

// principals returns the account's subject and groups as access rules name them.
func (i Identity) principals() []string {
	all := []string{kb.UserPrefix + i.Subject}
	for _, group := range i.Groups {
		all = append(all, kb.GroupPrefix+group)
	}
	return all
}

// GrantsOf returns a member's roles, except those of groups: the ones bound to their address, and those that their
// confirmed account brings.
func (s *SSO) GrantsOf(m Member, now time.Time) []Grant {
	if i, isConfirmed := s.Confirmed(m, now); isConfirmed {
		return s.grantsWith(m.Email, i)
	}
	return s.owner.GrantsOf(m.Email)
}

func (s *SSO) grantsWith(email string, i Identity) []Grant {
	grants := s.owner.GrantsOf(email)
	if i.Subject != email {
		grants = append(grants, s.owner.GrantsOf(i.Subject)...)
	}
	for _, role := range i.Roles {
		grants = append(grants, Grant{Role: Role(role), Workspace: i.Workspace})
	}
	return grants
}
