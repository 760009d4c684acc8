package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/ctxtime"
)

const (
	thinkTime    = 50 * time.Millisecond
	retryDelay   = 25 * time.Millisecond
	writeTimeout = 30 * time.Second // how long a client retries one write
	betweenKill  = 2 * time.Second
)

// failoverMode measures how long the knowledge bases of a killed node are unavailable for writes (P7): from the
// signal to the first acknowledged write of each, as seen by its client.
func failoverMode(fs *flag.FlagSet) measurement {
	var sizes []int
	intsVar(fs, &sizes, "sizes", []int{3, 5}, 1, "sizes of clusters")
	kills := fs.Int("kills", 10, "kills of each size")
	kbs := fs.Int("kbs", 24, "knowledge bases, each with one client that writes")
	return func(ctx context.Context, e *env) error {
		for _, n := range sizes {
			if err := errors.Join(measureFailover(ctx, e, n, *kills, *kbs), e.cleanUp()); err != nil {
				return fmt.Errorf("%d nodes: %w", n, err)
			}
		}
		return nil
	}
}

func measureFailover(ctx context.Context, e *env, n, kills, knowledgeBases int) error {
	fl, err := e.newFleet(ctx, fmt.Sprint("failover-", n), "")
	if err != nil {
		return err
	}
	if err := fl.grow(ctx, n); err != nil {
		return err
	}
	kbs, err := fl.fill(ctx, knowledgeBases, 0)
	if err != nil {
		return err
	}
	writing, stop := context.WithCancel(ctx)
	defer stop()
	writers := make([]*writer, len(kbs))
	var all sync.WaitGroup
	for i, kb := range kbs {
		writers[i] = &writer{api: kb, fleet: fl, number: i}
		all.Go(func() { writers[i].run(writing) })
	}
	var each []time.Duration
	for k := range kills {
		took, err := killOne(ctx, fl, writers, k)
		if err != nil {
			stop()
			all.Wait()
			return err
		}
		each = append(each, took...)
		note("P7 %d nodes, kill %d: %d knowledge bases, slowest %v",
			n, k+1, len(took), slices.Max(append(took, 0)).Round(time.Millisecond))
	}
	stop()
	all.Wait()
	return failoverRow(ctx, kills, n, writers, each)
}

// killOne kills the next node in turn, waits until all its knowledge bases accept writes again, and restarts it.
func killOne(ctx context.Context, fl *fleet, writers []*writer, round int) ([]time.Duration, error) {
	if err := ctxtime.Sleep(ctx, betweenKill); err != nil {
		return nil, err
	}
	v, err := fl.settle(ctx)
	if err != nil {
		return nil, err
	}
	placement, err := protocol.NewPlacement(v, protocol.NewTables(protocol.DefaultTableConfig(), 2))
	if err != nil {
		return nil, err
	}
	victim := fl.members[round%len(fl.members)]
	var lost []*writer
	for _, w := range writers {
		if owner, ok := placement.Owner(
			protocol.Identity{Kind: "kb", Tenant: w.tenant, ID: w.kb},
		); ok &&
			owner.Name == victim.name() {
			lost = append(lost, w)
		}
	}
	at := time.Now()
	victim.kill()
	took := make([]time.Duration, 0, len(lost))
	for _, w := range lost {
		first, err := w.await(ctx, at)
		if err != nil {
			return nil, err
		}
		took = append(took, first.Sub(at))
	}
	if err := victim.start(ctx); err != nil {
		return nil, err
	}
	_, err = fl.settle(ctx)
	return took, err
}

// writer is the client of one knowledge base. It writes an increasing counter to its description.
type writer struct {
	api
	fleet  *fleet
	number int

	mu        sync.Mutex
	sent      time.Time // when the last acknowledged request was sent
	acked     time.Time
	last      int // the number that was acknowledged last
	attempted int
	writes    int
	broken    error
}

func (w *writer) run(ctx context.Context) {
	for n := 1; ctx.Err() == nil && w.write(ctx, n); n++ {
		_ = ctxtime.Sleep(ctx, thinkTime)
	}
}

// write tries the nodes in turn until one acknowledges the write. It reports whether to continue.
func (w *writer) write(ctx context.Context, n int) bool {
	w.mu.Lock()
	w.attempted = n
	w.mu.Unlock()
	key := fmt.Sprintf("p7-%d-%d", w.number, n)
	op, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	for try := 0; ; try++ {
		m := w.fleet.members[(w.number+n+try)%len(w.fleet.members)]
		sent := time.Now()
		err := w.at(m).describe(op, strconv.Itoa(n), key)
		w.mu.Lock()
		if err == nil {
			w.sent, w.acked, w.last = sent, time.Now(), n
			w.writes++
		} else if errors.Is(err, errRejected) || op.Err() != nil && ctx.Err() == nil {
			w.broken = err
		}
		over := err == nil || w.broken != nil || ctx.Err() != nil
		w.mu.Unlock()
		if over {
			return err == nil
		}
		_ = ctxtime.Sleep(op, retryDelay)
	}
}

// await waits for an acknowledged write that was sent after the given time, and returns when it was
// acknowledged.
func (w *writer) await(ctx context.Context, after time.Time) (time.Time, error) {
	var at time.Time
	ctx, cancel := context.WithTimeout(ctx, 2*writeTimeout)
	defer cancel()
	err := poll(ctx, pollEvery, func() (bool, error) {
		w.mu.Lock()
		defer w.mu.Unlock()
		at = w.acked
		return w.sent.After(after), w.broken
	})
	return at, err
}

// lost reports whether the last acknowledged write is missing.
func (w *writer) lost(ctx context.Context) (bool, error) {
	k, err := w.at(w.fleet.members[0]).state(ctx)
	if err != nil {
		return false, err
	}
	n, err := strconv.Atoi(k.GetDescription())
	return n < w.last || n > w.attempted, err
}

func failoverRow(ctx context.Context, kills, n int, writers []*writer, each []time.Duration) error {
	writes, lost := 0, 0
	for _, w := range writers {
		if w.broken != nil {
			return w.broken
		}
		gone, err := w.lost(ctx)
		if err != nil {
			return err
		}
		if gone {
			lost++
		}
		writes += w.writes
	}
	if lost > 0 {
		return fmt.Errorf("%d of %d knowledge bases lost an acknowledged write", lost, len(writers))
	}
	seconds := func(p float64) string { return fmt.Sprintf("%.2f s", quantile(each, p).Seconds()) }
	row(fmt.Sprintf("P7 kill −9 of one of %d nodes, first acknowledged write", n),
		strings.Join([]string{"p50 " + seconds(.5), "p99 " + seconds(.99), "worst " + seconds(1)},
			", "), "goal p50 ≤ 3 s, p99 ≤ 6 s",
		fmt.Sprintf("%.2f, %.2f", quantile(each, .5).Seconds()/3, quantile(each, .99).Seconds()/6),
		fmt.Sprintf("%d kills, %d lost knowledge bases in all, %d writers; %d acknowledged writes, 0 lost; %s",
			kills, len(each), len(writers), writes, machine()))
	return nil
}
