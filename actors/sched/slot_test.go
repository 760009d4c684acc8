package sched_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/testkit/testsize"
)

// load describes the tasks of one knowledge base.
type load struct {
	tenant, kb string
	workers    int           // goroutines that request slots in a loop
	unit       time.Duration // mean duration of a task
	limit      int
}

func acquire(ctx context.Context, s *sched.Slots, tenant, kb string, limit int, p sched.Priority) (func(), error) {
	slot := s.New(ctx, sched.Work{Tenant: tenant, KB: kb, Limit: limit, Priority: p})
	return slot.Release, slot.Take()
}

// serve runs loads for a duration and returns the slot time that each one got.
func serve(s *sched.Slots, d time.Duration, seed uint64, loads []load) []time.Duration {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	got := make([]time.Duration, len(loads))
	var mu sync.Mutex
	var all sync.WaitGroup
	for i, l := range loads {
		for j := range l.workers {
			r := rand.New(rand.NewPCG(seed, uint64(i*1000+j)))
			all.Go(func() {
				for {
					release, err := acquire(ctx, s, l.tenant, l.kb, l.limit, sched.PriorityKeywords)
					if err != nil {
						return
					}
					took := l.unit/2 + time.Duration(r.Int64N(int64(l.unit)))
					time.Sleep(took)
					release()
					mu.Lock()
					got[i] += took
					mu.Unlock()
				}
			})
		}
	}
	all.Wait()
	return got
}

// jain returns Jain's fairness index, which is 1 if all shares are equal.
func jain(got []time.Duration) float64 {
	sum, squares := 0.0, 0.0
	for _, g := range got {
		sum += g.Seconds()
		squares += g.Seconds() * g.Seconds()
	}
	return sum * sum / (float64(len(got)) * squares)
}

// P3, A5: a noisy tenant or knowledge base with many more and longer tasks gets no more than its share:
// Jain's index is at least 0.95.
func TestOneNoisyNeighbourTakesNoMoreThanItsShare_P3(t *testing.T) {
	t.Parallel()
	for _, among := range []string{"tenants", "knowledge bases"} {
		for seed := range testsize.Of[uint64](5, 1) {
			t.Run(fmt.Sprintf("%s/%d", among, seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					var loads []load
					for i := range 10 {
						l := load{
							tenant:  fmt.Sprintf("t%d", i),
							kb:      "kb",
							workers: 4,
							unit:    20 * time.Millisecond,
							limit:   100,
						}
						if among != "tenants" {
							l.tenant, l.kb = "t", fmt.Sprintf("kb%d", i)
						}
						if i == 0 {
							l.workers, l.unit = 200, 100*time.Millisecond
						}
						loads = append(loads, l)
					}
					got := serve(sched.NewSlots("", 3), 2*time.Minute, seed, loads)
					if j := jain(got); j < 0.95 {
						t.Errorf("Jain index %.3f of %v", j, got)
					}
				})
			})
		}
	}
}

// A tenant that was idle is served immediately but has banked no time: after its return, all get equal
// shares.
func TestIdleTimeIsNotBanked(t *testing.T) {
	t.Parallel()
	for _, among := range []string{"tenants", "knowledge bases"} {
		t.Run(among, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := sched.NewSlots("", 1)
				back := load{tenant: "back", kb: "kb", workers: 8, unit: 20 * time.Millisecond, limit: 100}
				busy := load{tenant: "busy", kb: "kb", workers: 8, unit: 20 * time.Millisecond, limit: 100}
				if among != "tenants" {
					back.tenant, back.kb = "busy", "other"
				}
				serve(s, 10*time.Second, 1, []load{back, busy}) // both end with some debt
				serve(s, 10*time.Minute, 2, []load{busy})
				got := serve(s, 10*time.Second, 3, []load{back, busy})
				if j := jain(got); j < 0.99 {
					t.Errorf("Jain index %.3f of %v after ten idle minutes", j, got)
				}
			})
		})
	}
}

