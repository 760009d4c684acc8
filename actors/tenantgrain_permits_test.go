package actors_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// concurrencyGauge counts concurrent runs on all nodes that it is attached to.
type concurrencyGauge struct {
	mu        sync.Mutex
	now, most int
	took      time.Duration
}

func (g *concurrencyGauge) on(f *faults) {
	f.on("Parse", func(o op, do func() error) error {
		g.mu.Lock()
		g.now++
		g.most = max(g.most, g.now)
		g.mu.Unlock()
		defer func() {
			g.mu.Lock()
			g.now--
			g.mu.Unlock()
		}()
		if sleepCtx(o, g.took) != nil {
			return o.ctx.Err()
		}
		return do()
	})
}

// peak returns the highest concurrency so far.
func (g *concurrencyGauge) peak() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.most
}

// forget resets the current count, after a node's crash.
func (g *concurrencyGauge) forget() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now = 0
}

func sleepCtx(o op, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-o.ctx.Done():
		return o.ctx.Err()
	}
}

// slotRows reads the stored permit grants of the nodes.
func (tc *testCluster) slotRows(t *testing.T) (sum int64, holders []string) {
	return slotRows(t, tc.store)
}

func slotRows(t *testing.T, disk storeapi.CounterStore) (sum int64, holders []string) {
	t.Helper()
	list, err := disk.Counters(t.Context(), storeapi.Identity{Kind: "tenant", Tenant: tenant, ID: tenant})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range list {
		if h, ok := strings.CutPrefix(c.Name, "places/"); ok {
			sum, holders = sum+c.Value, append(holders, h)
		}
	}
	return sum, holders
}

// B4, A5: the concurrency limit applies across all of a tenant's knowledge bases. A waiting document
// reports it.
func TestTenantNeverProcessesMoreThanItsLimit_B4_A5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{slots: 64, children: 8}, func(t *testing.T, env *testEnv) { // starter: 5
		g := &concurrencyGauge{took: time.Second}
		g.on(env.faults)
		var clients []*client
		for i := range 4 {
			clients = append(clients, env.createKB(fmt.Sprint("kb", i)))
		}
		for i := range 10 {
			for _, c := range clients {
				c.mustAdd(fmt.Sprint("doc", i), page(fmt.Sprint(c.id, i), 1))
			}
		}
		time.Sleep(1500 * time.Millisecond)
		waits := 0
		for i := range 10 {
			for _, c := range clients {
				if d, err := c.get(fmt.Sprint("doc", i)); err == nil &&
					d.GetWaitReason() == apierror.ReasonConcurrencyLimit {
					waits++
				}
			}
		}
		if waits < 20 {
			t.Errorf("%d documents say that they wait for a place", waits)
		}
		for i := range 10 {
			for _, c := range clients {
				c.ready(fmt.Sprint("doc", i))
			}
		}
		if g.peak() != 5 {
			t.Errorf("%d were processed at a time, the limit is 5", g.peak())
		}
		time.Sleep(time.Minute)
		if sum, rows := slotRows(t, env.store); sum != 0 || len(rows) != 0 {
			t.Errorf("%d places are left with %v", sum, rows)
		}
	})
}

// A5: permits are released however a run ends.
func TestPermitsReturnAfterCancellationsPanicsAndCrashes_A5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{slots: 64, children: 8, waker: true}, func(t *testing.T, env *testEnv) {
		r := rand.New(rand.NewPCG(1, 2))
		g := &concurrencyGauge{took: 50 * time.Millisecond}
		g.on(env.faults)
		a, b := env.createKB("a"), env.createKB("b")
		for i := range testsize.Of(1000, 100) {
			c := []*client{a, b}[i%2]
			id := fmt.Sprint("doc", i%40)
			_, _ = c.add(id, page(fmt.Sprint(id, i), 1))
			time.Sleep(time.Duration(r.IntN(60)) * time.Millisecond)
			_ = c.cancel(fmt.Sprint("doc", r.IntN(40)))
		}
		if g.peak() > 5 {
			t.Errorf("%d were processed at a time", g.peak())
		}
		env.crash()
		g = &concurrencyGauge{took: 50 * time.Millisecond}
		var mu sync.Mutex
		bad := func() bool {
			mu.Lock()
			defer mu.Unlock()
			return r.IntN(3) == 0
		}
		env.faults.on("Parse", func(o op, do func() error) error {
			if bad() {
				panic("bad")
			}
			return do()
		})
		for i := range 20 {
			_, _ = a.add(fmt.Sprint("new", i), page(fmt.Sprint("n", i), 1))
		}
		for i := range 20 {
			a.settle(fmt.Sprint("new", i))
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		if sum, rows := slotRows(t, env.store); sum != 0 || len(rows) != 0 {
			t.Errorf("%d places are left with %v", sum, rows)
		}
		env.wantNoDrift()
	})
}

