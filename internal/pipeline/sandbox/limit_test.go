package sandbox

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func mustAcquire(t *testing.T, l *workerLimit, tenant string) (release func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
	defer cancel()
	c, err := l.acquire(ctx, tenant, nil)
	if err != nil {
		t.Errorf("%s got no worker: %v", tenant, err)
		return func() {}
	}
	return c.release
}

func mustTimeOut(t *testing.T, l *workerLimit, tenant string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := l.acquire(ctx, tenant, nil); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("acquire(%s) error = %v, want it to wait until its deadline", tenant, err)
	}
}

// A5: one tenant's slow files leave a worker to the others, and canceled waits leak nothing.
func TestNoTenantHasAllWorkers_A5(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newWorkerLimit(3)
		first, second := mustAcquire(t, l, "bulk"), mustAcquire(t, l, "bulk")
		mustTimeOut(t, l, "bulk") // at the tenant's limit
		third := mustAcquire(t, l, "other")
		mustTimeOut(t, l, "other") // all workers are busy
		first()
		second()
		mustAcquire(t, l, "other")()
		third()
		if len(l.workers) != 0 || len(l.tenants) != 0 {
			t.Errorf("%d workers and %d tenants remain after the last job", len(l.workers), len(l.tenants))
		}
	})
}

// A5: with a single worker, a tenant's backlog does not keep later tenants waiting.
func TestTenantsTakeTurns_A5(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newWorkerLimit(1)
		release := mustAcquire(t, l, "a")
		var order []string // guarded by the single worker
		var all sync.WaitGroup
		for _, tenant := range []string{"a", "a", "a", "b", "c"} {
			all.Go(func() {
				defer mustAcquire(t, l, tenant)()
				order = append(order, tenant)
			})
			synctest.Wait()
		}
		release()
		all.Wait()
		if want := []string{"b", "c", "a", "a", "a"}; !slices.Equal(order, want) {
			t.Errorf("served %v, want %v", order, want)
		}
	})
}

func TestAJobYieldsWhileItWaitsForItsTenant(t *testing.T) {
	l := newWorkerLimit(2)
	var release func()
	yields := 0
	for range 2 {
		c, err := l.acquire(t.Context(), "acme", func(wait func() error) error {
			yields++
			release()
			return wait()
		})
		if err != nil {
			t.Fatal(err)
		}
		release = c.release
	}
	if release(); yields != 1 || len(l.tenants)+len(l.workers) > 0 {
		t.Errorf("%d yields; %d tenants and %d workers are left", yields, len(l.tenants), len(l.workers))
	}
}
