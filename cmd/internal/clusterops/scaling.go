package clusterops

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cluster/scaling"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// survey is the current load of the cluster's scaling groups.
type survey struct {
	groups      map[scaling.Group]scaling.Reading
	shared      map[scaling.Group]scaling.Group // the other group that runs on the same nodes
	unreachable []string
	unsettled   string // why the cluster must not scale in now; "" if it may

	workers     []*nodev1.NodeDescription
	offloadable int // the part of the processing queue that workers could take
	limited     scaling.Limited
	searches    []scaling.SearchLoad
}

// survey collects the load of all nodes.
func (s *Service) survey(ctx context.Context) survey {
	descriptions, unreachable := s.collectDescriptions(ctx)
	out := survey{
		groups:      make(map[scaling.Group]scaling.Reading),
		shared:      make(map[scaling.Group]scaling.Group),
		unreachable: unreachable,
	}
	roles := make(map[string][]string)
	for _, n := range s.knownPeers() {
		roles[n.Id] = n.Roles
	}
	var api, hosts []*nodev1.NodeDescription
	for _, d := range descriptions {
		if d.GetPhase() == "parting" || d.GetPhase() == "over" {
			continue // a leaving node no longer counts as capacity
		}
		if len(d.GetProblems()) > 0 {
			name, _, _ := strings.Cut(d.GetNode(), "#")
			out.unsettled = fmt.Sprintf("%s is unhealthy", name)
		}
		r := roles[d.GetNode()]
		if servesClients(r, d) {
			api = append(api, d)
		}
		if slices.Contains(r, RoleHost) {
			hosts = append(hosts, d)
		} else if slices.Contains(r, RoleWorker) && !slices.Contains(r, RoleGateway) {
			out.workers = append(out.workers, d)
		}
	}
	switch v := s.cfg.Cluster.View(); {
	case len(unreachable) > 0:
		out.unsettled = unreachable[0] + " is not responding"
	case v.Moving(),
		slices.ContainsFunc(v.Members, func(m protocol.Member) bool { return m.State == protocol.Joining || m.State == protocol.Draining }):
		out.unsettled = "partitions are rebalancing"
	}
	out.groups[scaling.API] = sumReadings(api, (*nodev1.NodeWork).GetCalls, (*nodev1.NodeWork).GetCallSeconds)
	if slices.Equal(api, hosts) {
		out.shared[scaling.API] = scaling.Processing
	}

	processing := sumReadings(hosts, nil, nil)
	out.offloadable, processing.Queue, out.limited = sumBacklogs(hosts)
	processing.Queue += out.offloadable
	out.groups[scaling.Processing] = processing

	out.searches = searchLoads(hosts)
	search := sumReadings(hosts, (*nodev1.NodeWork).GetSearches, (*nodev1.NodeWork).GetSearchSeconds)
	if s.cfg.Qdrant != nil {
		search = scaling.Reading{Latency: search.Latency} // Qdrant's load is unknown
	} else {
		out.shared[scaling.VectorSearch] = scaling.Processing
	}
	out.groups[scaling.VectorSearch] = search
	return out
}

// servesClients reports whether a node counts for the API's load. A gateway that only writes backups does not: idle, it
// would hide an overload of the others, and its backups would pass for requests.
func servesClients(roles []string, d *nodev1.NodeDescription) bool {
	return slices.Contains(roles, RoleGateway) && d.GetBackupDuty() != nodev1.BackupDuty_BACKUP_DUTY_DEDICATED
}

// sumReadings aggregates the load of a group's nodes. If calls and seconds are set, it computes their mean
// latency.
func sumReadings(
	nodes []*nodev1.NodeDescription,
	calls func(*nodev1.NodeWork) int64,
	seconds func(*nodev1.NodeWork) float64,
) scaling.Reading {
	r := scaling.Reading{Instances: len(nodes)}
	pulses := make([]scaling.Pulse, 0, len(nodes))
	count, total := int64(0), 0.
	for _, d := range nodes {
		w := d.GetWork()
		p := make(scaling.Pulse, len(w.GetUsed()))
		for i, v := range w.GetUsed() {
			p[i] = float64(v)
		}
		pulses = append(pulses, p)
		r.Memory += w.GetMemory()
		if started := d.GetStarted(); started != nil && started.AsTime().After(r.Newest) {
			r.Newest = started.AsTime()
		}
		if calls == nil {
			continue
		}
		count, total = count+calls(w), total+seconds(w)
	}
	if count > 0 {
		r.Latency = time.Duration(total / float64(count) * float64(time.Second))
	}
	r.Use(scaling.Sum(pulses))
	return r
}

