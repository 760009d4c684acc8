package actors_test

import (
	"context"
	"crypto/ed25519"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	tenancy "granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/testkit/testsize"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// shredder counts key destructions, with fault injection.
type shredder struct {
	f         *faults
	destroyed *atomic.Int64
}

// Destroy implements tenantgrain.Shredder.
func (s shredder) Destroy(ctx context.Context, tenant string) error {
	return s.f.run(
		op{ctx: ctx, name: "Destroy", grain: storeapi.Identity{Kind: grain.KindTenant, Tenant: tenant, ID: tenant}},
		func() error {
			s.destroyed.Add(1)
			return nil
		},
	)
}

// admin sends an operator's command to the test's tenant.
func (env *testEnv) admin(m *nodev1.TenantCall) (*granaryv1.Tenant, error) {
	env.t.Helper()
	m.Header = &nodev1.Header{Tenant: tenant, Principal: "operator:olga", Internal: true}
	r, err := env.ask(env.t.Context(), grain.KindTenant, tenant, m)
	if err != nil {
		return nil, err
	}
	reply := r.(*nodev1.TenantReply)
	if e := reply.GetError(); e != nil {
		return nil, &apierror.Error{Code: apierror.Code(e.GetCode()), Reason: e.GetReason(), Message: e.GetMessage()}
	}
	return reply.GetTenant(), nil
}

func deleteTenant(window time.Duration) *nodev1.TenantCall {
	return &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_DeleteTenant{
			DeleteTenant: &granaryv1.DeleteTenantRequest{UndeleteFor: durationpb.New(window)},
		},
	}
}

func suspendTenant() *nodev1.TenantCall {
	return &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_SuspendTenant{SuspendTenant: &granaryv1.SuspendTenantRequest{Reason: "unpaid"}},
	}
}

// accessOf returns the access that a gateway would get for a subject and a key.
func (env *testEnv) accessOf(subject, key string) *nodev1.Access {
	env.t.Helper()
	return env.tenantCall(
		&nodev1.TenantCall{
			Operation: &nodev1.TenantCall_GetAccess{GetAccess: &nodev1.GetAccess{Subject: subject, KeyId: key}},
		},
	).GetAccess()
}

// populateTenant gives the tenant a knowledge base, a key and a role.
func (env *testEnv) populateTenant() (c *client, uid string, sources []string) {
	env.t.Helper()
	c = env.kb("notes")
	created, err := c.create()
	if err != nil {
		env.t.Fatal(err)
	}
	add := c.addCall("d1", page("alpha", 3))
	if _, err := c.call(add); err != nil {
		env.t.Fatal(err)
	}
	c.ready("d1")
	env.tenantCall(&nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateKey{CreateKey: &nodev1.CreateKey{
		Id:      "aaaaaaaaaaaaaaaa",
		Mac:     []byte("mac"),
		Request: &granaryv1.CreateApiKeyRequest{Grants: []*granaryv1.AccessGrant{{Role: "viewer"}}},
	}}})
	env.tenantCall(&nodev1.TenantCall{Operation: &nodev1.TenantCall_BindRole{BindRole: &granaryv1.RoleBinding{
		Subject: "bob",
		Grant:   &granaryv1.AccessGrant{Role: "editor"},
	}}})
	if a := env.accessOf("bob", "aaaaaaaaaaaaaaaa"); a.GetKey() == nil || len(a.GetGrants()) != 1 {
		env.t.Fatalf("access: %v", a)
	}
	if err := env.store.PutEntry(env.t.Context(), tenant, "draft", []byte("v"), 24*time.Hour); err != nil {
		env.t.Fatal(err)
	}
	never := c.addCall("d2", page("beta", 3)) // uploaded, and never added
	kept := env.addFile("kept.txt", page("gamma", 1))
	return c, created.GetUid(), []string{
		kept.Blob,
		add.GetAddDocument().GetSource().GetBlob(),
		never.GetAddDocument().GetSource().GetBlob(),
	}
}

// wantTenantPurged checks that the tenant is unknown, and that its next incarnation sees no old data.
func (env *testEnv) wantTenantPurged(uid string, sources []string) {
	env.t.Helper()
	if a := env.accessOf(
		"bob",
		"aaaaaaaaaaaaaaaa",
	); !a.GetUnknownTenant() || a.GetKey() != nil || len(a.GetGrants()) != 0 ||
		a.GetState() != granaryv1.TenantState_TENANT_STATE_ACTIVE {
		env.t.Errorf("still known: %v", a)
	}
	checkErased(env.t, env, uid, sources)
	if e, err := env.store.Events(
		env.t.Context(),
		storeapi.Identity{Kind: grain.KindTenant, Tenant: tenant, ID: tenant},
		0,
		10,
	); err != nil ||
		len(e) != 0 {
		env.t.Errorf("events of the tenant are left: %v %v", e, err)
	}
	if v, err := env.store.GetEntry(env.t.Context(), tenant, "draft"); !errors.Is(err, storeapi.ErrNotFound) {
		env.t.Errorf("%q is left on the shelf: %v", v, err)
	}
	if _, err := env.admin(
		&nodev1.TenantCall{
			Operation: &nodev1.TenantCall_CreateTenant{
				CreateTenant: &granaryv1.CreateTenantRequest{TenantId: tenant, Tier: "professional"},
			},
		},
	); err != nil {
		env.t.Errorf("the name is not free: %v", err)
	}
	c := env.kb("notes")
	if _, err := c.create(); err != nil {
		env.t.Errorf("the next tenant's knowledge base: %v", err)
	}
	if _, err := c.get("d1"); !apierror.Is(err, apierror.ReasonDocumentNotFound) {
		env.t.Errorf("the next tenant sees the former's document: %v", err)
	}
}

