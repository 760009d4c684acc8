package tenant

import (
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// Limits of a tenant's group directory, which is held in the grain's memory.
const (
	MaxGroups      = 10_000
	MaxMemberships = 500_000 // over all groups
)

// Events of a tenant's group directory.
type (
	// GroupChanged creates a group if necessary, and adds and removes members.
	GroupChanged struct {
		ID     string   `json:"id"`
		Add    []string `json:"add,omitempty"`
		Remove []string `json:"remove,omitempty"`
	}
	// GroupDeleted deletes a group's member list.
	GroupDeleted struct {
		ID string `json:"id"`
	}
)

// Type implements Event.
func (*GroupChanged) Type() string { return "tenant.group_changed" }

// Type implements Event.
func (*GroupDeleted) Type() string { return "tenant.group_deleted" }

// directory is a tenant's groups. The zero value is empty.
type directory struct {
	members     map[string][]string // by group id; sorted, and replaced on change so that snapshots may share them
	groupsOf    map[string][]string // by member: its direct groups, as principals
	memberships int

	// writtenAs has, for a principal, the members that may mean it in another spelling. See [readingsOf].
	writtenAs map[string][]string
}

// apply adds members that the group lacks, and removes members that it has. Both lists are sorted.
func (d *directory) apply(id string, add, remove []string) {
	if d.members == nil {
		d.members, d.groupsOf = make(map[string][]string), make(map[string][]string)
		d.writtenAs = make(map[string][]string)
	}
	group := kb.GroupPrefix + id
	for _, m := range add {
		if d.groupsOf[m] == nil {
			for _, p := range readingsOf(m) {
				d.writtenAs[p] = append(d.writtenAs[p], m)
			}
		}
		d.groupsOf[m] = append(d.groupsOf[m], group)
	}
	for _, m := range remove {
		removeValue(d.groupsOf, m, group)
		if d.groupsOf[m] == nil {
			for _, p := range readingsOf(m) {
				removeValue(d.writtenAs, p, m)
			}
		}
	}
	members := append(without(d.members[id], remove), add...)
	slices.Sort(members)
	d.memberships += len(members) - len(d.members[id])
	d.members[id] = members
}

// readingsOf returns the other principals that a member may mean. One holder of an address may mean any, because a tenant
// that has imported the group does not know who that was.
func readingsOf(member string) []string {
	all := principal.Readings(member)
	if principal.IsQualified(member) {
		all = append(all, principal.Normalize(principal.Unqualified(member)))
	}
	return all
}

// removeValue removes one value of a key, and the key with its last value.
func removeValue(lists map[string][]string, key, value string) {
	lists[key] = slices.DeleteFunc(lists[key], func(v string) bool { return v == value })
	if len(lists[key]) == 0 {
		delete(lists, key)
	}
}

// spellingsOf returns some principals in each letter case that the directory may have, sorted.
func (d *directory) spellingsOf(principals ...string) (all []string) {
	for _, p := range principal.NormalizeAll(principals) {
		all = append(all, p)
		for _, m := range d.writtenAs[p] {
			if principal.Normalize(m) == p {
				all = append(all, m)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// without returns a copy of list without the entries of a sorted list.
func without(list, sorted []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool {
		_, found := slices.BinarySearch(sorted, s)
		return found
	})
}

func (t *Tenant) applyGroups(e kb.Event) bool {
	switch e := e.(type) {
	case *GroupChanged:
		t.groups.apply(e.ID, e.Add, e.Remove)
	case *GroupDeleted:
		t.groups.apply(e.ID, nil, t.groups.members[e.ID])
		delete(t.groups.members, e.ID)
	default:
		return false
	}
	return true
}

// ChangeGroup decides to add and remove members. With replace, it removes all members that are not in add.
// It returns no events if nothing changes.
func (t *Tenant) ChangeGroup(id string, add, remove []string, replace bool) ([]kb.Event, error) {
	if !kb.ValidPrincipalID(id) || strings.HasPrefix(id, kb.GroupPrefix) {
		return nil, apierror.InvalidField(
			"group",
			"must be an id of 1 to 256 bytes, without control characters and without the prefix "+kb.GroupPrefix,
		)
	}
	add = slices.Compact(slices.Sorted(slices.Values(add)))
	remove = slices.Compact(slices.Sorted(slices.Values(remove)))
	if err := kb.CheckPrincipals("members", slices.Concat(add, remove)); err != nil {
		return nil, err
	}
	if len(without(add, remove)) < len(add) {
		return nil, apierror.InvalidField("remove", "must not contain a member that is also added")
	}

	remove = without(t.groups.spellingsOf(remove...), add)
	members, exists := t.groups.members[id]
	if replace && IsSourceGroup(id) {
		add = keepHolders(add, members)
	}

	e := &GroupChanged{ID: id, Add: without(add, members), Remove: without(remove, without(remove, members))}
	if replace {
		e.Remove = without(members, add)
	}
	switch {
	case !exists && !t.groups.hasCapacityFor(id):
		return nil, tooMany("groups", MaxGroups)
	case t.groups.memberships+len(e.Add)-len(e.Remove) > MaxMemberships:
		return nil, tooMany("group memberships", MaxMemberships)
	case exists && len(e.Add)+len(e.Remove) == 0:
		return nil, nil
	}
	return []kb.Event{e}, nil
}

// NotInGroup returns those of some principals that are not direct members of a group.
func (t *Tenant) NotInGroup(id string, principals []string) []string {
	return slices.DeleteFunc(slices.Clone(principals), func(p string) bool {
		spellings := t.groups.spellingsOf(p)
		return len(without(spellings, t.groups.members[id])) < len(spellings)
	})
}

// maxTracedMembers is the number of removed members up to which [Tenant.LeftGroups] looks at each.
const maxTracedMembers = 100

// LeftGroups returns the groups, as principals, that a removed member is no longer in after a change was applied: the
// group itself and those around it, unless the member is still in them by another way.
func (t *Tenant) LeftGroups(e *GroupChanged) (left []string) {
	groupsOf := func(member string) []string {
		reader, _ := t.Expand([]string{member})
		return slices.Sorted(slices.Values(slices.Concat(reader.Principals, reader.DeniedAs)))
	}

	around := groupsOf(kb.GroupPrefix + e.ID)
	if len(e.Remove) > maxTracedMembers {
		return around
	}
	for _, member := range e.Remove {
		left = append(left, without(around, groupsOf(member))...)
	}
	return slices.Compact(slices.Sorted(slices.Values(left)))
}

// DeleteGroup decides to delete a group. It returns no events for an unknown one.
func (t *Tenant) DeleteGroup(id string) []kb.Event {
	if _, exists := t.groups.members[id]; !exists {
		return nil
	}
	return []kb.Event{&GroupDeleted{ID: id}}
}

// GroupIDs returns up to limit ids that sort after the given one, and whether more follow.
func (t *Tenant) GroupIDs(after string, limit int) (page []string, more bool) {
	return pageOf(slices.Sorted(maps.Keys(t.groups.members)), after, limit, identity)
}

func identity(s string) string { return s }

// CountMembers counts the direct members of a group.
func (t *Tenant) CountMembers(id string) int { return len(t.groups.members[id]) }

// GroupMembers returns up to limit direct members that sort after the given one, and whether more follow.
func (t *Tenant) GroupMembers(id, after string, limit int) (page []string, more bool, err error) {
	members, exists := t.groups.members[id]
	if !exists {
		return nil, false, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonGroupNotFound,
			"group %q does not exist in the directory", id).With("group", id)
	}
	page, more = pageOf(members, after, limit, identity)
	return page, more, nil
}

// HasGroups reports whether [SSO.Expand] can add anything to a caller.
func (t *Tenant) HasGroups() bool {
	from, _ := slices.BinarySearchFunc(t.bindings, Binding{Subject: kb.GroupPrefix}, compareBindings)
	return t.groups.memberships > 0 || len(t.members.list) > 0 || len(t.addresses.periods) > 0 ||
		from < len(t.bindings) && strings.HasPrefix(t.bindings[from].Subject, kb.GroupPrefix)
}

// Expand adds all groups that contain one of the principals, directly or through nested groups, which may form
// cycles. It also returns the roles that are bound to any of the resulting groups.
func (t *Tenant) Expand(principals []string) (kb.Reader, []Grant) {
	all := kb.NewReader(principals).Principals
	seen := make(map[string]bool, len(all))
	for _, p := range all {
		seen[p] = true
	}
	var grants []Grant
	for i := 0; i < len(all); i++ {
		for _, group := range t.groups.groupsOf[all[i]] {
			if !seen[group] {
				seen[group], all = true, append(all, group)
			}
		}
		if !strings.HasPrefix(all[i], kb.GroupPrefix) {
			continue
		}
		for _, b := range t.Bindings(all[i]) {
			if b.Group && !slices.Contains(grants, b.Grant) {
				grants = append(grants, b.Grant)
			}
		}
	}
	return kb.NewReader(all, t.groups.doubtfulGroups(all, seen)...), grants
}

// doubtfulGroups returns the groups that contain one of the principals only in another spelling, and the groups around
// those. They give no access, but a rule that denies them must hold. It skips those in seen, and extends seen.
func (d *directory) doubtfulGroups(principals []string, seen map[string]bool) (groups []string) {
	var queue []string
	for _, p := range principals {
		queue = append(queue, d.writtenAs[p]...)
	}

	for ; len(queue) > 0; queue = queue[1:] {
		for _, group := range d.groupsOf[queue[0]] {
			if !seen[group] {
				seen[group] = true
				groups = append(groups, group)
				queue = append(append(queue, group), d.writtenAs[group]...)
			}
		}
	}
	return groups
}

// dropConnectorGroups decides to delete the groups of a knowledge base's connectors.
func (t *Tenant) dropConnectorGroups(kbID string) (events []kb.Event) {
	for _, id := range slices.Sorted(maps.Keys(t.groups.members)) {
		if strings.HasPrefix(id, kb.ConnectorGroups(kbID)) {
			events = append(events, &GroupDeleted{ID: id})
		}
	}
	return events
}

// MissingDenyGroupsError refuses an import or a restore whose access rules deny groups that the tenant lacks.
func MissingDenyGroupsError(groups []string) *apierror.Error {
	list := strings.Join(groups, ", ")
	return apierror.Errorf(
		apierror.CodeFailedPrecondition,
		apierror.ReasonGroupNotFound,
		"Access rules deny %s, which the tenant's directory lacks, so the "+
			"members could read the documents. Create each group with granary group set, and try again. A group that only tokens name can be empty.",
		list,
	).
		With(
			"group",
			list,
		)
}
