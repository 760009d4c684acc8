package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"granary.dev/granary/cmd/dev/internal/procstat"
)

const (
	clusterNodes = 3
	// clusterDocument is the number of chunks in a document of the initial load.
	clusterDocument = 50
	// clusterSkew flattens Zipf's law: the largest of 1,000 tenants has 90 times the chunks of the smallest.
	clusterSkew = 10
	// latencyGoal is the limit for the 99th percentile of all responses (D5).
	latencyGoal = 200 * time.Millisecond
)

// clusterBench is three nodes and one PostgreSQL, with a knowledge base for each tenant.
type clusterBench struct {
	chunks   int
	duration time.Duration
	rate     float64 // of the paced load; 0: half of the capacity

	fleet   *fleet
	corpus  *corpus
	tenants []clusterTenant
}

// clusterTenant owns the documents first to first+documents-1 of the corpus.
type clusterTenant struct {
	api
	first, documents int
}

// clusterMode measures the latency of a mixed load on a cluster with many tenants (D5).
func clusterMode(fs *flag.FlagSet) measurement {
	b := &clusterBench{corpus: newCorpus(clusterDocument, 8, false)}
	var tenants int
	intVar(fs, &tenants, "tenants", 100, 1, "tenants, each with one knowledge base")
	fs.IntVar(&b.chunks, "chunks", 50_000, "chunks of all tenants together")
	fs.DurationVar(&b.duration, "lasts", time.Minute,
		"duration of each of the two paced loads; 0 only loads the data")
	fs.Float64Var(&b.rate, "rate", 0,
		"requests per second of the paced loads; set it to compare two binaries (default half of the capacity)")
	return func(ctx context.Context, e *env) error {
		if b.chunks < tenants*clusterDocument {
			return fmt.Errorf("-chunks is at least %d for each tenant", clusterDocument)
		}
		if err := b.start(ctx, e, tenants); err != nil {
			return err
		}
		if err := b.load(ctx, filepath.Join(e.dir, "loaded")); err != nil || b.duration == 0 {
			return err
		}
		return b.measure(ctx)
	}
}

// start starts the nodes, and divides the documents among the tenants.
func (b *clusterBench) start(ctx context.Context, e *env, tenants int) (err error) {
	// A checkpoint multiplies the WAL that follows it, so only measure may start one.
	settings := []string{"shared_buffers=2GB", "max_wal_size=32GB", "checkpoint_timeout=1d"}
	if b.fleet, err = e.newFleet(ctx, "cluster", e.embedding, settings...); err != nil {
		return err
	}
	if err := b.fleet.grow(ctx, clusterNodes); err != nil {
		return err
	}
	weights := make([]float64, tenants+1) // cumulative
	for i := range tenants {
		weights[i+1] = weights[i] + 1/float64(i+1+clusterSkew)
	}
	spare := float64(b.chunks/clusterDocument - tenants) // after one document for each tenant
	firstOf := func(i int) int { return i + int(spare*weights[i]/weights[tenants]+0.5) }
	for i := range tenants {
		a, err := e.login(fmt.Sprint("tenant-", i), "bench", "admin")
		if err != nil {
			return err
		}
		a.idempotent = true // also lets a run continue an interrupted load
		b.tenants = append(b.tenants, clusterTenant{a, firstOf(i), firstOf(i+1) - firstOf(i)})
	}
	return nil
}

// load ingests the documents unless the file loaded records that the database has them.
func (b *clusterBench) load(ctx context.Context, markerFile string) error {
	if _, err := os.Stat(markerFile); err == nil {
		return nil
	}
	var done atomic.Int64
	began := time.Now()
	err := inParallel(6, len(b.tenants), func(i int) error {
		t := b.tenants[i]
		err := t.at(b.fleet.members[i%clusterNodes]).addAll(ctx, t.documents, 8, func(n int) string {
			return b.corpus.document(t.first+n, b.chunks)
		})
		if n := done.Add(1); n%100 == 0 {
			note("%d of %d tenants after %s", n, len(b.tenants), time.Since(began).Round(time.Second))
		}
		return err
	})
	if err != nil {
		return err
	}
	return os.WriteFile(markerFile, nil, 0o600)
}

// measure restarts the nodes, and reports cold searches, the capacity, and a paced load before and after a checkpoint.
func (b *clusterBench) measure(ctx context.Context) error {
	if err := b.fleet.restart(ctx); err != nil {
		return err
	}
	mix := newMixedLoad(b)
	cold, err := mix.searchEach(ctx)
	if err != nil {
		return err
	}
	b.row("first search of each tenant after a restart", percentiles(cold), "–", "–")

	rate, err := b.warmUp(ctx, mix)
	if err != nil {
		return err
	}
	if err := b.measurePaced(ctx, mix, rate, "before a checkpoint"); err != nil {
		return err
	}
	if _, err := b.fleet.db.Exec(ctx, "CHECKPOINT"); err != nil {
		return err
	}
	return b.measurePaced(ctx, mix, rate, "after a checkpoint")
}

