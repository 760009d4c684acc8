package caller

import (
	"context"
	"errors"
	"strconv"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/outage"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Headers that report a tenant's rate limit (IETF draft ietf-httpapi-ratelimit-headers).
const (
	headerRateLimit = "Ratelimit" // Go's canonical form; header names are case-insensitive
	headerPolicy    = "Ratelimit-Policy"
)

// The burst and the refill interval of a caller's uncounted calls.
const (
	uncountedBurst = 30
	uncountedEvery = 2 * time.Second
)

// countCall charges an authenticated call to its rate limits, whatever its outcome. A stream counts once, when it
// opens. Calls that show usage or revoke access are exempt while they are infrequent. That allowance is per caller and
// node, so a flood with one credential cannot keep others from revoking it.
func (auth *Authenticator) countCall(ctx context.Context, info *connect.CallInfo) error {
	c := FromContext(ctx)
	p := &c.Principal
	if auth.cfg.Meters == nil || info.Spec.Procedure == createScopedToken {
		return nil
	}
	if auth.deferSearchCharge(c, info.Spec.Procedure) {
		return nil
	}
	// An end user must not use up the allowance of the parent key.
	if uncounted[info.Spec.Procedure] && !p.Scoped && !p.IsDelegated() {
		if now := auth.now(); auth.cache.entry(p.callerKey(), now).takeExempt(now) {
			return nil
		}
	}
	return auth.charge(ctx, info, tenant.IsEndUser(p.Grants), c.EndUser())
}

// createScopedToken is charged by [Authenticator.CountTokenCreation], once the request has named its user.
const createScopedToken = granaryv1connect.AccessServiceCreateScopedTokenProcedure

// CountTokenCreation charges a CreateScopedToken call, once. End users decide how often a backend creates tokens, so
// it counts as a call of the token's user, whatever the role of the backend's key.
func (auth *Authenticator) CountTokenCreation(ctx context.Context, user string) error {
	c := FromContext(ctx)
	info, ok := connect.CallInfoForServerContext(ctx)
	if auth.cfg.Meters == nil || !ok || c.counted {
		return nil
	}
	if c.counted = true; user != "" {
		user = tenant.EndUserSubject + user
	}
	return auth.charge(ctx, info, true, user)
}

// EndUser identifies the person who calls, or returns "" unless that is an end user. See [tenant.EndUserOf].
func (c *Call) EndUser() string {
	if !tenant.IsEndUser(c.Principal.Grants) {
		return ""
	}
	return tenant.EndUserOf(c.Principal.Subject, c.Remote)
}

// charge spends a token of each limit of a call. endUser is as in [rateLimit]; user, if set, has limits of its own.
func (auth *Authenticator) charge(ctx context.Context, info *connect.CallInfo, endUser bool, user string) error {
	p := &FromContext(ctx).Principal
	var limits [5]rateLimit
	for i, l := range auth.appendRateLimits(limits[:0], p, endUser, user) {
		s, err := l.take(ctx, p.Tenant)
		if s.Base > 0 && s.Base < settings.Unlimited &&
			(i == 0 || !p.Scoped) { // end users see only their token's usage
			l.report(info.ResponseHeader(), s)
		}
		if e, ok := errors.AsType[*apierror.Error](err); ok && e.Reason == apierror.ReasonCallLimit {
			return e.With("policy", l.policy)
		} else if err != nil && l.policy != policyEndUser { // a tenant on a node of an earlier release has no such meter
			return err
		}
	}
	return nil
}

// policyEndUser names the limits of one end user.
const policyEndUser = "end_user"

// A rateLimit is one of the limits that a call counts against.
type rateLimit struct {
	policy  string // its name in headers and errors
	period  time.Duration
	account Account
	endUser bool // the call must leave the share that is reserved for editors and admins
}

// take spends a token. It waits for an unavailable tenant, unless the call can do without this limit.
func (l rateLimit) take(ctx context.Context, tenantID string) (s tenant.TokenState, err error) {
	take := l.account.Take
	if l.endUser {
		take = l.account.TakeForEndUser
	}

	outage.Hold(ctx, tenantID, func() bool {
		s, err = take(ctx)
		return IsUnavailable(err) && l.policy != policyEndUser
	})
	return s, err
}

// appendRateLimits appends the limits of a call. The narrowest comes first, so that a call which it
// rejects costs the others nothing.
func (auth *Authenticator) appendRateLimits(limits []rateLimit, p *Principal, endUser bool, user string) []rateLimit {
	own := func(policy, id string, callsPerMinute int32, endUser bool) {
		m := tenant.CredentialMeter(id, callsPerMinute)
		limits = append(limits, rateLimit{policy, m.Period(), auth.cfg.Meters.Account(p.Tenant, m), endUser})
	}
	share, sharePolicy := tenant.MeterUserCalls, policyEndUser
	if p.Public != nil {
		share, sharePolicy = tenant.MeterVisitorCalls, policyVisitor
		own(policyVisitor, p.KeyID+"/"+user, p.Claims.GetScope().GetCallsPerMinute(), false)
	} else if p.Scoped {
		own(CredentialScoped, p.Claims.GetId(), p.Claims.GetScope().GetCallsPerMinute(), false)
	}
	if user != "" && p.keyLimit > 0 {
		own(policyEndUser, p.KeyID+"/"+user, int32(tenant.UserShare(int64(p.keyLimit))), false)
	}
	if user != "" && !p.Unverified {
		m := share.Of(user)
		limits = append(limits, rateLimit{sharePolicy, m.Period(), auth.cfg.Meters.Account(p.Tenant, m), false})
	}
	if p.keyLimit > 0 {
		own(CredentialAPIKey, p.KeyID, p.keyLimit, p.Scoped)
	}
	calls := p.calls
	if calls == nil {
		calls = auth.cfg.Meters.Account(p.Tenant, tenant.MeterCalls)
	}
	return append(limits, rateLimit{"calls", tenant.MeterCalls.Period(), calls, endUser})
}

// report adds the limit to the headers: its quota, what is left, and the seconds until it is renewed.
// Burst capacity comes on top of the quota, but no more than the quota is shown.
func (l rateLimit) report(h *connect.Header, s tenant.TokenState) {
	if l.endUser {
		reserve := tenant.AdminReserve(s.Base)
		s.Base, s.Remaining = s.Base-reserve, max(0, s.Remaining-reserve)
	}
	add := func(header, first string, a int64, second string, b time.Duration) {
		text := make([]byte, 0, 80)
		if before := h.Get(header); before != "" {
			text = append(append(text, before...), ", "...)
		}
		text = strconv.AppendInt(append(strconv.AppendQuote(text, l.policy), first...), a, 10)
		h.Set(header, string(strconv.AppendInt(append(text, second...), int64((b+time.Second-1)/time.Second), 10)))
	}
	add(headerPolicy, ";q=", s.Base, ";w=", l.period)
	add(headerRateLimit, ";r=", min(s.Remaining, s.Base), ";t=", s.Reset)
}
