package caller

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/outage"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// AuditScope returns the audit scope of the current tenant of a name, so that it sees what operators do to it. If the
// tenant is unavailable, it returns the scope of the first tenant of that name.
func (auth *Authenticator) AuditScope(ctx context.Context, tenant string) string {
	if !rpc.ValidTenant(tenant) {
		return tenant
	}
	t, err := auth.lookupAccess(context.WithoutCancel(ctx), accessKey{tenant: tenant, subject: operatorSubject})
	if err != nil || t.access.GetSince() == nil {
		return tenant
	}
	return storeapi.AuditScope(tenant, t.access.GetSince().AsTime())
}

// isSearch reports whether a procedure is a search, which may be served while the tenant is unavailable.
func isSearch(procedure string) bool {
	return procedure == granaryv1connect.SearchServiceSearchProcedure ||
		procedure == granaryv1connect.SearchServiceExplainSearchProcedure
}

// The access cache holds what tenants report about their callers: the tenant's state, role bindings and keys. An entry
// is used for less than a second from when it was requested, so a revocation or suspension takes effect on every node
// within one. If the tenant is unavailable the caller is refused, because its access may have been revoked.
const (
	AccessTTL        = 900 * time.Millisecond
	accessRefreshAge = 400 * time.Millisecond // older entries are refreshed in the background
	accessTimeout    = 2 * time.Second        // default timeout of a request to the tenant
	accessAttempts   = 5                      // for responses that are stale on arrival
	accessRetryDelay = time.Second            // after a failed request
	heldRetryDelay   = 100 * time.Millisecond // the same for calls that are held through an outage
	accessIdleTime   = 10 * time.Minute       // entries idle for this long are evicted first
	maxCachedCallers = 1 << 16                // callers remembered

	principalBytesPerCaller = 1 << 10
)

// accessKey identifies a credential in its tenant: the subject of a verified token, or a key id that a server issued.
// Forged credentials get no entry of their own, so they cannot evict others. See also [Authenticator.FindProvider].
type accessKey struct {
	tenant, key, subject string
	email                string // with subject: its verified address
	identity             string // with subject: what its provider states, encoded
	member               string // the id of the member who created a scoped token, or who has the principals
	session              string // the digest of a session token that a server issued
	app                  string // the id in an app's token that a server issued
	onBehalfOf           string // the address of a person for whom a permitted key acts
	principals           string // instead of a credential: whose groups are wanted, see [Authenticator.expand]
	deniedAs             string // with principals: those that count only in deny lists
	provider             bool   // instead of a credential: the tenant's identity provider is wanted
}

// weight is the number of callers that an entry counts as. A tenant's provider can sign any number of tokens with
// long lists of groups, so the count of entries alone would not bound the memory.
func (k accessKey) weight() int {
	return 1 + (len(k.principals)+len(k.deniedAs)+len(k.identity))/principalBytesPerCaller
}

// cacheKey has all that the tenant's reply about the principal depends on.
func (p Principal) cacheKey() accessKey {
	key := p.callerKey()
	if p.Identity != nil {
		encoded, _ := proto.Marshal(p.Identity) // its strings come from JSON, so they are valid UTF-8
		key.identity = string(encoded)
	}
	return key
}

// callerKey identifies the principal's credential, or the parent of a scoped token. A renewed token has the same one.
func (p Principal) callerKey() accessKey {
	if p.App != "" {
		return accessKey{tenant: p.Tenant, app: p.App}
	}
	if p.KeyID != "" {
		return accessKey{tenant: p.Tenant, key: p.KeyID}
	}
	if p.Scoped {
		return accessKey{
			tenant:  p.Tenant,
			subject: p.Claims.GetParentSubject(),
			email:   p.Claims.GetParentEmail(),
			member:  p.Claims.GetParentMemberId(),
		}
	}
	if p.Session != "" {
		return accessKey{tenant: p.Tenant, session: p.Session}
	}
	return accessKey{tenant: p.Tenant, subject: p.TokenSubject(), email: p.VerifiedEmail}
}

// accessCache holds an entry for each recent caller. It is safe for concurrent use.
type accessCache struct {
	mu      sync.Mutex
	entries map[accessKey]*accessEntry
	weight  int // of all entries
}

