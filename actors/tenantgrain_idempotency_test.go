package actors_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// tenantCallWithKey calls the tenant as an admin, with an idempotency key.
func (env *testEnv) tenantCallWithKey(
	ctx context.Context,
	key string,
	m *nodev1.TenantCall,
) (*nodev1.TenantReply, error) {
	m = proto.CloneOf(m)
	m.Header = &nodev1.Header{
		Tenant:         tenant,
		Principal:      "ada",
		Grants:         []*nodev1.Grant{{Role: "admin"}},
		Method:         fmt.Sprintf("%T", m.GetOperation()),
		IdempotencyKey: key,
	}
	if changed := m.GetCreateTenant() != nil || m.GetSuspendTenant() != nil || m.GetUpdateTenant() != nil; changed {
		m.Header.Internal = true
	}
	r, err := env.ask(ctx, grain.KindTenant, tenant, m)
	if err != nil {
		return nil, err
	}
	return r.(*nodev1.TenantReply), nil
}

func newWorkspace(id string) *nodev1.TenantCall {
	return &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_CreateWorkspace{
			CreateWorkspace: &granaryv1.CreateWorkspaceRequest{WorkspaceId: id},
		},
	}
}

func (env *testEnv) tenantEvents() int {
	env.t.Helper()
	page, err := env.store.Events(
		env.t.Context(),
		storeapi.Identity{Tenant: tenant, Kind: grain.KindTenant, ID: tenant},
		0,
		1000,
	)
	if err != nil {
		env.t.Fatal(err)
	}
	return len(page)
}

// INV5: a tenant write with an idempotency key is applied once and gets the same response, across
// activations. A different request with that key is rejected.
func TestINV5_TenantWritesWithAKeyAreAppliedOnce(t *testing.T) {
	t.Parallel()
	rename := func(name string) *nodev1.TenantCall {
		return &nodev1.TenantCall{Operation: &nodev1.TenantCall_UpdateWorkspace{UpdateWorkspace: &granaryv1.Workspace{
			Name:        "legal",
			DisplayName: name,
		}}}
	}
	bind := func(role string) *nodev1.TenantCall {
		return &nodev1.TenantCall{Operation: &nodev1.TenantCall_BindRole{BindRole: &granaryv1.RoleBinding{
			Subject: "bob",
			Grant:   &granaryv1.AccessGrant{Role: role},
		}}}
	}
	config := func(n int32) *nodev1.TenantCall {
		return &nodev1.TenantCall{
			Operation: &nodev1.TenantCall_UpdateConfig{UpdateConfig: &granaryv1.UpdateTenantConfigRequest{
				DefaultConfig: &granaryv1.Config{Retrieval: &granaryv1.RetrievalConfig{TopN: &n}}}},
		}
	}
	made := func(tier string) *nodev1.TenantCall {
		return &nodev1.TenantCall{
			Operation: &nodev1.TenantCall_CreateTenant{
				CreateTenant: &granaryv1.CreateTenantRequest{TenantId: tenant, Tier: tier},
			},
		}
	}
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		for i, c := range []struct{ first, other *nodev1.TenantCall }{
			{made("professional"), made("enterprise")}, {newWorkspace("legal"), newWorkspace("sales")}, {rename("Legal"), rename("Law")},
			{bind("viewer"), bind("editor")}, {config(7), config(8)},
			{createKey("k1", time.Time{}, &granaryv1.AccessGrant{Role: "viewer"}), createKey("k1", time.Time{}, &granaryv1.AccessGrant{Role: "editor"})},
		} {
			want, err := env.tenantCallWithKey(t.Context(), "key", c.first)
			if err != nil || want.GetError() != nil {
				t.Fatalf("%d: %v %v", i, want, err)
			}
			n := env.tenantEvents()
			again := c.first
			if k := again.GetCreateKey(); k != nil { // a gateway generates a new secret for each attempt
				again = proto.CloneOf(again)
				again.GetCreateKey().Id, again.GetCreateKey().Mac = "k2", []byte("other")
			}
			meanwhile := []func(){func() {}, env.restart, env.crash}
			if i == 0 { // keys are kept for 72 hours
				meanwhile = append(meanwhile, func() { time.Sleep(71 * time.Hour) })
			}
			for _, between := range meanwhile {
				between()
				if got, err := env.tenantCallWithKey(t.Context(), "key", again); err != nil || !proto.Equal(got, want) {
					t.Errorf("%d: again %v %v, want %v", i, got, err, want)
				}
			}
			if got, err := env.tenantCallWithKey(
				t.Context(),
				"key",
				c.other,
			); err != nil ||
				got.GetError().GetReason() != apierror.ReasonIdempotencyMisuse {
				t.Errorf("%d: another request: %v %v", i, got, err)
			}
			if now := env.tenantEvents(); now != n {
				t.Errorf("%d: %d events came from repetitions", i, now-n)
			}
		}
		// Without the key, or with another, the same request counts as a new one.
		for _, key := range []string{"", "other"} {
			if got, err := env.tenantCallWithKey(
				t.Context(),
				key,
				newWorkspace("legal"),
			); err != nil ||
				got.GetError().GetReason() != apierror.ReasonWorkspaceExists {
				t.Errorf("under %q: %v %v", key, got, err)
			}
		}
	})
}

