package kbimages

import (
	"sync"
	"time"

	"granary.dev/granary/internal/domain/apierror"
)

// maxCalls is how many calls of a tenant may render or wait on one node: a few pages of thumbnails. Visitors and
// other scoped callers are counted apart and get half as many, so they cannot lock out the tenant's own users.
const maxCalls = 32

// callLimit bounds the calls in flight. Its zero value is ready to use.
type callLimit struct {
	mu    sync.Mutex
	calls map[callers]int
}

type callers struct {
	tenant string
	scoped bool
}

// admit counts a call until done is called, or rejects it.
func (l *callLimit) admit(tenant string, scoped bool) (done func(), err error) {
	key, limit := callers{tenant, scoped}, maxCalls
	if scoped {
		limit /= 2
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.calls[key] >= limit {
		return nil, apierror.Errorf(apierror.CodeResourceExhausted, apierror.ReasonImageLimit,
			"Too many images are being rendered. Request fewer at a time.").After(time.Second)
	}
	if l.calls == nil {
		l.calls = make(map[callers]int)
	}
	l.calls[key]++

	return func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.calls[key]--; l.calls[key] == 0 {
			delete(l.calls, key)
		}
	}, nil
}
