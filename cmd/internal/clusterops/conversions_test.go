package clusterops

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cluster/scaling"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func expectMessage(t *testing.T, got, want proto.Message) {
	t.Helper()
	if !proto.Equal(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestHealthIsItsWorstProblem_A7(t *testing.T) {
	h := healthReport{&v1.ClusterHealth{State: v1.HealthState_HEALTH_STATE_OK}}
	second := func(n int64) *timestamppb.Timestamp { return &timestamppb.Timestamp{Seconds: n} }
	for i, step := range []struct {
		member peer
		reason string
		state  v1.HealthState
	}{
		{peer{Node: &v1.Node{LeaseAge: durationpb.New(time.Second)}}, "", v1.HealthState_HEALTH_STATE_OK},
		{peer{Node: &v1.Node{LeaseAge: durationpb.New(time.Hour)}}, "LEASE_MISSING", degraded},
		{peer{Node: &v1.Node{Problems: []string{"disk full"}}}, "NODE_SICK", degraded},
		{peer{Node: &v1.Node{Gossip: v1.GossipState_GOSSIP_STATE_SUSPECT}}, "NODE_UNREACHABLE", unavailable},
		{peer{Node: &v1.Node{Name: "nodes/n1"}, breakers: []*nodev1.NodeBreaker{
			{Service: "database", Operation: "bulk", HalfOpen: true, Failure: "timeout", Since: second(1), Again: second(2), Failed: second(3)}}}, "DEPENDENCY_AWAY", unavailable},
	} {
		step.member.name = "n1"
		h.addMember(&step.member, time.Minute)
		if h.State != step.state || len(h.Problems) != i || h.ActiveMembers != int32(i+1) ||
			i > 0 && (h.Problems[i-1].Reason != step.reason || h.Problems[i-1].Node != "nodes/n1") {
			t.Fatalf("after %s: %v", step.reason, h)
		}
	}
	expectMessage(t, h.Breakers[0], &v1.Breaker{
		Node:            "nodes/n1",
		Service:         "database",
		Operation:       "bulk",
		State:           v1.BreakerState_BREAKER_STATE_HALF_OPEN,
		LastFailure:     "timeout",
		SinceTime:       second(1),
		NextTryTime:     second(2),
		LastFailureTime: second(3),
	})
}

func TestMovesAndScalingDecisionsReachOperators_A7_G1(t *testing.T) {
	expectMessage(t, moveToProto(&nodev1.NodeMove{
		Tenant:  "acme",
		From:    "n1",
		To:      "n2",
		Why:     "overloaded",
		ToScore: &nodev1.NodeScore{Total: .9, Locality: .8, Headroom: 1, Nearness: .7},
	}),
		&v1.TenantMove{
			Tenant:  "tenants/acme",
			From:    "nodes/n1",
			To:      "nodes/n2",
			Reason:  "OVERLOADED",
			ToScore: &v1.PlacementScore{Total: .9, Locality: .8, Headroom: 1, Nearness: .7},
		})

	state := scaling.State{
		Group:     scaling.API,
		Instances: 4,
		Now:       scaling.Reading{Instances: 3, Load: 2.5, Latency: time.Second, Queue: 7},
		Forecast:  scaling.Forecast{Load: 3, By: scaling.ByCalendar},
	}
	expectMessage(t, decisionToProto(state, scaling.Decision{
		Target:  8,
		Reasons: []scaling.Reason{{Code: "CPU_HIGH", Message: "m"}},
	}),
		&v1.ScalingDecision{
			Group:           v1.ScalingGroup_SCALING_GROUP_API,
			Instances:       4,
			ReadyInstances:  3,
			TargetInstances: 8,
			Load:            2.5,
			ExpectedLoad:    3,
			Forecast:        v1.ForecastMethod_FORECAST_METHOD_CALENDAR,
			Latency:         durationpb.New(time.Second),
			QueueLength:     7,
			Reasons:         []*v1.ScalingReason{{Reason: "CPU_HIGH", Message: "m"}},
		})
	expectMessage(
		t,
		decisionToProto(scaling.State{Group: scaling.VectorSearch}, scaling.Decision{}),
		&v1.ScalingDecision{Group: v1.ScalingGroup_SCALING_GROUP_VECTOR_SEARCH},
	)
}
