//go:build unix

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"granary.dev/granary/storage/pgtest"
)

// fault is one kind of fault. run injects and repairs it, and returns when the victim may get the next.
type fault struct {
	name   string
	weight int
	store  bool // affects the store instead of a node
	mild   bool // an operator's action, which does not count as a fault
	run    func(ctx context.Context, r *rand.Rand, victim *member) error
}

// nemesis injects several faults at a time, but never into all nodes at once.
type nemesis struct {
	cluster *cluster
	faults  []fault
	lanes   int
	spare   int // how many nodes are always left alone

	mu    sync.Mutex
	due   []fault // kinds that have not been injected yet
	left  int
	hurt  map[int]bool
	store bool
	count map[string]int
	log   []string
}

func newNemesis(c *cluster, lanes int, faults []fault) *nemesis {
	return &nemesis{
		cluster: c,
		faults:  faults,
		due:     slices.Clone(faults),
		lanes:   lanes,
		spare:   1,
		hurt:    make(map[int]bool),
		count:   make(map[string]int),
	}
}

// harm injects count faults, and returns when all are repaired.
func (n *nemesis) harm(ctx context.Context, count int, seed uint64) {
	n.mu.Lock()
	n.left = count
	n.mu.Unlock()
	var wg sync.WaitGroup
	for lane := range n.lanes {
		r := rand.New(rand.NewPCG(seed, uint64(lane)))
		wg.Go(func() {
			for ctx.Err() == nil && n.once(ctx, r) {
				sleep(ctx, time.Duration(100+r.IntN(1200))*time.Millisecond)
			}
		})
	}
	wg.Wait()
}

// once injects one fault, or returns false if none is left.
func (n *nemesis) once(ctx context.Context, r *rand.Rand) bool {
	n.mu.Lock()
	f := n.choose(r)
	if n.left == 0 {
		n.mu.Unlock()
		return false
	}
	var victim *member
	if free := n.free(); f.store && !n.store {
		n.store = true
	} else if !f.store && len(free) > n.spare {
		victim = n.cluster.members[free[r.IntN(len(free))]]
		n.hurt[victim.index] = true
	} else {
		n.mu.Unlock()
		sleep(ctx, 50*time.Millisecond)
		return true // some node must be left to serve
	}
	if !f.mild {
		n.left--
	}
	n.count[f.name]++
	n.due = slices.DeleteFunc(n.due, func(d fault) bool { return d.name == f.name })
	n.mu.Unlock()
	begin := time.Now()
	err := f.run(ctx, r, victim)
	n.mu.Lock()
	defer n.mu.Unlock()
	name := "store"
	if f.store {
		n.store = false
	} else {
		name = victim.name
		delete(n.hurt, victim.index)
	}
	n.log = append(n.log, fmt.Sprintf("%s %-22s %-5s %v",
		begin.UTC().Format("15:04:05.000"), f.name, name, time.Since(begin).Round(time.Millisecond)))
	if err != nil {
		n.cluster.surprise("%s of %s: %v", f.name, name, err)
	}
	return true
}

// choose picks a random fault. Each kind is picked at least once if enough faults are left.
func (n *nemesis) choose(r *rand.Rand) fault {
	if len(n.due) > 0 && (n.left <= len(n.due) || r.IntN(2) == 0) {
		return n.due[r.IntN(len(n.due))]
	}
	total := 0
	for _, f := range n.faults {
		total += f.weight
	}
	pick := r.IntN(total)
	for _, f := range n.faults {
		if pick -= f.weight; pick < 0 {
			return f
		}
	}
	return n.faults[0]
}

func (n *nemesis) free() (out []int) {
	for i := range n.cluster.members {
		if !n.hurt[i] {
			out = append(out, i)
		}
	}
	return out
}

// String lists the faults by kind.
func (n *nemesis) String() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	var parts []string
	total := 0
	for _, name := range slices.Sorted(maps.Keys(n.count)) {
		parts = append(parts, fmt.Sprintf("%s %d", name, n.count[name]))
		total += n.count[name]
	}
	for _, f := range n.faults {
		if f.mild {
			total -= n.count[f.name]
		}
	}
	return fmt.Sprintf("%d (%s)", total, strings.Join(parts, ", "))
}