// B4, A5: a tenant's concurrent tasks never exceed its limit, and all tasks never exceed the slots. No
// slot is lost or duplicated when tasks are canceled while waiting, running or just granted.
func TestSlotsAreNeverLostNorExceeded_B4(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		synctest.Test(t, func(t *testing.T) {
			const slots, limit, tenants = 5, 3, 4
			s := sched.NewSlots("", slots-1)
			var mu sync.Mutex
			running, perTenant := 0, make(map[string]int)
			var all sync.WaitGroup
			for i := range 400 {
				r := rand.New(rand.NewPCG(seed, uint64(i)))
				tenant := fmt.Sprintf("t%d", r.IntN(tenants))
				kb := fmt.Sprintf("kb%d", r.IntN(3))
				all.Go(func() {
					time.Sleep(time.Duration(r.IntN(200)) * time.Millisecond)
					ctx, cancel := context.WithTimeout(t.Context(), time.Duration(r.IntN(60))*time.Millisecond)
					defer cancel()
					release, err := acquire(ctx, s, tenant, kb, limit, sched.PriorityKeywords)
					if err != nil {
						return
					}
					mu.Lock()
					running++
					perTenant[tenant]++
					if running > slots || perTenant[tenant] > limit {
						t.Errorf("%d units at a time, %d of %s", running, perTenant[tenant], tenant)
					}
					mu.Unlock()
					time.Sleep(time.Duration(r.IntN(10)) * time.Millisecond)
					mu.Lock()
					running--
					perTenant[tenant]--
					mu.Unlock()
					release()
					release() // release is idempotent
				})
			}
			all.Wait()
			checkSlots(t, s, slots)
		})
	}
}

// checkSlots verifies that exactly the expected number of slots can be acquired.
func checkSlots(t *testing.T, s *sched.Slots, slots int) {
	t.Helper()
	var releases []func()
	for i := range slots {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		release, err := acquire(ctx, s, fmt.Sprintf("last%d", i), "kb", 1, sched.PriorityKeywords)
		cancel()
		if err != nil {
			t.Fatalf("slot %d of %d is lost", i+1, slots)
		}
		releases = append(releases, release)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if _, err := acquire(ctx, s, "more", "kb", 1, sched.PriorityKeywords); err == nil {
		t.Error("there is a slot too many")
	}
	for _, release := range releases {
		release()
	}
}

// A tenant that waits at its limit does not block other tenants.
func TestTenantAtItsLimitHoldsUpNobody_B4(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := sched.NewSlots("", 3)
		first, err := acquire(t.Context(), s, "a", "kb", 1, sched.PriorityKeywords)
		if err != nil {
			t.Fatal(err)
		}
		waiting := make(chan func())
		go func() {
			release, err := acquire(t.Context(), s, "a", "kb", 1, sched.PriorityKeywords)
			if err != nil {
				t.Error(err)
			}
			waiting <- release
		}()
		synctest.Wait()
		other, err := acquire(t.Context(), s, "b", "kb", 1, sched.PriorityKeywords)
		if err != nil {
			t.Fatal(err)
		}
		select {
		case <-waiting:
			t.Error("the limit was exceeded")
		default:
		}
		first()
		(<-waiting)()
		other()
		checkSlots(t, s, 4)
	})
}

// A tenant that arrives during another tenant's bulk load is served immediately, because the last slot is
// reserved for it.
func TestBulkLoadLeavesASlotForTheNextTenant_P3(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := sched.NewSlots("", 2)
		var running, most atomic.Int64
		ctx, stop := context.WithCancel(t.Context())
		var flood sync.WaitGroup
		for range 50 {
			flood.Go(func() {
				for {
					release, err := acquire(ctx, s, "flood", "kb", 100, sched.PriorityKeywords)
					if err != nil {
						return
					}
					most.Store(max(most.Load(), running.Add(1)))
					time.Sleep(time.Second)
					running.Add(-1)
					release()
				}
			})
		}
		for range 20 {
			time.Sleep(1500 * time.Millisecond)
			synctest.Wait()
			start := time.Now()
			release, err := acquire(t.Context(), s, "calm", "kb", 100, sched.PriorityKeywords)
			if err != nil {
				t.Fatal(err)
			}
			if waited := time.Since(start); waited > 0 {
				t.Errorf("waited %v for a slot", waited)
			}
			time.Sleep(10 * time.Millisecond)
			release()
		}
		stop()
		flood.Wait()
		if most.Load() != 2 {
			t.Errorf("the flood had %d of 3 slots, want all but the last", most.Load())
		}
	})
}

