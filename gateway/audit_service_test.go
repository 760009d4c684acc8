package gateway_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// scopes records whose audit log is queried.
type scopes struct{ list []string }

func (s *scopes) Accesses(_ context.Context, q storeapi.AccessQuery) ([]storeapi.Access, error) {
	s.list = append(s.list, q.Tenant)
	return nil, nil
}

func (s *scopes) Checkpoint(_ context.Context, tenant string, _ bool) (storeapi.Checkpoint, bool, error) {
	s.list = append(s.list, tenant)
	return storeapi.Checkpoint{Number: 1}, true, nil
}

func (s *scopes) Export(_ context.Context, tenant string, _ bool, _ func([]byte) error) error {
	s.list = append(s.list, tenant)
	return nil
}

func (s *scopes) Verify(_ context.Context, tenant string, _ func(int64) error) (*auditchain.Report, error) {
	s.list = append(s.list, tenant)
	return &auditchain.Report{}, nil
}

func (s *scopes) Later(context.Context, string) ([]time.Time, error) { return nil, nil }

func (s *scopes) PublicKeys() (string, error) { return "", nil }

func TestI1_INV13_RecreatedTenantIsAuditedSeparately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, trails := &fakeAuditor{}, &scopes{}
		since := time.Date(2026, 3, 4, 5, 6, 7, 89000, time.UTC)
		state := v1.TenantState_TENANT_STATE_ACTIVE
		env := startInMemory(t, withAudit(a), func(c *gateway.Config) { c.Trail = trails })
		env.grains.answer(knowledgeBaseReply("handbook", 1))
		env.grains.access = func(string, *nodev1.GetAccess) (proto.Message, error) {
			return &nodev1.TenantReply{
				Result: &nodev1.TenantReply_Access{Access: &nodev1.Access{State: state, Since: timestamppb.New(since)}},
			}, nil
		}
		set := func(change func()) { // the tenant may be called in the background after a response
			env.grains.mu.Lock()
			defer env.grains.mu.Unlock()
			change()
		}
		scope := storeapi.AuditScope("acme", since)
		_, _ = env.post(env.token(caller.RoleViewer), getKB, `{"name":"handbook"}`)
		if r := a.one(t); r.Tenant != scope || r.Principal != "ada" {
			t.Errorf("a call: %+v", r)
		}
		_, _ = env.do(
			http.MethodPost,
			tenantAdminService+"DescribeTenant",
			`{"name":"acme"}`,
			"Content-Type",
			"application/json",
			"Authorization",
			"Bearer "+env.operatorToken(),
		)
		if r := a.one(t); r.Tenant != scope || r.Credential != "operator" {
			t.Errorf("an operator's call about it: %+v", r)
		}
		// A call that deletes the tenant is recorded for the deleted incarnation.
		ended := since.Add(time.Hour)
		env.grains.setScript(func(context.Context, grainCall) (proto.Message, error) {
			set(func() { since = ended })
			return nil, apierror.Errorf(apierror.CodeNotFound, apierror.ReasonKnowledgeBaseNotFound, "no")
		})
		time.Sleep(time.Second) // lets the access cache expire
		_, _ = env.do(
			http.MethodPost,
			tenantAdminService+"DescribeTenant",
			`{"name":"acme"}`,
			"Content-Type",
			"application/json",
			"Authorization",
			"Bearer "+env.operatorToken(),
		)
		if r := a.one(t); r.Tenant != scope || !since.Equal(ended) {
			t.Errorf("a call that ended it: %+v", r)
		}
		set(func() { since = since.Add(-time.Hour) })
		env.grains.answer(knowledgeBaseReply("handbook", 1))
		time.Sleep(time.Second)
		const service = "/granary.v1.AuditService/"
		_, _ = env.post(env.token(caller.RoleAdmin), service+"ListAuditEvents", `{}`)
		_, _ = env.post(env.token(caller.RoleAdmin), service+"GetCheckpoint", `{}`)
		for _, m := range []string{"ExportAudit", "VerifyAudit"} {
			_, _ = env.do(
				http.MethodPost,
				service+m,
				enveloped("{}"),
				"Content-Type",
				"application/connect+json",
				"Authorization",
				"Bearer "+env.token(caller.RoleAdmin),
			)
		}
		if len(trails.list) != 4 || strings.Join(trails.list, " ") != strings.Repeat(scope+" ", 3)+scope {
			t.Errorf("its admin is answered from %v", trails.list)
		}
		a.take()
		// A call that is rejected because of the tenant's state is recorded for that tenant too.
		set(func() { state = v1.TenantState_TENANT_STATE_SUSPENDED })
		time.Sleep(time.Second) // lets the access cache expire
		_, _ = env.post(env.token(caller.RoleViewer), getKB, `{"name":"handbook"}`)
		if r := a.one(t); r.Tenant != scope || r.Code == "ok" {
			t.Errorf("a refusal: %+v", r)
		}
		// If the tenant is unreachable, its audit log is not shown, since the incarnation is unknown.
		trails.list = nil
		env.grains.access = func(string, *nodev1.GetAccess) (proto.Message, error) {
			return nil, apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "no")
		}
		v := startInMemory(t, withAudit(a), func(c *gateway.Config) { c.Trail = trails })
		v.grains.access = env.grains.access
		_, out := v.post(v.token(caller.RoleAdmin), service+"ListAuditEvents", `{}`)
		if code, _, _ := failure(t, out); code != "unavailable" || len(trails.list) != 0 {
			t.Errorf("%s, asked for %v", out, trails.list)
		}
		_, _ = v.do(
			http.MethodPost,
			tenantAdminService+"DescribeTenant",
			`{"name":"acme"}`,
			"Content-Type",
			"application/json",
			"Authorization",
			"Bearer "+v.operatorToken(),
		)
		if list := a.take(); len(list) != 2 || list[1].Tenant != "acme" || list[1].Credential != "operator" {
			t.Errorf("when it cannot be told whose the name is: %+v", list)
		}
	})
}