// B4: two nodes share the limit. A dead node's permits return within one lease, and grants survive a move
// of the tenant.
func TestPermitsOfADeadNodeReturn_B4(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, b *peer) {
		g := &concurrencyGauge{took: 2 * time.Second}
		g.on(a.faults)
		g.on(b.faults)
		ctx, cancel := context.WithCancel(t.Context())
		var nodes sync.WaitGroup
		defer nodes.Wait()
		defer cancel()
		dead, kill := context.WithCancel(ctx)
		nodes.Go(func() { a.run(ctx) })
		nodes.Go(func() { b.run(dead) })
		tc.place(identity("there"), b.id.Name)
		time.Sleep(time.Second)
		here, there := a.createKB("here"), a.createKB("there")
		for i := range 12 {
			here.mustAdd(fmt.Sprint("doc", i), page(fmt.Sprint("h", i), 1))
			there.mustAdd(fmt.Sprint("doc", i), page(fmt.Sprint("t", i), 1))
		}
		time.Sleep(5 * time.Second)
		if _, holders := tc.slotRows(t); len(holders) != 2 {
			t.Errorf("places are held by %v", holders)
		}
		b.faults.crash() // kill -9
		b.mu.Lock()
		b.partitioned, b.view = true, placementView{}
		b.mu.Unlock()
		kill()
		g.forget() // the dead node's runs no longer count
		died := time.Now()
		for i := range 12 {
			here.settle(fmt.Sprint("doc", i))
			there.settle(fmt.Sprint("doc", i))
		}
		if took := time.Since(died); took > time.Minute {
			t.Errorf("the rest took %v", took)
		}
		if g.peak() > 5 {
			t.Errorf("%d were processed at a time, the limit is 5", g.peak())
		}
		if d := there.settle("doc11"); d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
			t.Errorf("ended as %v", d)
		}
	})
}

// B4: a node whose permit lease has expired cannot reclaim its permits, since others may have them by then.
func TestExpiredPermitsCannotBeReclaimed_B4(t *testing.T) {
	t.Parallel()
	withCluster(t, func(t *testing.T, tc *testCluster, a, _ *peer) {
		version := int64(0)
		lease := func(holder string, held, used, want int64) int64 {
			t.Helper()
			version++
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			reply, err := a.host.ask(
				ctx,
				storeapi.Identity{Kind: grain.KindTenant, Tenant: tenant, ID: tenant},
				&nodev1.TenantCall{
					Header: &nodev1.Header{Tenant: tenant, Principal: "system", Internal: true},
					Operation: &nodev1.TenantCall_LeasePlaces{LeasePlaces: &nodev1.LeasePlaces{
						Holder:  holder,
						Version: version,
						Held:    held,
						Used:    used,
						Want:    want,
					}}},
			)
			if err != nil {
				t.Fatal(err)
			}
			return reply.(*nodev1.TenantReply).GetPlaceLease().GetGranted()
		}
		if got := lease("lost#1", 0, 0, 5); got != 5 {
			t.Fatalf("granted %d", got)
		}
		time.Sleep(16 * time.Second)
		if got := lease("other#1", 0, 0, 5); got != 5 {
			t.Errorf("the other was granted %d", got)
		}
		if got := lease("lost#1", 5, 5, 5); got != 0 {
			t.Errorf("the lost one keeps %d", got)
		}
		if sum, holders := tc.slotRows(t); sum > 5 {
			t.Errorf("%d places are held by %v", sum, holders)
		}
	})
}
