package tenant

import "slices"

// Role is a permission level. Each role includes the permissions of the weaker ones.
type Role string

// The roles.
const (
	RoleViewer Role = "viewer"
	RoleEditor Role = "editor"
	RoleAdmin  Role = "admin"
)

var roleOrder = []Role{RoleViewer, RoleEditor, RoleAdmin}

// ValidRole reports whether r is one of the roles.
func ValidRole(r Role) bool { return slices.Contains(roleOrder, r) }

// Covers reports whether r includes the permissions of need. It is false if either role is unknown.
func (r Role) Covers(need Role) bool {
	return ValidRole(need) && slices.Index(roleOrder, r) >= slices.Index(roleOrder, need)
}

// Grant is a role with its scope: one knowledge base, one workspace, or the whole tenant if both
// are empty. If both are set, the grant applies to that knowledge base while it is in that
// workspace.
type Grant struct {
	Role          Role   `json:"role"`
	Workspace     string `json:"workspace,omitempty"`
	KnowledgeBase string `json:"knowledge_base,omitempty"`
	// AllDocuments lets the holder see all documents in the scope, whatever their access rules.
	AllDocuments bool `json:"all_documents,omitempty"`
	// Orphaned is set once the knowledge base is deleted, until its name is used again.
	Orphaned Ownership `json:"orphaned,omitzero"`
}

// String describes the grant in messages.
func (g Grant) String() string {
	switch {
	case g.KnowledgeBase != "":
		return string(g.Role) + " in the knowledge base " + g.KnowledgeBase
	case g.Workspace != "":
		return string(g.Role) + " in the workspace " + g.Workspace
	}
	return string(g.Role) + " in the whole tenant"
}

// appliesTo reports whether the grant's scope includes a knowledge base.
func (g Grant) appliesTo(workspace, id string) bool {
	return (g.Workspace == "" || g.Workspace == workspace) && (g.KnowledgeBase == "" || g.KnowledgeBase == id)
}

// AllowsTenant reports whether grants give need in the whole tenant.
func AllowsTenant(grants []Grant, need Role) bool {
	return slices.ContainsFunc(grants, func(g Grant) bool {
		return g.Workspace == "" && g.KnowledgeBase == "" && g.Role.Covers(need)
	})
}

// IsEndUser reports whether grants allow nothing beyond viewing. Such callers cannot use the
// share of a rate limit that is reserved for editors and admins, see [AdminShare].
func IsEndUser(grants []Grant) bool {
	return !slices.ContainsFunc(grants, func(g Grant) bool { return g.Role.Covers(RoleEditor) || g.Role == RoleSCIM })
}

// AllowsKB reports whether grants give need in the knowledge base id, which is in
// workspace.
func AllowsKB(grants []Grant, need Role, workspace, id string) bool {
	return slices.ContainsFunc(grants, func(g Grant) bool { return g.appliesTo(workspace, id) && g.Role.Covers(need) })
}

// seesAll reports whether the grant bypasses access rules. The admin role does, because an admin can change any
// rule or group, and receives every event through webhooks and the audit log.
func (g Grant) seesAll() bool { return g.Role == RoleAdmin || g.AllDocuments && ValidRole(g.Role) }

// SeesAllDocuments reports whether grants bypass the access rules of a knowledge base. With an empty workspace
// and id, it reports whether they do so in the whole tenant.
func SeesAllDocuments(grants []Grant, workspace, id string) bool {
	return slices.ContainsFunc(grants, func(g Grant) bool { return g.appliesTo(workspace, id) && g.seesAll() })
}
