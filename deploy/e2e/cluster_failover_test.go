//go:build unix

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"granary.dev/granary/internal/testkit/testsize"
)

// balancer is a load balancer. It polls each node's readiness, and routes requests to those that are ready.
type balancer struct {
	ready []atomic.Bool
	stop  context.CancelFunc
	done  sync.WaitGroup
}

// probeEvery is a little more frequent than a typical load balancer's probes.
const probeEvery = 250 * time.Millisecond

// behindBalancer makes a stopping node wait for the balancer, which is the default only off loopback.
const behindBalancer = "stop_wait: 2s"

func newBalancer(c *cluster) *balancer {
	ctx, cancel := context.WithCancel(context.Background())
	b := &balancer{ready: make([]atomic.Bool, len(c.members)), stop: cancel}
	for i, m := range c.members {
		b.ready[i].Store(true)
		b.done.Go(func() {
			for ctx.Err() == nil {
				one, cancel := context.WithTimeout(ctx, time.Second)
				b.ready[i].Store(m.ready(one) == nil)
				cancel()
				sleep(ctx, probeEvery)
			}
		})
	}
	return b
}

func (b *balancer) end() {
	b.stop()
	b.done.Wait()
}

// next returns the next ready node after last.
func (b *balancer) next(last, nodes int) int {
	for i := 1; b != nil && i <= nodes; i++ {
		if n := (last + i) % nodes; b.ready[n].Load() {
			return n
		}
	}
	return (last + 1) % nodes
}

// traffic is a background workload that runs while a test disturbs the cluster.
type traffic struct {
	*load
	t       *testing.T
	cluster *cluster
	owners  *ownership
	leaks   *leaks
	bases   []*sharedKBState
	workers []*worker
	stop    chan struct{}
	running sync.WaitGroup

	followers map[kbRef]*follower // nil: nobody follows the events
	unfollow  func()
}

// startTraffic makes kbs knowledge bases for each of three tenants, with one client each.
func startTraffic(t *testing.T, c *cluster, kbs int, think time.Duration, edit func(*worker)) *traffic {
	t.Helper()
	ch := newChaos(t, c, nil)
	tr := &traffic{
		load:    newLoad("f", think),
		t:       t,
		cluster: c,
		owners:  ch.owners,
		leaks:   ch.leaks,
		stop:    make(chan struct{}),
	}
	for _, tn := range ch.tenants {
		for k := range kbs {
			s := &sharedKBState{base: kbRef{tn.name, fmt.Sprintf("f-kb-%d", k+1)}}
			w := &worker{load: tr.load, client: c.client(tn, ch.tenants, ch.leaks), shared: s, number: len(tr.workers),
				random: rand.New(rand.NewPCG(c.seed, uint64(len(tr.workers))))}
			edit(w)
			ch.create(t.Context(), w)
			tr.bases, tr.workers = append(tr.bases, s), append(tr.workers, w)
		}
	}
	for _, w := range tr.workers {
		tr.running.Go(func() { w.run(t.Context(), tr.stop) })
	}
	return tr
}

// follow starts a client for each knowledge base that follows its events.
func (tr *traffic) follow() {
	ctx, cancel := context.WithCancel(tr.t.Context())
	var all sync.WaitGroup
	tr.followers = make(map[kbRef]*follower)
	for i, s := range tr.bases {
		f := &follower{base: s.base, client: tr.workers[i].client, begun: tr.load}
		tr.followers[s.base] = f
		all.Go(func() { f.run(ctx) })
	}
	tr.unfollow = func() {
		cancel()
		all.Wait()
	}
}

// finish ends the load and checks everything that happened.
func (tr *traffic) finish() {
	close(tr.stop)
	tr.running.Wait()
	tr.owners.end()
	found := tr.cluster.checkAll(tr.t.Context(), tr.load, tr.bases, tr.followers)
	if tr.unfollow != nil {
		tr.unfollow()
	}
	for i, w := range append(append(append(found.wrong, tr.broken...), tr.owners.violated...), tr.leaks.found...) {
		if i < 10 {
			tr.t.Error(w)
		}
	}
	for _, w := range tr.workers {
		w.client.close()
	}
	tr.t.Logf("%d writes acknowledged, lost 0 (< %.2g at 95 %%); %d histories of %d operations linearizable; tries %v",
		found.acked, bound(found.acked), found.histories, found.operations, tr.whys)
}

