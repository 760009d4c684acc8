package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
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
	granary, data string
	chunks        int
	lasts         time.Duration

	fleet   *fleet
	client  *fleetClient
	corpus  *corpus
	tenants []clusterTenant
}

// clusterTenant owns the documents first to first+documents-1 of the corpus.
type clusterTenant struct {
	fleetKB
	first, documents int
}

// measureCluster measures the latency of a mixed load on a cluster with many tenants (D5).
func measureCluster(ctx context.Context, args []string) (err error) {
	b := &clusterBench{corpus: newCorpus(clusterDocument, 8, false)}
	fs := flag.NewFlagSet("cluster", flag.ContinueOnError)
	fs.StringVar(&b.granary, "granary", "bin/granary", "the program")
	fs.StringVar(&b.data, "data", "", "a folder that keeps the database for the next run with the same sizes")
	tenants := fs.Int("tenants", 100, "tenants, each with one knowledge base")
	fs.IntVar(&b.chunks, "chunks", 50_000, "chunks of all tenants together")
	fs.DurationVar(&b.lasts, "lasts", time.Minute, "duration of the load at half of the capacity; 0 only loads the data")
	if err := fs.Parse(args); err != nil {
		return err
	}
	if *tenants < 1 || b.chunks < *tenants*clusterDocument {
		return fmt.Errorf("-tenants is at least 1, and -chunks at least %d for each tenant", clusterDocument)
	}
	service := httptest.NewServer(newGivenVectors())
	defer service.Close()
	if b.fleet, err = newFleetIn(ctx, b.granary, b.data, "shared_buffers=2GB", "max_wal_size=4GB"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.fleet.close()) }()
	if err := b.start(ctx, service.URL, *tenants); err != nil {
		return err
	}
	if err := b.load(ctx); err != nil || b.lasts == 0 {
		return err
	}
	return b.measure(ctx)
}

// start starts the nodes, and divides the documents among the tenants.
func (b *clusterBench) start(ctx context.Context, embedder string, tenants int) (err error) {
	config := filepath.Join(b.fleet.dir, "granary.yaml")
	settings := fmt.Sprintf("embedding: {provider: openai, url: %q, model: given, dims: %d, batch: 512}\n", embedder, dims)
	if err := os.WriteFile(config, []byte(settings), 0o600); err != nil {
		return err
	}
	b.fleet.flags, b.client = []string{"--config", config}, newFleetClient(b.fleet)
	if err := b.fleet.grow(ctx, clusterNodes, false); err != nil {
		return err
	}
	weights := make([]float64, tenants+1) // cumulative
	for i := range tenants {
		weights[i+1] = weights[i] + 1/float64(i+1+clusterSkew)
	}
	spare := float64(b.chunks/clusterDocument - tenants) // after one document for each tenant
	firstOf := func(i int) int { return i + int(spare*weights[i]/weights[tenants]+0.5) }
	for i := range tenants {
		t := clusterTenant{fleetKB{tenant: fmt.Sprintf("tenant-%d", i), name: "kb"}, firstOf(i), firstOf(i+1) - firstOf(i)}
		if t.token, err = b.fleet.token(t.tenant); err != nil {
			return err
		}
		b.tenants = append(b.tenants, t)
	}
	return nil
}

// load ingests the documents that the database does not have yet.
func (b *clusterBench) load(ctx context.Context) error {
	loaded := filepath.Join(b.fleet.dir, "loaded")
	if _, err := os.Stat(loaded); err == nil {
		return nil
	}
	var done atomic.Int64
	began := time.Now()
	err := inParallel(6, len(b.tenants), func(i int) error {
		err := b.loadTenant(ctx, b.fleet.members[i%clusterNodes], b.tenants[i])
		if n := done.Add(1); n%100 == 0 {
			note("%d of %d tenants after %s", n, len(b.tenants), time.Since(began).Round(time.Second))
		}
		return err
	})
	if err != nil {
		return err
	}
	return os.WriteFile(loaded, nil, 0o600)
}

// loadTenant creates a tenant's knowledge base, and returns when its documents are READY.
// Idempotency keys let it continue an interrupted load.
func (b *clusterBench) loadTenant(ctx context.Context, m *member, t clusterTenant) error {
	err := retry(ctx, func() error {
		return b.client.call(ctx, m, t.fleetKB, "KnowledgeBaseService/CreateKnowledgeBase", "create",
			&granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: t.name}, &granaryv1.CreateKnowledgeBaseResponse{})
	})
	const ahead = 8 // documents in the queue
	for i := 0; i < t.documents && err == nil; i++ {
		text := b.corpus.document(t.first+i, b.chunks)
		err = retry(ctx, func() error { return b.client.upload(ctx, m, t.fleetKB, fmt.Sprintf("d%d", i), text) })
		if err == nil && (i+1)%ahead == 0 {
			err = b.awaitReady(ctx, m, t, i+1-ahead)
		}
	}
	if err != nil {
		return err
	}
	return b.awaitReady(ctx, m, t, t.documents)
}