// accessEntry is the cached state of one caller.
type accessEntry struct {
	mu          sync.Mutex
	refreshing  chan struct{} // closed when the refresh in flight ends; nil without one
	access      *nodev1.Access
	checkedAt   time.Time // when access was requested
	failed      time.Time // of the last failed request
	err         error
	exemptUntil time.Time // when the allowance of uncounted calls is full again
	calls       Account   // the tenant's call limiter; nil if calls are not counted
}

// accessResult is the result of a lookup.
type accessResult struct {
	access    *nodev1.Access // nil if the tenant has never responded
	checkedAt time.Time      // when it was requested
	fresh     bool           // false if the tenant was unavailable, so access is stale
	calls     Account        // the tenant's call limiter; nil if calls are not counted
}

// takeExempt spends one of the caller's uncounted calls, if any is left.
func (s *accessEntry) takeExempt(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.exemptUntil.Before(now) {
		s.exemptUntil = now
	}
	if s.exemptUntil.Sub(now) > (uncountedBurst-1)*uncountedEvery {
		return false
	}
	s.exemptUntil = s.exemptUntil.Add(uncountedEvery)
	return true
}

func (s *accessCache) entry(id accessKey, now time.Time) *accessEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.entries == nil {
		s.entries = make(map[accessKey]*accessEntry)
	}
	e := s.entries[id]
	if e == nil {
		if s.weight >= maxCachedCallers {
			s.evict(now)
		}
		e = &accessEntry{}
		s.entries[id] = e
		s.weight += id.weight()
	}
	return e
}

// peek returns the last response for a key, however old, or nil. It adds no entry.
func (s *accessCache) peek(id accessKey) *nodev1.Access {
	s.mu.Lock()
	e := s.entries[id]
	s.mu.Unlock()
	if e == nil {
		return nil
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	return e.access
}

// evict removes idle entries, and arbitrary ones until the cache is at most three quarters full.
func (s *accessCache) evict(now time.Time) {
	for id, e := range s.entries {
		e.mu.Lock()
		old := e.refreshing == nil && elapsed(e.checkedAt, now) > accessIdleTime
		e.mu.Unlock()
		if old || s.weight > maxCachedCallers*3/4 {
			delete(s.entries, id)
			s.weight -= id.weight()
		}
	}
}

// elapsed returns the larger of the monotonic and the wall-clock duration. The first stops while the machine is
// suspended, and the second can be set back.
func elapsed(then, now time.Time) time.Duration {
	return max(now.Sub(then), now.Round(0).Sub(then.Round(0)))
}

// lookupAccess returns what a tenant reports about a caller. It waits through a short outage of the tenant.
func (auth *Authenticator) lookupAccess(ctx context.Context, id accessKey) (t accessResult, err error) {
	retryDelay := accessRetryDelay
	outage.Hold(ctx, id.tenant, func() bool {
		t, err = auth.lookupFresh(ctx, id, retryDelay)
		retryDelay = heldRetryDelay
		return !t.fresh && (err == nil || IsUnavailable(err) || errors.Is(err, context.DeadlineExceeded))
	})
	return t, err
}

// lookupFresh retries a response that is stale on arrival, because the first request often has to activate the tenant.
// A failure is reused for retryDelay.
func (auth *Authenticator) lookupFresh(
	ctx context.Context,
	id accessKey,
	retryDelay time.Duration,
) (t accessResult, err error) {
	e := auth.cache.entry(id, auth.now())
	auth.awaitRecheck(ctx, func() *nodev1.Access {
		for range accessAttempts {
			if t, err = auth.lookupOnce(ctx, id, e, retryDelay); t.fresh || err != nil {
				break
			}
		}
		return t.access
	})
	return t, err
}

func (auth *Authenticator) lookupOnce(
	ctx context.Context,
	id accessKey,
	e *accessEntry,
	retryDelay time.Duration,
) (t accessResult, err error) {
	now := auth.now()
	e.mu.Lock()
	if m := auth.cfg.Meters; m != nil && (e.calls == nil || e.calls.Ended()) {
		e.calls = m.Account(id.tenant, tenant.MeterCalls)
	}
	t.calls = e.calls
	age := elapsed(e.checkedAt, now)
	switch {
	case e.access != nil && age < AccessTTL:
		if age > accessRefreshAge && e.refreshing == nil {
			auth.refreshAccess(id, e)
		}
		t.access, t.checkedAt, t.fresh = e.access, e.checkedAt, true
		e.mu.Unlock()
		return t, nil
	case elapsed(e.failed, now) < retryDelay:
		t.access, err = e.access, e.err
		e.mu.Unlock()
		return t, err
	}
	if e.refreshing == nil {
		auth.refreshAccess(id, e)
	}
	asking := e.refreshing
	e.mu.Unlock()
	select {
	case <-asking:
	case <-ctx.Done():
		return accessResult{}, ctx.Err()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	t.access, t.checkedAt, t.fresh = e.access, e.checkedAt, e.err == nil && elapsed(e.checkedAt, auth.now()) < AccessTTL
	return t, e.err
}

// refreshAccess refreshes an entry in the background. e.mu is held.
func (auth *Authenticator) refreshAccess(id accessKey, e *accessEntry) {
	done := make(chan struct{})
	e.refreshing = done
	sent := auth.now()
	auth.startBackground(func() {
		ctx, cancel := context.WithTimeout(auth.base, cmp.Or(auth.cfg.AccessTimeout, accessTimeout))
		defer cancel()
		a, err := auth.fetchAccess(ctx, id)
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.refreshing, e.err = nil, err; err == nil {
			e.access, e.checkedAt = a, sent
		} else {
			e.failed = auth.now()
		}
		close(done)
	})
}

// Unreachable is the error for a caller whose tenant is unavailable.
func Unreachable() error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable,
		"Permissions cannot be checked right now. Retry later.").After(time.Second)
}

