package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"runtime"
	"time"

	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	chunksPerKB = 10
	warmPairs   = 200 // activated before the baseline is taken, to absorb one-time allocations
	trimAfter   = time.Second
	maxSettle   = 2 * time.Minute
)

type idleFlags struct {
	tenants, samples int
}

// idleMode measures what idle tenants cost (P5).
func idleMode(fs *flag.FlagSet) measurement {
	var f idleFlags
	intVar(fs, &f.tenants, "tenants", 10_000, 2*warmPairs+1,
		"tenants with one knowledge base each (the goal speaks of 100000)")
	intVar(fs, &f.samples, "samples", 1000, 1, "activations to time")
	return func(ctx context.Context, e *env) error {
		c := rigConfig{embedder: newFixedEmbedder(0), trimAfter: trimAfter}
		r, err := e.newRig(ctx, c)
		if err != nil {
			return err
		}
		start := time.Now()
		if err := seed(ctx, r.store, f.tenants); err != nil {
			return fmt.Errorf("seed: %w", err)
		}
		note("P5 seeded %d tenants in %v", f.tenants, time.Since(start).Round(time.Millisecond))
		if err := idleMemory(ctx, r, c, f); err != nil {
			return err
		}
		return activation(ctx, r, c, f)
	}
}

// ask searches the knowledge base of tenant n, and fails without a hit.
func ask(ctx context.Context, r *rig, n int) error {
	return r.search(ctx, kbRef{tenantName(n), seededKB}, &granaryv1.SearchRequest{Query: seededQuery(n)})
}

// idleMemory activates each tenant and its knowledge base with a search, waits until the node has trimmed them,
// and measures the heap.
func idleMemory(ctx context.Context, r *rig, c rigConfig, f idleFlags) error {
	if err := r.start(ctx, c); err != nil {
		return err
	}
	activate := func(from, to int) error {
		return inParallel(connections, to-from, func(i int) error { return ask(ctx, r, from+i) })
	}
	if err := activate(0, warmPairs); err != nil {
		return err
	}
	before, err := idleHeap(ctx)
	if err != nil {
		return err
	}
	start := time.Now()
	if err := activate(warmPairs, f.tenants); err != nil {
		return err
	}
	took := time.Since(start)
	after, err := idleHeap(ctx)
	if err != nil {
		return err
	}
	pairs := f.tenants - warmPairs
	if n := len(r.node.Activations()); n != 2*f.tenants {
		return fmt.Errorf("%d grains are active, not %d", n, 2*f.tenants)
	}
	per := float64(after-before) / float64(pairs)
	note(
		"P5 heap %.1f MB with %d idle pairs, %.1f MB more with %d more; %d goroutines; %.0f first searches/s",
		float64(
			before,
		)/1e6,
		warmPairs,
		float64(after-before)/1e6,
		pairs,
		runtime.NumGoroutine(),
		float64(pairs)/took.Seconds(),
	)
	row("P5 idle pair of tenant and KB, in memory", fmt.Sprintf("%.0f bytes",
		per), "goal ≤ 4096 bytes", fmt.Sprintf("%.2f", per/4096),
		fmt.Sprintf("%d pairs active and trimmed, one document of %d chunks each, live heap after GC",
			f.tenants, chunksPerKB))
	start = time.Now()
	if err := r.stop(ctx); err != nil {
		return err
	}
	note("P5 all passivated within %v", time.Since(start).Round(time.Millisecond))
	return nil
}

// idleHeap returns the live heap once it has stopped shrinking, which means that the grains are trimmed.
func idleHeap(ctx context.Context) (uint64, error) {
	deadline := time.Now().Add(maxSettle)
	last := heap()
	for stable := 0; stable < 3; {
		if err := ctxtime.Sleep(ctx, trimAfter); err != nil { // poll, because the node does not signal this
			return 0, err
		}
		now := heap()
		if float64(now) > 0.998*float64(last) {
			stable++
		} else {
			stable = 0
		}
		last = now
		if time.Now().After(deadline) {
			return 0, errors.New("the heap did not come to rest")
		}
	}
	return last, nil
}

// activation measures the first search of tenants and knowledge bases that are not in memory.
func activation(ctx context.Context, r *rig, c rigConfig, f idleFlags) error {
	c.trimAfter = 0
	if err := r.start(ctx, c); err != nil {
		return err
	}
	order := rand.New(rand.NewPCG(5, 5)).Perm(f.tenants)
	order = order[:min(f.samples+warmPairs, f.tenants)]
	askEach := func(tenants []int) (took []time.Duration, err error) {
		for i := 0; i < len(tenants) && err == nil; i++ {
			start := time.Now()
			err = ask(ctx, r, tenants[i])
			took = append(took, time.Since(start))
		}
		return took, err
	}
	_, warmErr := askEach(order[:warmPairs]) // warms up prepared statements, caches and code
	m := newMeter()
	first, firstErr := askEach(order[warmPairs:])
	u := m.read()
	second, err := askEach(order[warmPairs:])
	if err := errors.Join(warmErr, firstErr, err); err != nil {
		return err
	}
	p50, p99 := quantile(first, 0.5), quantile(first, 0.99)
	note(
		"P5 activation: %s CPU each; the same search again, active: p50 %s, p99 %s",
		ms(u.cpu/time.Duration(len(first))),
		ms(quantile(second, 0.5)),
		ms(quantile(second, 0.99)),
	)
	row(
		"P5 activate tenant and KB, load, first answer",
		fmt.Sprintf("p50 %s, p99 %s",
			ms(p50), ms(p99)),
		"goal p50 ≤ 1 ms, p99 ≤ 5 ms",
		fmt.Sprintf("%.2f, %.2f", p50.Seconds()*1e3, p99.Seconds()*1e3/5),
		fmt.Sprintf(
			"%d of %d passivated pairs at random, one at a time, hybrid search; %.2f of %s free of other programs",
			len(first),
			f.tenants,
			u.availableCores(),
			machine(),
		),
	)
	return nil
}
