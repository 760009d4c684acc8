package tenant

import (
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// The commands of admins. They span the members, the role bindings and the group directory.

// Admin is the caller of a command that manages members.
type Admin struct {
	Subject string
	Grants  []Grant
}

// check requires the admin role in the whole tenant. Whoever holds a member's link can become that member, with all
// the roles and documents that the address has now or gets later, and only such an admin could grant all of those.
func (a Admin) check() error {
	if !AllowsTenant(a.Grants, RoleAdmin) {
		return apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
			"Managing members requires the admin role in the whole tenant.").With("required_role", string(RoleAdmin))
	}
	return nil
}

// AddMember decides a new member. The roles and groups add to those that the address already has.
func (ms *Members) AddMember(by Admin, m Member, grants []Grant, groups []string) ([]kb.Event, error) {
	if err := by.check(); err != nil {
		return nil, err
	}
	if m.Email = NormalizeEmail(m.Email); m.Email == "" {
		return nil, apierror.InvalidField("email", "must be an email address in ASCII")
	}
	if _, exists := ms.Find(m.Email); exists {
		return nil, MemberExistsError(m.Email)
	}
	if len(ms.list) >= maxMembers {
		return nil, tooMany("members", maxMembers)
	}

	bound, err := ms.bindAll(by, m.Email, grants)
	if err != nil {
		return nil, err
	}
	joined, err := ms.joinGroups(m.Email, groups)
	if err != nil {
		return nil, err
	}

	m.CreatedBy = by.Subject
	m.FixedSubject = ms.newSubject(m.Email)
	if !ms.owner.sso.AllowsPassword(m) {
		m.Invitation = nil
	}
	if m.Invitation != nil {
		m.Invitation = ms.sponsor(by, *m.Invitation, m.Created)
	}
	return slices.Concat([]kb.Event{&MemberAdded{Member: m}}, bound, joined), nil
}

// MemberExistsError rejects a second member with the same address.
func MemberExistsError(email string) error {
	return apierror.Errorf(apierror.CodeAlreadyExists, apierror.ReasonMemberExists,
		"%s is already a member. To get a new link, reset their password.", email)
}

// SetMemberGrants decides to replace a member's role bindings.
func (ms *Members) SetMemberGrants(by Admin, m Member, grants []Grant) ([]kb.Event, error) {
	if err := by.check(); err != nil {
		return nil, err
	}

	bound, err := ms.bindAll(by, m.Email, grants)
	if err != nil {
		return nil, err
	}
	return append(ms.unbindExcept(m.Email, grants), bound...), nil
}

// SetMemberRole decides to lower a member's roles to that of a grant, each within its scope. A role above all that the
// member has applies to the whole tenant.
func (ms *Members) SetMemberRole(by Admin, m Member, to Grant) ([]kb.Event, error) {
	grants := ms.owner.GrantsOf(m.Email)
	if !slices.ContainsFunc(grants, func(g Grant) bool { return g.Role.Covers(to.Role) }) {
		return ms.SetMemberGrants(by, m, []Grant{to})
	}

	for i, g := range grants {
		if g.Role.Covers(to.Role) {
			grants[i].Role = to.Role
		}
		grants[i].AllDocuments = to.AllDocuments
	}
	return ms.SetMemberGrants(by, m, grants)
}

// SetMemberRoleInScopes decides to give a member the role of a grant in each scope in which they have one.
func (ms *Members) SetMemberRoleInScopes(by Admin, m Member, to Grant) ([]kb.Event, error) {
	grants := ms.owner.GrantsOf(m.Email)
	if len(grants) == 0 {
		return nil, apierror.InvalidField("role", "needs a scope, because the member has no role of their own")
	}

	for i := range grants {
		grants[i].Role, grants[i].AllDocuments = to.Role, to.AllDocuments
	}
	return ms.SetMemberGrants(by, m, grants)
}

// SetMemberGroups decides to replace the groups of [Members.GroupsOfMember].
func (ms *Members) SetMemberGroups(by Admin, m Member, groups []string) ([]kb.Event, error) {
	if err := by.check(); err != nil {
		return nil, err
	}

	joined, err := ms.joinGroups(m.Email, groups)
	if err != nil {
		return nil, err
	}
	return append(ms.leaveGroupsExcept(m.Email, groups), joined...), nil
}

// ResetPassword decides to replace a member's password, sessions and link with a new link. Their second factor stays.
func (ms *Members) ResetPassword(by Admin, m Member, link Invitation, now time.Time) ([]kb.Event, error) {
	if err := by.check(); err != nil {
		return nil, err
	}

	if !ms.owner.sso.AllowsPassword(m) {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonSSORequired,
			"This tenant requires single sign-on, so a link would not work. Exempt the member first.")
	}

	invitation := ms.sponsor(by, link, now)
	return []kb.Event{&CredentialsSet{Email: m.Email, ID: m.ID, Time: now, Invitation: invitation}}, nil
}

// RemoveMember decides to remove a member. Their roles and groups go too, because a token of single sign-on or a later
// member with the same address would otherwise get them.
func (ms *Members) RemoveMember(m Member) []kb.Event {
	removed := &MemberRemoved{Email: m.Email, ID: m.ID}
	if subjects := ms.SubjectsOf(m.Email); !slices.Equal(subjects, []string{m.Email}) {
		removed.Subjects = subjects
	}

	// Without a preset, the account's subject is also a user of its own, whose roles release 0.6.0 left alone.
	var ofAccount []kb.Event
	i, _ := m.ownIdentity()
	if ms.owner.sso.hasPreset() && slices.Contains(m.TokenSubjects, ms.owner.sso.DataSubject(i)) {
		ofAccount = append(ms.unbindExcept(i.Subject, nil), ms.leaveAllGroups(i.Subject)...)
	}

	return slices.Concat(
		[]kb.Event{removed},
		ofAccount,
		ms.unbindExcept(m.Email, nil),
		ms.leaveAllGroups(m.Email),
		ms.owner.scim.leaveGroups(m),
		ms.owner.dropAccountLinks(m.Email),
	)
}

