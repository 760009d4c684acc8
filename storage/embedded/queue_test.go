package embedded

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// serveQueue simulates the writer, with fixed durations for an operation and a commit.
func serveQueue(q *queue, work, commit time.Duration, quit <-chan struct{}) {
	for {
		select {
		case <-quit:
			return
		default:
		}
		group, wait := q.next(groupOps)
		if group == nil {
			var late <-chan time.Time
			if wait > 0 {
				late = time.After(wait)
			}
			select {
			case <-q.arrived:
			case <-late:
			case <-quit:
				return
			}
			continue
		}
		took := time.Duration(len(group)) * work
		time.Sleep(took + commit)
		q.charge(group, took, commit)
		for _, o := range group {
			o.done <- nil
		}
	}
}

// A5: while one tenant floods the queue, another's operations wait little longer than the current transaction,
// and the first still makes progress.
func TestWriterIsSharedBetweenTenants_A5(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, quit := newQueue(), make(chan struct{})
		const work, commit = 200 * time.Microsecond, time.Millisecond
		go serveQueue(q, work, commit, quit)
		write := func(tenant string) time.Duration {
			o := &op{tenant: tenant, cost: 4 << 10, done: make(chan error, 1)}
			began := time.Now()
			if !q.put(o) {
				return 0
			}
			<-o.done
			return time.Since(began)
		}
		var flooded atomic.Int64
		for range 100 {
			go func() {
				for {
					select {
					case <-quit:
						return
					default:
					}
					if write("flood") == 0 {
						return
					}
					flooded.Add(1)
				}
			}()
		}
		time.Sleep(time.Second)
		write("calm") // two tenants are active from now on
		before := flooded.Load()
		began := time.Now()
		var sum, longest time.Duration
		const n = 200
		for i := range n {
			time.Sleep(500*time.Microsecond + time.Duration(i)*3*time.Microsecond)
			took := write("calm")
			sum, longest = sum+took, max(longest, took)
		}
		alone := work + commit
		if mean := sum / n; mean > 2*alone || longest > 6*alone {
			t.Errorf("an operation took %v, at most %v, beside a flood, and %v alone", mean, longest, alone)
		}
		if rate := float64(flooded.Load()-before) / time.Since(began).Seconds(); rate < 500 {
			t.Errorf("the flood got %.0f operations a second beside the other", rate)
		}
		close(quit)
		for _, o := range q.close() {
			o.done <- nil
		}
		synctest.Wait()
	})
}

// Many tenants with one operation each share transactions, and all are served.
func TestSmallTenantsShareTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		const n = 40
		for i := range n {
			q.put(&op{tenant: fmt.Sprint("t", i), cost: 100, done: make(chan error, 1)})
		}
		groups, ops := 0, 0
		for ops < n {
			group, _ := q.next(groupOps)
			if group == nil {
				t.Fatalf("nothing more after %d of %d", ops, n)
			}
			groups, ops = groups+1, ops+len(group)
			q.charge(group, time.Millisecond, time.Millisecond)
		}
		if groups > n/sharedOps {
			t.Errorf("%d operations took %d transactions", n, groups)
		}
		time.Sleep(2 * time.Second)
		q.put(&op{tenant: "last", cost: 100, done: make(chan error, 1)})
		group, _ := q.next(groupOps)
		q.charge(group, time.Millisecond, time.Millisecond)
		if len(q.tenants) != 1 {
			t.Errorf("%d tenants are remembered that are idle", len(q.tenants)-1)
		}
	})
}

// Thousands of tenants write at once when a node stops. They are served in arrival order, in transactions much
// larger than sharedOps.
func TestManyTenantsAreServedInOrderByFewTransactions_A5(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		const n = 4000
		for i := range n {
			time.Sleep(time.Microsecond)
			q.put(&op{tenant: fmt.Sprint(i), cost: 100, done: make(chan error, 1)})
		}
		groups := 0
		for served := 0; served < n; groups++ {
			group, _ := q.next(groupOps)
			if len(group) == 0 {
				t.Fatalf("nothing more after %d of %d", served, n)
			}
			for _, o := range group {
				if o.tenant != fmt.Sprint(served) {
					t.Fatalf("tenant %s is served in the place of %d", o.tenant, served)
				}
				served++
			}
			q.charge(group, time.Millisecond, time.Millisecond)
		}
		if groups > n/50 {
			t.Errorf("%d operations took %d transactions", n, groups)
		}
	})
}

// P3: batchable operations wait briefly for each other, and never delay an urgent one.
func TestBatchableOperationsShareATransaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue()
		put := func(n int, due time.Time) {
			for i := range n {
				q.put(&op{tenant: fmt.Sprint("t", i%3), cost: 100, due: due, done: make(chan error, 1)})
			}
		}
		want := func(what string, ops int, wait time.Duration) {
			t.Helper()
			group, waits := q.next(groupOps)
			if len(group) != ops || waits != wait {
				t.Fatalf("%s: %d operations and a wait of %v, want %d and %v", what, len(group), waits, ops, wait)
			}
			if ops > 0 {
				q.charge(group, time.Millisecond, time.Millisecond)
				time.Sleep(2 * time.Second)
			}
		}
		put(1, time.Now().Add(lingerTime))
		want("one", 0, lingerTime)
		time.Sleep(lingerTime / 3)
		put(8, time.Now().Add(lingerTime))
		want("more", 0, lingerTime*2/3)
		time.Sleep(lingerTime * 2 / 3)
		want("when the first is due", 9, 0)

		put(lingerOps, time.Now().Add(lingerTime))
		want("many", lingerOps, 0)

		put(9, time.Now().Add(lingerTime))
		put(1, time.Time{})
		want("beside one that is hurried", sharedOps, 0)
	})
}
