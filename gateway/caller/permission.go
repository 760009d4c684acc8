package caller

import (
	"fmt"
	"slices"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// permission is what an RPC requires. The table of all RPCs is generated from the protos (permissions_gen.go).
type permission struct {
	role  string
	scope scope
}

// scope is where a role must hold.
type scope uint8

const (
	scopeKnowledgeBase scope = iota + 1 // in the one that the request names; its grain decides finally
	scopeTenant                         // in the whole tenant
	scopeAnywhere                       // anywhere in the tenant; the handler or the grain checks further
	scopeCluster                        // for operators
	scopePublic                         // nowhere: the handler checks the proof in the request
)

// CheckPermissions rejects a server with a method that has no permission, or one that belongs to the other server.
func CheckPermissions(server *connect.Server, operators bool) error {
	for spec := range server.Specs() {
		p, ok := permissions[spec.Procedure]
		if !ok {
			return fmt.Errorf("gateway: no permission is set for %s", spec.Procedure)
		}
		if operators != (p.scope == scopeCluster) {
			return fmt.Errorf("gateway: %s is registered on the wrong API", spec.Procedure)
		}
	}
	return nil
}

// tokenGrants returns what a token's own roles allow, within its workspace if it names one.
func tokenGrants(p Principal) []tenant.Grant {
	grants := make([]tenant.Grant, 0, len(p.Roles))
	for _, r := range p.Roles {
		if tenant.ValidRole(tenant.Role(r)) {
			grants = append(grants, tenant.Grant{Role: tenant.Role(r), Workspace: p.Workspace})
		}
	}
	return grants
}

// may reports whether the principal may use a method at all. A role that it holds nowhere is denied regardless of the
// request, which reveals nothing about resources. For a role that it holds somewhere, the knowledge base decides.
func (p Principal) may(need permission) bool {
	role := tenant.Role(need.role)
	switch need.scope {
	case scopeTenant:
		return tenant.AllowsTenant(p.Grants, role)
	case scopeKnowledgeBase, scopeAnywhere:
		return slices.ContainsFunc(p.Grants, func(g tenant.Grant) bool { return g.Role.Covers(role) })
	}
	return false
}

// mayProvision reports whether the principal is a key for SCIM, and needs a method for that.
func (p Principal) mayProvision(procedure string) bool {
	return openToSCIMKeys[procedure] && tenant.HasSCIMRole(p.Grants)
}

// grantProtos converts a principal's grants for a grain.
func grantProtos(grants []tenant.Grant) []*nodev1.Grant {
	out := make([]*nodev1.Grant, len(grants))
	for i, g := range grants {
		out[i] = &nodev1.Grant{
			Role:          string(g.Role),
			Workspace:     g.Workspace,
			KnowledgeBase: g.KnowledgeBase,
			AllDocuments:  g.AllDocuments,
		}
	}
	return out
}

// RequiredRole returns the role that an RPC requires.
func RequiredRole(procedure string) string { return permissions[procedure].role }