func TestDeletedTenantIsPurgedOnSchedule_I3(t *testing.T) {
	t.Parallel()
	withEnv(
		t,
		envOptions{waker: true, idleTimeout: 10 * time.Minute, trimAfter: 5 * time.Minute},
		func(t *testing.T, env *testEnv) {
			_, uid, sources := env.populateTenant()
			if _, err := env.admin(deleteTenant(40 * time.Minute)); err != nil {
				t.Fatal(err)
			}
			time.Sleep(30 * time.Minute) // passivated meanwhile
			if a := env.accessOf("bob", ""); a.GetState() != granaryv1.TenantState_TENANT_STATE_DELETED ||
				len(a.GetGrants()) != 1 {
				t.Fatalf("before its time: %v", a)
			}
			env.restart()
			time.Sleep(12 * time.Minute)
			synctest.Wait()
			if env.shredded.Load() == 0 {
				t.Error("its keys were not destroyed")
			}
			env.wantPurgeReceipt("boss")
			env.wantTenantPurged(uid, sources)
		},
	)
}

// wantPurgeReceipt checks that the operators have exactly one receipt for the tenant, and that a recreated
// tenant can read none. by may be "": after a crash that follows the destruction of the keys, the requester
// is unknown.
func (env *testEnv) wantPurgeReceipt(by string) {
	env.t.Helper()
	rows, err := env.store.Receipts(env.t.Context(), storeapi.ReceiptQuery{Cluster: true, Limit: 10})
	if err != nil || len(rows) != 1 {
		env.t.Fatalf("receipts of the tenant: %v, %v", rows, err)
	}
	r, err := kb.VerifyReceipt(rows[0].Body, receiptKey().Public().(ed25519.PublicKey))
	if err != nil || r.Target != "tenants/"+tenant || !r.KeyDestroyed || r.Counts.KnowledgeBases == 0 ||
		r.Counts.Chunks == 0 ||
		r.Counts.Events == 0 {
		env.t.Errorf("receipt %+v, %v", r, err)
	}
	if by != "" && r.RequestedBy == "" {
		env.t.Errorf("the receipt does not say who asked: %+v", r)
	}
	if left := env.receipts(); len(left) != 0 {
		env.t.Errorf("receipts of its knowledge bases are left: %v", left)
	}
}

func TestPurgeSurvivesACrashAtEachStep_I3(t *testing.T) {
	t.Parallel()
	for _, late := range []bool{false, true} {
		for n, over := 1, false; !over; n += testsize.Of(1, 7) {
			withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
				_, uid, sources := env.populateTenant()
				hashes := env.faults.hashes()
				if _, err := env.admin(deleteTenant(2 * time.Minute)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(90 * time.Second)
				synctest.Wait()
				env.faults.crashAt(n, late)
				time.Sleep(2 * time.Minute)
				synctest.Wait()
				over = !env.faults.hasCrashed()
				env.crash()
				time.Sleep(3 * time.Minute) // the waker resumes the purge
				synctest.Wait()
				env.faults.addHashes(hashes)
				// After a crash that follows the erasure of the journal, only the name is left. The next
				// call finishes that step.
				env.accessOf("bob", "")
				time.Sleep(5 * time.Second)
				synctest.Wait()
				if env.shredded.Load() == 0 {
					t.Errorf("n %d: its keys were not destroyed", n)
				}
				env.wantPurgeReceipt("")
				env.wantTenantPurged(uid, sources)
			})
			if t.Failed() {
				t.Fatalf("crashed at operation %d, late %v", n, late)
			}
			if n > 200 {
				t.Fatal("there is no end to it")
			}
		}
	}
}

func TestSuspendedTenantPausesAndResumesProcessing_B1(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		if _, err := env.admin(suspendTenant()); err != nil {
			t.Fatal(err)
		}
		if _, err := c.as(
			tenancy.RoleEditor,
			c.addCall("d1", page("alpha", 3)),
			&nodev1.Grant{Role: "admin"},
		); !apierror.Is(
			err,
			apierror.ReasonTenantSuspended,
		) {
			t.Errorf("written while suspended: %v", err)
		}
		c.mustAdd("d2", page("beta", 3)) // an internal call may add it, but it stays queued
		time.Sleep(10 * time.Minute)
		if d, err := c.get("d2"); err != nil || d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_QUEUED {
			t.Errorf("processed while suspended: %v %v", d.GetState(), err)
		}
		env.restart() // the tenant forgets which knowledge bases to notify
		time.Sleep(time.Minute)
		if _, err := env.admin(
			&nodev1.TenantCall{
				Operation: &nodev1.TenantCall_ResumeTenant{ResumeTenant: &granaryv1.ResumeTenantRequest{}},
			},
		); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if d, err := c.get("d2"); err != nil || d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
			t.Errorf("not gone on with: %v %v", d.GetState(), err)
		}
	})
}
