package tenant

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// SCIM does not say who a user is. Okta's externalId is the id of the account, but Entra ID's is by default a nickname,
// which changes with a name and passes to a newcomer. So the account decides. Where SCIM does not name it, a user who
// may be somebody else gets a new member, and the earlier one takes that user over if their account signs in as it.

// The presets whose externalId is known.
const (
	presetOkta  = "okta"
	presetEntra = "entra"
)

func (s *SCIM) hasPreset(preset string) bool {
	p := s.owner.sso.provider
	return p != nil && p.Preset == preset
}

// isPersonID reports whether the key of a user stands for one person only.
func (s *SCIM) isPersonID(key string, account Identity) bool {
	return key == account.Account || s.hasPreset(presetOkta)
}

var uuidPattern = regexp.MustCompile(`^[[:xdigit:]]{8}(-[[:xdigit:]]{4}){3}-[[:xdigit:]]{12}$`)

// isPermanentID reports whether an externalId is known not to pass to a newcomer, without an account to compare it with.
func (s *SCIM) isPermanentID(id string) bool {
	return uuidPattern.MatchString(id) || id != "" && s.hasPreset(presetOkta) && !principal.IsAddress(id)
}

// isAnotherEmployee reports whether two states of a user have different employee numbers.
func isAnotherEmployee(before, after SCIMResource) bool {
	a, b := before.employeeNumber(), after.employeeNumber()
	return a != "" && b != "" && a != b
}

func (r SCIMResource) employeeNumber() string {
	var user struct {
		Enterprise struct {
			Number string `json:"employeeNumber"`
		} `json:"urn:ietf:params:scim:schemas:extension:enterprise:2.0:User"`
	}
	_ = json.Unmarshal([]byte(r.Attributes), &user) // the attribute is optional
	return user.Enterprise.Number
}

// keepsMember reports whether a deactivated member stays that of a user whom the provider changes.
func (s *SCIM) keepsMember(m Member, before, r SCIMResource) bool {
	account, _ := m.ownIdentity()

	switch {
	case !account.isLinked() && !s.isPermanentID(before.ExternalID) && isAnotherEmployee(before, r):
		return false
	case before.ExternalID == "" || r.ExternalID == "" || r.ExternalID == before.ExternalID:
		return true
	case r.ExternalID == account.Account:
		return true
	case s.isPersonID(before.ExternalID, account):
		return false
	case account.isLinked() && s.hasPreset(presetEntra):
		return true // the link admits no other account
	}

	// A provider takes a leaver's user for a newcomer's only because both have the same login.
	return !strings.EqualFold(r.Name, before.Name)
}

// findUnprovisioned returns the member whom a new user describes: the one whose account or deleted user it names, or
// the active one with its address or userName.
func (s *SCIM) findUnprovisioned(r SCIMResource) (Member, bool) {
	members := &s.owner.members

	if p := s.owner.sso.provider; p != nil && !principal.IsAddress(r.ExternalID) {
		account := Identity{Own: true, Issuer: p.Issuer, Account: r.ExternalID}
		if m, found := members.Find(members.index[account.key()]); found && s.mayTakeUser(m) {
			return m, true
		}
	}

	if s.isPermanentID(r.ExternalID) {
		hadUser := func(m Member) bool { return m.FormerSCIMUser == r.ExternalID && s.mayTakeUser(m) }
		if at := slices.IndexFunc(members.list, hadUser); at >= 0 {
			return members.list[at], true
		}
	}

	for _, address := range []string{r.Email, NormalizeEmail(r.Name)} {
		if m, found := members.Find(address); found && !s.IsProvisioned(m) && !m.Deactivated {
			return m, true
		}
	}
	return Member{}, false
}

// mayTakeUser reports whether a member has no user, and is not one whom only an admin has deactivated.
func (s *SCIM) mayTakeUser(m Member) bool {
	return !s.IsProvisioned(m) && (!m.Deactivated || m.FormerSCIMUser != "")
}

// findDouble returns the member of an account, and the unused member that SCIM has added for the same person.
func (s *SCIM) findDouble(i Identity) (m, double Member, found bool) {
	members := &s.owner.members
	m, isLinked := members.Find(members.index[i.key()])
	if !isLinked || !i.Own || !s.mayTakeUser(m) || s.needsAdminToReturn(m) {
		return m, double, false
	}

	double, _ = s.owner.sso.memberStatedBy(i)
	user := s.UserOf(double)
	if user.ID == "" || double.Deactivated || !double.isUnused() {
		return m, double, false
	}

	// An account whose id is an address passes on with that, and proves nothing.
	keyDecides := m.FormerSCIMUser != "" && (s.isPersonID(m.FormerSCIMUser, i) || principal.IsAddress(i.Account))
	return m, double, !keyDecides || user.key() == m.FormerSCIMUser
}

// merge decides that a member takes the place of their double, with its user, address and groups. It also returns a copy
// of the tenant after the events.
func (s *SCIM) merge(m, double Member, now time.Time) (events []kb.Event, after *Tenant) {
	// The default role must not widen those that the member had.
	if len(s.owner.GrantsOf(m.Email)) > 0 {
		given := slices.DeleteFunc(s.owner.GrantsOf(double.Email), func(g Grant) bool {
			return g == Grant{Role: s.owner.sso.provider.DefaultRole}
		})
		events = s.owner.members.unbindExcept(double.Email, given)
	}

	user := s.UserOf(double)
	user.MemberID, user.Updated = m.ID, now
	user.Version++

	events = append(events, m.SetDeactivated(false, now)...)
	events = append(events,
		&MemberRemoved{Email: double.Email, ID: double.ID, Subjects: []string{double.Subject()}, mergedInto: m.ID},
		&MemberAddressChanged{ID: m.ID, Email: double.Email, Time: now},
		&SCIMResourceSet{Resource: user},
	)

	after = s.owner.cloneAccess()
	after.applyToClone(events)
	return events, after
}
