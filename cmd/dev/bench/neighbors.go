package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

const (
	quietDocuments   = 200
	quietSearchEvery = 40 * time.Millisecond
	quietUploadEvery = 100 * time.Millisecond
	// noiseLead is how long the noisy tenant has the node to itself, to fill the queues.
	noiseLead = 500 * time.Millisecond
	// maxQuietLag is how long after the last upload the quiet tenant's documents must be ready.
	maxQuietLag = 30 * time.Second
)

// neighborsBench measures a quiet tenant's latency while other tenants on its nodes make costly calls (P20). The
// control uses as much CPU time in other processes, which shows what the operating system's scheduler achieves.
type neighborsBench struct {
	stores, kinds    []string
	records, clients int
	tenants          int
	isMixed          bool
	lasts            time.Duration
	isBalanced       bool
	hasCgroups       bool
	cpuLimit         float64

	corpus   *corpus
	quiet    api
	gateways []*server    // that the quiet tenant searches through
	sent     atomic.Int64 // numbers the requests, so that none is answered from a cache
	isOver   atomic.Bool  // the noise should end
	quota    embeddingQuota
}

// quietResult is what the quiet tenant saw.
type quietResult struct {
	searches, uploads probeResults
	lag               time.Duration // from the last upload until all were ready
	cores             float64       // that the server, its store and all clients used meanwhile
	foreignCores      float64       // that other programs used, which makes the comparison unreliable
}

func neighborsMode(fs *flag.FlagSet) measurement {
	b := &neighborsBench{corpus: newCorpus(1, 5, false)}
	intVar(fs, &b.tenants, "tenants", 1, 1, "noisy tenants")
	fs.BoolVar(&b.isMixed, "mixed", false, "make all kinds of calls at once, each by a tenant of its own")
	intVar(fs, &b.records, "records", 25_000, changedRecords, "records of each noisy tenant")
	intVar(fs, &b.clients, "clients", 32, 1, "its concurrent calls")
	fs.DurationVar(&b.lasts, "lasts", 20*time.Second, "time for each kind of call, and for its control")
	fs.BoolVar(&b.hasCgroups, "cpu-shares", false, "give each node and its child processes an equal CPU weight")
	fs.BoolVar(&b.isBalanced, "balanced", false, "send the searches to each node in turn, as a load balancer does")
	fs.Float64Var(&b.cpuLimit, "cpu-limit", 0, "limit each node and its child processes to so many cores")
	choicesVar(fs, &b.stores, "stores", []string{"embedded", "postgres", "cluster"}, "the deployments")

	var names []string
	for _, kind := range new(noisyTenant).kinds() {
		names = append(names, kind.name)
	}
	choicesVar(fs, &b.kinds, "kinds", names, "the costly calls")
	return b.run
}

func (b *neighborsBench) run(ctx context.Context, e *env) error {
	e.synthetic.onRequest = delaySlowQueries
	e.synthetic.admits = b.quota.admits
	if b.isMixed {
		b.tenants = len(b.kinds)
	}

	for _, store := range b.stores {
		if err := errors.Join(b.runOn(ctx, e, store), e.cleanUp()); err != nil {
			return fmt.Errorf("%s: %w", store, err)
		}
	}
	return nil
}

// startNodes starts the servers of a deployment.
func (b *neighborsBench) startNodes(ctx context.Context, e *env, store string) ([]*server, error) {
	name, settings := "neighbors-"+store, e.embedding+e.startLLM()
	if store == "embedded" {
		s := e.newServer(name, settings)
		return []*server{s}, s.start(ctx)
	}

	f, err := e.newFleet(ctx, name, settings, defaultWAL()...)
	if err != nil {
		return nil, err
	}

	size := 1
	if store == "cluster" {
		size = clusterNodes
	}
	err = f.grow(ctx, size)
	return f.members, err
}

// createCgroups returns a cgroup for each node, or none if no flag asks for them.
func (b *neighborsBench) createCgroups(e *env) (cgroups []*cpuCap, err error) {
	if !b.hasCgroups && b.cpuLimit == 0 {
		return nil, nil
	}

	for i := range clusterNodes {
		c, err := newCPUCap(fmt.Sprintf("granary-neighbors-%d-%d", os.Getpid(), i))
		if err != nil {
			return nil, err
		}
		e.onExit(c.remove)

		c.period = 100 * time.Millisecond // that of Docker and Kubernetes
		cgroups = append(cgroups, c)
	}
	return cgroups, nil
}

func (b *neighborsBench) runOn(ctx context.Context, e *env, store string) error {
	cgroups, err := b.createCgroups(e)
	if err != nil {
		return err
	}
	nodes, err := b.startNodes(ctx, e, store)
	if err != nil {
		return err
	}

	// The nodes join their cgroups before they have children, and get their limit after the setup.
	if err := limitAll(cgroups, nodes, 0); err != nil {
		return err
	}
	settle := func() error {
		return inParallel(len(nodes), len(nodes), func(i int) error { return nodes[i].awaitIdle(ctx) })
	}

	noisy := make([]*noisyTenant, b.tenants)
	for i := range noisy {
		if noisy[i], err = b.newNoisyTenant(ctx, nodes[i%len(nodes)], fmt.Sprint("noisy-", i)); err != nil {
			return err
		}
	}

	// A node compiles the PDF module once, for its first PDF. That would take the place of the scans.
	if slices.Contains(b.kinds, "scans") {
		b.isOver.Store(false)
		warmUp := func(i int) error { return noisy[i].processFile(ctx, 0, parsetest.SamplePDF()) }
		if err := inParallel(len(nodes), len(noisy), warmUp); err != nil {
			return err
		}
	}

	if err := errors.Join(b.createQuietTenant(ctx, nodes[0]), settle()); err != nil {
		return err
	}
	if err := limitAll(cgroups, nodes, b.cpuLimit); err != nil {
		return err
	}

	b.gateways = nodes[:1]
	if b.isBalanced {
		b.gateways = nodes
	}

	alone := b.probe(ctx)
	note("%s, alone: searches %s; uploads %s", store, alone.searches, alone.uploads)

	for _, round := range b.planRounds(noisy) {
		beside, calls, err := b.probeBeside(ctx, round)
		if err = errors.Join(err, settle()); err != nil {
			return fmt.Errorf("%s: %w", round, err)
		}

		var control quietResult
		cores := max(0, beside.cores-alone.cores)
		if err := whileBurning(ctx, cores, func() { control = b.probe(ctx) }); err != nil {
			return err
		}

		setting := fmt.Sprintf("%s, %d × %d records, %d calls on %.2f cores, other programs on %.2f and %.2f; %s",
			store, b.tenants, b.records, calls, cores, beside.foreignCores, control.foreignCores, machine())
		reportBeside(fmt.Sprint("searches beside ", round), beside.searches, control.searches, setting)
		reportBeside(fmt.Sprint("uploads beside ", round), beside.uploads, control.uploads,
			"all ready after "+ms(beside.lag)+"; "+setting)
	}
	return nil
}

