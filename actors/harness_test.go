package actors_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/cluster"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/pipeline/site"
	"granary.dev/granary/internal/search"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/embeddedtest"
	"granary.dev/granary/storage/storagetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// testEnv is a single node with an embedded store. It runs in a synctest bubble, so time is simulated and
// every goroutine must exit before the test ends.
type testEnv struct {
	t         *testing.T
	store     *embedded.Store
	dbPath    string  // the store's SQLite file
	faults    *faults // replaced at each start of the node
	points    *storagetest.Memory
	node      *cluster.Node
	grains    *actors.Grains
	gate      *fair.Gate
	cache     *cache.Cache
	memory    *search.Memory // of the indexes; nil without envOptions.indexBytes
	unshare   func()
	web       *fakeWeb // the site that crawls fetch from
	drive     *fakeDrive
	receiver  *fakeReceiver
	opts      envOptions
	wakeups   wakeupCache
	stopWaker context.CancelFunc
	wakerDone chan struct{}
	boot      int

	shredded atomic.Int64 // how often a tenant's keys were destroyed
}

// envOptions configures a testEnv. The zero value is a node without optional parts.
type envOptions struct {
	retry    kb.RetryPolicy
	slots    int
	children int

	waker           bool
	tier            settings.Tier
	metered         bool                          // calls and vector operations are rate limited
	asker           func(grain.Asker) grain.Asker // decorates the asker that grains call each other with
	trimAfter       time.Duration
	idleTimeout     time.Duration
	diskFull        func() bool          // reports whether the disk is full
	rescorer        bool                 // the node has a second model, for rescoring
	local           bool                 // the node has a local model for new knowledge bases
	newModel        bool                 // the node has a new model, and the default as legacy
	replacedModel   bool                 // the node has a new model only
	cached          bool                 // the node has a cache
	sharedCache     storeapi.SharedCache // with cached: the only tier that retains entries
	outage          func() service.Outage
	externalVectors bool // new knowledge bases use an external vector store
	reranker        retrieval.Reranker
	indexBytes      int64 // memory limit of all indexes; 0: none

	parser      func(ingest.Parser) ingest.Parser // wraps the fake one; may be nil
	format      int                               // that the node may write; 0: the newest
	largeIndex  int                               // in chunks
	compactFrom int64                             // in bytes
}