// INV5: duplicates that arrive while the first request is in flight get its response.
func TestINV5_DuplicateTenantWritesWaitForTheFirst(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		env.workspaces("first") // the tenant has an owner row, so that keys are looked up
		answers := make(chan *nodev1.TenantReply, 5)
		for range cap(answers) {
			go func() {
				r, err := env.tenantCallWithKey(context.Background(), "key", newWorkspace("legal"))
				if err != nil {
					r = &nodev1.TenantReply{
						Result: &nodev1.TenantReply_Error{Error: &nodev1.Error{Message: err.Error()}},
					}
				}
				answers <- r
			}()
		}
		for range cap(answers) {
			if r := <-answers; r.GetWorkspace().GetName() != "workspaces/legal" {
				t.Errorf("got %v", r)
			}
		}
		if n := env.tenantEvents(); n != 2 {
			t.Errorf("%d events", n)
		}
	})
}

// INV5, INV7: after an in-doubt commit, a failed lookup or a hand-over, every caller gets a response, and a
// retry with the key applies the write once.
func TestINV5_TenantIdempotencySurvivesFailures(t *testing.T) {
	t.Parallel()
	ofTenant := func(o op) bool { return o.grain.Kind == grain.KindTenant }
	for name, fail := range map[string]func(env *testEnv){
		"in doubt, applied":     func(env *testEnv) { env.faults.failOnce("Append", ofTenant, storeapi.ErrInDoubt, true) },
		"in doubt, not applied": func(env *testEnv) { env.faults.failOnce("Append", ofTenant, storeapi.ErrInDoubt, false) },
		"not applied":           func(env *testEnv) { env.faults.failOnce("Append", ofTenant, storeapi.ErrUnavailable, false) },
		"fenced":                func(env *testEnv) { env.faults.failOnce("FindIdempotency", ofTenant, storeapi.ErrFenced, false) },
		"no look-up":            func(env *testEnv) { env.faults.failOnce("FindIdempotency", ofTenant, storeapi.ErrUnavailable, false) },
		"leaves": func(env *testEnv) {
			env.faults.on("FindIdempotency", func(_ op, do func() error) error {
				time.Sleep(3 * time.Second)
				return do()
			})
			go func() {
				time.Sleep(time.Second)
				env.restart()
			}()
		},
	} {
		t.Run(name, func(t *testing.T) {
			withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
				env.workspaces("first")
				fail(env)
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				defer cancel()
				if r, err := env.tenantCallWithKey(ctx, "key", newWorkspace("legal")); ctx.Err() != nil {
					t.Fatalf("no answer: %v %v", r, err)
				}
				time.Sleep(10 * time.Second)
				synctest.Wait()
				if r, err := env.tenantCallWithKey(
					t.Context(),
					"key",
					newWorkspace("legal"),
				); err != nil ||
					r.GetWorkspace() == nil {
					t.Errorf("again: %v %v", r, err)
				}
				if n := env.tenantEvents(); n != 2 {
					t.Errorf("%d events", n)
				}
			})
		})
	}
}

// I3: an archive's settings are validated as a whole, and replace the existing ones.
func TestI3_ImportedSettingsAreAppliedAtomically(t *testing.T) {
	t.Parallel()
	settings := func(roles ...string) *nodev1.TenantCall {
		m := &nodev1.ImportSettings{Workspaces: []*granaryv1.Workspace{{Name: "workspaces/default"}, {
			Name:        "workspaces/legal",
			DisplayName: "Legal",
		}}}
		for i, role := range roles {
			m.Bindings = append(m.Bindings, &granaryv1.RoleBinding{
				Subject: fmt.Sprintf("s%d", i),
				Grant:   &granaryv1.AccessGrant{Role: role, Workspace: "legal"},
			})
		}
		return &nodev1.TenantCall{Operation: &nodev1.TenantCall_ImportSettings{ImportSettings: m}}
	}
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		admin := &nodev1.Grant{Role: "admin"}
		if _, err := env.tenantAs(
			settings("viewer", "nonsense"),
			admin,
		); !apierror.Is(
			err,
			apierror.ReasonRequestInvalid,
		) {
			t.Errorf("a role that is none: %v", err)
		}
		if _, err := env.tenantAs(
			settings("viewer", "editor"),
			&nodev1.Grant{Role: "admin", Workspace: "other"},
		); !apierror.Is(
			err,
			apierror.ReasonPermission,
		) {
			t.Errorf("more than one has: %v", err)
		}
		check := settings("viewer")
		check.GetImportSettings().ValidateOnly = true
		if _, err := env.tenantAs(check, admin); err != nil {
			t.Error(err)
		}
		if n := env.tenantEvents(); n != 0 {
			t.Fatalf("%d events of what was refused or only checked", n)
		}
		for _, roles := range [][]string{{"viewer", "editor"}, {"viewer", "editor"}, {"admin", "editor"}} {
			if _, err := env.tenantAs(settings(roles...), admin); err != nil {
				t.Fatal(err)
			}
		}
		env.restart()
		if n := env.tenantEvents(); n != 4 { // a workspace and two roles, one of them set again
			t.Errorf("%d events", n)
		}
		r, err := env.tenantAs(
			&nodev1.TenantCall{
				Operation: &nodev1.TenantCall_ListRoles{ListRoles: &granaryv1.ListRoleBindingsRequest{}},
			},
			admin,
		)
		if b := r.GetRoles().GetBindings(); err != nil || len(b) != 2 || b[0].GetGrant().GetRole() != "admin" ||
			b[1].GetGrant().GetRole() != "editor" {
			t.Errorf("%v %v", r, err)
		}
	})
}
