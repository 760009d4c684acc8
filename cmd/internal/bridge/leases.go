package bridge

import (
	"context"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/cmd/internal/metrics"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/tenant"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Lessor leases rate limit tokens from a tenant's grain.
type Lessor struct {
	Bridge *Bridge
	Counts *metrics.Leases
}

// Lease implements ratelimit.Lessor.
func (l Lessor) Lease(
	ctx context.Context,
	tenant string,
	m tenant.Meter,
	from string,
	q tenant.TokenRequest,
) (tenant.TokenLease, string, error) {
	a, by, err := l.lease(ctx, tenant, m, from, q)
	l.Counts.Ended(m, q, a, err)
	return a, by, err
}

func (l Lessor) lease(
	ctx context.Context,
	tenantID string,
	m tenant.Meter,
	from string,
	q tenant.TokenRequest,
) (tenant.TokenLease, string, error) {
	answer, err := l.Bridge.Ask(ctx, grain.KindTenant, tenantID, tenantID, &nodev1.TenantCall{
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