var scalingGroups = map[scaling.Group]v1.ScalingGroup{
	scaling.API:          v1.ScalingGroup_SCALING_GROUP_API,
	scaling.Processing:   v1.ScalingGroup_SCALING_GROUP_PROCESSING,
	scaling.VectorSearch: v1.ScalingGroup_SCALING_GROUP_VECTOR_SEARCH,
	scaling.Workers:      v1.ScalingGroup_SCALING_GROUP_WORKERS,
}

// ScalingPlan implements operator.Cluster.
func (s *Service) ScalingPlan(ctx context.Context, sizes []*v1.ScalingSize) (*v1.GetScalingPlanResponse, error) {
	seen, now := s.survey(ctx), time.Now()
	out := &v1.GetScalingPlanResponse{UnreachableNodes: nodeNames(seen.unreachable)}

	// Workers are the cheaper way to add CPUs, unless the caller is an autoscaler that does not manage them.
	workerSize := findSize(sizes, scaling.Workers)
	scalesWorkers := len(seen.workers) > 0 && (workerSize != nil || findSize(sizes, scaling.Processing) == nil)

	err := s.history.withHistory(ctx, now, func(h scaling.History, models map[scaling.Group]*scaling.Model) {
		for _, g := range scaling.Groups() {
			size := findSize(sizes, g)
			r := seen.groups[g]
			if r.Instances == 0 {
				r.Instances = int(size.GetInstances()) // only the autoscaler knows Qdrant's size
			}
			state := scaling.State{
				Group:     g,
				Instances: cmp.Or(int(size.GetInstances()), r.Instances),
				Least:     int(size.GetMinInstances()),
				Most:      int(size.GetMaxInstances()),
				Now:       r,
				Recent:    h.Recent(now, g),
				Forecast:  models[g].Forecast(now, r.Load),
				Unsettled: seen.unsettled,
			}
			if g == scaling.Processing {
				state.Limited = seen.limited
				state.Searches = seen.searches
				if scalesWorkers {
					state.Now.Queue -= seen.offloadable
				}
			}
			state.Since = scaling.Unchanged(state.Recent, r.Instances, r.Newest, now)
			if size.GetUnchangedFor() != nil {
				state.Since = size.GetUnchangedFor().AsDuration()
			}
			d := decisionToProto(state, scaling.Decide(state))
			if other, ok := seen.shared[g]; ok {
				d.SharedWith = scalingGroups[other]
			}
			out.Decisions = append(out.Decisions, d)
		}
	})

	if len(seen.workers) > 0 || workerSize != nil {
		state := seen.workerState(workerSize, now)
		out.Decisions = append(out.Decisions, decisionToProto(state, scaling.Decide(state)))
	}
	return out, err
}

func decisionToProto(s scaling.State, d scaling.Decision) *v1.ScalingDecision {
	out := &v1.ScalingDecision{
		Group:           scalingGroups[s.Group],
		Instances:       int32(s.Instances),
		ReadyInstances:  int32(s.Now.Instances),
		TargetInstances: int32(d.Target),
		Load:            s.Now.Load,
		ExpectedLoad:    s.Forecast.Load,
		QueueLength:     int64(s.Now.Queue),
	}
	for _, r := range d.Reasons {
		out.Reasons = append(out.Reasons, &v1.ScalingReason{Reason: r.Code, Message: r.Message})
	}
	if s.Now.Latency > 0 {
		out.Latency = durationpb.New(s.Now.Latency)
	}
	switch {
	case s.Now.Load <= 0, s.Group == scaling.Workers:
	case s.Forecast.By == scaling.ByCalendar:
		out.Forecast = v1.ForecastMethod_FORECAST_METHOD_CALENDAR
	default:
		out.Forecast = v1.ForecastMethod_FORECAST_METHOD_TREND
	}
	return out
}

// recordHistory stores a sample of each group's load at the end of each five-minute interval. One node does
// that for the cluster.
func (s *Service) recordHistory(ctx context.Context, now time.Time) {
	over := now.Truncate(scaling.SampleEvery)
	if s.history == nil || now.Sub(over) >= scaling.BeatEvery || !s.isHistoryWriter() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	samples := make(map[scaling.Group]scaling.Sample)
	for g, r := range s.survey(ctx).groups {
		if r.Instances > 0 {
			samples[g] = r.Sample()
		}
	}
	if err := s.history.put(ctx, over.Add(-scaling.SampleEvery), samples); err != nil && ctx.Err() == nil {
		s.cfg.Logger.Warn("failed to write the cluster's load history", slog.Any("error", err))
	}
}

// isHistoryWriter reports whether this node has the lowest name among the live members.
func (s *Service) isHistoryWriter() bool {
	v, first := s.cfg.Cluster.View(), ""
	for i := range v.Members {
		if m := &v.Members[i]; m.State == protocol.Live && (first == "" || m.Name < first) {
			first = m.Name
		}
	}
	return first == s.cfg.Node
}
