package doctor

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/gateway/service/operator"
	"granary.dev/granary/internal/domain/apierror"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdrant"
)

const (
	// maxCallerSkew is generous, because the measured skew includes the request's latency.
	maxCallerSkew = 30 * time.Second
	// nearLimit is the fraction of a limit at which usage is reported.
	nearLimit = 0.8
	// maxTenants bounds the check of limits, which loads the knowledge bases of each tenant.
	maxTenants     = 100
	maxActivations = 10_000
)

// Peer checks both ports of another node. call makes a request to it, over mutual TLS if that is configured.
func Peer(node, gossipAddress string, call func(context.Context) error) Check {
	return Check{"ports", "node " + node, func(ctx context.Context, r *Report) {
		if gossipAddress == "" {
			r.Errorf("Check cluster.join and the gossip key, and open cluster.gossip for TCP and UDP.",
				"gossip does not know node %s", node)
		} else if err := dial(ctx, gossipAddress); err != nil {
			r.Errorf("Open cluster.gossip between all nodes for TCP and UDP, and check cluster.advertise.",
				"the gossip port of node %s is unreachable: %v", node, err)
		}
		if err := call(ctx); err != nil {
			r.Errorf(actorsFix, "the RPC port of node %s is unreachable: %v", node, err)
		}
	}}
}

const actorsFix = "Open cluster.actors between all nodes, and check cluster.advertise and that their certificates have the same CA."

const vectorsFix = `Once Qdrant's nodes are up, run "granary cluster repair-vectors"; see docs/runbooks/vector-shards.md.`

var healthFixes = map[string]string{
	operator.HealthStoreUnavailable:  "Restore the database; see docs/runbooks/database-down.md.",
	operator.HealthStoreFull:         diskFix,
	operator.HealthLeaseMissing:      "Check the node's connection to the database, and its CPU load.",
	operator.HealthUnreachable:       "Restart the node, or repair its network. Its partitions move when its lease expires.",
	operator.HealthThrashing:         `Raise memory.indexes or add nodes. "granary cluster top" lists the largest indexes.`,
	operator.HealthMoving:            "Wait until rebalancing has finished.",
	operator.HealthHandovers:         "Wait until the hand-off has finished.",
	operator.HealthDeadLetters:       `List them with "granary cluster dead-letters", and retry or delete them.`,
	operator.HealthDependencyAway:    "Restore the service; see docs/runbooks/service-unavailable.md.",
	operator.HealthPaused:            `If this cluster has replaced the original, run "granary cluster resume".`,
	operator.HealthVectorsLost:       vectorsFix,
	string(qdrant.ShardsUnavailable): vectorsFix,
	string(qdrant.ReplicasDead):      vectorsFix,
	string(qdrant.CopiesMissing):     vectorsFix,
	operator.HealthRewound:           "Review the lost writes; see docs/runbooks/database-rewound.md.",
}

// checkHealth reports the problems that "granary cluster health" lists.
func (s *Service) checkHealth(ctx context.Context, r *Report) {
	health, err := s.Cluster.Health(ctx)
	r.Failed(`Retry with "granary cluster health".`, err)
	for _, p := range health.GetProblems() {
		report := r.Warnf
		if p.State == v1.HealthState_HEALTH_STATE_UNAVAILABLE {
			report = r.Errorf
		}
		report(cmp.Or(healthFixes[p.Reason],
			`Read the node's log. If it lacks a model, run "granary model pull" there.`), "%s: %s", p.Reason, p.Message)
	}
}

// checkAdvice reports the recommendations of "granary cluster advise".
func (s *Service) checkAdvice(ctx context.Context, r *Report) {
	advice, err := s.Cluster.Advice(ctx)
	if err != nil {
		r.Warnf("Fix the database first.", "not checked: %s", describeError(err))
	}
	for _, a := range advice.GetAdvice() {
		r.Warnf(strings.TrimSpace(a.Message+" "+a.Command), "%s: %s",
			strings.TrimSpace(a.Reason+" "+a.Subject), a.Figure)
	}
}

