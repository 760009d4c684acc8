package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/ctxtime"
)

const (
	writeShare = 5 // one in this many operations is a write
	warmUp     = 3 * time.Second
)

// scaleBench measures how a cluster's throughput scales with its number of processes (P6). Each process is
// limited to the same share of a core, all share one PostgreSQL, and the same mix of searches and writes
// saturates them.
type scaleBench struct {
	sizes              []int
	share              float64
	duration           time.Duration
	kbs, docs, workers int

	fleet   *fleet
	caps    []*cpuCap // one for each member, unless share is 0
	callers []api     // one for each knowledge base
}

func scaleMode(fs *flag.FlagSet) measurement {
	b := new(scaleBench)
	intsVar(fs, &b.sizes, "sizes", []int{1, 2, 3, 4, 8}, 1, "processes, ascending")
	fs.Float64Var(&b.share, "share", 0.15, "share of a core of each process, 0 for no limit")
	fs.DurationVar(&b.duration, "lasts", 15*time.Second, "how long each size is measured")
	fs.IntVar(&b.kbs, "kbs", 400, "knowledge bases")
	fs.IntVar(&b.docs, "docs", 3, "documents in each")
	fs.IntVar(&b.workers, "workers", 32, "requests under way, for each process")
	return b.run
}

func (b *scaleBench) run(ctx context.Context, e *env) (err error) {
	for i := 0; b.share > 0 && i < slices.Max(b.sizes); i++ {
		c, err := newCPUCap(fmt.Sprintf("granary-bench-%d-%d", os.Getpid(), i))
		if err != nil {
			row("P6 processes", "not measured", "goal ≥ 0.8 at 8", "–", err.Error()+": needs root, or -share 0")
			return nil
		}
		b.caps = append(b.caps, c)
		e.onExit(c.remove)
	}
	// The second model would embed the documents for minutes, and be counted as the cost of requests.
	b.fleet, err = e.newFleet(ctx, "scale", "embedding: {provider: builtin, second_model: none}\n")
	if err != nil {
		return err
	}
	var first scaleResult
	for _, n := range b.sizes {
		if err = b.fleet.grow(ctx, n); err == nil && b.callers == nil {
			b.callers, err = b.fleet.fill(ctx, b.kbs, b.docs)
		}
		if err != nil {
			return err
		}
		got, err := b.measure(ctx)
		if err != nil {
			return fmt.Errorf("%d processes: %w", n, err)
		}
		first = cmp.Or(first, got)
		b.row(n, got, first)
	}
	return nil
}

// scaleResult is the result for one cluster size.
type scaleResult struct {
	rate   float64       // operations per second
	cpu    time.Duration // CPU time of the nodes per operation
	busy   float64       // share of a core that each process used under load
	idle   float64       // the same share without requests
	failed int64
}

// measure limits each process to its share, and saturates the cluster.
func (b *scaleBench) measure(ctx context.Context) (s scaleResult, err error) {
	s.idle, err = b.busyShare(ctx, warmUp)
	defer func() { err = errors.Join(err, b.limit(0)) }()
	if err := errors.Join(err, b.limit(b.share)); err != nil {
		return s, err
	}
	var done, failed atomic.Int64
	var all sync.WaitGroup
	defer all.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for i := range b.workers * len(b.fleet.members) {
		all.Go(func() { b.work(ctx, i, &done, &failed) })
	}
	if err := ctxtime.Sleep(ctx, warmUp); err != nil {
		return s, err
	}
	start, ops, fails := time.Now(), done.Load(), failed.Load()
	if s.busy, err = b.busyShare(ctx, b.duration); done.Load() == ops {
		return s, errors.Join(err, errors.New("no operation succeeded"))
	}
	s.rate, s.failed = float64(done.Load()-ops)/time.Since(start).Seconds(), failed.Load()-fails
	s.cpu = time.Duration(s.busy * float64(len(b.fleet.members)) / s.rate * float64(time.Second))
	return s, err
}

// busyShare waits, and returns the mean share of a core that each node used meanwhile.
func (b *scaleBench) busyShare(ctx context.Context, duration time.Duration) (float64, error) {
	before, err := b.fleet.cpu()
	start := time.Now()
	if err := errors.Join(err, ctxtime.Sleep(ctx, duration)); err != nil {
		return 0, err
	}
	after, err := b.fleet.cpu()
	return float64(after-before) / float64(time.Since(start)) / float64(len(b.fleet.members)), err
}

// limit sets the share of each process.
func (b *scaleBench) limit(share float64) error { return limitAll(b.caps, b.fleet.members, share) }

// work sends requests sequentially, each to a random node.
func (b *scaleBench) work(ctx context.Context, number int, done, failed *atomic.Int64) {
	random, members := rand.New(rand.NewPCG(uint64(number), 6)), b.fleet.members
	text := newDocuments(uint64(number), 0)
	for i := 0; ctx.Err() == nil; i++ {
		a := b.callers[random.IntN(len(b.callers))].at(members[random.IntN(len(members))])
		var err error
		if i%writeShare == 0 {
			key := fmt.Sprintf("w-%d-%d-%d", len(members), number, i)
			err = a.describe(ctx, key, key)
		} else {
			err = a.find(ctx, text.sentence(6))
		}
		switch {
		case err == nil:
			done.Add(1)
		case ctx.Err() == nil && failed.Add(1) == 1:
			note("P6 a request failed: %v", err)
		}
	}
}

func (b *scaleBench) row(n int, got, one scaleResult) {
	efficiency := got.rate / one.rate / float64(n) * float64(b.sizes[0])
	goal := "goal ≥ 0.8"
	switch {
	case n == b.sizes[0]:
		goal = "the measure"
	case n <= 4:
		goal = "goal ≥ 0.9"
	}
	held := "not capped"
	if b.share > 0 {
		held = fmt.Sprintf("each held to %.2f of a core by its control group, used %.3f, idle %.3f",
			b.share, got.busy, got.idle)
	}
	row(
		fmt.Sprintf("P6 %d processes", n),
		fmt.Sprintf("%.0f/s, %s CPU each", got.rate, nanos(float64(got.cpu))),
		goal,
		fmt.Sprintf("%.2f; by CPU %.2f", efficiency, float64(one.cpu)/float64(got.cpu)),
		fmt.Sprintf(
			"%s; %d KBs, hybrid searches and 1 write in %d through any node, %d requests under way a process, %d failed; %s",
			held,
			b.kbs,
			writeShare,
			b.workers,
			got.failed,
			machine(),
		),
	)
}
