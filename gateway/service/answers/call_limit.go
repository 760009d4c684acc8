package answers

import (
	"context"
	"strconv"
	"sync"
	"time"

	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/apierror"
)

// How many calls of one kind that poll the store a user and a tenant may have open on one node.
const (
	maxPollingCallsPerUser   = 8
	maxPollingCallsPerTenant = 200
)

// callLimit bounds the open calls of one kind. It is safe for concurrent use.
type callLimit struct {
	what string // names the calls in an error

	mu   sync.Mutex
	open map[callOwner]int
}

// callOwner is a user, or with an empty subject a whole tenant.
type callOwner struct{ tenant, subject string }

// acquire counts the call of ctx until release is called, or refuses it.
func (l *callLimit) acquire(ctx context.Context) (release func(), err error) {
	p := caller.FromContext(ctx).Principal
	user, tenant := callOwner{p.Tenant, p.Subject}, callOwner{tenant: p.Tenant}

	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.open[user] >= maxPollingCallsPerUser:
		return nil, l.busyError("A user", maxPollingCallsPerUser)
	case l.open[tenant] >= maxPollingCallsPerTenant:
		return nil, l.busyError("A tenant", maxPollingCallsPerTenant)
	}
	l.add(1, user, tenant)

	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.add(-1, user, tenant)
	}, nil
}

// add changes some counts. The caller holds mu.
func (l *callLimit) add(n int, owners ...callOwner) {
	if l.open == nil {
		l.open = make(map[callOwner]int)
	}

	for _, owner := range owners {
		l.open[owner] += n
		if l.open[owner] == 0 {
			delete(l.open, owner)
		}
	}
}

func (l *callLimit) busyError(who string, limit int) error {
	return apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonAnswersBusy,
		"%s can have at most %d %s at a time. Stop one, or retry later.", who, limit, l.what).
		With("limit", strconv.Itoa(limit)).After(time.Second)
}
