package actors_test

import (
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestOnlyAWriteFetchesTheHandoversAndItFailsWithoutThem_M9(t *testing.T) {
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		const kim = "kim@example.com"
		c := env.createKB("hr")
		share := func(id string) *nodev1.KnowledgeBaseCall {
			call := c.addCall(id, id)
			readers := &granaryv1.AllowList{Principals: []string{"user:" + kim}}
			call.GetAddDocument().GetSpec().Access = &granaryv1.AccessRule{Allow: []*granaryv1.AllowList{readers}}
			return call
		}
		c.must(share("before"))

		env.tenantCall(&nodev1.TenantCall{Operation: &nodev1.TenantCall_CreateMember{CreateMember: &nodev1.CreateMember{
			Id:      "kim",
			Request: &granaryv1.CreateMemberRequest{Email: kim, Grants: []*granaryv1.AccessGrant{{Role: "viewer"}}},
		}}})
		rename := &granaryv1.UpdateMemberRequest{
			Name:       "members/" + kim,
			Email:      "nord@example.com",
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"email"}},
		}
		env.tenantCall(&nodev1.TenantCall{Operation: &nodev1.TenantCall_UpdateMember{UpdateMember: rename}})

		refresh := &nodev1.TenantCall_GetSettings{GetSettings: &nodev1.GetSettings{Subscriber: "hr"}}
		got := env.tenantCall(&nodev1.TenantCall{Operation: refresh}).GetSettings()
		if got.GetPeriodCount() != 1 || len(got.GetHandovers()) > 0 {
			t.Errorf("the settings are %v", got)
		}

		// This caller does not know of the handover, like a connector's run.
		c.must(share("after"))
		if c.ready("before").GetAccess().GetId() == c.ready("after").GetAccess().GetId() {
			t.Error("a later grant has gone to the earlier holder")
		}

		ahead := withKey(share("ahead"), "ahead")
		ahead.Header.Reader = &nodev1.Reader{PeriodCount: 2}
		_, err := c.call(ahead)
		wantUnavailable(t, "a write whose handover cannot be fetched", err, apierror.ReasonUnavailable)
	})
}