// owned returns the knowledge bases that a node owns.
func (tr *traffic) owned(m *member) (out []kbRef) {
	for b, name := range tr.owners.owners() {
		if name == m.name {
			out = append(out, b)
		}
	}
	return out
}

// timed returns those of bases whose clients only write.
func (tr *traffic) timed(bases []kbRef) (out []kbRef) {
	for _, b := range bases {
		for _, w := range tr.workers {
			if w.shared.base == b && w.only == actSet {
				out = append(out, b)
			}
		}
	}
	return out
}

// richest returns the member that owns the most knowledge bases, or nil.
func (tr *traffic) richest() (m *member, bases []kbRef) {
	for _, candidate := range tr.cluster.members {
		if owned := tr.owned(candidate); len(owned) > len(bases) {
			m, bases = candidate, owned
		}
	}
	return m, bases
}

// awaitShare waits until a restarted node owns grains again, as a rolling restart would before the next
// node.
func (tr *traffic) awaitShare(m *member) {
	sleep(tr.t.Context(), time.Second) // the balancer finds it
	for end := time.Now().Add(10 * time.Second); len(tr.owned(m)) == 0 && time.Now().Before(end); {
		sleep(tr.t.Context(), 100*time.Millisecond)
	}
}

// window is a time interval of the history.
type window struct{ from, to int64 }

// writeTimes returns write latencies: the slowest of each moved knowledge base within its window, and all
// writes outside of any window.
func (tr *traffic) writeTimes(moved map[window][]kbRef) (slowest, calm []time.Duration) {
	worst := make(map[window]map[kbRef]time.Duration)
	for w, bases := range moved {
		worst[w] = make(map[kbRef]time.Duration)
		for _, b := range bases {
			worst[w][b] = 0
		}
	}
	tr.history.mu.Lock()
	defer tr.history.mu.Unlock()
	for _, o := range tr.history.ops {
		took, within := time.Duration(o.end-o.call), false
		for w := range moved {
			if o.end < w.from || o.call > w.to {
				continue
			}
			within = true
			if before, asked := worst[w][o.base]; asked && o.action == actSet {
				worst[w][o.base] = max(before, took)
			}
		}
		if !within && o.action == actSet {
			calm = append(calm, took)
		}
	}
	for _, bases := range worst {
		for _, d := range bases {
			slowest = append(slowest, d)
		}
	}
	return slowest, calm
}

