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
func (t *Tenant) CheckAdminRemains(caller string, events []kb.Event, now time.Time) error {
	if !slices.ContainsFunc(events, mayDemote) || t.hasAdminAfter(events, caller, now) ||
		!t.hasAdminAfter(nil, caller, now) {
		return nil
	}
	return apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonLastAdmin,
		"This would leave the tenant without an admin. First give the admin role to another member who can sign in. "+
			"One whose invitation is still open does not count, even with single sign-on: let them make this change.")
}

func mayDemote(e kb.Event) bool {
	switch e.(type) {
	case *RoleBound, *RoleUnbound, *GroupChanged, *GroupDeleted, *MemberRemoved:
		return true
	}
	return false
}

// hasAdminAfter reports whether somebody could manage the tenant after some events.
func (t *Tenant) hasAdminAfter(events []kb.Event, caller string, now time.Time) bool {
	admins := t.adminsAfter(events)
	if _, isMember := t.members.Find(caller); !isMember {
		return len(admins) > 0 // people sign in with tokens here, so any subject may be somebody
	}

	// Other subjects do not count in a team of members: a forgotten binding must not stand in for an admin.
	return slices.ContainsFunc(admins, func(admin string) bool {
		m, isMember := t.members.Find(strings.TrimPrefix(admin, kb.UserPrefix))
		if !isMember || isRemoved(m, events) {
			return false
		}
		if m.Email == caller || m.PasswordHash != "" || m.Invitation == nil { // the last uses single sign-on
			return true
		}

		// An unused link stops working if its issuer loses the role.
		losesSponsor := m.Invitation.Sponsor == caller && !slices.Contains(admins, kb.UserPrefix+caller)
		return t.HasValidInvitation(m, now) && !losesSponsor
	})
}

func isRemoved(m Member, events []kb.Event) bool {
	return slices.ContainsFunc(events, func(e kb.Event) bool {
		removed, ok := e.(*MemberRemoved)
		return ok && removed.Email == m.Email
	})
}

// adminsAfter returns the principals that would be admins of the whole tenant after some events: users, and the groups
// that only tokens fill. It walks down from the bindings, so that it need not copy the directory.
func (t *Tenant) adminsAfter(events []kb.Event) (admins []string) {
	next := &Tenant{bindings: slices.Clone(t.bindings)}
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

	for seen := make(map[string]bool); len(queue) > 0; queue = queue[1:] {
		p := queue[0]
		if seen[p] {
			continue
		}
		seen[p] = true

		id, isGroup := strings.CutPrefix(p, kb.GroupPrefix)
		if isGroup {
			queue = append(queue, t.groups.membersAfter(id, events)...)
		}
		if _, isInDirectory := t.groups.members[id]; !isGroup || !isInDirectory {
			admins = append(admins, p)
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
