package ratelimit_test

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/actors/ratelimit"
	"granary.dev/granary/internal/domain/tenant"
)

// flood calls as end users through all nodes for a while, and returns how many calls were admitted.
func flood(t *testing.T, all []*ratelimit.Holder, d time.Duration) int64 {
	var admitted atomic.Int64
	var wg sync.WaitGroup
	end := time.Now().Add(d)
	for _, h := range all {
		for range 4 {
			wg.Go(func() {
				for time.Now().Before(end) {
					if _, err := h.TakeForEndUser(t.Context(), acme, tenant.MeterCalls); err == nil {
						admitted.Add(1)
					} else {
						time.Sleep(time.Second)
					}
				}
			})
		}
	}
	wg.Wait()
	return admitted.Load()
}

func TestM2_EndUsersLeaveAShareForAdmins(t *testing.T) {
	for _, tc := range []struct {
		base  int64
		nodes int
	}{{5, 1}, {1000, 1}, {1000, 3}, {1000, 8}} {
		t.Run(fmt.Sprint(tc), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOwner(tc.base)
				all, share := nodes(t, o, tc.nodes), tc.base-tenant.AdminReserve(tc.base)
				admitted := flood(t, all, 10*time.Second)
				if overshoot := int64(tc.nodes-1) * tc.base / 64; admitted < share || admitted > share+overshoot {
					t.Errorf("%d end-user calls were admitted, want %d to %d", admitted, share, share+overshoot)
				}
				time.Sleep(5 * time.Minute) // idle accounts are evicted, and forget that the share is used up
				if n := flood(t, all, 5*time.Second); n != 0 {
					t.Errorf("%d more calls were admitted after a pause", n)
				}
				time.Sleep(10 * time.Second)
				admin := node(t, o, "admin")
				for i := range tc.base - admitted {
					if _, err := admin.Take(t.Context(), acme, tenant.MeterCalls); err != nil {
						t.Fatalf("call %d of an admin: %v", i+1, err)
					}
				}
			})
		})
	}
}

func TestM2_EndUsersFollowARaisedLimitAndHaveCreditInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOwner(100)
		all := nodes(t, o, 1)
		flood(t, all, 2*time.Second)
		o.set(func() { o.unavailable = true })
		if n := flood(t, all, 3*time.Second); n != 0 {
			t.Errorf("%d calls were admitted on credit from the admins' share", n)
		}
		o.set(func() { o.unavailable, o.base = false, 1000 })
		time.Sleep(2 * time.Second)
		if _, err := all[0].TakeForEndUser(t.Context(), acme, tenant.MeterCalls); err != nil {
			t.Fatalf("after the limit was raised: %v", err)
		}
		o.set(func() { o.unavailable = true })
		if n := flood(t, all, 3*time.Second); n < 50 {
			t.Errorf("%d calls were admitted during an outage, want the credit of 50", n)
		}
	})
}