// backTime is how long a node may take to serve again after a fault.
const backTime = 30 * time.Second

// awaitRecovery usually waits until the victim is ready. Otherwise, the next fault hits it while it joins.
func awaitRecovery(ctx context.Context, r *rand.Rand, m *member) error {
	if r.IntN(4) == 0 {
		sleep(ctx, time.Duration(r.IntN(3000))*time.Millisecond)
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, backTime)
	defer cancel()
	// A concurrent restart of the store may delay it. The end of the round checks readiness strictly.
	_ = m.awaitReady(ctx)
	return nil
}

// freezeDuration picks how long a process is frozen: usually about a lease, sometimes much longer.
func freezeDuration(r *rand.Rand, longest time.Duration) time.Duration {
	d := time.Second + time.Duration(r.Int64N(int64(4*time.Second)))
	if r.IntN(4) == 0 {
		d = 5*time.Second + time.Duration(r.Int64N(int64(25*time.Second)))
	}
	return min(d, longest)
}

func faultKill(ctx context.Context, r *rand.Rand, m *member) error {
	if err := m.kill(); err != nil {
		return err
	}
	sleep(ctx, time.Duration(r.IntN(4000))*time.Millisecond)
	if err := m.start(); err != nil {
		return err
	}
	return awaitRecovery(ctx, r, m)
}

func faultStop(ctx context.Context, r *rand.Rand, m *member) error {
	if _, err := m.stop(); err != nil {
		return err
	}
	sleep(ctx, time.Duration(r.IntN(2000))*time.Millisecond)
	if err := m.start(); err != nil {
		return err
	}
	return awaitRecovery(ctx, r, m)
}

func faultFreeze(longest time.Duration) func(context.Context, *rand.Rand, *member) error {
	return func(ctx context.Context, r *rand.Rand, m *member) error {
		if _, err := m.signal(syscall.SIGSTOP, false); err != nil {
			return err
		}
		sleep(ctx, freezeDuration(r, longest))
		if _, err := m.signal(syscall.SIGCONT, false); err != nil {
			return err
		}
		return awaitRecovery(ctx, r, m)
	}
}

func (c *cluster) faultStore(mode pgtest.Mode) func(context.Context, *rand.Rand, *member) error {
	return func(ctx context.Context, _ *rand.Rand, _ *member) error {
		return c.restartPostgres(context.WithoutCancel(ctx), mode)
	}
}

// faultPause stops the store for some seconds, sometimes longer than a lease.
func (c *cluster) faultPause(ctx context.Context, r *rand.Rand, _ *member) error {
	c.pgMu.Lock()
	defer c.pgMu.Unlock()
	if err := c.pg.Pause(); err != nil {
		return err
	}
	sleep(ctx, time.Duration(500+r.IntN(5000))*time.Millisecond)
	resume := func() error { return c.pg.Resume(context.WithoutCancel(ctx)) }
	if c.network != nil {
		return c.network.within(postgresHost)(resume)
	}
	return resume()
}

// processFaults returns the faults that need no network namespaces.
func (c *cluster) processFaults(longestFreeze time.Duration) []fault {
	return []fault{
		{name: "kill -9", weight: 8, run: faultKill},
		{name: "SIGTERM", weight: 6, run: faultStop},
		{name: "SIGSTOP", weight: 8, run: faultFreeze(longestFreeze)},
		{name: "store restart", weight: 2, store: true, run: c.faultStore(pgtest.Fast)},
		{name: "store crash", weight: 2, store: true, run: c.faultStore(pgtest.Immediate)},
		{name: "store away", weight: 1, store: true, run: c.faultPause},
		{name: "relocation", weight: 3, mild: true, run: c.relocate},
	}
}

