package fair

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// takeAll returns as many turns with a slot as a tenant gets without waiting.
func takeAll(t *testing.T, q *Queue, tenant string) (turns []*Turn) {
	for {
		turn, _ := q.Enter(t.Context(), tenant)
		if !turn.TryAcquire() {
			turn.End()
			return turns
		}
		turns = append(turns, turn)
	}
}

// orderOfService queues a request for each letter, which is its tenant, and returns the letters as they are served.
func orderOfService(t *testing.T, q *Queue, arrivals string, costs map[rune]time.Duration) string {
	blocker := takeAll(t, q, "blocker")[0]

	var order strings.Builder
	var requests sync.WaitGroup
	for _, tenant := range arrivals {
		requests.Go(func() {
			turn, _ := q.Take(t.Context(), string(tenant))
			defer turn.End()
			order.WriteRune(tenant)
			time.Sleep(costs[tenant])
		})
		synctest.Wait()
	}

	blocker.End()
	requests.Wait()
	return order.String()
}

func TestTenantsAreServedByCostAndNotByArrival_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		costs := map[rune]time.Duration{'N': 3 * time.Second, 'q': time.Second}
		if got := orderOfService(t, New(Config{Slots: 1}), "NNNNqqqqqq", costs); got != "NqqqNqqqNN" {
			t.Errorf("served in the order %s", got)
		}
	})
}

func TestAnIdleTenantSavesNothingUp_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, costs := New(Config{Slots: 1}), map[rune]time.Duration{'a': time.Second, 'b': time.Second}
		orderOfService(t, q, "baaaaaaaa", costs)

		if got := orderOfService(t, q, "aaabbb", costs); got != "bababa" {
			t.Errorf("served in the order %s", got)
		}
	})
}

func TestALoneTenantGetsAllSlotsAndLeavesOneToNeighbors_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(Config{Slots: 4, Reserved: 1, LeavesOne: true})
		want := func(when string, slots int) {
			noisy, quiet := takeAll(t, q, "noisy"), takeAll(t, q, "quiet")
			if len(noisy) != slots || len(quiet) != 1 {
				t.Errorf("%s: %d slots, want %d; then %d for another tenant", when, len(noisy), slots, len(quiet))
			}
			for _, turn := range append(noisy, quiet...) {
				turn.End()
			}
		}

		want("alone", 4)
		want("with a neighbor", 3)
		time.Sleep(callGap)
		want("alone again", 4)
	})
}

func TestOnlyTheTenantWhoseQueueIsFullIsRejected_B6(t *testing.T) {
	q := New(Config{Slots: 1, MaxTurns: 1})
	first, _ := q.Enter(t.Context(), "noisy")

	_, err := q.Enter(t.Context(), "noisy")
	if full, ok := errors.AsType[*FullError](err); !ok || full.RetryAfter <= 0 {
		t.Errorf("beyond the limit: %v", err)
	}
	if _, err := q.Enter(t.Context(), "quiet"); err != nil {
		t.Errorf("another tenant: %v", err)
	}

	first.End()
	if _, err := q.Enter(t.Context(), "noisy"); err != nil {
		t.Errorf("after a request has ended: %v", err)
	}
}

func TestAPausedRequestIsNotChargedAndResumesBeforeNewOnes_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := New(Config{Slots: 1})
		begun, _ := q.Take(t.Context(), "acme")
		derived, cancel := context.WithCancel(begun)
		defer cancel()

		time.Sleep(time.Second)
		paused := Pause(derived)
		other := takeAll(t, q, "acme")[0]
		time.Sleep(time.Hour)

		go func() { _, _ = q.Take(t.Context(), "acme") }()
		synctest.Wait()
		go paused.Resume()
		synctest.Wait()

		other.End()
		if !begun.TryAcquire() {
			t.Error("a new request went first")
		}
		if used := begun.End(); used != time.Second {
			t.Errorf("charged for %v", used)
		}
	})
}

func TestConcurrentCancellationsLoseNoSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slots = 3
		q := New(Config{Slots: slots - 1, Reserved: 1})

		var holders atomic.Int32
		var requests sync.WaitGroup
		for i := range 4 * minShares {
			requests.Go(func() {
				// Whole seconds make cancellations coincide with grants.
				time.Sleep(time.Duration(i/8) * time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), rand.N[time.Duration](4)*time.Second)
				defer cancel()

				turn, err := q.Take(ctx, fmt.Sprint(i/2))
				if err != nil {
					return
				}
				defer turn.End()

				if holders.Add(1) > slots {
					t.Error("too many hold a slot")
				}
				time.Sleep(time.Second)
				holders.Add(-1)
			})
		}
		requests.Wait()

		if s := q.Stats(); s.Holding != 0 || s.Waiting != 0 || len(q.backlogged) != 0 || len(q.shares) > minShares {
			t.Errorf("%+v, with %d tenants", s, len(q.shares))
		}
	})
}
