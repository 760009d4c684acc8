package actors_test

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	tenancy "granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// workspaces creates workspaces in the test's tenant.
func (env *testEnv) workspaces(ids ...string) {
	env.t.Helper()
	for _, id := range ids {
		if r := env.tenantCall(&nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateWorkspace{
			CreateWorkspace: &granaryv1.CreateWorkspaceRequest{WorkspaceId: id}}}); r.GetWorkspace() == nil {
			env.t.Fatalf("workspace %s: %v", id, r)
		}
	}
}

// tenantAs calls the tenant as a caller with these grants.
func (env *testEnv) tenantAs(m *nodev1.TenantCall, grants ...*nodev1.Grant) (*nodev1.TenantReply, error) {
	env.t.Helper()
	m.Header = &nodev1.Header{Tenant: tenant, Principal: "somebody", Grants: grants}
	r, err := env.ask(env.t.Context(), grain.KindTenant, tenant, m)
	if err != nil {
		return nil, err
	}
	reply := r.(*nodev1.TenantReply)
	if e := reply.GetError(); e != nil {
		return nil, &apierror.Error{Code: apierror.Code(e.GetCode()), Reason: e.GetReason(), Message: e.GetMessage()}
	}
	return reply, nil
}

func createKey(id string, expires time.Time, grants ...*granaryv1.AccessGrant) *nodev1.TenantCall {
	r := &granaryv1.CreateApiKeyRequest{DisplayName: "ci", Grants: grants}
	if !expires.IsZero() {
		r.ExpireTime = timestamppb.New(expires)
	}
	return &nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateKey{CreateKey: &nodev1.CreateKey{
		Id:      id,
		Mac:     []byte("mac-" + id),
		Request: r,
	}}}
}

func TestAPIKeyLifecycleSurvivesRestarts_B1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		admin := &nodev1.Grant{Role: "admin"}
		r, err := env.tenantAs(
			createKey("k1", time.Now().Add(time.Hour), &granaryv1.AccessGrant{Role: "viewer", KnowledgeBase: "docs"}),
			admin,
		)
		if err != nil || r.GetKey().GetCreatedBy() != "somebody" || r.GetKey().GetName() != "apiKeys/k1" {
			t.Fatalf("%v %v", r, err)
		}
		if _, err := env.tenantAs(
			createKey("k2", time.Time{}, &granaryv1.AccessGrant{Role: "editor"}),
			admin,
		); err != nil {
			t.Fatal(err)
		}
		if _, err := env.tenantAs(
			createKey("k3", time.Time{}, &granaryv1.AccessGrant{Role: "admin"}),
			&nodev1.Grant{Role: "admin", Workspace: "default"},
		); !apierror.Is(
			err,
			apierror.ReasonPermission,
		) {
			t.Errorf("a key with more than its maker has: %v", err)
		}
		used := time.Now().Truncate(time.Second)
		env.tenantCall(&nodev1.TenantCall{Operation: &nodev1.TenantCall_ReportKeyUse{ReportKeyUse: &nodev1.ReportKeyUse{
			Uses: []*nodev1.KeyUse{{KeyId: "k1", Time: timestamppb.New(used)}, {
				KeyId: "nobody",
				Time:  timestamppb.New(used),
			}}}}})
		for _, when := range []string{"at once", "after a restart"} {
			a := env.accessOf("", "k1")
			if string(a.GetKey().GetMac()) != "mac-k1" || a.GetKey().GetSubject() != "key:k1" ||
				len(a.GetGrants()) != 1 ||
				a.GetGrants()[0].GetKnowledgeBase() != "docs" {
				t.Errorf("%s: %v", when, a)
			}
			if a := env.accessOf("", "k3"); a.GetKey() != nil || len(a.GetGrants()) > 0 {
				t.Errorf("%s: a key that was not made: %v", when, a)
			}
			got, err := env.tenantAs(
				&nodev1.TenantCall{Operation: &nodev1.TenantCall_ListKeys{ListKeys: &granaryv1.ListApiKeysRequest{}}},
				admin,
			)
			if err != nil || len(got.GetKeys().GetApiKeys()) != 2 ||
				!got.GetKeys().GetApiKeys()[0].GetLastUsedTime().AsTime().Equal(used) ||
				got.GetKeys().GetApiKeys()[1].GetLastUsedTime() != nil {
				t.Errorf("%s: %v %v", when, got, err)
			}
			env.restart()
		}
		revoke := &nodev1.TenantCall{
			Operation: &nodev1.TenantCall_RevokeKey{RevokeKey: &granaryv1.RevokeApiKeyRequest{Name: "apiKeys/k2"}},
		}
		for range 2 {
			if _, err := env.tenantAs(revoke, admin); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Hour)
		if a := env.accessOf("", "k1"); a.GetKey().GetExpireTime().AsTime().After(time.Now()) ||
			a.GetKey().GetExpireTime() == nil {
			t.Errorf("the end of k1 is not told: %v", a) // gateways reject calls that start later
		}
		if a := env.accessOf("", "k2"); a.GetKey() != nil || len(a.GetGrants()) > 0 {
			t.Errorf("k2 is good after it was revoked: %v", a)
		}
	})
}