// relocate moves a tenant to a node, or back to its default placement. The cluster may reject that, such as
// while partitions are moving.
func (c *cluster) relocate(ctx context.Context, r *rand.Rand, m *member) error {
	if c.network != nil { // the command would have to run in the node's namespace
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	args := []string{
		"cluster",
		"relocate",
		fmt.Sprintf("tenant-%d", 1+r.IntN(chaosTenants)),
		"--data",
		m.data,
		"--server",
		"http://" + m.api,
	}
	if r.IntN(3) > 0 {
		args = append(args, "--to", m.name)
	}
	out, err := exec.CommandContext(ctx, binary, args...).CombinedOutput()
	_, _ = fmt.Fprintf(m.log, "=== %s %v: %v %s\n", time.Now().UTC().Format(time.RFC3339Nano), args[1:], err, out)
	sleep(ctx, time.Duration(r.IntN(3000))*time.Millisecond)
	return nil
}

// killAll kills all nodes at once, and restarts them.
func (n *nemesis) killAll() error {
	n.mu.Lock()
	n.count["kill -9 of all"]++
	n.mu.Unlock()
	var wg sync.WaitGroup
	errs := make([]error, len(n.cluster.members))
	for i, m := range n.cluster.members {
		wg.Go(func() { errs[i] = m.kill() })
	}
	wg.Wait()
	for i, m := range n.cluster.members {
		errs[i] = errors.Join(errs[i], m.start())
	}
	return errors.Join(errs...)
}

// networkFaults returns faults that cut the victim's links, in different directions and to different peers.
func (c *cluster) networkFaults() []fault {
	others := func(m *member) (out []string) {
		for _, o := range c.members {
			if o != m {
				out = append(out, o.name)
			}
		}
		return out
	}
	out := func(m *member, peers []string) (links []link) {
		for _, p := range peers {
			links = append(links, link{m.name, p})
		}
		return links
	}
	in := func(m *member, peers []string) (links []link) {
		for _, p := range peers {
			links = append(links, link{p, m.name})
		}
		return links
	}
	store := []string{postgresHost}
	return []fault{
		c.faultCut("isolated", 4, func(_ *rand.Rand, m *member) []link {
			all := append(others(m), postgresHost)
			return append(out(m, all), in(m, all)...)
		}),
		c.faultCut("cut from store", 4, func(_ *rand.Rand, m *member) []link {
			return append(out(m, store), in(m, store)...)
		}),
		c.faultCut("cut from nodes", 3, func(_ *rand.Rand, m *member) []link {
			return append(out(m, others(m)), in(m, others(m))...)
		}),
		c.faultCut("one way to store", 2, func(_ *rand.Rand, m *member) []link { return out(m, store) }),
		c.faultCut("one way from store", 2, func(_ *rand.Rand, m *member) []link { return in(m, store) }),
		c.faultCut("one way to nodes", 2, func(_ *rand.Rand, m *member) []link { return out(m, others(m)) }),
		c.faultCut("one way from nodes", 2, func(_ *rand.Rand, m *member) []link { return in(m, others(m)) }),
		c.faultCut("one pair", 2, func(r *rand.Rand, m *member) []link {
			peer := others(m)[r.IntN(len(c.members)-1)]
			return []link{{m.name, peer}, {peer, m.name}}
		}),
	}
}

func (c *cluster) faultCut(name string, weight int, links func(*rand.Rand, *member) []link) fault {
	return fault{name: name, weight: weight, run: func(ctx context.Context, r *rand.Rand, m *member) error {
		cut, refused := links(r, m), r.IntN(2) == 0
		if err := c.network.cut(cut, refused); err != nil {
			return err
		}
		sleep(ctx, time.Duration(1000+r.IntN(7000))*time.Millisecond)
		if err := c.network.mend(cut, refused); err != nil {
			return err
		}
		return awaitRecovery(ctx, r, m)
	}}
}

// heal waits until every node serves again.
func (c *cluster) heal(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, allowance(backTime))
	defer cancel()
	var failed error
	for _, m := range c.members {
		if !m.running() {
			if err := m.start(); err != nil {
				return err
			}
		}
		failed = cmp.Or(failed, m.awaitReady(ctx))
	}
	return failed
}
