package tenant

import (
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
)

// The role of a provider's API key. Whoever holds that key decides who is in the provider's groups, but must not get past
// the access rules that way. So the key can end a privilege, and can neither give one nor hand it to another account. A
// privilege is a grant that sees all documents of its scope, as every admin's does.

// RoleSCIM allows provisioning and nothing else. Only an API key can have it. It is not a [ValidRole], so it covers no
// other role, and no token or binding gives it.
const RoleSCIM Role = "scim"

// HasSCIMRole reports whether the grants are those of a key for provisioning.
func HasSCIMRole(grants []Grant) bool {
	return slices.ContainsFunc(grants, func(g Grant) bool { return g.Role == RoleSCIM })
}

// checkSCIMKey allows the key no other permission, because it outlasts its creator.
func checkSCIMKey(giver []Grant, k APIKey) error {
	if !slices.Equal(k.Grants, []Grant{{Role: RoleSCIM}}) || k.CreateScopedTokens || k.ActForMembers {
		return apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonRequestInvalid,
			"The role scim applies to the whole tenant, and its key can have no other permission.")
	}
	return Admin{Grants: giver}.check()
}

// Provision is [SCIM.Put] for an admin or for a key with [RoleSCIM].
//
// Events that come with a refusal must be committed all the same. A provider sends a group's additions and removals in one
// request, and a refused newcomer must not keep a leaver in the group.
func (s *SCIM) Provision(by Admin, c SCIMChange, now time.Time) ([]kb.Event, error) {
	if !HasSCIMRole(by.Grants) {
		return s.Put(by, c, now)
	}

	events, err := s.Put(Admin{Subject: by.Subject, Grants: []Grant{{Role: RoleAdmin}}}, c, now)
	if err != nil {
		return nil, err
	}
	for _, e := range events {
		if name := s.privilegeGivenBy(e); name != "" {
			return s.removalsOf(c), apierror.Errorf(apierror.CodePermissionDenied, apierror.ReasonPermission,
				"A key with the role scim cannot give anybody the access of %s, which includes the admin role or all "+
					"documents. Have an admin make this change, or provision with an admin key.", name).
				With("required_role", string(RoleAdmin))
		}
	}
	return events, nil
}

// removalsOf decides only whom a valid change takes out of a group.
func (s *SCIM) removalsOf(c SCIMChange) []kb.Event {
	if _, isGroup := s.Find(true, c.Resource.ID); !isGroup {
		return nil
	}

	events, _ := s.owner.ChangeGroup(SCIMGroups+c.Resource.ID, nil, s.principalsOf(c.Remove), false)
	return events
}

// privilegeGivenBy returns the group or address whose privilege an event would give to somebody, or "".
func (s *SCIM) privilegeGivenBy(event kb.Event) string {
	members := &s.owner.members

	switch e := event.(type) {
	case *GroupChanged:
		return s.privilegeOfGroup(e)
	case *SCIMResourceSet:
		return s.privilegeOfLogin(e.Resource)
	case *MemberDeactivationSet:
		if m, _ := members.FindID(e.ID); !e.Deactivated && s.isPrivileged(m) {
			return m.Email
		}
	case *IdentitiesUnlinked:
		if m, _ := members.FindID(e.ID); s.isPrivileged(m) {
			return m.Email
		}
	case *MemberAddressChanged:
		m, _ := members.FindID(e.ID)
		if s.isOpenToTakeover(m) && e.Email != invalidAddress(m.Email, m.ID) {
			return m.Email
		}

		// An admin may have prepared roles for the address. Those of a leaver move away with the leaver.
		if _, isHeld := members.Find(e.Email); !isHeld && s.isPrivileged(Member{Email: e.Email}) {
			return e.Email
		}
	}
	return ""
}

// privilegeOfGroup returns the name of a group if somebody joins it who lacks one of its privileges.
func (s *SCIM) privilegeOfGroup(e *GroupChanged) string {
	name := kb.GroupPrefix + e.ID
	given := s.privilegesOf(name)
	gains := func(joining string) bool { return checkNoEscalation(s.privilegesOf(joining), given) != nil }
	if len(given) == 0 || !slices.ContainsFunc(e.Add, gains) {
		return ""
	}

	if group, isProvisioned := s.groupNamedBy(name); isProvisioned {
		return kb.GroupPrefix + group.Name
	}
	return name
}

// privilegeOfLogin returns the address of a privileged member if a sign-in with another address would become them.
func (s *SCIM) privilegeOfLogin(r SCIMResource) string {
	m, isMember := s.owner.members.FindID(r.MemberID)
	if !isMember {
		m.Email = r.Email // the same change adds them
		if _, isVacated := s.owner.members.Find(r.Email); isVacated {
			return ""
		}
	}

	login := NormalizeEmail(r.Name)
	isNew := login != "" && login != m.Email && login != NormalizeEmail(s.UserOf(m).Name)
	if r.IsGroup || r.Inactive || !isNew || !s.isOpenToTakeover(m) {
		return ""
	}
	return m.Email
}

// needsAdminToReturn reports whether a sign-in must not reactivate a privileged member, because the user that would bring
// them back may come from a key with [RoleSCIM].
func (s *SCIM) needsAdminToReturn(m Member) bool {
	isForSCIM := func(k APIKey) bool { return HasSCIMRole(k.Grants) }
	return m.Deactivated && s.isPrivileged(m) && slices.ContainsFunc(s.owner.keys, isForSCIM)
}

// isOpenToTakeover reports whether a privileged member would go to the first account that states their address.
func (s *SCIM) isOpenToTakeover(m Member) bool {
	account, _ := m.ownIdentity()
	return !account.isLinked() && s.isPrivileged(m)
}

func (s *SCIM) isPrivileged(m Member) bool {
	names := []string{m.Email}
	for _, i := range m.Identities {
		names = append(names, i.Subject)
	}
	return slices.ContainsFunc(names, func(name string) bool {
		return name != "" && len(s.privilegesOf(kb.UserPrefix+name)) > 0
	})
}

// privilegesOf returns those that are bound to a principal or to the groups around it.
func (s *SCIM) privilegesOf(principal string) []Grant {
	_, grants := s.owner.Expand([]string{principal})
	if user, isUser := strings.CutPrefix(principal, kb.UserPrefix); isUser {
		grants = append(grants, s.owner.GrantsOf(user)...)
	}
	return slices.DeleteFunc(grants, func(g Grant) bool { return !g.seesAll() })
}