// Looking up an unknown tenant or key writes nothing to the store.
func TestAccessLookupWritesNothing_B1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		if a := env.accessOf("mallory", "no-such-key"); !a.GetUnknownTenant() || a.GetKey() != nil {
			t.Errorf("%v", a)
		}
		if n := env.faults.count("Append") + env.faults.count("Acquire"); n != 0 {
			t.Errorf("%d writes", n)
		}
	})
}

func TestKnowledgeBaseNeedsAnExistingWorkspace_B1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		env.workspaces("legal", "sales")
		admin := &nodev1.Grant{Role: "admin"}
		c := env.kb("plans")
		for range 2 {
			if _, err := c.as(
				tenancy.RoleEditor,
				createInCall("plans", "nowhere"),
				admin,
			); !apierror.Is(
				err,
				apierror.ReasonWorkspaceNotFound,
			) {
				t.Errorf("created in a workspace that is not there: %v", err)
			}
		}
		if _, err := c.as(tenancy.RoleEditor, createInCall("plans", "legal"), admin); err != nil {
			t.Fatal(err)
		}
		if _, err := c.as(
			tenancy.RoleEditor,
			moveCall("nowhere"),
			admin,
		); !apierror.Is(
			err,
			apierror.ReasonWorkspaceNotFound,
		) {
			t.Errorf("moved: %v", err)
		}
		if _, err := c.as(tenancy.RoleEditor, moveCall("legal"), admin); err != nil {
			t.Errorf("moved to where it is: %v", err)
		}
		remove := func(id string) error {
			_, err := env.tenantAs(
				&nodev1.TenantCall{
					Operation: &nodev1.TenantCall_DeleteWorkspace{
						DeleteWorkspace: &granaryv1.DeleteWorkspaceRequest{Name: id},
					},
				},
				admin,
			)
			return err
		}
		if err := remove("legal"); !apierror.Is(err, apierror.ReasonWorkspaceNotEmpty) {
			t.Errorf("deleted with what is in it: %v", err)
		}
		if _, err := c.as(tenancy.RoleEditor, moveCall("default"), admin); err != nil {
			t.Fatal(err)
		}
		if err := remove("legal"); err != nil {
			t.Errorf("empty, and yet: %v", err)
		}
	})
}

func TestWorkspacesAreVisibleOnlyWithARole_B1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		env.workspaces("legal", "sales")
		for name, c := range map[string]struct {
			grants []*nodev1.Grant
			want   []string
		}{
			"nobody":                     {nil, nil},
			"a viewer of the tenant":     {[]*nodev1.Grant{{Role: "viewer"}}, []string{"workspaces/default", "workspaces/legal", "workspaces/sales"}},
			"an editor of one":           {[]*nodev1.Grant{{Role: "editor", Workspace: "legal"}}, []string{"workspaces/legal"}},
			"of a knowledge base in one": {[]*nodev1.Grant{{Role: "viewer", Workspace: "sales", KnowledgeBase: "x"}}, []string{"workspaces/sales"}},
			"of a knowledge base":        {[]*nodev1.Grant{{Role: "admin", KnowledgeBase: "x"}}, nil},
			"an unknown role":            {[]*nodev1.Grant{{Role: "root"}}, nil},
		} {
			r, err := env.tenantAs(
				&nodev1.TenantCall{
					Operation: &nodev1.TenantCall_ListWorkspaces{ListWorkspaces: &granaryv1.ListWorkspacesRequest{}},
				},
				c.grants...)
			var got []string
			for _, x := range r.GetWorkspaces().GetWorkspaces() {
				got = append(got, x.GetName())
			}
			if err != nil || !slices.Equal(got, c.want) {
				t.Errorf("%s sees %v, %v", name, got, err)
			}
			for _, id := range []string{"default", "legal", "sales", "nowhere"} {
				_, err := env.tenantAs(
					&nodev1.TenantCall{
						Operation: &nodev1.TenantCall_GetWorkspace{
							GetWorkspace: &granaryv1.GetWorkspaceRequest{Name: id},
						},
					},
					c.grants...)
				if seen := slices.Contains(
					c.want,
					"workspaces/"+id,
				); seen != (err == nil) ||
					!seen && !apierror.Is(err, apierror.ReasonWorkspaceNotFound) {
					t.Errorf("%s asks for %s: %v", name, id, err)
				}
			}
		}
	})
}

