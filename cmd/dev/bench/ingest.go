package main

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

const (
	documentSize = 4 << 10
	stageDocs    = 400 // number of documents for measuring the stages alone
	maxTenants   = 10  // number of tenants that the knowledge bases are spread over
)

type ingestFlags struct {
	docs, latencyDocs int
	kbs               []int
	cost              time.Duration
}

// ingestMode measures ingestion (P3).
func ingestMode(fs *flag.FlagSet) measurement {
	var f ingestFlags
	fs.IntVar(&f.docs, "docs", 2000, "documents of each run (the goal speaks of 10000)")
	fs.IntVar(&f.latencyDocs, "latency-docs", 500, "documents of the run for latency")
	fs.DurationVar(&f.cost, "embed", 500*time.Microsecond, "CPU that the embedder burns for a chunk")
	intsVar(fs, &f.kbs, "kbs", []int{1, 10, 100, 1000}, 1, "knowledge bases of the runs")
	return func(ctx context.Context, e *env) error { return measureIngest(ctx, e, f) }
}

func measureIngest(ctx context.Context, e *env, f ingestFlags) error {
	embedder := newFixedEmbedder(f.cost)
	stagesAlone := func() (time.Duration, error) {
		return (&stageRun{env: e, embedder: embedder, docs: newDocuments(1, documentSize).many(stageDocs)}).measure(ctx)
	}
	// The same work costs more CPU while other programs share the cores' caches
	// and threads, so the stages are measured before and after each run.
	before, err := stagesAlone()
	if err != nil {
		return err
	}
	rate := 0.0
	for _, n := range f.kbs {
		var u usage
		if rate, u, err = throughput(ctx, e, f, embedder, n); err != nil {
			return err
		}
		after, err := stagesAlone()
		if err != nil {
			return err
		}
		ingestRow(f, n, (before+after)/2, rate, u)
		before = after
	}
	if err := fairness(ctx, e, embedder); err != nil {
		return err
	}
	return latency(ctx, e, f.latencyDocs, embedder, rate)
}

// counter counts the documents that are indexed or have failed.
type counter struct {
	want   int64
	done   atomic.Int64
	failed atomic.Int64
	all    chan struct{} // closed when done reaches want
}

func newCounter(want int) *counter { return &counter{want: int64(want), all: make(chan struct{})} }

func (c *counter) event(_ storeapi.Identity, e storeapi.Event) {
	switch e.Type {
	case (*kb.DocumentFailed)(nil).Type():
		c.failed.Add(1)
	case (*kb.DocumentIndexed)(nil).Type():
	default:
		return
	}
	if c.done.Add(1) == c.want {
		close(c.all)
	}
}

// wait blocks until all documents are finished, and fails if any has failed.
func (c *counter) wait(ctx context.Context) error {
	select {
	case <-c.all:
	case <-ctx.Done():
		return ctx.Err()
	}
	if n := c.failed.Load(); n > 0 {
		return fmt.Errorf("%d documents failed", n)
	}
	return nil
}

// throughput ingests into n knowledge bases round robin, and returns the documents per second and the resources
// used.
func throughput(
	ctx context.Context,
	e *env,
	f ingestFlags,
	embedder *fixedEmbedder,
	n int,
) (rate float64, u usage, err error) {
	count, at := newCounter(f.docs), kbRefs(n, maxTenants)
	err = e.onNode(ctx, rigConfig{embedder: embedder, onEvent: count.event}, at, func(r *rig) error {
		texts := newDocuments(uint64(n)+100, documentSize).many(f.docs)
		runtime.GC()
		m := newMeter()
		err = inParallel(connections, f.docs, func(i int) error { return r.add(ctx, at[i%n], i, texts[i]) })
		uploaded := time.Since(m.at)
		if err == nil {
			err = count.wait(ctx)
		}
		if err != nil {
			return err
		}
		wall := time.Since(m.at)
		if err := r.pool.Close(); err != nil { // the workers' CPU time is only counted after they exit
			return err
		}
		u = m.read()
		rate = float64(f.docs) / wall.Seconds()
		note("P3 %d KBs: uploaded after %v, all ready after %v",
			n, uploaded.Round(time.Millisecond), wall.Round(time.Millisecond))
		return nil
	})
	return rate, u, err
}

func ingestRow(f ingestFlags, n int, sum time.Duration, rate float64, u usage) {
	limit := u.availableCores() / sum.Seconds()
	per := u.cpu / time.Duration(f.docs)
	note(
		"P3 %d KBs: CPU %s per document, %s of it in parse workers; %.2f cores used of %.2f that other programs left",
		n,
		ms(per),
		ms(u.children/time.Duration(f.docs)),
		float64(u.cpu)/float64(u.wall),
		u.availableCores(),
	)
	row(fmt.Sprintf("P3 ingest into %d KBs", n), fmt.Sprintf("%.0f documents/s, %s CPU each", rate, ms(per)),
		fmt.Sprintf("limit %.0f documents/s, stages alone %s CPU", limit, ms(sum)),
		fmt.Sprintf("%.2f of the limit; %.2f by CPU", rate/limit, float64(sum)/float64(per)),
		fmt.Sprintf("%d documents of %d KB, embedder %v/chunk, %.2f of %s free of other programs",
			f.docs, documentSize>>10, f.cost, u.availableCores(), machine()))
}
