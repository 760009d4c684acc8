package operator

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ScalingGroup is a part of a cluster that grows and shrinks by itself.
type ScalingGroup string

// The groups.
const (
	ScalingAPI          ScalingGroup = "api"
	ScalingProcessing   ScalingGroup = "processing"
	ScalingVectorSearch ScalingGroup = "vector-search"
)

// ScalingSize is what whoever runs a group knows of it. What is unknown is zero.
type ScalingSize struct {
	Group       ScalingGroup
	Instances   int // that were asked for
	Least, Most int
	Unchanged   *time.Duration // since that number was changed
}

// ScalingPlan is how many instances each group should have.
type ScalingPlan struct {
	Decisions   []ScalingDecision
	Unreachable []string // names of nodes that did not answer
}

// ScalingDecision is how many instances a group should have. Loads are in instances that
// would be fully used.
type ScalingDecision struct {
	Group                    ScalingGroup
	Instances, Ready, Target int
	Reasons                  []ScalingReason
	SharedWith               ScalingGroup // whose nodes they are, too; "" for nobody's
	Load, Expected           float64
	Calendar                 bool // the forecast went by it, and not by the last hour
	Latency                  time.Duration
	Queue                    int
}

// ScalingReason says why.
type ScalingReason struct{ Code, Message string }

var scalingGroups = map[v1.ScalingGroup]ScalingGroup{
	v1.ScalingGroup_SCALING_GROUP_API: ScalingAPI, v1.ScalingGroup_SCALING_GROUP_PROCESSING: ScalingProcessing,
	v1.ScalingGroup_SCALING_GROUP_VECTOR_SEARCH: ScalingVectorSearch,
}

func encodeScalingGroup(g ScalingGroup) v1.ScalingGroup {
	for wire, group := range scalingGroups {
		if group == g {
			return wire
		}
	}
	return v1.ScalingGroup_SCALING_GROUP_UNSPECIFIED
}

// GetScalingPlan implements the service.
func (s operations) GetScalingPlan(ctx context.Context, req *v1.GetScalingPlanRequest) (*v1.GetScalingPlanResponse, error) {
	c, err := s.cluster()
	if err != nil {
		return nil, err
	}
	var sizes []ScalingSize
	seen := make(map[v1.ScalingGroup]bool)
	for _, z := range req.GetSizes() {
		if seen[z.GetGroup()] {
			return nil, rpc.Invalid(kb.ReasonRequestInvalid, "sizes", "A group is listed twice. List each group only once.")
		}
		seen[z.GetGroup()] = true
		size := ScalingSize{Group: scalingGroups[z.GetGroup()], Instances: int(z.GetInstances()), Least: int(z.GetMinInstances()), Most: int(z.GetMaxInstances())}
		if z.GetUnchangedFor() != nil {
			d := z.GetUnchangedFor().AsDuration()
			size.Unchanged = &d
		}
		sizes = append(sizes, size)
	}
	plan, err := c.ScalingPlan(ctx, sizes)
	if err != nil {
		return nil, err
	}
	out := &v1.GetScalingPlanResponse{}
	for _, d := range plan.Decisions {
		out.Decisions = append(out.Decisions, encodeScaling(d))
	}
	for _, n := range plan.Unreachable {
		out.UnreachableNodes = append(out.UnreachableNodes, nodesPrefix+n)
	}
	return out, nil
}

func encodeScaling(d ScalingDecision) *v1.ScalingDecision {
	out := &v1.ScalingDecision{Group: encodeScalingGroup(d.Group), Instances: int32(d.Instances), ReadyInstances: int32(d.Ready), TargetInstances: int32(d.Target),
		SharedWith: encodeScalingGroup(d.SharedWith), Load: d.Load, ExpectedLoad: d.Expected, QueueLength: int64(d.Queue)}
	for _, r := range d.Reasons {
		out.Reasons = append(out.Reasons, &v1.ScalingReason{Reason: r.Code, Message: r.Message})
	}
	if d.Latency > 0 {
		out.Latency = durationpb.New(d.Latency)
	}
	switch {
	case d.Load <= 0:
	case d.Calendar:
		out.Forecast = v1.ForecastMethod_FORECAST_METHOD_CALENDAR
	default:
		out.Forecast = v1.ForecastMethod_FORECAST_METHOD_TREND
	}
	return out
}