// admitToken completes a verified token with its tenant's state and role bindings. If the tenant is unavailable, it
// admits only searches, with the token's own roles. A knowledge base serves those only as stale results while the
// store is down, when nothing can be revoked either.
func (auth *Authenticator) admitToken(ctx context.Context, spec connect.Spec, p Principal) (Principal, error) {
	if isSearch(spec.Procedure) {
		ctx = outage.FailFast(ctx) // admit decides whether it waits
	}

	t, err := auth.lookupAccess(ctx, p.cacheKey())
	if err != nil && ctx.Err() != nil {
		return p, ctx.Err()
	}
	if p.Unverified = !t.fresh; p.Unverified {
		auth.log.DebugContext(ctx, "failed to load the caller's permissions from the tenant",
			slog.String("tenant", p.Tenant), slog.Any("error", err))
		if !isSearch(spec.Procedure) {
			return p, Unreachable()
		}
	}
	p.Grants, p.calls = tokenGrants(p), t.calls
	a := t.access
	if a == nil {
		return p, nil
	}
	p.noteTenant(a, t.checkedAt)
	if err := auth.admitTenant(a); err != nil {
		return p, err
	}
	p.Person = a.GetPerson() // what it withholds applies also if it is stale
	if t.fresh {
		p.linkMember(a)
		p.Grants = append(p.Grants, boundGrants(p, a)...)
	}
	return p, nil
}

// noteTenant records the tenant's own state, and when it was requested.
func (p *Principal) noteTenant(a *nodev1.Access, asked time.Time) {
	p.checkedAt, p.hasGroups = asked, a.GetHasGroups()
	if s := a.GetSince(); s != nil {
		p.TenantSince = s.AsTime()
	}
}

// boundGrants returns the role bindings of a token's subject, within the token's workspace if it names one.
func boundGrants(p Principal, a *nodev1.Access) []tenant.Grant {
	var grants []tenant.Grant
	for _, b := range accessGrants(a) {
		if p.Workspace != "" {
			if b.Workspace != "" && b.Workspace != p.Workspace {
				continue
			}
			b.Workspace = p.Workspace
		}
		grants = append(grants, b)
	}
	return grants
}

func accessGrants(a *nodev1.Access) []tenant.Grant {
	grants := make([]tenant.Grant, len(a.GetGrants()))
	for i, g := range a.GetGrants() {
		grants[i] = tenant.Grant{
			Role:          tenant.Role(g.GetRole()),
			Workspace:     g.GetWorkspace(),
			KnowledgeBase: g.GetKnowledgeBase(),
			AllDocuments:  g.GetAllDocuments(),
		}
	}
	return grants
}

// errUnknownTenant is only logged.
var errUnknownTenant = withCause(
	CauseTenant,
	errors.New("the tenant does not exist, and tenants are not created on first use"),
)

// admitTenant refuses the users of a tenant that is not active, and a person whom it does not admit.
func (auth *Authenticator) admitTenant(a *nodev1.Access) error {
	if a.GetUnknownTenant() && auth.cfg.RefuseUnknownTenants {
		return errUnknownTenant
	}
	return cmp.Or(tenant.State(a.GetState()).Admits(), auth.checkPerson(a.GetPerson()))
}
