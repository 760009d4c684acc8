package node

import (
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ratelimit"
	"granary.dev/granary/cmd/internal/metrics"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// leaseClient leases rate limit tokens from a tenant's grain.
type leaseClient struct {
	ask    *asker
	counts *metrics.Leases
}

// Lease implements tokens.Lessor.
func (l leaseClient) Lease(
	ctx context.Context,
	tenant string,
	m tenant.Meter,
	from string,
	q tenant.TokenRequest,
) (tenant.TokenLease, string, error) {
	a, by, err := l.lease(ctx, tenant, m, from, q)
	l.counts.Ended(m, q, a, err)
	return a, by, err
}

func (l leaseClient) lease(
	ctx context.Context,
	tenantID string,
	m tenant.Meter,
	from string,
	q tenant.TokenRequest,
) (tenant.TokenLease, string, error) {
	answer, err := l.ask.Ask(ctx, grain.KindTenant, tenantID, tenantID, &nodev1.TenantCall{
		Header: &nodev1.Header{Tenant: tenantID, Principal: "system"},
		Operation: &nodev1.TenantCall_LeaseTokens{LeaseTokens: &nodev1.LeaseTokens{
			Meter:      string(m),
			Holder:     q.Holder,
			Lessor:     from,
			Seq:        q.Seq,
			Window:     q.Window,
			Held:       q.Held,
			Used:       q.Used,
			Want:       q.Want,
			Background: q.Background,
			Credit:     q.Credit,
			Charged:    q.Charged,
		}},
	})
	if err != nil {
		return tenant.TokenLease{}, "", err
	}
	reply, _ := answer.(*nodev1.TenantReply)
	a := reply.GetTokenLease()
	if a == nil {
		return tenant.TokenLease{}, "", apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
			"failed to read the tenant's rate limits: %s", reply.GetError().GetReason())
	}
	return tenant.TokenLease{
		Seq:        a.GetSeq(),
		Window:     a.GetWindow(),
		Left:       a.GetLeft().AsDuration(),
		Held:       a.GetHeld(),
		Base:       a.GetBase(),
		Remaining:  a.GetRemaining(),
		Charged:    a.GetCharged(),
		RetryAfter: a.GetRetryAfter().AsDuration(),
	}, a.GetLessor(), nil
}

// meterAdapter lets the gateway use the node's rate limit leases.
type meterAdapter struct{ holder *ratelimit.Holder }

// Account implements caller.Meters.
func (m meterAdapter) Account(tenant string, k tenant.Meter) caller.Account {
	return m.holder.Account(tenant, k)
}

// startMeters renews this node's leases on the tenants' rate limits. When the node stops, it returns the
// unused tokens while the grains still answer.
func (n *Node) startMeters() {
	// Parts stop in reverse order, so the renewals have ended when the tokens are returned.
	n.push("rate limit leases", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, metersStopTimeout)
		defer cancel()

		n.meters.Close(ctx)
		return nil
	})
	n.spawn("meters", n.meters.Run)
}
