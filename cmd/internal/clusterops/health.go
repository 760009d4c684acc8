package clusterops

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/domain/storeapi"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// storeTimeout bounds a query of a health check.
const storeTimeout = 2 * time.Second

// maxDeadLettersCounted keeps the health check cheap.
const maxDeadLettersCounted = 1000

// maxFailingNamed limits the failing grains that a problem names.
const maxFailingNamed = 5

// Health implements operator.Cluster.
func (s *Service) Health(ctx context.Context) (*v1.ClusterHealth, error) {
	peers := s.describeAll(ctx)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return s.assessHealth(ctx, peers), nil
}

const (
	degraded    = v1.HealthState_HEALTH_STATE_DEGRADED    // everything is served, with reduced capacity or redundancy
	unavailable = v1.HealthState_HEALTH_STATE_UNAVAILABLE // something is not served
)

// healthReport collects problems. Its state is that of the worst.
type healthReport struct{ *v1.ClusterHealth }

// add records a problem. node is "" if it concerns none, and count 0 if nothing is counted.
func (h healthReport) add(reason string, state v1.HealthState, node string, count int64, format string, args ...any) {
	h.State = max(h.State, state)
	h.Problems = append(h.Problems, &v1.HealthProblem{
		Reason:  reason,
		State:   state,
		Node:    rpc.Name(rpc.NodesPrefix, node),
		Count:   count,
		Message: fmt.Sprintf(format, args...),
	})
}

// assessHealth lists the problems of the nodes and of the store.
func (s *Service) assessHealth(ctx context.Context, peers []*peer) *v1.ClusterHealth {
	v := s.cfg.Cluster.View()
	h := healthReport{&v1.ClusterHealth{State: v1.HealthState_HEALTH_STATE_OK, ViewVersion: v.Version}}
	s.storeHealth(ctx, h)
	s.rewindHealth(ctx, h)
	s.vectorHealth(ctx, h, peers)
	if message := s.cfg.Pause.Message(); message != "" {
		h.add(operator.HealthPaused, degraded, "", 0, "%s", message)
	}
	for _, p := range peers {
		if p.State == v1.NodeState_NODE_STATE_JOINING || p.State == v1.NodeState_NODE_STATE_LIVE ||
			p.State == v1.NodeState_NODE_STATE_DRAINING {
			h.addMember(p, s.cfg.Lease)
		} else if p.isUnhealthyHost() {
			// A host that waits for its model is no member, but the cluster lacks its capacity.
			h.add(operator.HealthSick, degraded, p.name, 0, "Node %s: %s.", p.name, strings.Join(p.Problems, "; "))
		}
	}
	if h.ActiveMembers == 0 {
		h.add(operator.HealthUnreachable, unavailable, "", 0, "The cluster has no active nodes.")
	}
	if v.Moving() {
		h.add(operator.HealthMoving, degraded, "", 0, "Partitions are rebalancing (round %d).", v.Round)
	}
	return h.ClusterHealth
}

// isUnhealthyHost reports whether the node is a host that responds, and reports problems.
func (p *peer) isUnhealthyHost() bool {
	return slices.Contains(p.Roles, RoleHost) && len(p.Problems) > 0 && !p.isUnreachable()
}

func (h healthReport) addMember(p *peer, lease time.Duration) {
	h.ActiveMembers++
	switch age := p.LeaseAge.AsDuration(); {
	case p.Gossip == v1.GossipState_GOSSIP_STATE_SUSPECT || p.Gossip == v1.GossipState_GOSSIP_STATE_GONE || p.isUnreachable():
		h.add(operator.HealthUnreachable, unavailable, p.name, int64(p.Partitions),
			"Node %s is not responding; it owns %d partitions.", p.name, p.Partitions)
	case len(p.Problems) > 0:
		h.add(operator.HealthSick, degraded, p.name, 0, "Node %s: %s.", p.name, strings.Join(p.Problems, "; "))
	case age > lease:
		h.add(operator.HealthLeaseMissing, degraded, p.name, 0, "Node %s has not renewed its lease for %v.",
			p.name, age)
	}
	for _, b := range p.breakers {
		state := v1.BreakerState_BREAKER_STATE_OPEN
		if b.GetHalfOpen() {
			state = v1.BreakerState_BREAKER_STATE_HALF_OPEN
		}
		h.Breakers = append(h.Breakers, &v1.Breaker{
			Node:            p.Name,
			Service:         b.GetService(),
			Operation:       b.GetOperation(),
			State:           state,
			LastFailure:     b.GetFailure(),
			SinceTime:       rpc.Timestamp(b.GetSince().AsTime()),
			NextTryTime:     rpc.Timestamp(b.GetAgain().AsTime()),
			LastFailureTime: rpc.Timestamp(b.GetFailed().AsTime()),
		})
		h.add(operator.HealthDependencyAway, degraded, p.name, 0, "Node %s has an open circuit breaker for %s:%s: %s.",
			p.name, b.GetService(), b.GetOperation(), b.GetFailure())
	}
	if failing := p.failingGrains; len(failing) > 0 {
		h.add(
			operator.HealthGrainsFailing,
			unavailable,
			p.name,
			int64(len(failing)),
			"Node %s cannot load or write %s. Its log has the errors.",
			p.name,
			strings.Join(failing[:min(len(failing), maxFailingNamed)], ", "),
		)
	}
	h.addThrashing(p)
	if p.PendingHandovers > 0 {
		h.add(operator.HealthHandovers, degraded, p.name, p.PendingHandovers, "Node %s is handing over %d grains.",
			p.name, p.PendingHandovers)
	}
}

func (p *peer) isUnreachable() bool { return len(p.Problems) == 1 && p.Problems[0] == notResponding }

// notResponding is the problem of a node whose status request failed.
const notResponding = "not responding"

func (s *Service) storeHealth(ctx context.Context, h healthReport) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	letters, err := s.cfg.Store.DeadLetters(ctx, storeapi.DeadLetterRow{}, maxDeadLettersCounted)
	switch {
	case err != nil && !errors.Is(err, context.Canceled):
		h.add(operator.HealthStoreUnavailable, unavailable, "", 0, "The store is not responding, so writes fail.")
	case !s.cfg.Heartbeat.IsWritable(s.cfg.Lease):
		h.add(operator.HealthStoreUnavailable, unavailable, "", 0,
			"The database answers reads but accepts no writes. Check its synchronous standbys and its disk.")
	case s.cfg.IsDiskFull != nil && s.cfg.IsDiskFull():
		h.add(operator.HealthStoreFull, unavailable, "", 0,
			"The disk is full, so writes are rejected. Reads and deletions still work.")
	case len(letters) > 0:
		h.add(operator.HealthDeadLetters, degraded, "", int64(len(letters)),
			"%d documents failed permanently. Run granary cluster dead-letters.", len(letters))
	}
}
