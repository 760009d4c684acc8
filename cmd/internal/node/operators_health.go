package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/domain/journal"
)

// storeTime bounds how long the store may take to show that it is there.
const storeTime = 2 * time.Second

// deadLettersCounted is how many dead letters are counted at most.
const deadLettersCounted = 1000

// failingNamed is how many failing grains of a node are named.
const failingNamed = 5

// Health implements operator.Cluster.
func (o *operators) Health(ctx context.Context) (operator.ClusterHealth, error) {
	nodes, err := o.Nodes(ctx)
	if err != nil {
		return operator.ClusterHealth{}, err
	}
	return o.judge(ctx, nodes), nil
}

// judge says what is wrong with nodes and what they share.
func (o *operators) judge(ctx context.Context, nodes []operator.ClusterNode) operator.ClusterHealth {
	v := o.n.cluster.View()
	out := operator.ClusterHealth{View: v.Version}
	add := func(reason string, state operator.HealthState, node string, count int64, format string, args ...any) {
		out.Problems = append(out.Problems, operator.HealthProblem{Reason: reason, State: state, Node: node, Count: count,
			Message: fmt.Sprintf(format, args...)})
	}
	o.storeHealth(ctx, add)
	out.Problems = append(out.Problems, o.rewindProblems(ctx)...)
	if message := o.n.pause.message(); message != "" {
		add(operator.HealthPaused, operator.HealthDegraded, "", 0, "%s", message)
	}
	for i := range nodes {
		n := &nodes[i]
		if n.State != operator.NodeJoining && n.State != operator.NodeLive && n.State != operator.NodeDraining {
			continue
		}
		out.Active++
		switch {
		case n.GossipState != operator.GossipAlive && n.GossipState != operator.GossipUnknown || unanswered(n):
			add(operator.HealthUnreachable, operator.HealthUnavailable, n.Name, int64(n.Partitions), "Node %s is not responding; it owns %d partitions.", n.Name, n.Partitions)
		case len(n.Problems) > 0:
			add(operator.HealthSick, operator.HealthDegraded, n.Name, 0, "Node %s: %s.", n.Name, strings.Join(n.Problems, "; "))
		case n.LeaseAge > o.n.cfg.Cluster.Lease:
			add(operator.HealthLeaseMissing, operator.HealthDegraded, n.Name, 0, "Node %s has not renewed its lease for %v.", n.Name, n.LeaseAge)
		}
		out.Breakers = append(out.Breakers, n.Breakers...)
		for _, b := range n.Breakers {
			add(operator.HealthDependencyAway, operator.HealthDegraded, n.Name, 0, "Node %s has an open circuit breaker for %s:%s: %s.", n.Name, b.Service, b.Operation, b.Failure)
		}
		if failing := n.FailingGrains; len(failing) > 0 {
			add(operator.HealthGrainsFailing, operator.HealthUnavailable, n.Name, int64(len(failing)), "Node %s cannot load or write %s. Its log has the errors.",
				n.Name, strings.Join(failing[:min(len(failing), failingNamed)], ", "))
		}
		if n.PendingHandover > 0 {
			add(operator.HealthHandovers, operator.HealthDegraded, n.Name, n.PendingHandover, "Node %s is handing over %d grains.", n.Name, n.PendingHandover)
		}
	}
	if out.Active == 0 {
		add(operator.HealthUnreachable, operator.HealthUnavailable, "", 0, "The cluster has no active nodes.")
	}
	if v.Moving() {
		add(operator.HealthMoving, operator.HealthDegraded, "", 0, "Partitions are rebalancing (round %d).", v.Round)
	}
	return out
}

func unanswered(n *operator.ClusterNode) bool {
	return len(n.Problems) == 1 && n.Problems[0] == notAnswering
}

// notAnswering is the problem of a node that could not be asked.
const notAnswering = "not responding"

func (o *operators) storeHealth(ctx context.Context, add func(string, operator.HealthState, string, int64, string, ...any)) {
	ctx, cancel := context.WithTimeout(ctx, storeTime)
	defer cancel()
	letters, err := o.n.store.DeadLetters(ctx, journal.DeadLetterRow{}, deadLettersCounted)
	switch {
	case err != nil && !errors.Is(err, context.Canceled):
		add(operator.HealthStoreUnavailable, operator.HealthUnavailable, "", 0, "The store is not responding, so writes fail.")
	case !o.n.isDatabaseWritable():
		add(operator.HealthStoreUnavailable, operator.HealthUnavailable, "", 0, "The database answers reads but accepts no writes. Check its synchronous standbys and its disk.")
	case len(letters) > 0:
		add(operator.HealthDeadLetters, operator.HealthDegraded, "", int64(len(letters)), "%d documents failed permanently. Run granary cluster dead-letters.", len(letters))
	}
}
