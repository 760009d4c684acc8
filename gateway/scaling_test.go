package gateway_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/gateway/service/operator"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestScalingPlanReachesOperators_G1(t *testing.T) {
	_, s, c := startCluster(t)
	s.scaling = operator.ScalingPlan{Unreachable: []string{"n2"}, Decisions: []operator.ScalingDecision{
		{Group: operator.ScalingAPI, Instances: 4, Ready: 3, Target: 8, SharedWith: operator.ScalingProcessing, Load: 2.5, Expected: 3, Calendar: true, Latency: time.Second, Queue: 7,
			Reasons: []operator.ScalingReason{{Code: "CPU_HIGH", Message: "m"}}},
		{Group: operator.ScalingVectorSearch}}}
	api, search := v1.ScalingGroup_SCALING_GROUP_API, v1.ScalingGroup_SCALING_GROUP_VECTOR_SEARCH
	got, err := c.GetScalingPlan(t.Context(), &v1.GetScalingPlanRequest{Sizes: []*v1.ScalingSize{
		{Group: api, Instances: 4, MinInstances: 2, MaxInstances: 9, UnchangedFor: durationpb.New(time.Minute)}, {Group: search}}})
	if err != nil {
		t.Fatal(err)
	}
	same(t, got, &v1.GetScalingPlanResponse{UnreachableNodes: []string{"nodes/n2"}, Decisions: []*v1.ScalingDecision{
		{Group: api, Instances: 4, ReadyInstances: 3, TargetInstances: 8, SharedWith: v1.ScalingGroup_SCALING_GROUP_PROCESSING, Load: 2.5, ExpectedLoad: 3,
			Forecast: v1.ForecastMethod_FORECAST_METHOD_CALENDAR, Latency: durationpb.New(time.Second), QueueLength: 7,
			Reasons: []*v1.ScalingReason{{Reason: "CPU_HIGH", Message: "m"}}},
		{Group: search}}})
	if len(s.sizes) != 2 || s.sizes[0].Instances != 4 || s.sizes[0].Least != 2 || s.sizes[0].Most != 9 || *s.sizes[0].Unchanged != time.Minute || s.sizes[1].Unchanged != nil {
		t.Errorf("the cluster was asked for %+v", s.sizes)
	}
	for name, bad := range map[string][]*v1.ScalingSize{
		"twice": {{Group: api}, {Group: api}}, "no group": {{}}, "unknown group": {{Group: 99}}, "fewer than none": {{Group: api, Instances: -1}},
		"in the future": {{Group: api, UnchangedFor: durationpb.New(-time.Second)}},
	} {
		if _, err := c.GetScalingPlan(t.Context(), &v1.GetScalingPlanRequest{Sizes: bad}); err == nil || !slices.ContainsFunc([]string{"twice", "sizes"}, func(s string) bool { return strings.Contains(err.Error(), s) }) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
