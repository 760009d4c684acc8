package fair

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestBudgetServesTheTenantThatHoldsLeast_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, taken := NewBudget(80), 0
		for b.Open("noisy").TryGrow(10, 10) {
			taken++
		}
		if taken != 7 {
			t.Fatalf("a tenant that is alone got %d eighths", taken)
		}

		large := b.Open("other")
		if !large.TryGrow(30, 30) {
			t.Fatal("a tenant's only request had to wait although bytes were free")
		}

		ctx, cancel := context.WithCancel(t.Context())
		served := make(chan string, 2)
		for _, tenant := range []string{"noisy", "quiet"} {
			go func() {
				if b.Open(tenant).Grow(ctx, 10, 10) == nil {
					served <- tenant
				}
			}()
			synctest.Wait()
		}
		if len(served) > 0 {
			t.Fatal("an exceeded budget granted more")
		}

		large.Release()
		if got := <-served; got != "quiet" {
			t.Errorf("%s went first", got)
		}

		cancel()
		synctest.Wait()
		if bytes, waiting := b.Usage(); bytes != 80 || waiting != 0 {
			t.Errorf("%d bytes are reserved, and %d requests wait", bytes, waiting)
		}
	})
}

func TestGrowingReservationsAllFinish_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const capacity = 100
		b := NewBudget(capacity)

		var requests sync.WaitGroup
		for i := range int64(90) {
			requests.Go(func() {
				r, claim := b.Open(string(rune('a'+i%3))), 1+2*i // some exceed the whole budget
				defer r.Release()

				for size := int64(1); size <= claim; size += 5 {
					err := r.Grow(t.Context(), size, claim)
					if bytes, _ := b.Usage(); err != nil || bytes > capacity*3/2 {
						t.Errorf("%d bytes are reserved: %v", bytes, err)
					}
					time.Sleep(time.Duration(1 + i%7))
				}
			})
		}

		requests.Wait()
		if b.used != 0 || len(b.held) != 0 {
			t.Errorf("%d bytes are left: %v", b.used, b.held)
		}
	})
}
