package fair

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/waits"
)

// testNode is a regulated gate with four cores, on which sleeping stands for computing.
type testNode struct {
	*Gate
	ctx         context.Context
	running     sync.WaitGroup
	isThrottled atomic.Bool
}

func withNode(t *testing.T, test func(*testing.T, *testNode)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithCancel(t.Context())
		n := &testNode{Gate: NewGate(4), ctx: ctx}
		defer n.running.Wait()
		defer stop()

		var periods int64
		n.running.Go(func() {
			n.Regulate(ctx, func() int64 {
				if n.isThrottled.Load() {
					periods++
				}
				return periods
			})
		})
		test(t, n)
	})
}

// repeat calls step from several goroutines until the result is called.
func (n *testNode) repeat(goroutines int, step func(context.Context)) (stop func()) {
	ctx, stop := context.WithCancel(n.ctx)
	for range goroutines {
		n.running.Go(func() {
			for ctx.Err() == nil {
				step(ctx)
			}
		})
	}
	return stop
}

// ingest starts endless background work, and returns a function that measures the cores that it gets.
func (n *testNode) ingest(tenant string, tasks int, step time.Duration) (measure func() float64) {
	var used atomic.Int64
	n.repeat(tasks, func(ctx context.Context) {
		task := n.Begin(ctx, tenant, 0)
		defer task.End()
		for Checkpoint(task) == nil {
			time.Sleep(step)
			used.Add(int64(step))
		}
	})

	return func() float64 {
		const period = 5 * time.Second
		time.Sleep(period) // to settle
		used.Store(0)
		time.Sleep(period)
		return float64(used.Load()) / float64(period)
	}
}

func (n *testNode) search(tenant string, users int, pause time.Duration) (stop func()) {
	return n.repeat(users, func(ctx context.Context) {
		if turn, err := n.Search.Take(ctx, tenant); err == nil {
			time.Sleep(7 * time.Millisecond)
			turn.End()
		}
		time.Sleep(pause)
	})
}

func wantCores(t *testing.T, when string, got, want float64) {
	t.Helper()
	if got < 0.9*want || got > 1.1*want {
		t.Errorf("%s: %.2f cores, want %.2f", when, got, want)
	}
}

func TestBackgroundWorkGetsWhatRequestsLeave_B6(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		measure := n.ingest("noisy", 4, 5*time.Millisecond)
		wantCores(t, "alone", measure(), 4)

		stop := n.search("quiet", 1, time.Second)
		wantCores(t, "beside a few searches", measure(), 3)

		n.isThrottled.Store(true)
		wantCores(t, "beside them at the CPU limit", measure(), 0.4)
		stop()
		wantCores(t, "alone at the CPU limit", measure(), 4)
		n.isThrottled.Store(false)

		for _, tenant := range []string{"quiet", "noisy"} {
			stop = n.search(tenant, 8, 0)
			wantCores(t, "under endless searches of "+tenant, measure(), 0.4)
			if !n.IsSaturated() {
				t.Errorf("the share is %.2f", n.BackgroundShare())
			}

			stop()
			wantCores(t, "afterwards", measure(), 4)
			if n.BackgroundShare() != 1 {
				t.Errorf("afterwards, the share is %.2f", n.BackgroundShare())
			}
		}
	})
}

func TestTenantsDivideTheBackgroundShareByTime_B6(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.search("quiet", 8, 0)
		many, few := n.ingest("many", 20, 20*time.Millisecond), n.ingest("few", 1, 3*time.Millisecond)
		wantCores(t, "many long steps", many(), 0.2)
		wantCores(t, "few short steps", few(), 0.2)
	})
}

func TestImportsThatPollDoNotSlowEachOtherDown_B6(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.isThrottled.Store(true)
		measure := n.ingest("a", 2, 5*time.Millisecond)
		n.ingest("b", 2, 5*time.Millisecond)
		n.repeat(1, func(context.Context) {
			n.Notice("a")
			n.Notice("b")
			time.Sleep(100 * time.Millisecond)
		})
		wantCores(t, "one of two imports", measure(), 2)
	})
}

func TestRequestsNeverWaitForBackgroundWork_B6(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.ingest("noisy", 20, 3*time.Millisecond)
		time.Sleep(time.Second)

		if got := len(takeAll(t, n.Search, "quiet")); got != 4 {
			t.Errorf("searches got %d cores", got)
		}
		time.Sleep(4 * time.Millisecond)
		if held := n.background.Stats().Holding; held > 3 {
			t.Errorf("one step later, background work has %d cores", held)
		}
	})
}

