package caller

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway/apikey"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// systemSubject identifies the cluster itself; no credential can have it.
const systemSubject = "system"

var (
	errKey = withCause(CauseKey, errors.New("unknown API key"))
	// errRevoked is the error for a key that a server issued, and that its tenant no longer has.
	errRevoked = causedError{errors.New("the API key was revoked"), CauseKey, "revoked_api_key"}
)

// readKey parses an API key. It rejects a wrong checksum, or an id that no server issued, without asking the tenant.
func (auth *Authenticator) readKey(text string) (apikey.Key, error) {
	if len(auth.cfg.KeyPepper) < MinPepper {
		return apikey.Key{}, errKey
	}
	k, err := apikey.Parse(text)
	if err != nil {
		return k, withCause(CauseMalformed, err)
	}
	if !k.Issued(auth.cfg.KeyPepper) {
		return k, errKey
	}
	return k, nil
}

// NewKey generates the text of an API key.
func (auth *Authenticator) NewKey(tenant string) (apikey.Key, error) {
	if len(auth.cfg.KeyPepper) < MinPepper {
		return apikey.Key{}, apierror.Errorf(apierror.CodeUnimplemented, apierror.ReasonUnknownOperation,
			"API keys are not enabled on this server.")
	}
	return apikey.New(tenant, auth.cfg.KeyPepper)
}

// lookupKey returns what a tenant reports about a key. It fails if the tenant is unavailable, because the key may have
// been revoked.
func (auth *Authenticator) lookupKey(ctx context.Context, tenant, id string) (accessResult, error) {
	t, err := auth.lookupAccess(ctx, accessKey{tenant: tenant, key: id})
	switch {
	case err != nil && ctx.Err() != nil:
		return t, ctx.Err()
	case !t.fresh:
		return t, Unreachable()
	case t.access.GetKey() == nil:
		return t, errRevoked
	}
	return t, nil
}

// admitKey authenticates an API key.
func (auth *Authenticator) admitKey(ctx context.Context, k apikey.Key) (Principal, error) {
	t, err := auth.lookupKey(ctx, k.Tenant, k.ID)
	if err != nil {
		return Principal{}, err
	}
	a := t.access
	if !k.Matches(a.GetKey().GetMac(), auth.cfg.KeyPepper) {
		return Principal{}, errKey
	}
	p := Principal{
		Tenant:   k.Tenant,
		Subject:  a.GetKey().GetSubject(),
		Grants:   accessGrants(a),
		KeyID:    k.ID,
		calls:    t.calls,
		keyLimit: a.GetKey().GetCallsPerMinute(),

		actsForMembers: a.GetKey().GetActForMembers(),
		requiresMember: a.GetKey().GetRequireMember(),
	}
	p.noteTenant(a, t.checkedAt)
	if end := a.GetKey().GetExpireTime(); end != nil {
		p.Expires = end.AsTime()
	}
	if err := auth.admitTenant(a); err != nil {
		return p, err
	}
	if p.Expires.IsZero() || auth.now().Before(p.Expires) {
		auth.keyUsage.record(auth, p, FromContext(ctx).Remote)
	}
	return p, nil
}

// keyUsage reports the last use of API keys to their tenants, in batches, and once a minute per key.
type keyUsage struct {
	mu       sync.Mutex
	reported map[accessKey]time.Time
	pending  map[string][]*nodev1.KeyUse // by tenant
}

const (
	usageInterval   = time.Minute
	usageBatchDelay = time.Second
	maxUsageBatch   = 1000
)

func (u *keyUsage) record(auth *Authenticator, p Principal, remote string) {
	id, now := accessKey{tenant: p.Tenant, key: p.KeyID}, auth.now()
	u.mu.Lock()
	defer u.mu.Unlock()
	if now.Sub(u.reported[id]) < usageInterval {
		return
	}
	if u.reported == nil || len(u.reported) >= maxCachedCallers {
		u.reported, u.pending = make(map[accessKey]time.Time), make(map[string][]*nodev1.KeyUse)
	}
	u.reported[id] = now
	uses, gathering := u.pending[p.Tenant]
	if len(uses) < maxUsageBatch {
		u.pending[p.Tenant] = append(uses, &nodev1.KeyUse{KeyId: p.KeyID, Time: timestamppb.New(now), Remote: remote})
	}
	if !gathering {
		auth.startBackground(func() {
			_ = ctxtime.Sleep(auth.base, usageBatchDelay) // cut short by a shutdown, which waits for this
			u.flush(auth, p.Tenant)
		})
	}
}

// flush sends a tenant's batch. If that fails, the keys' last-use times are at most a minute behind.
func (u *keyUsage) flush(auth *Authenticator, tenant string) {
	u.mu.Lock()
	uses := u.pending[tenant]
	delete(u.pending, tenant)
	u.mu.Unlock()
	ctx, cancel := context.WithTimeout(auth.base, accessTimeout)
	defer cancel()
	if ctx.Err() != nil || len(uses) == 0 {
		return
	}
	_, err := auth.askTenant(ctx, tenant, &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_ReportKeyUse{ReportKeyUse: &nodev1.ReportKeyUse{Uses: uses}}})
	if err != nil {
		auth.log.DebugContext(ctx, "failed to record API key usage",
			slog.String("tenant", tenant), slog.Any("error", err))
	}
}

// MinPepper is the minimum length of a pepper, in bytes.
const MinPepper = 32
