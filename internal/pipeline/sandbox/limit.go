package sandbox

import (
	"context"
	"sync"
)

// workerLimit bounds the jobs that run at a time. If there are several workers, one tenant gets at
// most all but one, so that its slow files do not block other tenants.
//
// Jobs are otherwise served in order of arrival. Fairness is the caller's concern: a server's jobs
// each hold a slot of its fair scheduler, which also bounds the number of waiters.
type workerLimit struct {
	workers chan struct{} // one token for each running job

	mu      sync.Mutex
	tenants map[string]*tenantLimit // only tenants with running or waiting jobs
}

type tenantLimit struct {
	tokens chan struct{} // one token for each job that is running or waiting for a worker
	jobs   int           // reference count, guarded by workerLimit.mu
}

func newWorkerLimit(workers int) *workerLimit {
	return &workerLimit{workers: make(chan struct{}, workers), tenants: make(map[string]*tenantLimit)}
}

// acquire waits for a worker until ctx is done. Call release once when the job ends.
func (l *workerLimit) acquire(ctx context.Context, tenant string) (release func(), err error) {
	own := l.addJobs(tenant, 1)
	select {
	case own <- struct{}{}:
		select {
		case l.workers <- struct{}{}:
			return func() { <-l.workers; <-own; l.addJobs(tenant, -1) }, nil
		case <-ctx.Done():
			<-own
		}
	case <-ctx.Done():
	}
	l.addJobs(tenant, -1)
	return nil, ctx.Err()
}

// addJobs changes a tenant's reference count and returns its tokens.
func (l *workerLimit) addJobs(tenant string, n int) chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.tenants[tenant]
	if t == nil {
		t = &tenantLimit{tokens: make(chan struct{}, max(1, cap(l.workers)-1))}
		l.tenants[tenant] = t
	}
	if t.jobs += n; t.jobs == 0 {
		delete(l.tenants, tenant)
	}
	return t.tokens
}
