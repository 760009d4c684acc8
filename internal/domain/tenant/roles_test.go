package tenant_test

import (
	"testing"

	"granary.dev/granary/internal/domain/tenant"
)

func TestAGrantHoldsWhereItSaysAndNowhereElse_B1(t *testing.T) {
	type asked struct {
		need          tenant.Role
		workspace, id string
	}
	for name, c := range map[string]struct {
		grants  []tenant.Grant
		may     []asked
		mayNot  []asked
		tenants tenant.Role // strongest role in the whole tenant
	}{
		"nobody": {mayNot: []asked{{tenant.RoleViewer, "w", "a"}, {"", "w", "a"}}},
		"an editor of the tenant": {grants: []tenant.Grant{{Role: tenant.RoleEditor}}, tenants: tenant.RoleEditor,
			may:    []asked{{tenant.RoleViewer, "w", "a"}, {tenant.RoleEditor, "", "b"}},
			mayNot: []asked{{tenant.RoleAdmin, "w", "a"}, {"owner", "w", "a"}, {"", "w", "a"}}},
		"an admin of a workspace": {
			grants: []tenant.Grant{{Role: tenant.RoleAdmin, Workspace: "w"}},
			may:    []asked{{tenant.RoleAdmin, "w", "a"}},
			mayNot: []asked{{tenant.RoleViewer, "", "a"}, {tenant.RoleViewer, "v", "a"}},
		},
		"a viewer of one knowledge base": {
			grants: []tenant.Grant{{Role: tenant.RoleViewer, KnowledgeBase: "a"}},
			may:    []asked{{tenant.RoleViewer, "w", "a"}},
			mayNot: []asked{{tenant.RoleViewer, "w", "b"}, {tenant.RoleEditor, "w", "a"}},
		},
		"in a workspace only": {
			grants: []tenant.Grant{{Role: tenant.RoleViewer, Workspace: "w", KnowledgeBase: "a"}},
			may:    []asked{{tenant.RoleViewer, "w", "a"}},
			mayNot: []asked{{tenant.RoleViewer, "v", "a"}, {tenant.RoleViewer, "w", "b"}},
		},
		"an unknown role": {
			grants: []tenant.Grant{{Role: "root"}, {Role: ""}},
			mayNot: []asked{{tenant.RoleViewer, "w", "a"}, {"root", "w", "a"}},
		},
		"the strongest counts": {
			grants:  []tenant.Grant{{Role: tenant.RoleViewer}, {Role: tenant.RoleAdmin, KnowledgeBase: "a"}},
			tenants: tenant.RoleViewer,
			may:     []asked{{tenant.RoleAdmin, "w", "a"}, {tenant.RoleViewer, "w", "b"}},
			mayNot:  []asked{{tenant.RoleEditor, "w", "b"}},
		},
	} {
		for _, a := range c.may {
			if !tenant.AllowsKB(c.grants, a.need, a.workspace, a.id) {
				t.Errorf("%s may not: %v", name, a)
			}
		}
		for _, a := range c.mayNot {
			if tenant.AllowsKB(c.grants, a.need, a.workspace, a.id) {
				t.Errorf("%s may: %v", name, a)
			}
		}
		for _, need := range []tenant.Role{tenant.RoleViewer, tenant.RoleEditor, tenant.RoleAdmin} {
			got, want := tenant.AllowsTenant(c.grants, need), c.tenants != "" && c.tenants.Covers(need)
			if got != want {
				t.Errorf("%s, %s in the whole tenant: %v, want %v", name, need, got, want)
			}
		}
	}
}