// A recreated tenant is served immediately, also by knowledge bases that had cached the deleted one.
func TestRecreatedTenantIsServedAtOnce_I3(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		if _, err := env.admin(deleteTenant(0)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		admin := &nodev1.Grant{Role: "admin"}
		if _, err := env.admin(
			&nodev1.TenantCall{
				Operation: &nodev1.TenantCall_CreateTenant{
					CreateTenant: &granaryv1.CreateTenantRequest{TenantId: tenant},
				},
			},
		); err != nil {
			t.Fatal(err)
		}
		if _, err := c.as(tenancy.RoleEditor, createInCall("notes", ""), admin); err != nil {
			t.Errorf("create: %v", err)
		}
	})
}

// When a change of limits returns, the knowledge bases already enforce it.
func TestNewLimitIsEnforcedWhenTheUpdateReturns_B4(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.mustAdd("d1", page("alpha", 1))
		set := func(documents int64) {
			if _, err := env.admin(
				&nodev1.TenantCall{
					Operation: &nodev1.TenantCall_UpdateTenant{UpdateTenant: &granaryv1.UpdateTenantRequest{
						LimitOverrides: &granaryv1.TenantLimits{DocumentsPerKnowledgeBase: documents}}},
				},
			); err != nil {
				t.Fatal(err)
			}
		}
		set(1)
		if _, err := c.add("d2", page("beta", 1)); !apierror.Is(err, apierror.ReasonDocumentLimit) {
			t.Errorf("beyond the new limit: %v", err)
		}
		set(2)
		if _, err := c.add("d2", page("beta", 1)); err != nil {
			t.Errorf("within the new limit: %v", err)
		}
		env.restart()
		if _, err := c.add("d3", page("gamma", 1)); !apierror.Is(err, apierror.ReasonDocumentLimit) {
			t.Errorf("after a restart: %v", err)
		}
	})
}

// B1: a tenant that rotates its keys does not keep a counter for each key that it ever had.
func TestRevokedKeysLeaveNoCounters_B1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		asAdmin := func(call *nodev1.TenantCall) {
			if _, err := env.tenantAs(call, &nodev1.Grant{Role: "admin"}); err != nil {
				t.Fatal(err)
			}
		}
		createAndUse := func(id string) {
			asAdmin(createKey(id, time.Time{}, &granaryv1.AccessGrant{Role: "viewer"}))
			report := &nodev1.ReportKeyUse{Uses: []*nodev1.KeyUse{{KeyId: id, Time: timestamppb.Now()}}}
			env.tenantCall(&nodev1.TenantCall{Operation: &nodev1.TenantCall_ReportKeyUse{ReportKeyUse: report}})
		}

		createAndUse("kept")
		createAndUse("old")
		revoke := &granaryv1.RevokeApiKeyRequest{Name: "apiKeys/old"}
		asAdmin(&nodev1.TenantCall{Operation: &nodev1.TenantCall_RevokeKey{RevokeKey: revoke}})
		env.restart()
		createAndUse("new")

		counters, err := env.store.Counters(t.Context(), storeapi.Identity{Kind: "tenant", Tenant: tenant, ID: tenant})
		stored := make(map[string]bool)
		for _, c := range counters {
			stored[c.Name] = true
		}
		if err != nil || stored["key/old"] || !stored["key/kept"] || !stored["key/new"] {
			t.Errorf("counters: %v, %v", counters, err)
		}
	})
}