func TestAllKindsOfRequestsShareTheSameCores_B6(t *testing.T) {
	g := NewGate(4)
	scans, loads, searches := takeAll(t, g.Scan, "a"), takeAll(t, g.Load, "a"), takeAll(t, g.Search, "a")
	if len(scans) != 4 || len(loads) != 1 || len(searches) != 1 {
		t.Fatalf("%d scans, %d loads and %d searches", len(scans), len(loads), len(searches))
	}

	// A core that a scan frees goes to a search first.
	scan, _ := g.Scan.Enter(t.Context(), "a")
	search, _ := g.Search.Enter(t.Context(), "a")
	scan.Join()
	search.Join()
	for _, turn := range scans[:3] {
		turn.End()
	}
	if search.Position() != 0 || scan.Position() != 1 {
		t.Errorf("the search is at position %d, and the scan at %d", search.Position(), scan.Position())
	}
}

func TestOneTenantCannotUseUpTheCoreForNewcomers_B6(t *testing.T) {
	g := NewGate(2)
	for _, q := range g.requests {
		takeAll(t, q, "noisy")
	}
	if got := len(takeAll(t, g.Search, "quiet")); got != 1 {
		t.Errorf("another tenant gets %d searches", got)
	}
}

func TestASmallUploadIsARequestUntilItProvesCostly_B6(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.search("other", 8, 0)
		n.ingest("noisy", 4, 5*time.Millisecond)()

		task := n.Begin(t.Context(), "quiet", 100*time.Millisecond)
		defer task.End()
		compute := func() (waited time.Duration) {
			before := task.Waited()
			for range 10 {
				_ = Checkpoint(task)
				time.Sleep(10 * time.Millisecond)
			}
			return task.Waited() - before
		}

		first, second := compute(), compute()
		task.Hurry()
		if hurried := compute(); first != 0 || second < 100*time.Millisecond || hurried != 0 {
			t.Errorf("it waited %v, then %v, and %v when hurried", first, second, hurried)
		}
	})
}

func TestWaitingDoesNotUseUpADeadline_B6(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.search("quiet", 8, 0)
		n.ingest("noisy", 4, 5*time.Millisecond)()

		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		err := n.Run(ctx, "erasing", func(ctx context.Context) (err error) {
			for range 100 {
				err = Checkpoint(ctx)
				time.Sleep(10 * time.Millisecond)
			}
			return err
		})
		if err != nil {
			t.Error(err)
		}
	})
}

func TestTasksThatHangBlockNoOthers_B6(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		n.search("quiet", 1, time.Second)
		for range 10 {
			defer n.Hold(t.Context(), "stuck")()
		}
		wantCores(t, "beside them", n.ingest("other", 4, 5*time.Millisecond)(), 3)
	})
}

func TestAChildProcessCountsTowardsTheBackgroundShare_B6(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		var used atomic.Int64
		task := n.Begin(t.Context(), "noisy", 0)
		n.repeat(1, func(context.Context) {
			time.Sleep(20 * time.Millisecond)
			used.Add(20)
			_, resumeAt := task.ChargeProcess(20 * time.Millisecond)
			time.Sleep(time.Until(resumeAt))
		})
		measure := func() float64 {
			time.Sleep(5 * time.Second)
			used.Store(0)
			time.Sleep(5 * time.Second)
			return float64(used.Load()) / 5000
		}

		wantCores(t, "alone", measure(), 1)
		n.search("quiet", 8, 0)
		wantCores(t, "under endless searches", measure(), 0.4)
	})
}

func TestTheGateLosesNoCoreAndCountsItsWaits_B6(t *testing.T) {
	withNode(t, func(t *testing.T, n *testNode) {
		before, _ := waits.Background.Total()

		var all sync.WaitGroup
		for i := range uint64(300) {
			r := rand.New(rand.NewPCG(1, i))
			upTo := func(ms int) time.Duration { return time.Duration(r.IntN(ms)) * time.Millisecond }
			all.Go(func() {
				time.Sleep(upTo(3000))
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				if i%3 == 0 {
					time.AfterFunc(upTo(300), cancel)
				}

				tenant := fmt.Sprint(r.IntN(4))
				if turn, err := n.requests[r.IntN(len(n.requests))].Take(ctx, tenant); err == nil {
					time.Sleep(upTo(50))
					turn.End()
				}

				task := n.Begin(ctx, tenant, upTo(100))
				defer task.End()
				for step := 0; step < 3 && Checkpoint(task) == nil; step++ {
					time.Sleep(upTo(250))
					Pause(task).Resume()
				}
			})
		}
		all.Wait()

		for _, q := range append([]*Queue{n.background}, n.requests...) {
			if s := q.Stats(); s.Holding != 0 || s.Waiting != 0 {
				t.Errorf("%s: %+v", q.Name(), s)
			}
		}
		if after, _ := waits.Background.Total(); after == before {
			t.Error("no wait was counted")
		}
	})
}