// A5: while a large task runs, the small tasks of another
// knowledge base get the slots, instead of alternating with large ones.
func TestSlotsAreSharedByCostNotByNumber_A5(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := sched.NewSlots("", 7)
		unit := func(kb string) func() {
			release, err := acquire(t.Context(), s, "t", kb, 5, sched.PriorityEmbedding)
			if err != nil {
				t.Error(err)
				return func() {}
			}
			return release
		}
		var hold []func()
		for range 4 {
			hold = append(hold, unit("warm"))
		}
		large := unit("large")
		var order []string
		var mu sync.Mutex
		var all sync.WaitGroup
		for i := range 8 {
			all.Go(func() {
				kb, bytes := "small", int64(10)
				if i%2 == 0 {
					kb, bytes = "large", 1000
				}
				release := unit(kb)
				mu.Lock()
				order = append(order, kb)
				mu.Unlock()
				time.Sleep(time.Duration(bytes) * time.Millisecond)
				release()
			})
			synctest.Wait()
		}
		hold[0]()
		time.Sleep(200 * time.Millisecond)
		mu.Lock()
		got := slices.Clone(order)
		mu.Unlock()
		if !slices.Equal(got[:min(4, len(got))], []string{"small", "small", "small", "small"}) {
			t.Errorf("while a large unit ran the slots went to %v, want the four small ones first", got)
		}
		large()
		for _, h := range hold[1:] {
			h()
		}
		all.Wait()
	})
}

// A5: a constantly active tenant with little usage does not halve the throughput of a bulk load.
func TestLightTenantDoesNotIdleTheNode_A5(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := sched.NewSlots("", 2)
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		var all sync.WaitGroup
		all.Go(func() {
			for ctx.Err() == nil {
				if release, err := acquire(ctx, s, "little", "kb", 100, sched.PriorityKeywords); err == nil {
					time.Sleep(2 * time.Millisecond)
					release()
				}
				time.Sleep(18 * time.Millisecond)
			}
		})
		var flood time.Duration
		for ctx.Err() == nil {
			if release, err := acquire(ctx, s, "flood", "kb", 100, sched.PriorityKeywords); err == nil {
				time.Sleep(20 * time.Millisecond)
				release()
				flood += 20 * time.Millisecond
			}
		}
		all.Wait()
		if flood < 25*time.Second {
			t.Errorf("the flood got %v of a slot in a minute", flood)
		}
	})
}

// K5: within a tenant, keyword indexing goes before embedding, even for a knowledge base that has used
// more.
func TestKeywordIndexingGoesBeforeEmbedding_K5(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := sched.NewSlots("", 1)
		release, err := acquire(t.Context(), s, "t", "busy", 9, sched.PriorityKeywords)
		if err != nil {
			t.Fatal(err)
		}
		var order []string
		var all sync.WaitGroup
		for _, u := range []struct {
			kb    string
			stage sched.Priority
		}{{"idle", sched.PriorityEmbedding}, {"busy", sched.PriorityEmbedding}, {"busy", sched.PriorityKeywords}, {"busy", sched.PriorityKeywords}} {
			all.Go(func() {
				release, err := acquire(t.Context(), s, "t", u.kb, 9, u.stage)
				if err != nil {
					t.Error(err)
					return
				}
				order = append(order, fmt.Sprint(u.kb, u.stage))
				time.Sleep(10 * time.Millisecond)
				release()
			})
			synctest.Wait()
		}
		time.Sleep(time.Second)
		release()
		all.Wait()
		if want := []string{"busy2", "busy2"}; len(order) != 4 || !slices.Equal(order[:2], want) {
			t.Errorf("got %v, want %v first", order, want)
		}
	})
}
