package wire

import (
	"granary.dev/granary/internal/domain/kb"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// GrantsOf returns the caller's permissions.
func GrantsOf(h *nodev1.Header) []kb.Grant {
	grants := make([]kb.Grant, len(h.GetGrants()))
	for i, g := range h.GetGrants() {
		grants[i] = kb.Grant{Role: kb.Role(g.GetRole()), Workspace: g.GetWorkspace(), KnowledgeBase: g.GetKnowledgeBase(), AllDocuments: g.GetAllDocuments()}
	}
	return grants
}