func checkVersions(byNode map[string]string) Check {
	return Check{"versions", "", func(_ context.Context, r *Report) {
		versions := slices.Compact(slices.Sorted(maps.Values(byNode)))
		if r.Subject = "granary " + strings.Join(versions, ", "); len(versions) > 1 {
			r.Warnf(`Upgrade the remaining nodes; "granary cluster nodes" lists them.`,
				"the nodes run different versions: %s", r.Subject)
		}
	}}
}

func checkCallerClock(skew time.Duration) Check {
	return Check{"clocks", "the server's clock agrees with yours", func(_ context.Context, r *Report) {
		if skew.Abs() > maxCallerSkew {
			r.Warnf(clockFix, "the server's clock differs from yours by %v", skew.Abs().Round(time.Second))
		}
	}}
}

// checkLimits reports the tenants that are close to a rate limit or quota.
func (s *Service) checkLimits(ctx context.Context, r *Report) {
	tenants, err := s.tenantsToCheck(ctx)
	if len(tenants) > maxTenants {
		tenants = tenants[:maxTenants]
		r.Subject = fmt.Sprintf("none of the %d most recently used tenants is near a limit", maxTenants)
	}
	for _, tenant := range tenants {
		quotas, quotaErr := s.Quotas(ctx, tenant)
		err = cmp.Or(err, quotaErr)
		for _, q := range quotas {
			isQueue := q.GetMetric() == "concurrent_processing" // this limit delays work, but rejects none
			if !isQueue && q.GetLimit() > 0 && float64(q.GetUsed()) >= nearLimit*float64(q.GetLimit()) {
				r.Warnf(
					`Raise its tier or this limit with "granary tenant update `+tenant+`".`,
					"tenant %s has used %d of %d %s",
					tenant,
					q.GetUsed(),
					q.GetLimit(),
					strings.TrimSuffix(q.GetMetric()+" in "+q.GetKnowledgeBase(),
						" in "),
				)
			}
		}
	}
	if err != nil {
		r.Warnf("Fix the other findings, and retry.", "not all tenants were checked: %s", describeError(err))
	}
}

// checkOutdated reports the knowledge bases with documents that an older reader has processed.
func (s *Service) checkOutdated(ctx context.Context, r *Report) {
	tenants, err := s.tenantsToCheck(ctx)
	if len(tenants) > maxTenants {
		tenants = tenants[:maxTenants]
		r.Subject = fmt.Sprintf("none is outdated in the %d most recently used tenants", maxTenants)
	}

	for _, tenant := range tenants {
		counts, countErr := s.Outdated(ctx, tenant)
		if apierror.Is(countErr, apierror.ReasonUpgradeUnfinished) {
			r.Subject = "outdated ones are counted once the upgrade is finished"
			return
		}

		err = cmp.Or(err, countErr)
		for _, kb := range slices.Sorted(maps.Keys(counts)) {
			command := "granary doc reprocess " + kb + " --outdated"
			r.Warnf(`As an editor of that tenant, run "`+command+`". It shows the cost first.`,
				"an older reader has processed %d of the documents in %s of tenant %s", counts[kb], kb, tenant)
		}
	}
	if err != nil {
		r.Warnf("Fix the other findings, and retry.", "not all tenants were checked: %s", describeError(err))
	}
}

// tenantsToCheck returns up to maxTenants+1 tenants, the most recently used first.
func (s *Service) tenantsToCheck(ctx context.Context) (tenants []string, err error) {
	stored, err := s.Tenants.TenantIDs(ctx, "", maxTenants+1)
	if len(stored) <= maxTenants {
		return stored, err
	}
	query := operator.ActivationQuery{Limit: maxActivations, SkipVacant: true}
	if !s.Shared {
		query.Node = s.Self
	}
	active, err := s.Cluster.Activations(ctx, query)
	slices.SortFunc(active.GetActivations(), func(a, b *v1.Activation) int {
		return cmp.Compare(a.GetIdle().AsDuration(), b.GetIdle().AsDuration())
	})
	add := func(tenant string) {
		if len(tenants) <= maxTenants && !slices.Contains(tenants, tenant) {
			tenants = append(tenants, tenant)
		}
	}
	for _, a := range active.GetActivations() {
		add(strings.TrimPrefix(a.GetTenant(), rpc.TenantsPrefix))
	}
	for _, tenant := range stored {
		add(tenant)
	}
	return tenants, err
}
