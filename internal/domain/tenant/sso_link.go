package tenant

import (
	"cmp"
	"slices"
	"time"

	"granary.dev/granary/internal/domain/kb"
)

// Match says who the holder of an account is.
type Match struct {
	Member Member
	Found  bool

	// ForeignAddress means that the account states the address of another member, or one that its member has given up.
	ForeignAddress bool
	// SubjectTaken means that the subject of its tokens is another member's address, so they must be rejected.
	SubjectTaken bool
}

// Match finds the member of an account: the one who is linked to it, or else the one who has its verified address and
// no other account at that provider. A [Leaver] is not found, and counts as deactivated.
func (s *SSO) Match(i Identity) (match Match) {
	members := &s.owner.members
	hasAccount := func(m Member) bool {
		stored, _ := m.identityAt(i)
		return stored.isLinked()
	}

	named, isNamed := s.memberStatedBy(i)
	if m, found := members.Find(members.index[i.key()]); found {
		match = Match{Member: m, Found: true}
	} else {
		if isNamed && !hasAccount(named) {
			match = Match{Member: named, Found: true}
		}
		if members.isKeptOut(i, match.Member) {
			return Match{Member: Member{Deactivated: true}}
		}
	}

	isAnothers := func(address string) bool {
		holder, found := members.Find(NormalizeEmail(address))
		return found && holder.ID != match.Member.ID && hasAccount(holder)
	}
	match.SubjectTaken = isAnothers(i.Subject)

	if i.Email == "" {
		match.ForeignAddress = slices.ContainsFunc(i.Addresses, isAnothers)
	} else if i.Email != match.Member.Email {
		isAnothersName := isNamed && named.ID != match.Member.ID
		match.ForeignAddress = isAnothersName || slices.Contains(match.Member.FormerEmails, i.Email)
	}
	return match
}

// memberStatedBy looks up the member who has an account's verified address.
func (s *SSO) memberStatedBy(i Identity) (Member, bool) {
	m, found := s.owner.members.Find(i.Email)
	if !found && i.Own && i.Email != "" {
		return s.owner.scim.memberWithLogin(i.Email)
	}
	return m, found
}

// MatchToken is [SSO.Match] for a token that a caller has sent. Without a preset, one that has no verified address is not
// found, as in release 0.6.0: the provider may have issued it to a program that should not have the member's roles.
// Member is set all the same.
func (s *SSO) MatchToken(i Identity) Match {
	match := s.Match(i)
	hasPreset := i.Own && s.hasPreset()
	match.Found = match.Found && (hasPreset || i.Email != "")
	return match
}

// RecordToken decides to store what a verified token says about a member. It returns no events if that is nothing new.
// providerVersion is that of the settings under which a token of the tenant's own provider was read.
func (s *SSO) RecordToken(i Identity, providerVersion int64, now time.Time) []kb.Event {
	match := s.MatchToken(i)
	if !match.Found || match.SubjectTaken || i.Own && !s.isCurrentVersion(providerVersion) {
		return nil
	}

	// An older token may state an address that has since passed to somebody else.
	if m, double, found := s.owner.scim.findDouble(i); found && !i.Issued.Before(double.Created.Truncate(time.Second)) {
		merged, after := s.owner.scim.merge(m, double, now)
		return append(merged, after.sso.RecordToken(i, providerVersion, now)...)
	}

	// What the server has heard itself is more complete: Okta, for one, leaves the groups out of its tokens.
	m := match.Member
	if c := m.confirmation(); m.Deactivated || i.Own && (c.RefreshToken != "" || now.Before(c.Expires)) {
		return nil
	}

	// A token's roles stay with the token, which may be meant for one program only.
	i.Roles, i.Workspace = nil, ""

	stored, _ := m.identityAt(i)
	switch {
	case !stored.isLinked():
	case i.Issued.Before(stored.Issued):
		return nil
	case i.Issued.Equal(stored.Issued): // neither is known to be newer, so the denials of both apply
		i.Subject, i.Email = stored.Subject, stored.Email
		i.Addresses = union(i.Addresses, stored.Addresses)
		i.Groups = union(i.Groups, stored.Groups)
		i.GroupsIncomplete = i.GroupsIncomplete || stored.GroupsIncomplete
		if len(i.Addresses) > maxFormerEmails {
			return nil
		}
	}

	events, _ := s.record(m, i, now)
	return events
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// record decides to store a statement about a member's account. It also returns their address after the events.
func (s *SSO) record(m Member, i Identity, now time.Time) (events []kb.Event, email string) {
	members := &s.owner.members
	stored, _ := m.identityAt(i)

	// The groups are held in memory. Past the limit they give nothing, and every denial of a group applies.
	if members.providerMemberships-len(stored.Groups)+len(i.Groups) > MaxMemberships {
		i.Groups, i.GroupsIncomplete = nil, true
	}

	// The address follows the provider only if it came from there, so that two sources never take turns changing it.
	email = m.Email
	i.Email = cmp.Or(i.Email, stored.Email)
	if stored.Email == m.Email && i.Email != m.Email {
		if changed, err := members.ChangeAddress(m, i.Email, now); err == nil {
			events, email = changed, i.Email
		} else {
			i.Email = stored.Email // a later statement tries again
		}
	}

	switch {
	case !i.hasClaimsOf(stored):
		events = append(events, &IdentityRecorded{Email: email, ID: m.ID, Identity: i})
	case i.Confirmation != nil:
		events = append(events, &IdentityConfirmed{Email: email, Confirmation: *i.Confirmation})
	}
	return events, email
}

// Relink decides to unlink the accounts of the member with a name, or of all members if it is empty. There is one event
// for each member who had any.
func (s *SSO) Relink(by Admin, name string, forgetGroups bool, now time.Time) (events []kb.Event, err error) {
	if err := by.check(); err != nil {
		return nil, err
	}

	chosen := s.owner.members.list
	if name != "" {
		m, err := s.owner.members.Named(name)
		if err != nil {
			return nil, err
		}
		chosen = []Member{m}
	}

	for _, m := range chosen {
		if err := s.checkOwnRelink(by, m); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(m.Identities, Identity.isLinked) || forgetGroups && len(m.Identities) > 0 {
			events = append(
				events,
				&IdentitiesUnlinked{Email: m.Email, ID: m.ID, Time: now, ForgetGroups: forgetGroups},
			)
		}
	}
	return events, nil
}

// RelinkFor decides whom to unlink as an admin sets a provider under which the stored accounts mean nothing. It also
// counts the members who then cannot sign in until [SSO.Relink].
//
// With a preset that is only the admin, who can then remove those who have left before their addresses open their
// accounts. Without one it is everybody, as scripts for release 0.6.0 expect.
func (s *SSO) RelinkFor(next IdentityProvider, admin string, now time.Time) (events []kb.Event, waiting int) {
	changesClaim := s.provider != nil && cmp.Or(s.provider.SubjectClaim, "sub") != cmp.Or(next.SubjectClaim, "sub")

	for _, m := range s.owner.members.list {
		i, _ := m.ownIdentity()
		switch {
		case !i.isLinked() || i.Issuer == next.Issuer && !changesClaim:
		case next.Preset == "" || m.Subject() == admin:
			events = append(events, &IdentitiesUnlinked{Email: m.Email, ID: m.ID, Time: now, OnlyOwn: true})
		default:
			waiting++
		}
	}
	return events, waiting
}
