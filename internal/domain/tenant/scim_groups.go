package tenant

import (
	"cmp"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// The members of a provisioned group are in a group of the directory that only the provider changes. That one is nested in
// the groups with its display name and its external id, which rules and role bindings use. So the provider never removes
// a member whom an admin has added, and a renamed group keeps its old name too.

// SCIMGroups starts the ids of the groups that hold the members. No knowledge base has such an id.
const SCIMGroups = "connector/_scim/"

// maxGroupAliases bounds how often a group can be renamed. No name is forgotten, because a rule may deny it.
const maxGroupAliases = 64

// names returns the ids by which rules name a group.
func (r SCIMResource) names() []string {
	return union([]string{r.Name}, []string{cmp.Or(r.ExternalID, r.Name)})
}

func (r SCIMResource) principal() string { return kb.GroupPrefix + SCIMGroups + r.ID }

func (s *SCIM) putGroup(r SCIMResource, add, remove []string) ([]kb.Event, error) {
	switch {
	case slices.ContainsFunc(r.names(), kb.IsConnectorGroup):
		return nil, apierror.InvalidField("unique_name", "must not name a connector's group")
	case len(r.Aliases) > maxGroupAliases:
		return nil, tooMany("names of one group", maxGroupAliases)
	}

	events, err := s.owner.ChangeGroup(SCIMGroups+r.ID, s.principalsOf(add), s.principalsOf(remove), false)
	if err != nil {
		return nil, err
	}

	for _, name := range r.names() {
		// A group that had the name before gives it up, except in deny lists. So does one that an import or a restore has
		// left without its resource, whose members nobody would maintain.
		var predecessors []string
		for _, p := range s.owner.groups.members[name] {
			other, _ := s.groupNamedBy(p)
			isProvisioned := strings.HasPrefix(p, kb.GroupPrefix+SCIMGroups)
			if isProvisioned && p != r.principal() && !slices.Contains(other.names(), name) {
				predecessors = append(predecessors, p)
			}
		}

		nested, err := s.owner.ChangeGroup(name, []string{r.principal()}, predecessors, false)
		if err != nil {
			return nil, err
		}
		events = append(events, nested...)
	}
	return events, nil
}

func (s *SCIM) deleteGroup(r SCIMResource) []kb.Event {
	events := s.owner.DeleteGroup(SCIMGroups + r.ID)
	for _, outer := range slices.Sorted(slices.Values(s.owner.groups.groupsOf[r.principal()])) {
		id := strings.TrimPrefix(outer, kb.GroupPrefix)

		switch {
		case outer == r.principal():
		case s.owner.CountMembers(id) == 1 && slices.Contains(r.Aliases, id):
			events = append(events, &GroupDeleted{ID: id})
		default:
			events = append(events, &GroupChanged{ID: id, Remove: []string{r.principal()}})
		}
	}
	return events
}

// leaveGroups decides to remove a member from all provisioned groups.
func (s *SCIM) leaveGroups(m Member) (events []kb.Event) {
	for _, id := range s.owner.groupsWithPrefix(m.Email, SCIMGroups) {
		events = append(events, &GroupChanged{ID: id, Remove: []string{kb.UserPrefix + m.Email}})
	}
	return events
}

// principalsOf translates the ids of users and groups, and skips unknown ones.
func (s *SCIM) principalsOf(ids []string) (principals []string) {
	for _, id := range ids {
		if user, found := s.Find(false, id); found {
			m, _ := s.owner.members.FindID(user.MemberID)
			principals = append(principals, kb.UserPrefix+m.Email)
		} else if group, found := s.Find(true, id); found {
			principals = append(principals, group.principal())
		}
	}
	return principals
}

// MembersOf returns the ids of the users and groups in a group.
func (s *SCIM) MembersOf(group SCIMResource) (users, groups []string) {
	for _, p := range s.owner.groups.members[SCIMGroups+group.ID] {
		if m, _ := s.owner.sso.MemberNamedBy(p); s.IsProvisioned(m) {
			users = append(users, s.userOf[m.ID])
		} else if nested, found := s.groupNamedBy(p); found {
			groups = append(groups, nested.ID)
		}
	}
	return users, groups
}

// GroupsOf returns the names of the groups that contain a member directly, in order.
func (s *SCIM) GroupsOf(m Member) (names []string) {
	for _, p := range s.owner.groups.groupsOf[kb.UserPrefix+m.Email] {
		if group, found := s.groupNamedBy(p); found {
			names = append(names, group.Name)
		}
	}
	slices.Sort(names)
	return names
}

// expandDenials returns all that a rule may deny the holder of some principals as. Whoever is in a provisioned group
// under one name, as when a sign-in states its id, is in it under all its names, and in the groups around it.
func (s *SCIM) expandDenials(principals []string) []string {
	expand := func(principals []string) []string {
		r, _ := s.owner.Expand(principals)
		return union(r.Principals, r.DeniedAs)
	}

	all := expand(principals)
	for more := s.groupsBehind(all); len(more) > 0; more = s.groupsBehind(all) {
		all = expand(append(all, more...))
	}

	// Former names come last, because another group may have one of them now.
	if former := without(s.aliasesOf(all), all); len(former) > 0 {
		return expand(append(all, former...))
	}
	return all
}

// groupsBehind returns the provisioned groups that some sorted principals name, and do not include yet.
func (s *SCIM) groupsBehind(principals []string) (groups []string) {
	const prefix = kb.GroupPrefix + SCIMGroups

	for _, p := range principals {
		name, isGroup := strings.CutPrefix(p, kb.GroupPrefix)
		if !isGroup {
			continue
		}

		members := s.owner.groups.members[name]
		at, _ := slices.BinarySearch(members, prefix)
		for ; at < len(members) && strings.HasPrefix(members[at], prefix); at++ {
			// An import has the group without its resource.
			group, found := s.groupNamedBy(members[at])
			if slices.Contains(group.Aliases, name) || !found && !kb.IsConnectorGroup(name) {
				groups = append(groups, members[at])
			}
		}
	}
	return without(groups, principals)
}

// aliasesOf returns every name that the provisioned groups among some principals have had, as principals.
func (s *SCIM) aliasesOf(principals []string) (aliases []string) {
	for _, p := range principals {
		group, _ := s.groupNamedBy(p)
		for _, name := range group.Aliases {
			aliases = append(aliases, kb.GroupPrefix+name)
		}
	}
	return aliases
}

func (s *SCIM) groupNamedBy(principal string) (SCIMResource, bool) {
	id, isProvisioned := strings.CutPrefix(principal, kb.GroupPrefix+SCIMGroups)
	if !isProvisioned {
		return SCIMResource{}, false
	}
	return s.Find(true, id)
}
