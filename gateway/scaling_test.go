package gateway_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestScalingSizesAreValidated_G1(t *testing.T) {
	_, s, c := startCluster(t)
	api, search := v1.ScalingGroup_SCALING_GROUP_API, v1.ScalingGroup_SCALING_GROUP_VECTOR_SEARCH
	_, err := c.GetScalingPlan(t.Context(), &v1.GetScalingPlanRequest{Sizes: []*v1.ScalingSize{
		{
			Group:        api,
			Instances:    4,
			MinInstances: 2,
			MaxInstances: 9,
			UnchangedFor: durationpb.New(time.Minute),
		},
		{Group: search},
	}})
	if err != nil || s.last() != "scaling 2" {
		t.Fatalf("asked %s, %v", s.last(), err)
	}
	for name, bad := range map[string][]*v1.ScalingSize{
		"twice":           {{Group: api}, {Group: api}},
		"no group":        {{}},
		"unknown group":   {{Group: 99}},
		"fewer than none": {{Group: api, Instances: -1}},
		"in the future":   {{Group: api, UnchangedFor: durationpb.New(-time.Second)}},
	} {
		if _, err := c.GetScalingPlan(
			t.Context(),
			&v1.GetScalingPlanRequest{Sizes: bad},
		); err == nil ||
			!slices.ContainsFunc(
				[]string{"twice", "sizes"},
				func(s string) bool { return strings.Contains(err.Error(), s) },
			) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
