package tenant

import (
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// CheckAdminRemains rejects events that take the admin role from the last person who has it, whichever command decided
// them. caller is a subject whose own role comes from the tenant's bindings. An API key, a token that states the admin
// role, and an operator need no such check, because they can appoint the next admin.
func (ms *Members) CheckAdminRemains(caller string, events []kb.Event, now time.Time) error {
	caller = ms.AddressOf(caller)
	if !slices.ContainsFunc(events, mayDemote) || ms.hasAdminAfter(events, caller, now) ||
		!ms.hasAdminAfter(nil, caller, now) {
		return nil
	}
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonLastAdmin,
		"This would leave the tenant without an admin. First give the admin role to another member who can sign in. "+
			"One who has never signed in does not count if you issued their link.")
}

func mayDemote(e kb.Event) bool {
	switch e.(type) {
	case *RoleBound, *RoleUnbound, *GroupChanged, *GroupDeleted, *MemberRemoved, *MemberDeactivationSet:
		return true
	}
	return false
}

// hasAdminAfter reports whether somebody could manage the tenant after some events.
func (ms *Members) hasAdminAfter(events []kb.Event, caller string, now time.Time) bool {
	admins := ms.adminsAfter(events)
	if _, isMember := ms.Find(caller); !isMember {
		return len(admins) > 0 // people sign in with tokens here, so any subject may be somebody
	}

	// Other subjects do not count in a team of members: a forgotten binding must not stand in for an admin.
	return slices.ContainsFunc(admins, func(admin string) bool {
		m, isMember := ms.Find(strings.TrimPrefix(admin, kb.UserPrefix))
		if !isMember || m.Deactivated || isRemoved(m, events) {
			return false
		}
		usesSSO := len(m.Identities) > 0 || m.Invitation == nil
		if m.Email == caller || m.PasswordHash != "" || usesSSO {
			return true
		}

		// An unused link stops working if its issuer loses the role.
		losesSponsor := ms.AddressOf(m.Invitation.Sponsor) == caller && !slices.Contains(admins, kb.UserPrefix+caller)
		return ms.HasValidInvitation(m, now) && !losesSponsor
	})
}

func isRemoved(m Member, events []kb.Event) bool {
	return slices.ContainsFunc(events, func(e kb.Event) bool {
		if set, ok := e.(*MemberDeactivationSet); ok {
			return set.Deactivated && set.Email == m.Email
		}
		removed, ok := e.(*MemberRemoved)
		return ok && removed.Email == m.Email
	})
}

// adminsAfter returns the principals that would be admins of the whole tenant after some events: users, and the groups
// that only tokens fill. It walks down from the bindings, so that it need not copy the directory.
func (ms *Members) adminsAfter(events []kb.Event) (admins []string) {
	next := &Tenant{bindings: slices.Clone(ms.owner.bindings)}
	for _, e := range events {
		next.applyAccess(e)
	}

	var queue []string
	for _, b := range next.bindings {
		switch {
		case !AllowsTenant([]Grant{b.Grant}, RoleAdmin):
		case b.Group:
			queue = append(queue, b.Subject)
		default:
			queue = append(queue, kb.UserPrefix+b.Subject)
		}
	}

	seen := make(map[string]bool)
	for ; len(queue) > 0; queue = queue[1:] {
		p := queue[0]
		if seen[p] {
			continue
		}
		seen[p] = true

		id, isGroup := strings.CutPrefix(p, kb.GroupPrefix)
		if isGroup {
			queue = append(queue, ms.owner.groups.membersAfter(id, events)...)
		}
		if _, isInDirectory := ms.owner.groups.members[id]; !isGroup || !isInDirectory {
			admins = append(admins, p)
		}
	}

	// The provider makes admins too, with a role or a group.
	for _, m := range ms.list {
		i, _ := m.ownIdentity()
		isInAdminGroup := slices.ContainsFunc(i.Groups, func(id string) bool { return seen[kb.GroupPrefix+id] })
		if i.Confirmation != nil && i.Workspace == "" &&
			(isInAdminGroup || slices.Contains(i.Roles, string(RoleAdmin))) {
			admins = append(admins, kb.UserPrefix+m.Email)
		}
	}
	return admins
}

// membersAfter returns the direct members that a group would have after some events.
func (d *directory) membersAfter(id string, events []kb.Event) []string {
	members := d.members[id]
	for _, event := range events {
		switch e := event.(type) {
		case *GroupChanged:
			if e.ID == id {
				members = append(without(members, e.Remove), e.Add...)
			}
		case *GroupDeleted:
			if e.ID == id {
				members = nil
			}
		}
	}
	return members
}