// withEnv runs a test in a new testEnv.
func withEnv(t *testing.T, s envOptions, test func(t *testing.T, env *testEnv)) {
	t.Helper()
	dir := embeddedtest.Folder(t)
	synctest.Test(t, func(t *testing.T) {
		disk, err := embedded.Open(t.Context(), embedded.Config{Dir: dir, CollectEvery: 1000 * time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		env := &testEnv{
			t:        t,
			store:    disk,
			points:   storagetest.NewMemory(),
			web:      newFakeWeb(),
			drive:    newFakeDrive(),
			receiver: &fakeReceiver{},
			opts:     s,
			dbPath:   filepath.Join(dir, "granary.db"),
		}
		defer func() {
			env.stop()
			if err := disk.Close(); err != nil {
				t.Errorf("close the store: %v", err)
			}
		}()
		env.start()
		test(t, env)
	})
}

func orDefault[T comparable](v, d T) T {
	var zero T
	if v == zero {
		return d
	}
	return v
}

// start starts a node on the store.
func (env *testEnv) start() {
	env.t.Helper()
	env.boot++
	env.faults = newFaults()
	f := env.faults
	ask := &nodeAsker{}
	var grainAsker grain.Asker = ask
	if env.opts.asker != nil {
		grainAsker = env.opts.asker(ask)
	}
	log := slog.New(slog.NewTextHandler(testWriter{env.t}, &slog.HandlerOptions{Level: slog.LevelWarn}))
	env.gate = fair.NewGate(runtime.GOMAXPROCS(0))
	deps := actors.Config{
		ReceiptKey:    receiptKey(),
		Node:          "node-1",
		Asker:         grainAsker,
		WebhookSender: env.receiver,
		Logger:        log,
		Tier:          env.opts.tier,
		Gate:          env.gate,
		Meters:        env.rateLimiters(),
		Storage: actors.Storage{
			Receipts:  env.store,
			Store:     &faultyStore{env.store, f, &env.wakeups},
			Rewriter:  faultyRewriter{env.store, f},
			Blobs:     &faultyBlobs{env.store, f},
			Counters:  env.store,
			Directory: env.store,
			TTLStore:  env.store,
			Files:     &faultyFiles{env.store, f},
			Shredder:  shredder{f, &env.shredded},
			Chunks:    &faultyChunks{env.store, f},
			Full:      env.opts.diskFull,
		},
		Membership: actors.Membership{Replicas: ask, MaxReplicas: 2},
		Ingestion: actors.Ingestion{
			Parser:  fakeParser{f},
			Fetcher: fakeFetcher{f},
			Sites:   site.New(env.web),
			Slots:   sched.NewSlots("", max(1, orDefault(env.opts.slots, 4)-1)),
		},
		Models: actors.Models{
			Embedder:   fakeEmbedder{f: f},
			EmbedSlots: sched.NewSlots("", max(1, orDefault(env.opts.slots, 4)-1)),
			Outage:     env.opts.outage,
			Reranker:   env.opts.reranker,
		},
		Tuning: actors.Tuning{
			ChildrenPerKB: env.opts.children,
			Retry:         env.opts.retry,
			Jitter:        func() float64 { return 0 },
		},
	}
	deps.Indexes, deps.LargeIndex = env.capIndexes(log), env.opts.largeIndex
	deps.CompactFrom, env.memory = env.opts.compactFrom, deps.Indexes
	if wrap := env.opts.parser; wrap != nil {
		deps.Parser = wrap(deps.Parser)
	}
	if format := env.opts.format; format != 0 {
		deps.Format = func() int { return format }
	}
	if env.opts.externalVectors {
		deps.Vectors, deps.NewVectors = &faultyPoints{env.points, f}, kb.VectorsQdrant
	}
	deps.Sources = env.drive.sources()
	deps.LocalModels = env.localModels()
	if env.opts.rescorer {
		deps.Rescorer = fakeRescorer{f}
	}
	if env.opts.newModel {
		deps.Embedder, deps.LegacyEmbedder = fakeEmbedder{f, "/next"}, fakeEmbedder{f: f}
	}
	if env.opts.replacedModel {
		deps.Embedder = fakeEmbedder{f, "/next"}
	}
	var err error
	if env.opts.cached {
		size := int64(4 << 20)
		if env.opts.sharedCache != nil {
			size = 1
		}
		if env.cache, err = cache.New(cache.Config{MaxBytes: size, TTL: 5 * time.Minute}); err != nil {
			env.t.Fatal(err)
		}
		if env.opts.sharedCache != nil {
			env.unshare = env.cache.Share(cache.Shared{Store: env.opts.sharedCache, TTL: 30 * time.Minute})
		}
		deps.Cache = env.cache
	}
	env.grains = actors.New(deps)
	sweep := time.Duration(0) // the default interval
	if env.opts.trimAfter+env.opts.idleTimeout == 0 {
		sweep = time.Hour // no grain is passivated, and tests simulate days
	}
	env.node, err = cluster.New(cluster.Config{
		Name:        "node-1",
		Logger:      log,
		MailboxSize: 2048,
		Kinds: []cluster.Kind{
			{Name: grain.KindTenant, New: env.grains.New},
			{Name: grain.KindKB, New: env.grains.New},
			{Name: grain.KindReplica, New: env.grains.New, IsReplica: true},
		},
		SweepInterval: sweep,
		TrimAfter:     orDefault(env.opts.trimAfter, 1000*time.Hour),
		IdleTimeout:   orDefault(env.opts.idleTimeout, 2000*time.Hour),
	})
	if err != nil {
		env.t.Fatal(err)
	}
	ask.node = env.node
	if err := env.node.Start(env.t.Context()); err != nil {
		env.t.Fatal(err)
	}
	if env.opts.waker {
		env.startWaker()
	}
}

// skipIdleTime sleeps with the waker running only in the first and last ten minutes. Its polls through days in which
// nothing is due would take seconds of CPU time.
func (env *testEnv) skipIdleTime(d time.Duration) {
	const awake = 10 * time.Minute

	time.Sleep(awake)
	env.stopWaker()
	<-env.wakerDone

	time.Sleep(d - 2*awake)
	env.startWaker()
	time.Sleep(awake)
}

func (env *testEnv) startWaker() {
	ctx, cancel := context.WithCancel(context.Background())
	env.stopWaker, env.wakerDone = cancel, make(chan struct{})
	go func() {
		defer close(env.wakerDone)
		env.grains.Waker().Run(ctx)
	}()
}

// stop stops the node gracefully.
func (env *testEnv) stop() { env.shutdown(context.Background()) }

func (env *testEnv) shutdown(ctx context.Context) {
	env.t.Helper()
	if env.stopWaker != nil {
		env.stopWaker()
		<-env.wakerDone
		env.stopWaker = nil
	}
	if err := env.node.Stop(ctx); err != nil {
		env.t.Errorf("stop the node: %v", err)
	}
	if err := env.grains.Wait(context.Background()); err != nil {
		env.t.Errorf("wait for runs: %v", err)
	}
	if env.unshare != nil {
		env.unshare()
	}
	env.cache.Close()
	// Let background goroutines finish, and then protoactor's throttle for the dead letters that they
	// cause.
	time.Sleep(time.Second)
	synctest.Wait()
}

// restart stops the node gracefully and starts it again.
func (env *testEnv) restart() {
	env.t.Helper()
	env.stop()
	env.start()
}

// crash simulates kill -9: no further operation reaches the store, and no grain drains. Then it starts a
// new node.
func (env *testEnv) crash() {
	env.t.Helper()
	env.faults.crash()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	env.shutdown(ctx)
	env.start()
}

// nodeAsker sends calls to grains and maps cluster errors to API errors, as the real node does.
type nodeAsker struct{ node *cluster.Node }

func (a *nodeAsker) Ask(ctx context.Context, kind, tenant, id string, m proto.Message) (proto.Message, error) {
	reply, err := a.node.Ask(ctx, cluster.Identity{Kind: kind, Tenant: tenant, ID: id}, m)
	if err == nil {
		return reply, nil
	}
	if _, ok := errors.AsType[*apierror.Error](err); ok {
		return nil, err
	}
	e, ok := errors.AsType[*cluster.Error](err)
	switch {
	case !ok:
		return nil, err
	case e.Reason == cluster.ReasonBusy:
		return nil, apierror.Errorf(
			apierror.CodeResourceExhausted,
			apierror.ReasonBusy,
			"busy",
		).After(
			50 * time.Millisecond,
		)
	case e.Reason == cluster.ReasonDeadLetter:
		return nil, apierror.Errorf(
			apierror.CodeUnavailable,
			apierror.ReasonInDoubt,
			"gone",
		).After(
			100 * time.Millisecond,
		)
	case e.Reason == cluster.ReasonPanicked:
		return nil, apierror.Errorf(apierror.CodeInternal, apierror.ReasonInternal, "internal error")
	}
	return nil, apierror.Errorf(
		apierror.CodeUnavailable,
		apierror.ReasonUnavailable,
		"unreachable",
	).After(
		200 * time.Millisecond,
	)
}

// ask sends a message to a grain of the test's tenant.
func (env *testEnv) ask(ctx context.Context, kind, id string, m proto.Message) (proto.Message, error) {
	return (&nodeAsker{env.node}).Ask(ctx, kind, tenant, id, m)
}

const tenant = "acme"

// tenantCall calls the tenant's grain, and fails the test on an error.
func (env *testEnv) tenantCall(m *nodev1.TenantCall) *nodev1.TenantReply {
	env.t.Helper()
	m.Header = &nodev1.Header{Tenant: tenant, Principal: "tester", Internal: true}
	r, err := env.ask(env.t.Context(), grain.KindTenant, tenant, m)
	if err != nil {
		env.t.Fatalf("tenant: %v", err)
	}
	return r.(*nodev1.TenantReply)
}

func identity(id string) storeapi.Identity {
	return storeapi.Identity{Kind: grain.KindKB, Tenant: tenant, ID: id}
}

// owner reads the owner row of a knowledge base.
func (env *testEnv) owner(id string) storeapi.Owner {
	env.t.Helper()
	o, err := env.store.Owner(env.t.Context(), identity(id))
	if err != nil {
		env.t.Fatal(err)
	}
	return o
}

// events reads a knowledge base's journal directly from the store.
func (env *testEnv) events(id string) []storeapi.Event {
	env.t.Helper()
	e, err := env.store.Events(env.t.Context(), identity(id), 0, 100_000)
	if err != nil {
		env.t.Fatal(err)
	}
	return e
}

// countEvents counts the events of a type.
func (env *testEnv) countEvents(id, typ string) int {
	n := 0
	for _, e := range env.events(id) {
		if e.Type == typ {
			n++
		}
	}
	return n
}

// countChunkRows counts the chunk rows of a knowledge base's incarnation, across all attempts.
func (env *testEnv) countChunkRows(uid string) int {
	env.t.Helper()
	scope := storeapi.Scope{Tenant: tenant, UID: uid}
	attempts, err := env.store.AttemptsOf(env.t.Context(), scope)
	if err != nil {
		env.t.Fatal(err)
	}
	n := 0
	for _, a := range attempts {
		c, _, err := env.store.CountChunks(env.t.Context(), scope, a.ID, model)
		if err != nil {
			env.t.Fatal(err)
		}
		n += c
	}
	return n
}

// countVectors counts which of the embedded hashes still have vectors.
func (env *testEnv) countVectors(uid string) int {
	env.t.Helper()
	known, err := env.store.VectorsByHash(
		env.t.Context(),
		storeapi.Scope{Tenant: tenant, UID: uid},
		model,
		env.faults.hashes(),
	)
	if err != nil {
		env.t.Fatal(err)
	}
	return len(known)
}

// countBlobs counts how many of these blobs still exist, claimed or not.
func (env *testEnv) countBlobs(ids []string) int {
	env.t.Helper()
	n := 0
	for _, id := range ids {
		r, _, err := env.store.OpenBlob(env.t.Context(), tenant, id)
		switch {
		case err == nil:
			n++
			_ = r.Close()
		case !errors.Is(err, storeapi.ErrNotFound) && !errors.Is(err, os.ErrNotExist):
			env.t.Fatal(err)
		}
	}
	return n
}

type testWriter struct{ t testing.TB }

func (w testWriter) Write(p []byte) (int, error) {
	w.t.Log(strings.TrimRight(string(p), "\n"))
	return len(p), nil
}
