package rewind

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/event"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// standby fakes the journals after a failover, and tenants that record the changes requested of them.
type standby struct {
	journals map[storeapi.Identity][]storeapi.Event
	accesses int
	changes  []string
	down     string // a tenant that cannot be reached
}

func (s *standby) Owner(_ context.Context, id storeapi.Identity) (storeapi.Owner, error) {
	if s.journals[id] == nil {
		return storeapi.Owner{}, storeapi.ErrNotFound
	}
	return storeapi.Owner{Head: int64(len(s.journals[id]))}, nil
}

func (s *standby) Events(_ context.Context, id storeapi.Identity, after int64, _ int) ([]storeapi.Event, error) {
	return s.journals[id][after:], nil
}

func (s *standby) PutAccesses(_ context.Context, list []storeapi.Access) error {
	s.accesses += len(list)
	return nil
}

func (s *standby) Ask(_ context.Context, _, tenant, _ string, m proto.Message) (proto.Message, error) {
	call := m.(*nodev1.TenantCall)
	switch {
	case tenant == s.down:
		return nil, storeapi.ErrUnavailable
	case call.GetGetReviewSettings() != nil:
		settings := &granaryv1.ReviewSettings{AnswerLog: granaryv1.AnswerLog_ANSWER_LOG_ANONYMOUS}
		return &nodev1.TenantReply{Result: &nodev1.TenantReply_ReviewSettings{ReviewSettings: settings}}, nil
	case call.GetListRoles() != nil: // everybody is an editor
		return &nodev1.TenantReply{Result: &nodev1.TenantReply_Roles{Roles: &granaryv1.ListRoleBindingsResponse{
			Bindings: []*granaryv1.RoleBinding{{Grant: &granaryv1.AccessGrant{Role: "editor"}}}}}}, nil
	}
	message := call.ProtoReflect()
	s.changes = append(
		s.changes,
		fmt.Sprint(tenant, " ", message.WhichOneof(message.Descriptor().Oneofs().Get(0)).Name(), " ",
			call.GetRevokeKey().GetName(), call.GetBindRole().GetSubject(), call.GetUnbindRole().GetSubject(),
			call.GetRepeatMemberRevocation().GetType()),
	)
	return &nodev1.TenantReply{}, nil
}

func TestARecoveryRevokesAgainAndNamesLostRevisions_O2(t *testing.T) {
	var beat int64
	now, ledger := time.Unix(1000, 0), NewLedger(func() int64 { return beat })
	primary := make(map[storeapi.Identity][]storeapi.Event)
	db := &standby{
		journals: make(map[storeapi.Identity][]storeapi.Event),
	}
	commit := func(id storeapi.Identity, events ...kb.Event) {
		for _, ev := range events {
			kind, data, err := event.Encode(ev)
			if err != nil {
				t.Fatal(err)
			}
			now = now.Add(time.Second)
			e := storeapi.Event{Seq: int64(len(primary[id]) + 1), Time: now, Type: kind, Data: data}
			primary[id] = append(primary[id], e)
			ledger.Appended(id, []storeapi.Event{e})
		}
	}
	tenantGrain := func(name string) storeapi.Identity {
		return storeapi.Identity{Kind: grain.KindTenant, Tenant: name, ID: name}
	}
	role := func(subject string, r tenant.Role) tenant.Binding {
		return tenant.Binding{Subject: subject, Grant: tenant.Grant{Role: r}}
	}
	acme, handbook := tenantGrain("acme"), storeapi.Identity{Kind: grain.KindKB, Tenant: "acme", ID: "handbook"}

	commit(acme, &tenant.KeyRevoked{ID: "early"})
	ledger.Shipped(make([]storeapi.Access, 5))
	beat = 1 // the last one that survives
	commit(acme, &tenant.KeyRevoked{ID: "replicated"})
	commit(handbook, &kb.DocumentDeleted{ID: "a"})
	db.journals[acme], db.journals[handbook] = slices.Clone(primary[acme]), slices.Clone(primary[handbook])
	commit(tenantGrain("birch"), &tenant.DeleteRequested{})
	commit(
		acme,
		&tenant.KeyRevoked{ID: "lost"},
		&tenant.SessionEnded{Digest: "s"},
		&tenant.CredentialsSet{ID: "m"},
		&tenant.SecondFactorSet{ID: "m"},
		&tenant.CodeUsed{RecoveryCode: "first"},
		&tenant.CodeUsed{RecoveryCode: "second"},
		&tenant.SignInPolicySet{RequireSecondFactor: true},
		&tenant.MemberRemoved{ID: "m"},
		&tenant.Suspended{},
		&tenant.Resumed{},
		&tenant.RoleUnbound{Binding: role("removed", tenant.RoleEditor)},
		&tenant.RoleBound{
			Binding: role("promoted", tenant.RoleAdmin),
		},
		&tenant.RoleBound{Binding: role("demoted", tenant.RoleViewer)},
	)
	commit(handbook, &kb.DocumentDeleted{ID: "b"}, &kb.DocumentDeleted{ID: "c"})
	ledger.Shipped(make([]storeapi.Access, 3))
	for range 3 { // another node has written since the failover
		db.journals[handbook] = append(db.journals[handbook], storeapi.Event{Time: now.Add(time.Second)})
	}

	r, env := NewRecovery(ledger, 1), Env{Store: db, Tenants: db, Logger: slog.New(slog.DiscardHandler)}
	db.down = "birch"
	if err := r.Revoke(t.Context(), env); err == nil {
		t.Error("an unreachable tenant was skipped")
	}
	db.down = ""
	if err := r.Revoke(t.Context(), env); err != nil {
		t.Fatal(err)
	}
	if want := []string{
		"acme revoke_key lost",
		"acme repeat_member_revocation tenant.session_ended",
		"acme repeat_member_revocation tenant.member_credentials_set",
		"acme repeat_member_revocation tenant.member_second_factor_set",
		"acme repeat_member_revocation tenant.member_code_used",
		"acme repeat_member_revocation tenant.member_code_used",
		"acme update_sign_in_policy ",
		"acme repeat_member_revocation tenant.member_removed",
		"acme unbind_role removed",
		"acme bind_role demoted",
		"birch suspend_tenant ",
	}; !slices.Equal(
		db.changes,
		want,
	) {
		t.Errorf("re-applied %q, want %q", db.changes, want)
	}
	report, err := r.Assess(t.Context(), env)
	want := []Loss{{"acme", "", 3, 15}, {"acme", "handbook", 2, 3}, {"birch", "", 1, 1}}
	if err != nil || !slices.Equal(report.Losses, want) || report.Reapplied != 11 || db.accesses != 3 {
		t.Errorf("%+v, %d audit records, %v; want the losses %v", report, db.accesses, err, want)
	}
}

func TestARecoveryTurnsTheAnswerLogOffAgainButNeverOn_L10(t *testing.T) {
	for log, want := range map[tenant.AnswerLog]int{tenant.AnswerLogOff: 1, tenant.AnswerLogNamed: 0} {
		db := &standby{}
		r := &Recovery{env: Env{Tenants: db}}
		lost := &tenant.ReviewSettingsSet{ReviewSettings: tenant.ReviewSettings{Log: log}}

		_, err := r.reapply(t.Context(), change{tenant: "acme", event: lost})
		if err != nil || len(db.changes) != want || subjectOf(lost) == "" {
			t.Errorf("for log %d, re-applied %q: %v", log, db.changes, err)
		}
	}
}
