package ratelimit

import (
	"context"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/tenant"
)

// A Lessor leases tokens from a tenant's grain. The argument lessor identifies the activation that
// answered last, or is empty. The returned string identifies the one that answers now.
type Lessor interface {
	Lease(
		ctx context.Context,
		tenant string,
		m tenant.Meter,
		lessor string,
		q tenant.TokenRequest,
	) (tenant.TokenLease, string, error)
}

const (
	shards = 64
	// leaseTimeout bounds a lease request. A dead node is replaced in less time.
	leaseTimeout = 4 * time.Second
	// retryDelay is the time between attempts to reach an unavailable tenant.
	retryDelay = time.Second
	// rejectionTTL is how long a rejection is cached.
	rejectionTTL = 500 * time.Millisecond
	// idleReturn is the idle time after which tokens are returned for other nodes to use.
	idleReturn = 3 * time.Second
	// idleDrop is the idle time after which an account is evicted.
	idleDrop = 2 * time.Minute
	// maxAccounts is the number of accounts above which crowdedDrop replaces idleDrop.
	maxAccounts = 200_000
	crowdedDrop = time.Second
	// creditShare limits credit to 1/creditShare of the rate limit.
	creditShare = 20
	// creditRoom limits credit to 1/creditRoom of the tenant's last known remaining tokens.
	creditRoom = 4
)

// A Holder holds the tokens leased to one node. It is safe for concurrent use. Create it with [New], and
// run [Holder.Run] in the background.
type Holder struct {
	id     string
	lessor Lessor
	began  time.Time // origin of the monotonic clock
	seed   maphash.Seed
	seq    atomic.Int64
	shards [shards]shard
	count  atomic.Int64
	credit atomic.Int64
}

type shard struct {
	mu       sync.RWMutex
	accounts map[accountKey]*Account
}

type accountKey struct {
	tenant string
	meter  tenant.Meter
}

// New returns a holder. id must be unique to this incarnation of the node.
func New(id string, lessor Lessor) *Holder {
	return &Holder{id: id, lessor: lessor, began: time.Now(), seed: maphash.MakeSeed()}
}

// Credited returns how many requests were admitted without a token because their tenant was unavailable.
func (h *Holder) Credited() int64 { return h.credit.Load() }

// Tenants returns the number of accounts, one for each tenant and meter in use.
func (h *Holder) Tenants() int64 { return h.count.Load() }

func (h *Holder) now() int64 { return int64(time.Since(h.began)) }

// Take spends a token. It waits for the tenant's grain only if no local token is left. The error is that
// of ctx or a *apierror.Error: the meter's reason with a retry delay if the limit is reached, or UNAVAILABLE if
// the tenant is unreachable and the credit is used up.
func (h *Holder) Take(ctx context.Context, tenant string, m tenant.Meter) (tenant.TokenState, error) {
	return h.Account(tenant, m).Take(ctx)
}

// TakeForEndUser is like Take, but fails once only the tokens of [kb.AdminReserve] are left.
func (h *Holder) TakeForEndUser(ctx context.Context, tenant string, m tenant.Meter) (tenant.TokenState, error) {
	return h.Account(tenant, m).TakeForEndUser(ctx)
}

// Wait spends a token for background work. It leaves a share of each window to requests, and blocks where
// Take would fail. It calls waits with the expected end of each wait, and with the zero time when the wait
// is over.
func (h *Holder) Wait(ctx context.Context, tenant string, m tenant.Meter, waits func(until time.Time)) error {
	for waited := false; ; waited = true {
		_, err := h.Account(tenant, m).takeAs(ctx, priorityBackground)
		if err == nil {
			if waited {
				waits(time.Time{})
			}
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		delay := retryAfter(err)
		waits(time.Now().Add(delay))
		// Check again early, so that a raised limit takes effect soon.
		t := time.NewTimer(min(delay, maxWait))
		select {
		case <-t.C:
		case <-ctx.Done():
			t.Stop()
			return ctx.Err()
		}
	}
}

// maxWait is the longest time between two attempts of background work.
const maxWait = 5 * time.Second

// Account returns a tenant's account, creating it if necessary. A new account leases tokens on first use.
func (h *Holder) Account(tenant string, m tenant.Meter) *Account {
	key := accountKey{tenant, m}
	s := &h.shards[maphash.Comparable(h.seed, key)%shards]
	s.mu.RLock()
	a := s.accounts[key]
	s.mu.RUnlock()
	if a != nil {
		return a
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if a = s.accounts[key]; a == nil {
		if s.accounts == nil {
			s.accounts = make(map[accountKey]*Account)
		}
		a = newAccount(h, tenant, m)
		a.seen.Store(h.now())
		s.accounts[key] = a
		h.count.Add(1)
	}
	return a
}
