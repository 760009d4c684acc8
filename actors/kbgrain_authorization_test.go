package actors_test

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/apierror"
	tenancy "granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// as sends a call that requires the role need, from a caller with these grants.
func (c *client) as(
	need tenancy.Role,
	m *nodev1.KnowledgeBaseCall,
	grants ...*nodev1.Grant,
) (*nodev1.KnowledgeBaseReply, error) {
	m = proto.CloneOf(m)
	m.Header = &nodev1.Header{Tenant: tenant, Principal: "somebody", RequiredRole: string(need), Grants: grants}
	return c.call(m)
}

func createInCall(id, workspace string) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Create{
		Create: &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: id, Workspace: workspace}}}
}

func moveCall(workspace string) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_Update{Update: &granaryv1.UpdateKnowledgeBaseRequest{
			KnowledgeBase: &granaryv1.KnowledgeBase{
				Workspace: workspace,
			},
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"workspace"}},
		}},
	}
}

// listedFor returns the knowledge bases that a caller with these grants can list, with their workspaces.
func (env *testEnv) listedFor(workspace string, grants ...*nodev1.Grant) map[string]string {
	env.t.Helper()
	r, err := env.ask(env.t.Context(), "tenant", tenant, &nodev1.TenantCall{
		Header:    &nodev1.Header{Tenant: tenant, Principal: "somebody", Grants: grants},
		Operation: &nodev1.TenantCall_List{List: &granaryv1.ListKnowledgeBasesRequest{Workspace: workspace}}})
	if err != nil {
		env.t.Fatal(err)
	}
	out := map[string]string{}
	for _, k := range r.(*nodev1.TenantReply).GetList().GetKnowledgeBases() {
		out[k.GetName()] = k.GetWorkspace()
	}
	return out
}

func TestKnowledgeBaseIsNotFoundForUnauthorizedCallers_B1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		env.workspaces("legal")
		c := env.kb("plans")
		if _, err := c.as(
			tenancy.RoleEditor,
			createInCall("plans", "legal"),
			&nodev1.Grant{Role: "editor", Workspace: "legal"},
		); err != nil {
			t.Fatalf("an editor of the workspace cannot create: %v", err)
		}
		if _, err := env.kb(
			"other",
		).as(
			tenancy.RoleEditor,
			createInCall("other", ""),
			&nodev1.Grant{Role: "editor", Workspace: "legal"},
		); !apierror.Is(
			err,
			apierror.ReasonPermission,
		) {
			t.Errorf("created outside the workspace: %v", err)
		}
		unknown := func(m *nodev1.KnowledgeBaseCall, grants ...*nodev1.Grant) error {
			_, err := env.kb("nobody").as(tenancy.RoleViewer, m, grants...)
			return err
		}
		for name, asked := range map[string]struct {
			grants []*nodev1.Grant
			see    bool
			edit   bool
		}{
			"nobody":                            {},
			"an admin of the tenant":            {[]*nodev1.Grant{{Role: "admin"}}, true, true},
			"a viewer of the tenant":            {[]*nodev1.Grant{{Role: "viewer"}}, true, false},
			"an editor of the workspace":        {[]*nodev1.Grant{{Role: "editor", Workspace: "legal"}}, true, true},
			"an admin of another workspace":     {[]*nodev1.Grant{{Role: "admin", Workspace: "default"}}, false, false},
			"a viewer of the knowledge base":    {[]*nodev1.Grant{{Role: "viewer", KnowledgeBase: "plans"}}, true, false},
			"an admin of another one":           {[]*nodev1.Grant{{Role: "admin", KnowledgeBase: "plan"}}, false, false},
			"of it, while it is somewhere else": {[]*nodev1.Grant{{Role: "admin", KnowledgeBase: "plans", Workspace: "default"}}, false, false},
			"an unknown role":                   {[]*nodev1.Grant{{Role: "root"}}, false, false},
		} {
			for _, m := range []*nodev1.KnowledgeBaseCall{describeCall(), searchCall("x", 0), {Operation: &nodev1.KnowledgeBaseCall_ReadEvents{ReadEvents: &nodev1.ReadEvents{}}}} {
				_, err := c.as(tenancy.RoleViewer, m, asked.grants...)
				if (err == nil) != asked.see {
					t.Errorf("%s, %T: %v", name, m.GetOperation(), err)
				}
				if !asked.see && !sameError(err, unknown(m, asked.grants...)) {
					t.Errorf("%s is told of what may not be seen: %v", name, err)
				}
			}
			if got := env.listedFor("", asked.grants...)["knowledgeBases/plans"] == "legal"; got != asked.see {
				t.Errorf("%s, in the list: %v", name, got)
			}
			_, err := c.as(tenancy.RoleEditor, reprocessCall("no-such"), asked.grants...)
			want := apierror.ReasonKnowledgeBaseNotFound
			switch {
			case asked.edit:
				want = apierror.ReasonDocumentNotFound
			case asked.see:
				want = apierror.ReasonPermission
			}
			if !apierror.Is(err, want) {
				t.Errorf("%s writes: %v, want %s", name, err, want)
			}
		}
		if _, err := c.as("", describeCall(), &nodev1.Grant{Role: "admin"}); err == nil {
			t.Error("a call that says no role it needs is served")
		}
	})
}

// sameError reports whether two API errors are equal apart from the resource name.
func sameError(a, b error) bool {
	x, ok := a.(*apierror.Error)
	y, ok2 := b.(*apierror.Error)
	return ok && ok2 && x.Code == y.Code && x.Reason == y.Reason && len(x.Metadata) == len(y.Metadata) &&
		x.RetryAfter == y.RetryAfter
}

func TestMovingAKnowledgeBaseNeedsAnAdminOfBothWorkspacesAndTheListFollows_B1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		env.workspaces("legal")
		c := env.createKB("plans")
		for _, grants := range [][]*nodev1.Grant{
			{{Role: "editor"}}, {{Role: "admin", Workspace: "default"}}, {{Role: "editor", Workspace: "default"}, {
				Role:      "admin",
				Workspace: "legal",
			}},
			{{Role: "viewer"}, {Role: "admin", Workspace: "legal"}},
		} {
			if _, err := c.as(
				tenancy.RoleEditor,
				moveCall("legal"),
				grants...); !apierror.Is(
				err,
				apierror.ReasonPermission,
			) {
				t.Errorf("%v moves it: %v", grants, err)
			}
		}
		r, err := c.as(
			tenancy.RoleEditor,
			moveCall("legal"),
			&nodev1.Grant{Role: "admin", Workspace: "default"},
			&nodev1.Grant{Role: "admin", Workspace: "legal"},
		)
		if err != nil || r.GetKnowledgeBase().GetWorkspace() != "legal" {
			t.Fatalf("moved: %v %v", r.GetKnowledgeBase().GetWorkspace(), err)
		}
		admin := &nodev1.Grant{Role: "admin"}
		if got := env.listedFor("legal", admin); got["knowledgeBases/plans"] != "legal" {
			t.Errorf("the list says %v", got)
		}
		if got := env.listedFor("default", admin); len(got) != 0 {
			t.Errorf("the workspace it left lists %v", got)
		}
		env.restart()
		if k, err := env.kb("plans").describe(); err != nil || k.GetWorkspace() != "legal" {
			t.Errorf("after a restart: %v %v", k.GetWorkspace(), err)
		}
	})
}
