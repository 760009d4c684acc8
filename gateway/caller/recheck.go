package caller

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// recheckWait is how long a call waits for the provider to confirm a member who has been away.
	recheckWait = 8 * time.Second
	// recheckPoll is short because most polls end in the cache. The recheck may be running on another node.
	recheckPoll = 50 * time.Millisecond
	// recheckTimeout covers the provider's requests and both calls to the tenant.
	recheckTimeout = 40 * time.Second
)

// Rechecker asks a tenant's identity provider about a person again.
type Rechecker interface {
	// Recheck uses a refresh token. An error with the reason SSO_REJECTED means that the person has lost their access,
	// and any other one that the provider gave no answer. Even then the result may have a new refresh token.
	Recheck(
		ctx context.Context,
		tenant string,
		provider *v1.IdentityProvider,
		token string,
	) (*nodev1.Confirmation, error)
}

// awaitRecheck repeats a lookup while its result waits for a recheck. If that takes too long the result stands, and
// gives nothing that depends on the provider.
func (auth *Authenticator) awaitRecheck(ctx context.Context, lookup func() *nodev1.Access) {
	start := time.Now()
	for lookup().GetPerson().GetAwaitRecheck() && auth.cfg.Rechecker != nil {
		if time.Since(start) > recheckWait || ctxtime.Sleep(ctx, recheckPoll) != nil {
			return
		}
	}
}

// recheck asks the provider about a member if this node gets the turn, and reports the result to the tenant.
func (auth *Authenticator) recheck(tenantID, memberID string) {
	ctx, cancel := context.WithTimeout(auth.base, recheckTimeout)
	defer cancel()

	begin := &nodev1.TenantCall_BeginRecheck{BeginRecheck: &nodev1.BeginRecheck{MemberId: memberID}}
	reply, _ := auth.askTenant(ctx, tenantID, &nodev1.TenantCall{Operation: begin}) // the next lookup tries again
	turn := reply.GetRecheckTurn()
	if turn.GetRefreshToken() == "" {
		return
	}

	confirmation, failure := auth.cfg.Rechecker.Recheck(ctx, tenantID, turn.GetProvider(), turn.GetRefreshToken())
	finish := &nodev1.TenantCall_FinishRecheck{FinishRecheck: &nodev1.FinishRecheck{
		MemberId:     memberID,
		RefreshToken: turn.GetRefreshToken(),
		Confirmation: confirmation,
		Rejected:     apierror.Is(failure, apierror.ReasonSSORejected),
	}}
	_, err := auth.askTenant(ctx, tenantID, &nodev1.TenantCall{Operation: finish})

	// Only at this level, because a tenant must not be able to fill the operator's log.
	if err = errors.Join(failure, err); err != nil {
		auth.log.DebugContext(ctx, "the identity provider did not confirm a member",
			slog.String("tenant", tenantID), slog.Any("error", err))
	}
}

// BorrowRefreshToken calls use if it gets the turn at the caller's refresh token. use returns the token that has replaced
// it, if any. Its context outlasts the call, because a new token must not get lost.
func (auth *Authenticator) BorrowRefreshToken(p Principal, use func(context.Context, *nodev1.RecheckTurn) string) {
	ctx, cancel := context.WithTimeout(auth.base, recheckTimeout)
	defer cancel()

	memberID := p.Person.GetMemberId()
	begin := &nodev1.TenantCall_BeginRecheck{BeginRecheck: &nodev1.BeginRecheck{MemberId: memberID, Trial: true}}
	reply, _ := auth.askTenant(ctx, p.Tenant, &nodev1.TenantCall{Operation: begin})
	turn := reply.GetRecheckTurn()
	if turn.GetRefreshToken() == "" {
		return
	}

	finish := &nodev1.TenantCall_FinishRecheck{FinishRecheck: &nodev1.FinishRecheck{
		MemberId:     memberID,
		RefreshToken: turn.GetRefreshToken(),
		Confirmation: &nodev1.Confirmation{RefreshToken: use(ctx, turn)},
		Trial:        true,
	}}
	_, _ = auth.askTenant(ctx, p.Tenant, &nodev1.TenantCall{Operation: finish}) // at worst, the member signs in again
}
