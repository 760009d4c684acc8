package caller

import (
	"testing"

	"granary.dev/granary/internal/domain/tenant"
)

func TestRolesOpenWhatTheirScopeSays_B1(t *testing.T) {
	tenantAdmin := []tenant.Grant{{Role: tenant.RoleAdmin}}
	for _, c := range []struct {
		grants []tenant.Grant
		need   permission
		may    bool
	}{
		{tenantAdmin, permission{RoleAdmin, scopeTenant}, true},
		{tenantAdmin, permission{RoleViewer, scopeKnowledgeBase}, true},
		{tenantAdmin, permission{RoleOperator, scopeCluster}, false},
		{tenantAdmin, permission{RoleOperator, scopeTenant}, false},
		{tenantAdmin, permission{}, false},
		{[]tenant.Grant{{Role: tenant.RoleEditor, KnowledgeBase: "a"}}, permission{RoleEditor, scopeKnowledgeBase}, true},
		{[]tenant.Grant{{Role: tenant.RoleEditor, KnowledgeBase: "a"}}, permission{RoleEditor, scopeAnywhere}, true},
		{[]tenant.Grant{{Role: tenant.RoleEditor, KnowledgeBase: "a"}}, permission{RoleAdmin, scopeKnowledgeBase}, false},
		{[]tenant.Grant{{Role: tenant.RoleAdmin, Workspace: "w"}}, permission{RoleViewer, scopeTenant}, false},
		{[]tenant.Grant{{Role: "root"}, {Role: ""}, {Role: "Admin"}}, permission{RoleViewer, scopeAnywhere}, false},
		{nil, permission{RoleViewer, scopeAnywhere}, false},
	} {
		if got := (Principal{Grants: c.grants}).may(c.need); got != c.may {
			t.Errorf("%v with %v: %v", c.grants, c.need, got)
		}
	}
	grants := tokenGrants(Principal{Roles: []string{"root", "", "Admin", RoleEditor}, Workspace: "w"})
	if len(grants) != 1 || grants[0] != (tenant.Grant{Role: tenant.RoleEditor, Workspace: "w"}) {
		t.Errorf("a token's roles give %v", grants)
	}
}
