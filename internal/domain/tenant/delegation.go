package tenant

import (
	"cmp"
	"slices"
)

// DelegatedGrants returns what an API key may do on behalf of a member: view what both of them may view.
func DelegatedGrants(key, member []Grant) (grants []Grant) {
	overlap := func(a, b string) bool { return a == "" || b == "" || a == b }

	for _, k := range key {
		for _, m := range member {
			g := Grant{
				Role:          RoleViewer,
				Workspace:     cmp.Or(k.Workspace, m.Workspace),
				KnowledgeBase: cmp.Or(k.KnowledgeBase, m.KnowledgeBase),
				AllDocuments:  k.seesAll() && m.seesAll(),
			}
			bothView := k.Role.Covers(RoleViewer) && m.Role.Covers(RoleViewer)
			shareScope := overlap(k.Workspace, m.Workspace) && overlap(k.KnowledgeBase, m.KnowledgeBase)
			if bothView && shareScope && !slices.Contains(grants, g) {
				grants = append(grants, g)
			}
		}
	}
	return grants
}

// MayDelegateRestricted reports whether a key may read a member's restricted documents on their behalf. It must see
// all documents itself, or acting for a member would give it more than it has.
func MayDelegateRestricted(key []Grant) bool {
	return !slices.ContainsFunc(key, func(g Grant) bool { return !g.seesAll() })
}

// NeedsSignIn reports whether a member depends on the tenant's provider, which has rejected or never confirmed them.
// A confirmation that has only expired does not count, though the roles and groups that it gave have ended.
func (s *SSO) NeedsSignIn(m Member) bool {
	i, hasAccount := m.ownIdentity()
	hasPassword := m.PasswordHash != "" && !s.policy.Required
	return s.provider != nil && hasAccount && i.Confirmation == nil && !hasPassword
}

// StatedWorkspace returns the workspace to which a provider has last confined the member, or "".
func (m Member) StatedWorkspace() (workspace string) {
	for _, i := range m.Identities {
		workspace = cmp.Or(workspace, i.Workspace)
	}
	return workspace
}