// warmUp leaves documents for the paced loads to delete, and returns their rate. Unless that is given, it reports
// the capacity.
func (b *clusterBench) warmUp(ctx context.Context, mix *mixedLoad) (rate float64, err error) {
	if b.rate > 0 {
		return b.rate, mix.uploadAhead(ctx)
	}

	capacity, err := mix.saturate(ctx, b.duration/3)
	if err != nil {
		return 0, err
	}
	b.row("capacity", fmt.Sprintf("%.0f/s with %d requests in flight", capacity, saturation), "–", "–")
	return capacity / 2, nil
}

// measurePaced reports the latency and the cost of requests that arrive at a rate.
func (b *clusterBench) measurePaced(ctx context.Context, mix *mixedLoad, rate float64, when string) error {
	before, err := b.readCounters(ctx)
	if err != nil {
		return err
	}
	took, failed := mix.offer(ctx, rate, b.duration)
	after, err := b.readCounters(ctx)
	if err != nil {
		return err
	}
	images, err := b.pageImageBytes(ctx, before.wal, after.wal)
	if err != nil {
		return err
	}

	var all []time.Duration
	for i, op := range mix.operations {
		all = append(all, took[i]...)
		b.row(fmt.Sprintf("%s, %d %% of the load", op.name, op.percent), percentiles(took[i]), "–", "–")
	}
	b.row(fmt.Sprintf("%.0f/s for %s, %s", rate, b.duration, when),
		fmt.Sprintf("%s; %d of %d failed", percentiles(all), failed, len(all)),
		"goal p99 200 ms", times(quantile(all, 0.99), latencyGoal))

	n := int64(max(1, len(all)))
	cpu := fmt.Sprintf("nodes %s, PostgreSQL %s, load generator %s",
		ms((after.nodes-before.nodes)/time.Duration(n)),
		ms((after.postgres-before.postgres)/time.Duration(n)),
		ms((after.generator-before.generator)/time.Duration(n)))
	writes := fmt.Sprintf("%.1f transactions, %d bytes of WAL, of which %d are full-page images",
		float64(after.transactions-before.transactions)/float64(n), (after.wal-before.wal)/n, images/n)
	b.row("CPU time of a request, "+when, cpu, "–", "–")
	b.row("database work of a request, "+when, writes, "–", "–")
	b.row("size", fmt.Sprintf("database %s, nodes %s resident in all",
		megabytes(after.database), megabytes(after.resident)), "–", "–")
	return nil
}

func percentiles(took []time.Duration) string {
	return fmt.Sprintf("p50 %s, p99 %s, max %s",
		ms(quantile(took, 0.5)), ms(quantile(took, 0.99)), ms(quantile(took, 1)))
}

func (b *clusterBench) row(what, figure, goal, ratio string) {
	row(
		"D5 "+what,
		figure,
		goal,
		ratio,
		fmt.Sprintf(
			"%d nodes, %d tenants, %d chunks (%d to %d each); %s",
			clusterNodes,
			len(b.tenants),
			b.chunks,
			b.tenants[len(b.tenants)-1].documents*clusterDocument,
			b.tenants[0].documents*clusterDocument,
			machine(),
		),
	)
}

// clusterCounters are totals since the start, and current sizes in bytes.
type clusterCounters struct {
	nodes, postgres    time.Duration // CPU time
	generator          time.Duration // does the same work for any binary, so it shows the speed of the host
	transactions, wal  int64
	database, resident int64
}

func (b *clusterBench) readCounters(ctx context.Context) (c clusterCounters, err error) {
	if c.nodes, err = b.fleet.cpu(); err != nil {
		return c, err
	}
	c.postgres, c.generator = procstat.TreeCPU(b.fleet.pg.PID()), cpuTime()
	for _, m := range b.fleet.members {
		c.resident += m.resident().all
	}
	c.database, c.wal, err = b.fleet.size(ctx)
	return c, errors.Join(err, b.fleet.db.QueryRow(ctx,
		`SELECT xact_commit FROM pg_stat_database WHERE datname = current_database()`).Scan(&c.transactions))
}

// pageImageBytes returns how much of the WAL between two positions consists of full-page images. PostgreSQL logs one
// when it changes a page for the first time since a checkpoint.
func (b *clusterBench) pageImageBytes(ctx context.Context, from, to int64) (size int64, err error) {
	if _, err := b.fleet.db.Exec(ctx, "CREATE EXTENSION IF NOT EXISTS pg_walinspect"); err != nil {
		return 0, err
	}

	err = b.fleet.db.QueryRow(ctx, `
		SELECT sum(fpi_size)::bigint
		FROM pg_get_wal_stats('0/0'::pg_lsn + $1::bigint, least('0/0'::pg_lsn + $2::bigint, pg_current_wal_flush_lsn()))`,
		from, to).Scan(&size)
	return size, err
}