// noiseRound is what each noisy tenant does during one measurement.
type noiseRound []noiseKind

func (r noiseRound) String() string {
	var names []string
	for _, kind := range r {
		names = append(names, kind.name)
	}
	return strings.Join(slices.Compact(names), " + ")
}

// planRounds returns a round for each kind of call, or one round with all of them.
func (b *neighborsBench) planRounds(noisy []*noisyTenant) (rounds []noiseRound) {
	var mixed noiseRound
	for at, kind := range noisy[0].kinds() {
		switch {
		case !slices.Contains(b.kinds, kind.name):
		case b.isMixed:
			mixed = append(mixed, noisy[len(mixed)].kinds()[at])
		default:
			var round noiseRound
			for _, t := range noisy {
				round = append(round, t.kinds()[at])
			}
			rounds = append(rounds, round)
		}
	}

	if b.isMixed {
		return []noiseRound{mixed}
	}
	return rounds
}

func reportBeside(workload string, beside, control probeResults, setting string) {
	ratio := fmt.Sprintf("p50 %s, p99 %s", times(beside.p50(), control.p50()), times(beside.p99(), control.p99()))
	row("P20: "+workload, beside.String(), "control: "+control.String(), ratio, setting)
}

func (b *neighborsBench) createQuietTenant(ctx context.Context, s *server) error {
	quiet, err := s.env.login("quiet", "bench", "admin")
	if err != nil {
		return err
	}

	b.quiet = quiet.at(s)
	if err := b.quiet.addAll(ctx, quietDocuments, quietDocuments, b.corpus.passage); err != nil {
		return err
	}
	b.quiet.retryFor = 0
	return nil
}

// probe sends the quiet tenant's hybrid searches and uploads.
func (b *neighborsBench) probe(ctx context.Context) (r quietResult) {
	sending, cancel := context.WithTimeout(ctx, b.lasts)
	defer cancel()
	own, children := newMeter(), costOfChildren()

	var uploading sync.WaitGroup
	uploading.Go(func() {
		r.uploads = probeUntil(sending, quietUploadEvery, func() error {
			n := quietDocuments + int(b.sent.Add(1))
			return b.quiet.addMarkdown(ctx, n, b.corpus.passage(n))
		})
	})
	r.searches = probeUntil(sending, quietSearchEvery, func() error {
		n := int(b.sent.Add(1))
		return b.quiet.at(b.gateways[n%len(b.gateways)]).find(ctx, b.corpus.question(n, quietDocuments))
	})
	uploading.Wait()

	used := own.read()
	r.cores = float64(used.cpu+costOfChildren().since(children).cpu) / float64(used.wall)
	r.foreignCores = max(0, float64(used.host)/float64(used.wall)-r.cores)

	// An upload that is accepted but not processed has failed too.
	ended := time.Now()
	if err := b.awaitQuietDocuments(ctx); err != nil {
		note("The quiet tenant's documents are not ready: %v", err)
		r.uploads.failures++
	}
	r.lag = time.Since(ended)
	return r
}

func (b *neighborsBench) awaitQuietDocuments(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxQuietLag)
	defer cancel()

	k, err := b.quiet.state(ctx)
	if err != nil {
		return err
	}

	var all int64
	for _, n := range k.GetDocumentCounts() {
		all += n
	}
	return b.quiet.awaitReady(ctx, int(all))
}

// probeBeside probes while the noisy tenants repeat their calls. It also returns how many of those they made.
func (b *neighborsBench) probeBeside(ctx context.Context, round noiseRound) (quietResult, int64, error) {
	liftLimit := func() {}
	if slices.ContainsFunc(round, func(k noiseKind) bool { return k.limitsEmbedding }) {
		liftLimit = b.quota.enforce()
	}

	var noise errgroup.Group
	var calls atomic.Int64
	repeat := func(kind noiseKind) error {
		for !b.isOver.Load() {
			if err := kind.send(ctx, int(b.sent.Add(1))); err != nil {
				return err
			}
			calls.Add(1)
		}
		return nil
	}

	b.isOver.Store(false)
	for _, kind := range round {
		clients := b.clients
		if kind.isBulk {
			clients = 1
		}
		for range clients {
			noise.Go(func() error { return repeat(kind) })
		}
	}

	err := ctxtime.Sleep(ctx, noiseLead)
	result := b.probe(ctx)
	b.isOver.Store(true)
	liftLimit()

	err = errors.Join(err, noise.Wait())
	return result, calls.Load(), err
}
