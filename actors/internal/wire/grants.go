package wire

import (
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// GrantsOf returns the caller's permissions.
func GrantsOf(h *nodev1.Header) []tenant.Grant {
	grants := make([]tenant.Grant, len(h.GetGrants()))
	for i, g := range h.GetGrants() {
		grants[i] = tenant.Grant{
			Role:          tenant.Role(g.GetRole()),
			Workspace:     g.GetWorkspace(),
			KnowledgeBase: g.GetKnowledgeBase(),
			AllDocuments:  g.GetAllDocuments(),
		}
	}
	return grants
}
