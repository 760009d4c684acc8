package kbgrain

import (
	"slices"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// pathWorkspace is the path of a mask that moves a knowledge base.
const pathWorkspace = "workspace"

// authorize decides whether the caller may have an operation carried out here:
// the knowledge base has the last word, since it knows its workspace. To whom may
// not even view it, it is not there. A creation needs the role where the new one
// would be, and a move that of an admin on both sides.
func (g *kbGrain) authorize(m *nodev1.KnowledgeBaseCall) error {
	h := m.GetHeader()
	if h.GetInternal() {
		return nil
	}
	grants, need, id := wire.GrantsOf(h), kb.Role(h.GetRequiredRole()), g.ID().ID
	create := m.GetCreate()
	if create == nil {
		create = m.GetBeginImport().GetCreate()
	}
	if create != nil {
		if !kb.AllowsKB(grants, need, kb.WorkspaceOr(create.GetWorkspace()), id) {
			return wire.PermissionError(need)
		}
		return nil
	}
	if !kb.AllowsKB(grants, kb.RoleViewer, g.kb.Workspace(), id) {
		return g.kb.NoKnowledgeBase()
	}
	if !kb.AllowsKB(grants, need, g.kb.Workspace(), id) {
		return wire.PermissionError(need)
	}
	if u := m.GetUpdate(); slices.Contains(u.GetUpdateMask().GetPaths(), pathWorkspace) {
		for _, w := range []string{g.kb.Workspace(), kb.WorkspaceOr(u.GetKnowledgeBase().GetWorkspace())} {
			if !kb.AllowsKB(grants, kb.RoleAdmin, w, id) {
				return wire.PermissionError(kb.RoleAdmin)
			}
		}
	}
	return nil
}
