package clusterops

import (
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/internal/breaker"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	"granary.dev/granary/storage/postgres"
)

// DescribeSelf adds this node's open circuit breakers, load, problems and pool statistics to its status.
func (s *Service) DescribeSelf(d *nodev1.NodeDescription) {
	d.Breakers = s.openBreakers()
	d.Work = s.cfg.Load.report(s.cfg.Grains.Stats())
	d.Work.Backlog = s.cfg.Grains.Backlog()
	d.Builds = s.cfg.Grains.Builds(maxBuildsReported)
	d.FailingGrains, _ = s.FailingGrains()
	d.Problems = append(d.Problems, s.modelProblems()...)
	d.BackupDuty = s.cfg.BackupDuty
	d.Resources = s.describeResources()
	d.LostVectorScopes = s.lostVectorScopes()
	d.Healthy = len(d.GetProblems()) == 0

	stats := s.cfg.Database.Stats()
	for name, p := range map[string]postgres.PoolStats{"commits": stats.Commits, "bulk": stats.Bulk} {
		d.Pools = append(d.Pools, &nodev1.NodePool{
			Name:        name,
			Max:         p.Max,
			Acquired:    p.Acquired,
			Waits:       p.Waited,
			WaitSeconds: p.WaitTime.Seconds(),
		})
	}

	for _, r := range s.cfg.Grains.Rerankings(maxRerankingsReported) {
		d.Rerankings = append(d.Rerankings, &nodev1.NodeReranking{
			Tenant:   r.Tenant,
			Grain:    r.KnowledgeBase,
			Searches: r.Searches,
			Changed:  r.Changed,
			Seconds:  r.Took.Seconds(),
		})
	}
}

// openBreakers lists the circuit breakers circuit breakers that are not closed.
func (s *Service) openBreakers() []*nodev1.NodeBreaker {
	var out []*nodev1.NodeBreaker
	for _, b := range s.cfg.Breakers.States() {
		if b.Phase == breaker.Closed {
			continue
		}
		out = append(out, &nodev1.NodeBreaker{
			Service:   b.Service,
			Operation: b.Operation,
			HalfOpen:  b.Phase == breaker.HalfOpen,
			Since:     timestamppb.New(b.Since),
			Again:     timestamppb.New(b.RetryAt),
			Failure:   b.Kind,
			Failed:    timestamppb.New(b.LastFailure),
		})
	}
	return out
}

// maxRerankingsReported limits the knowledge bases whose reranking statistics a status includes.
const maxRerankingsReported = 100

// FailingGrains lists the grains that this node cannot load or write. Failures during a database outage
// that has ended do not count. See [grain.Failures.List] for stuck.
func (s *Service) FailingGrains() (ids []string, stuck bool) {
	return s.cfg.Grains.Failures().List(s.cfg.Heartbeat.RecoveredAt(), time.Now())
}

// modelProblems describes the models that knowledge bases have needed on this node, and that it lacks.
func (s *Service) modelProblems() (out []string) {
	if s.cfg.Cluster.StandsBy() {
		out = append(out, "takes no partitions until it has the embedding model that another host has")
	}
	for _, id := range s.cfg.Grains.MissingModels() {
		out = append(out, "lacks the embedding model "+id)
	}
	return out
}