// awaitReady waits until a tenant has that many READY documents.
func (b *clusterBench) awaitReady(ctx context.Context, m *member, t clusterTenant, documents int) error {
	for {
		var out granaryv1.GetKnowledgeBaseResponse
		err := retry(ctx, func() error {
			return b.client.call(ctx, m, t.fleetKB, "KnowledgeBaseService/GetKnowledgeBase", "", &granaryv1.GetKnowledgeBaseRequest{Name: t.name}, &out)
		})
		counts := out.GetKnowledgeBase().GetDocumentCounts()
		if counts["FAILED"] > 0 {
			return fmt.Errorf("%s: %d documents failed", t.tenant, counts["FAILED"])
		}
		if err != nil || counts["READY"] >= int64(documents) {
			return err
		}
		if err := pause(ctx, 250*time.Millisecond); err != nil {
			return err
		}
	}
}

// retry repeats a call for up to a minute while it fails with a transient error.
func retry(ctx context.Context, call func() error) error {
	for range 120 {
		if err := call(); err == nil || errors.Is(err, errRefused) || pause(ctx, time.Second/2) != nil {
			return err
		}
	}
	return call()
}

// measure restarts the nodes, and reports cold searches, the capacity, and the latency at half of it.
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
	capacity, err := mix.saturate(ctx, b.lasts/3)
	if err != nil {
		return err
	}
	b.row("capacity", fmt.Sprintf("%.0f/s with %d requests in flight", capacity, saturation), "–", "–")
	before, err := b.readCounters(ctx)
	if err != nil {
		return err
	}
	took, failed := mix.offer(ctx, capacity/2, b.lasts)
	after, err := b.readCounters(ctx)
	if err != nil {
		return err
	}
	var all []time.Duration
	for i, op := range mix.operations {
		all = append(all, took[i]...)
		b.row(fmt.Sprintf("%s, %d %% of the load", op.name, op.percent), percentiles(took[i]), "–", "–")
	}
	b.row(fmt.Sprintf("%.0f/s for %s", capacity/2, b.lasts), fmt.Sprintf("%s; %d of %d failed", percentiles(all), failed, len(all)),
		"goal p99 200 ms", times(quantile(all, 0.99), latencyGoal))
	n := int64(max(1, len(all)))
	b.row("cost of a request", fmt.Sprintf("nodes %s CPU, PostgreSQL and kernel %s CPU, %.1f transactions, %d bytes of WAL",
		ms((after.nodes-before.nodes)/time.Duration(n)), ms((after.others-before.others)/time.Duration(n)),
		float64(after.transactions-before.transactions)/float64(n), (after.wal-before.wal)/n), "–", "–")
	b.row("size", fmt.Sprintf("database %s, nodes %s resident in all", megabytes(after.database), megabytes(after.resident)), "–", "–")
	return nil
}

func percentiles(took []time.Duration) string {
	return fmt.Sprintf("p50 %s, p99 %s, max %s", ms(quantile(took, 0.5)), ms(quantile(took, 0.99)), ms(quantile(took, 1)))
}

func (b *clusterBench) row(what, figure, goal, ratio string) {
	row("D5 "+what, figure, goal, ratio, fmt.Sprintf("%d nodes, %d tenants, %d chunks (%d to %d each); %s", clusterNodes, len(b.tenants),
		b.chunks, b.tenants[len(b.tenants)-1].documents*clusterDocument, b.tenants[0].documents*clusterDocument, machine()))
}

// clusterCounters are totals since the start, and current sizes in bytes.
type clusterCounters struct {
	nodes, others      time.Duration // CPU time; others is the machine's without the nodes and this program
	transactions, wal  int64
	database, resident int64
}

func (b *clusterBench) readCounters(ctx context.Context) (c clusterCounters, err error) {
	if c.nodes, err = b.fleet.cpu(); err != nil {
		return c, err
	}
	c.others = hostTime() - c.nodes - cpuTime()
	for _, m := range b.fleet.members {
		memory, err := residentOf(m.process.PID())
		if err != nil {
			return c, err
		}
		c.resident += memory.all
	}
	conn, err := pgx.Connect(ctx, b.fleet.pg.URL("postgres"))
	if err != nil {
		return c, err
	}
	err = conn.QueryRow(ctx, `SELECT xact_commit, (pg_current_wal_lsn() - '0/0')::bigint, pg_database_size(datid)
		FROM pg_stat_database WHERE datname = current_database()`).Scan(&c.transactions, &c.wal, &c.database)
	return c, errors.Join(err, conn.Close(ctx))
}
