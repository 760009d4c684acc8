package clusterops

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/postgres"
)

// The thresholds above which advice is given.
const (
	adviceAcquired = 1_000 // connections acquired
	adviceWaits    = .05   // the share of them that waited
	adviceWait     = 5 * time.Millisecond
	adviceSearches = 100 // reranked
	adviceChanged  = .05 // the share of them whose top hit changed

	adviceAuditBytes    = 100 << 20
	adviceAuditRequests = 100_000 // in the last seven days
)

// Advice implements operator.Cluster.
func (s *Service) Advice(ctx context.Context) (*v1.GetAdviceResponse, error) {
	found, maxConnections, err := s.cfg.Database.Advise(ctx)
	if err != nil {
		return nil, err
	}
	var out []*v1.Advice
	for _, a := range found {
		out = append(out, &v1.Advice{
			Reason:  a.Reason,
			Subject: a.Subject,
			Figure:  a.Figure,
			Message: a.Message,
			Command: a.Statement,
		})
	}
	audit, err := s.auditAdvice(ctx)
	if err != nil {
		return nil, err
	}
	out = append(out, audit...)
	descriptions, unreachable := s.collectDescriptions(ctx)
	out = append(out, adviseConnections(len(descriptions)+len(unreachable), s.cfg.StoreConnections, maxConnections)...)
	for _, d := range descriptions {
		name, _, _ := strings.Cut(d.GetNode(), "#")
		for _, p := range d.GetPools() {
			out = append(out, advisePool(name, p)...)
		}
		for _, r := range d.GetRerankings() {
			out = append(out, adviseReranking(r)...)
		}
	}
	return &v1.GetAdviceResponse{Advice: out, UnreachableNodes: nodeNames(unreachable)}, ctx.Err()
}

func (s *Service) auditAdvice(ctx context.Context) ([]*v1.Advice, error) {
	size, err := s.cfg.Database.AuditBytes(ctx)
	if err != nil {
		return nil, err
	}
	today := storeapi.DayOf(time.Now())
	days, err := s.cfg.Database.Usage(ctx, "", today-6, today)
	var requests int64
	for _, d := range days {
		requests += d.Calls
	}
	return adviseAudit(s.cfg.AuditRetention, size, requests), err
}

// adviseAudit warns of an audit log without retention that is large or grows quickly.
func adviseAudit(keep time.Duration, size, weeklyRequests int64) []*v1.Advice {
	if keep > 0 || size < adviceAuditBytes && weeklyRequests < adviceAuditRequests {
		return nil
	}
	return []*v1.Advice{
		{
			Reason: operator.AdviceAuditUnbounded,
			Figure: fmt.Sprintf("the audit log takes %d MiB, and recorded %d requests in the last 7 days",
				size>>20, weeklyRequests),
			Message: "The audit log is kept forever. Set a retention period on all nodes, and export the records that you need for longer.",
			Command: "audit: {keep: 8760h}",
		},
	}
}

// collectDescriptions requests the status of every running node, and lists those that did not respond.
func (s *Service) collectDescriptions(
	ctx context.Context,
) (descriptions []*nodev1.NodeDescription, unreachable []string) {
	names := s.runningNames()
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	answers := make([]*nodev1.NodeDescription, len(names))
	var all sync.WaitGroup
	for i, name := range names {
		all.Go(func() { answers[i], _ = s.cfg.Cluster.Describe(ctx, name) })
	}
	all.Wait()
	for i, d := range answers {
		if d == nil {
			unreachable = append(unreachable, names[i])
		}
	}
	return slices.DeleteFunc(answers, func(d *nodev1.NodeDescription) bool { return d == nil }), unreachable
}

// adviseConnections warns if PostgreSQL accepts fewer connections than the nodes' pools can open.
func adviseConnections(nodes, each, maxConnections int) []*v1.Advice {
	if each == 0 {
		each = postgres.Share(maxConnections, nodes)
	}
	if nodes*each <= maxConnections {
		return nil
	}
	return []*v1.Advice{
		{
			Reason: operator.AdviceConnections,
			Figure: fmt.Sprintf(
				"%d nodes can open %d connections each, but PostgreSQL allows %d",
				nodes,
				each,
				maxConnections,
			),
			Message: "PostgreSQL will refuse connections under load. Raise max_connections, " +
				"or leave store_connections unset, so that the nodes divide the connections.",
			Command: fmt.Sprintf("ALTER SYSTEM SET max_connections = %d;", (nodes+1)*each),
		},
	}
}

func advisePool(node string, p *nodev1.NodePool) []*v1.Advice {
	if p.GetAcquired() < adviceAcquired || float64(p.GetWaits()) < adviceWaits*float64(p.GetAcquired()) {
		return nil
	}
	each := time.Duration(p.GetWaitSeconds() / float64(p.GetWaits()) * float64(time.Second))
	if each < adviceWait {
		return nil
	}
	return []*v1.Advice{{
		Reason:  operator.AdvicePoolWaits,
		Subject: "nodes/" + node,
		Figure: fmt.Sprintf("%d %% of operations waited %v for one of %d connections (%s)",
			100*p.GetWaits()/p.GetAcquired(), each.Round(time.Millisecond), p.GetMax(), p.GetName()),
		Message: "Increase the node's connection pool, if the database has spare CPU.",
		Command: fmt.Sprintf("store_connections: %d", 2*postgres.DefaultConns),
	}}
}

func adviseReranking(r *nodev1.NodeReranking) []*v1.Advice {
	if r.GetSearches() < adviceSearches || float64(r.GetChanged()) >= adviceChanged*float64(r.GetSearches()) {
		return nil
	}
	each := time.Duration(r.GetSeconds() / float64(r.GetSearches()) * float64(time.Second))
	return []*v1.Advice{{
		Reason:  operator.AdviceRerankingIdle,
		Subject: fmt.Sprintf("tenants/%s/knowledgeBases/%s", r.GetTenant(), r.GetGrain()),
		Figure: fmt.Sprintf("reranking took %v on average over %d searches and changed the top result in %d",
			each.Round(time.Millisecond), r.GetSearches(), r.GetChanged()),
		Message: "Reranking adds latency but rarely changes the top result. The tenant can disable it.",
		Command: fmt.Sprintf("granary kb update %s --rerank=false", r.GetGrain()),
	}}
}