// KeysOfMember returns the API keys whose secret a member may know: those that they created, directly or with another of
// these keys.
func (ms *Members) KeysOfMember(email string) (keys []APIKey) {
	listed := make(map[string]bool)
	for creators := ms.SubjectsOf(email); len(creators) > 0; creators = creators[1:] {
		for _, k := range ms.owner.keys {
			isTheirs := principal.SameUser(k.CreatedBy, creators[0]) || k.CreatorEmail == email
			if isTheirs && k.Public == nil && !listed[k.ID] {
				listed[k.ID] = true
				keys = append(keys, k)
				creators = append(creators, kb.KeyPrefix+k.ID)
			}
		}
	}
	return keys
}

// GroupsOfMember returns the ids of the groups that contain an address directly, in order. The groups of connectors
// are left out, because their source decides who is in them.
func (ms *Members) GroupsOfMember(email string) (ids []string) {
	for _, group := range ms.owner.groups.groupsOf[kb.UserPrefix+email] {
		if id := strings.TrimPrefix(group, kb.GroupPrefix); !kb.IsConnectorGroup(id) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// sponsor ties a link to its issuer, if the tenant will see when they stop being an admin. Otherwise an admin could
// keep an unused link, and return with it after their removal.
func (ms *Members) sponsor(by Admin, link Invitation, now time.Time) *Invitation {
	if ms.isAdmin(by.Subject, now) {
		link.Sponsor = by.Subject
	}
	return &link
}

// isAdmin reports whether the tenant itself gives a subject the admin role: as an API key, by a role binding, or
// through a group of the directory.
func (ms *Members) isAdmin(subject string, now time.Time) bool {
	if id, isKey := strings.CutPrefix(subject, kb.KeyPrefix); isKey {
		k, _ := ms.owner.Key(id)
		return AllowsTenant(k.Grants, RoleAdmin) && (k.Expires.IsZero() || now.Before(k.Expires))
	}

	address := ms.AddressOf(subject)
	if m, _ := ms.Find(address); m.Deactivated {
		return false
	}

	_, throughGroups := ms.owner.Expand([]string{kb.UserPrefix + address})
	return AllowsTenant(append(ms.owner.GrantsOf(address), throughGroups...), RoleAdmin)
}

// HasScopeOf reports whether two grants apply to the same place.
func (g Grant) HasScopeOf(other Grant) bool {
	return g.Workspace == other.Workspace && g.KnowledgeBase == other.KnowledgeBase
}

// bindAll decides to give an address several roles.
func (ms *Members) bindAll(by Admin, email string, grants []Grant) (events []kb.Event, err error) {
	for i, g := range grants {
		if slices.ContainsFunc(grants[:i], g.HasScopeOf) {
			return nil, apierror.InvalidField("grants", "must have at most one role for each scope")
		}

		// A client that edits one role sends the others back, which must not renew those of deleted knowledge bases.
		held := ms.owner.GrantsOf(email)
		if at := slices.IndexFunc(held, g.HasScopeOf); at >= 0 {
			g.Orphaned = held[at].Orphaned
		}

		bound, err := ms.owner.Bind(by.Grants, Binding{Subject: email, Grant: g})
		if err != nil {
			return nil, err
		}
		events = append(events, bound...)
	}
	return events, nil
}

// unbindExcept decides to remove the roles of an address in all scopes but those of keep.
func (ms *Members) unbindExcept(email string, keep []Grant) (events []kb.Event) {
	for _, b := range ms.owner.BindingsInAnyCase(email) {
		if !slices.ContainsFunc(keep, b.Grant.HasScopeOf) {
			events = append(events, &RoleUnbound{Binding: b})
		}
	}
	return events
}

// joinGroups decides to add an address to groups.
func (ms *Members) joinGroups(email string, groups []string) (events []kb.Event, err error) {
	for _, id := range slices.Compact(slices.Sorted(slices.Values(groups))) {
		if kb.IsConnectorGroup(id) {
			return nil, apierror.InvalidField(
				"groups",
				"must not name a connector's group, which its next run replaces",
			)
		}

		joined, err := ms.owner.ChangeGroup(id, []string{kb.UserPrefix + email}, nil, false)
		if err != nil {
			return nil, err
		}
		events = append(events, joined...)
	}
	return events, nil
}

// leaveGroupsExcept decides to remove an address from the groups of [Members.GroupsOfMember] that are not in keep.
func (ms *Members) leaveGroupsExcept(email string, keep []string) (events []kb.Event) {
	for _, id := range ms.GroupsOfMember(email) {
		if !slices.Contains(keep, id) {
			events = append(events, &GroupChanged{ID: id, Remove: []string{kb.UserPrefix + email}})
		}
	}
	return events
}

// leaveAllGroups decides to remove an address, in any letter case, from the groups that no connector maintains.
func (ms *Members) leaveAllGroups(email string) (events []kb.Event) {
	for _, spelling := range ms.owner.groups.spellingsOf(kb.UserPrefix + email) {
		events = append(events, ms.leaveGroupsExcept(strings.TrimPrefix(spelling, kb.UserPrefix), nil)...)
	}
	return events
}