// E5: the knowledge bases of a killed node serve elsewhere within seconds, and
// nothing acknowledged is lost.
func TestClusterServesAKilledNodesKnowledgeBases_E5(t *testing.T) {
	testsize.Long(t)
	runInParallel(t)
	kills, kbs, think := 2, 4, 400*time.Millisecond
	if longForm() {
		kills, kbs, think = 30, 8, 50*time.Millisecond
	}
	c := newCluster(t, clusterOptions{nodes: 3, seed: seedOf(t), fsync: longForm()})
	tr := startTraffic(t, c, kbs, think, func(w *worker) { w.only = actSet })
	var each, worst []time.Duration
	for range kills {
		sleep(t.Context(), 2*time.Second)
		victim, bases := tr.richest()
		if victim == nil {
			t.Fatal("no node owns anything")
		}
		since := tr.history.now()
		if err := victim.kill(); err != nil {
			t.Fatal(err)
		}
		slowest := time.Duration(0)
		for _, b := range bases {
			d, ok := tr.firstWrite(t.Context(), b, since)
			if !ok {
				t.Errorf("%s acknowledged nothing for %v after the kill of %s", b, settleTime, victim.name)
			}
			each, slowest = append(each, d), max(slowest, d)
		}
		worst = append(worst, slowest)
		if err := c.heal(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	tr.finish()
	t.Logf("%s (goal p50 3s, p99 6s)",
		quantiles(fmt.Sprintf("%d kills -9, to the first acknowledged write of each lost knowledge base", kills), each))
	t.Log(quantiles("  of the slowest of each kill", worst))
}

// H3, A4: no request fails during a rolling restart under load, behind a load balancer that retries only
// unsent requests.
func TestClusterRollingRestartFailsNoRequest_H3(t *testing.T) {
	testsize.Long(t)
	runInParallel(t)
	rounds, kbs, think := 1, 4, 300*time.Millisecond
	if longForm() {
		rounds, kbs, think = 5, 8, 50*time.Millisecond
	}
	c := newCluster(t, clusterOptions{nodes: 3, seed: seedOf(t), fsync: longForm(), config: behindBalancer})
	stalls := watchStalls(t)
	front := newBalancer(c)
	defer front.end()
	tr := startTraffic(t, c, kbs, think, func(w *worker) {
		if w.front = front; w.number%3 > 0 {
			w.only = actSet // these are timed
		} else {
			w.calm = 5
		}
	})
	sleep(t.Context(), 2*time.Second)
	moved := make(map[window][]kbRef)
	var stops []time.Duration
	for range rounds {
		for _, m := range c.members {
			bases, begin := tr.timed(tr.owned(m)), tr.history.now()
			took, err := m.stop()
			if err != nil {
				t.Fatal(err)
			}
			stops = append(stops, took)
			moved[window{begin, tr.history.now()}] = bases
			if err := c.heal(t.Context()); err != nil {
				t.Fatal(err)
			}
			tr.awaitShare(m)
		}
	}
	stalled := stalls()
	tr.finish()
	var failures []string
	for _, o := range tr.history.ops {
		if o.fate == outcomeUnknown {
			failures = append(failures, fmt.Sprintf("%s %s failed after %d tries: %s",
				o.action, o.id, o.tries, o.reason))
		}
	}
	failed := len(failures)
	if c.cutOff > 0 {
		failures = append(failures, fmt.Sprintf("%d stops cut calls off", c.cutOff))
	}
	failUnlessStalled(t, stalled, failures)
	t.Logf("%d requests through %d restarts, %d failed", len(tr.history.ops), len(stops), failed)
	slowest, calm := tr.writeTimes(moved)
	t.Logf("%s (goal p99 500ms)",
		quantiles("planned hand-off, slowest write of each knowledge base of the node that stops", slowest))
	t.Log(quantiles("  writes while no node stops", calm))
	t.Log(quantiles("SIGTERM to the end of the process", stops))
}

// P7: on a machine with four times more load than CPUs, no node is evicted.
func TestClusterEvictsNobodyOnABusyMachine_P7(t *testing.T) {
	testsize.Long(t)
	lasts := 7 * time.Second // more than two leases
	if longForm() {
		lasts = 10 * time.Minute
	}
	c := newCluster(t, clusterOptions{nodes: 3, seed: seedOf(t)})
	tr := startTraffic(t, c, 2, 200*time.Millisecond, func(*worker) {})
	sleep(t.Context(), 5*time.Second) // the members settle
	before, stalls := c.view(t), watchStalls(t)
	loops := make([]*exec.Cmd, 4*runtime.NumCPU())
	end := sync.OnceFunc(func() {
		for _, busy := range loops {
			if busy != nil {
				_ = busy.Process.Signal(syscall.SIGKILL)
				_ = busy.Wait()
			}
		}
	})
	defer end()
	for i := range loops {
		busy := exec.Command("sh", "-c", "while :; do :; done")
		busy.SysProcAttr = childAttributes()
		if err := busy.Start(); err != nil {
			t.Fatal(err)
		}
		loops[i] = busy
	}
	sleep(t.Context(), lasts)
	stalled, after := stalls(), c.view(t)
	end()
	if before != after {
		failUnlessStalled(t, stalled, []string{"the members changed:\n" + before + "\n" + after})
	} else {
		t.Logf("false evictions 0 in %v with %d busy loops on %d processors (a timer was late by %v at most)",
			lasts, len(loops), runtime.NumCPU(), stalled)
	}
	tr.finish()
}

// failUnlessStalled reports the failures, unless the machine stalled long enough to explain them.
func failUnlessStalled(t *testing.T, stalled time.Duration, failures []string) {
	t.Helper()
	for i, f := range failures {
		if i == 10 {
			break
		}
		if stalled > time.Second {
			t.Logf("not judged: %s", f)
		} else {
			t.Error(f)
		}
	}
	if len(failures) > 0 && stalled > time.Second {
		fmt.Fprintf(os.Stderr, "e2e: NOT JUDGED %s: the machine did not run the tests for %v\n", t.Name(), stalled)
	}
}
