package metrics

import (
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"granary.dev/granary/actors"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// replicaFields returns the series of replicas (A11). Owners report them, because a replica that is cut off does not know
// its lag.
func replicaFields() []field[actors.Stats] {
	searches := prometheus.NewDesc("granary_replica_searches_total",
		"Searches that this node sent to a replica: answered, or fallback if the owner had to answer.",
		[]string{"outcome"}, nil)
	answered := func(s actors.Stats) float64 { return float64(s.Replicas.Answered) }
	fellBack := func(s actors.Stats) float64 { return float64(s.Replicas.FellBack) }

	lag := prometheus.NewDesc("granary_replica_lag_seconds",
		"Largest lag among the serving replicas of this node's knowledge bases.", nil, nil)

	fields := []field[actors.Stats]{
		{searches, prometheus.CounterValue, answered, []string{"answered"}},
		{searches, prometheus.CounterValue, fellBack, []string{"fallback"}},
		{lag, prometheus.GaugeValue, maxReplicaLag, nil},
	}

	replicas := prometheus.NewDesc("granary_replicas",
		"Replicas of this node's knowledge bases: loading, serving, unreachable, no_memory, failed.",
		[]string{"state"}, nil)
	for number, name := range granaryv1.ReplicaState_name {
		if state := granaryv1.ReplicaState(number); state != granaryv1.ReplicaState_REPLICA_STATE_UNSPECIFIED {
			label := strings.ToLower(strings.TrimPrefix(name, "REPLICA_STATE_"))
			count := func(s actors.Stats) float64 { return float64(len(replicasIn(state, s))) }
			fields = append(fields, field[actors.Stats]{replicas, prometheus.GaugeValue, count, []string{label}})
		}
	}
	return fields
}

func maxReplicaLag(s actors.Stats) (seconds float64) {
	for _, r := range replicasIn(granaryv1.ReplicaState_REPLICA_STATE_SERVING, s) {
		seconds = max(seconds, r.GetLag().AsDuration().Seconds())
	}
	return seconds
}

func replicasIn(state granaryv1.ReplicaState, s actors.Stats) (found []*granaryv1.Replica) {
	for _, set := range s.Replicas.Sets {
		for _, r := range set.GetReplicas() {
			if r.GetState() == state {
				found = append(found, r)
			}
		}
	}
	return found
}
