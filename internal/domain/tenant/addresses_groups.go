package tenant

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
)

// A source lists addresses, and does not know that one has changed hands. Its groups remember which holder they mean.

// suspendedPrefix marks an earlier holder in a group that cannot be read. The entry names a period of no address, so no
// reader has it.
const suspendedPrefix = kb.UserPrefix + "suspended:"

// IsSourceGroup reports whether a connector's source decides who is in a group.
func IsSourceGroup(id string) bool {
	return kb.IsConnectorGroup(id) && !strings.HasPrefix(id, AccountGroups) && !strings.HasPrefix(id, SCIMGroups)
}

// qualifyMemberships keeps the groups of sources with a period that ends. The other groups move or end with the member.
func (a *Addresses) qualifyMemberships(p Period) {
	groups := &a.owner.groups
	for _, id := range a.owner.groupsWithPrefix(p.Address, "") {
		if IsSourceGroup(id) {
			groups.apply(id, without([]string{p.Name()}, groups.members[id]), []string{kb.UserPrefix + p.Address})
		}
	}
}

// keepHolders returns the sorted members that a source states for a group. An address that it has listed since before a
// handover keeps its holder.
func keepHolders(stated, members []string) []string {
	var kept, replaced []string
	for _, m := range members {
		if !principal.IsQualified(m) {
			continue
		}
		m = unsuspended(m)
		if _, isStated := slices.BinarySearch(stated, principal.Unqualified(m)); isStated {
			kept, replaced = append(kept, m), append(replaced, principal.Unqualified(m))
		}
	}
	if len(kept) == 0 {
		return stated
	}

	slices.Sort(replaced)
	return union(without(stated, without(replaced, members)), kept)
}

// SuspendGroup decides that a source's group admits nobody until it is stated again. Emptying it would give the place of
// an earlier holder to the present one.
func (t *Tenant) SuspendGroup(id string) ([]kb.Event, error) {
	members := t.groups.members[id]

	var kept []string
	for _, m := range members {
		if principal.IsQualified(m) {
			kept = append(kept, suspendedPrefix+strings.TrimPrefix(unsuspended(m), kb.UserPrefix))
		}
	}
	if len(kept) == 0 {
		return t.ChangeGroup(id, nil, nil, true)
	}

	kept = union(kept, nil)
	if slices.Equal(kept, members) {
		return nil, nil
	}
	return []kb.Event{&GroupChanged{ID: id, Add: without(kept, members), Remove: without(members, kept)}}, nil
}

func unsuspended(member string) string {
	if name, isSuspended := strings.CutPrefix(member, suspendedPrefix); isSuspended {
		return kb.UserPrefix + name
	}
	return member
}
