package caller

import (
	"context"
	"errors"
	"strconv"
	"time"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// Headers that tell a client how its tenant's calls stand (IETF draft
// ietf-httpapi-ratelimit-headers).
const (
	headerRateLimit = "Ratelimit" // as Go writes it; names of headers have no case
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
	if auth.cfg.Meters == nil {
		return nil
	}
	p := &FromContext(ctx).Principal
	if uncounted[info.Spec.Procedure] && !p.Scoped { // an end user must not use up the allowance of the parent key
		if now := auth.now(); auth.cache.entry(p.cacheKey(), now).takeExempt(now) {
			return nil
		}
	}
	var limits [3]rateLimit
	for i, l := range auth.appendRateLimits(limits[:0], p, info.Spec.Procedure) {
		take := l.account.Take
		if l.endUser {
			take = l.account.TakeForEndUser
		}
		s, err := take(ctx)
		if s.Base > 0 && s.Base < settings.Unlimited && (i == 0 || !p.Scoped) { // end users see only their token's usage
			l.report(info.ResponseHeader(), s)
		}
		if e, ok := errors.AsType[*kb.Error](err); ok && e.Reason == kb.ReasonCallLimit {
			return e.With("policy", l.policy)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// A rateLimit is one of the limits that a call counts against.
type rateLimit struct {
	policy  string // its name in headers and errors
	period  time.Duration
	account Account
	endUser bool // the call must leave the share that is reserved for editors and admins
}

// appendRateLimits appends the limits of a call. The narrowest comes first, so that a call which it
// rejects costs the others nothing.
func (auth *Authenticator) appendRateLimits(limits []rateLimit, p *Principal, procedure string) []rateLimit {
	own := func(policy, id string, callsPerMinute int32, endUser bool) {
		m := tenant.CredentialMeter(id, callsPerMinute)
		limits = append(limits, rateLimit{policy, m.Period(), auth.cfg.Meters.Account(p.Tenant, m), endUser})
	}
	if p.Scoped {
		own(CredentialScoped, p.Claims.GetId(), p.Claims.GetScope().GetCallsPerMinute(), false)
	}
	if p.keyLimit > 0 {
		own(CredentialAPIKey, p.KeyID, p.keyLimit, p.Scoped)
	}
	calls := p.calls
	if calls == nil {
		calls = auth.cfg.Meters.Account(p.Tenant, tenant.MeterCalls)
	}
	// End users decide how often a backend creates tokens, whatever the role of its key.
	endUser := tenant.IsEndUser(p.Grants) || procedure == granaryv1connect.AccessServiceCreateScopedTokenProcedure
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
