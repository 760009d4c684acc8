package node

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/ratelimit"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/sourcesync"
	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/cluster"
	"granary.dev/granary/cluster/transport"
	"granary.dev/granary/cmd/internal/metrics"
	"granary.dev/granary/cmd/internal/otlp"
	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/audit"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/console/signin"
	"granary.dev/granary/gateway/report"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/connector/registry"
	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/pipeline/site"
	"granary.dev/granary/internal/tracing"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/redis"
	"granary.dev/granary/storage/sealed"
)

// Node is one running node.
type Node struct {
	cfg      Completed
	log      *slog.Logger
	spans    *otlp.Sender    // nil: there are no traces
	tracer   *tracing.Tracer // nil: the same
	store    store
	sealed   *sealed.Store   // the store, as what encrypts
	database *postgres.Store // what is below it, when it is shared
	bucket   sourceBucket
	schedule atomic.Pointer[backup.Schedule] // nil without backup.directory
	full     func() bool                     // the disk of the store is; nil when that is another machine's
	shrink   func(context.Context)           // empties the store's caches; nil likewise
	cluster  *cluster.Node
	grains   *actors.Grains
	gateway  *gateway.Gateway
	audit    *audit.Log
	auth     *auth.Authority // signs tokens; nil: only issuers do
	tokens   *auth.Tokens
	link     *signin.Link // into the console; nil: this is no development server
	trail    *auditchain.Service
	uploads  caller.Secret
	pepper   caller.Secret      // of API keys
	receipts ed25519.PrivateKey // signs proofs of erasures
	webhooks *webhook.HTTPSender
	asker    *asker
	meters   *ratelimit.Holder
	cache    *cache.Cache
	redis    *redis.Client // nil: nodes share no cache
	reads    gateway.Reads
	metrics  *metrics.Registry
	work     *work
	loads    *loads // of the cluster; nil when the node is alone
	usage    *report.Keeper
	serving  atomic.Bool  // clients are served
	breakers *breaker.Set // of all that this node calls
	format   atomic.Int64 // of journals, that is written; with a shared store
	listener net.Listener
	shown    *transport.Files[*tls.Certificate] // the API's certificate; nil: none

	metricsAddr net.Addr // nil: nobody is shown any

	logs        io.Writer
	port        *net.TCPListener // below listener
	cancelStart context.CancelFunc
	lineage     lineage
	inherited   inheritance

	stack   []closer // what to end, in order of start
	stop    sync.Once
	stopErr error
	served  chan error
	linger  time.Duration // that the node goes on serving when it stops
	probes  probes
	pause   pause
}

// closer ends one part of the node.
type closer struct {
	name string
	end  func(context.Context) error
}

const (
	gatewayStop = 2 * time.Second  // longest wait for requests under way
	leaveStop   = 40 * time.Second // longest wait for a node's share to be given away
	grainsStop  = 10 * time.Second // longest wait for grains to save and release
	metersStop  = time.Second      // longest wait for tenants to take back tokens
)

// Start builds and starts a node: what others lean on comes first. The clients' port comes
// before anything is written, so that a node whose port is taken leaves nothing behind.
func Start(ctx context.Context, cfg Completed, logs io.Writer) (*Node, error) {
	return start(ctx, cfg, logs, inheritance{})
}

func (n *Node) startParts(ctx context.Context) error {
	ctx, n.cancelStart = context.WithCancel(ctx)
	n.push("start", func(context.Context) error { n.cancelStart(); return nil })
	for _, step := range []func(context.Context) error{n.tryPorts, n.listen, n.startMetrics, n.startTracing, n.pullModel, n.startBreakers, n.startCache, n.openStore, n.claimDatabase, n.openPause, n.startBucket, n.startRedis, n.openAudit, n.newUsage, n.startGrains, n.startRecoveries, n.awaitTakeover, n.startBackups, n.writeDevTokens, n.startGateway, n.startUsage, n.armLeave} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) push(name string, end func(context.Context) error) {
	n.stack = append(n.stack, closer{name, end})
}

// Addr is the address the gateway listens on. Only for a node that serves clients.
func (n *Node) Addr() net.Addr { return n.listener.Addr() }

// Served ends when the gateway does, with its error if it failed.
func (n *Node) Served() <-chan error { return n.served }

// Stop ends the node in reverse order of its start: no new requests, then the
// grains leave in an orderly way, then what they stand on. It is idempotent.
func (n *Node) Stop(ctx context.Context) error {
	n.stop.Do(func() {
		var errs []error
		for i := len(n.stack) - 1; i >= 0; i-- {
			if err := n.stack[i].end(ctx); err != nil {
				errs = append(errs, fmt.Errorf("stop %s: %w", n.stack[i].name, err))
			}
		}
		n.stopErr = errors.Join(errs...)
	})
	return n.stopErr
}

// startGrains builds parsers, embedder and the cluster node with its grains.
func (n *Node) startGrains(ctx context.Context) error {
	parse, err := n.newParser()
	if err != nil {
		return err
	}
	embedder, former, err := n.newEmbedders()
	if err != nil {
		return err
	}
	reranker, err := n.newReranker()
	if err != nil {
		return err
	}
	vectors, ofNew, err := n.newVectors(ctx)
	if err != nil {
		return err
	}
	fetch := n.newFetcher()
	n.asker, n.work = &asker{}, newWork()
	own := &ownership{}
	n.meters = ratelimit.New(n.cfg.Node+"#"+uuid.NewString(), lessor{n.asker, n.metrics.Leases})
	deps := actors.Config{
		Node:           n.cfg.Node,
		Store:          n.store,
		Blobs:          n.store,
		Chunks:         n.store,
		Counters:       n.store,
		Directory:      n.store,
		TTLStore:       n.store,
		Files:          n.store,
		Shredder:       n.sealed,
		ReceiptKey:     n.receipts,
		Receipts:       n.store,
		Asker:          n.asker,
		Parser:         parse,
		NewScratch:     parse.newScratch,
		Fetcher:        fetcher{fetch},
		Sites:          site.New(fetch),
		Embedder:       embedder,
		LegacyEmbedder: former,
		Reranker:       reranker,
		Cache:          n.cache,
		Slots:          sched.NewScheduler(0),
		Meters:         n.meters,
		Logger:         n.log,
		Tier:           settings.Tier(n.cfg.Tier),
		Full:           n.full,
		OnStep:         n.metrics.Steps.Took,
		OnInitialLoad:  n.metrics.Steps.Filled,
		OnSearch:       n.searched,
		Usage:          n.store,
	}
	if err := n.openWebhookSender(ctx); err != nil {
		return err
	}
	deps.Sources = sourcesync.Sources{Types: registry.Types(), NewClient: fetch.Client, MaxBytes: fetch.MaxBytes()}
	deps.WebhookSender = n.webhooks
	deps.OnLongLoad, deps.Paused = growing, n.pause.isPaused
	if deps.Indexes, err = n.capIndexes(); err != nil {
		return err
	}
	if deps.LocalModels, err = n.newLocalModels(); err != nil {
		return err
	}
	deps.Vectors, deps.NewVectors, deps.Tracer = vectors, ofNew, n.tracer
	if remote, ok := embedder.(*embed.Remote); ok {
		deps.EmbedSlots, deps.Outage = sched.NewScheduler(0), remote.Outage
	}
	if e := n.cfg.Embedding; !e.isService() && e.SecondModel == builtin {
		deps.Rescorer = embed.NewRescorer()
	}
	if n.cfg.shared() {
		if err := n.openFormat(ctx); err != nil {
			return err
		}
		deps.Owner, deps.Gone, deps.Format, deps.Diverged = own, own.Gone, n.writes, n.database.Diverged()
	}
	n.grains = actors.New(deps)
	waker := n.grains.Waker()
	sharing, err := n.sharing(waker)
	if err != nil {
		return err
	}
	n.cluster, err = cluster.New(cluster.Config{
		Name:         n.cfg.Node,
		Logger:       n.log,
		Shared:       sharing,
		Tracer:       n.tracer,
		DropCache:    n.dropCache,
		Kinds:        n.kinds(),
		TrimAfter:    n.cfg.Memory.TrimAfter,
		IdleTimeout:  n.cfg.Memory.PassivateAfter,
		DrainTimeout: grainsStop,
		Diagnose:     diagnostics{n}.serve,
	})
	if err != nil {
		return err
	}
	n.asker.node, own.node = n.cluster, n.cluster
	if err := n.countGrains(); err != nil {
		return err
	}
	n.push("runs", func(ctx context.Context) error { return n.grains.Wait(ctx) })
	n.push("grains", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, grainsStop+time.Second)
		defer cancel()
		return n.cluster.Stop(ctx)
	})
	if err := n.cluster.Start(ctx); err != nil {
		return err
	}
	n.probes.cluster.Store(n.cluster)
	n.startWaker(waker)
	n.followFormat()
	n.startCheckpoints()
	n.startMeters()
	n.startWork()
	return nil
}

// startWaker lets unfinished work go on without a client's call.
func (n *Node) startWaker(w *grain.Waker) { n.beside("waker", w.Run) }

// beside runs something until the node stops, under that name.
func (n *Node) beside(name string, run func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		run(ctx)
	}()
	n.push(name, func(context.Context) error {
		cancel()
		<-done
		return nil
	})
}

// startMeters keeps what this node holds of tenants' limits in order. When the node stops
// it gives back what is left, while grains still answer.
func (n *Node) startMeters() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.meters.Run(ctx)
	}()
	n.push("meters", func(ctx context.Context) error {
		cancel()
		<-done
		ctx, cancel := context.WithTimeout(ctx, metersStop)
		defer cancel()
		n.meters.Close(ctx)
		return nil
	})
}

// meters is what the node holds of limits, as the gateway asks for it.
type meters struct{ holder *ratelimit.Holder }

// Account implements caller.Meters.
func (m meters) Account(tenant string, k tenant.Meter) caller.Account {
	return m.holder.Account(tenant, k)
}

func (n *Node) newParser() (*parser, error) {
	tmp := filepath.Join(n.cfg.Data, "parse")
	if err := os.RemoveAll(tmp); err != nil { // left by a process that was killed
		return nil, err
	}
	cache := filepath.Join(n.cfg.Data, "cache", "pdf")
	for _, dir := range []string{tmp, cache} {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return nil, err
		}
	}
	p := n.cfg.Parse
	pool, err := sandbox.NewPool(sandbox.Config{
		InlineText:  true,
		Size:        p.Workers,
		MemoryBytes: p.MemoryBytes,
		CPUTime:     p.CPUTime,
		WallTime:    p.WallTime,
		OCRTime:     n.cfg.OCR.DocumentTime,
		CacheDir:    cache,
		Logger:      n.log,
	})
	if err != nil {
		return nil, err
	}
	n.push("parsers", func(context.Context) error { return pool.Close() })
	recognizer, closeOCR, err := n.cfg.openRecognizer(pool)
	if err != nil {
		return nil, err
	}
	n.push("OCR", func(context.Context) error { closeOCR(); return nil })
	return &parser{pool: pool, ocr: recognizer, dir: tmp}, nil
}

func (n *Node) newFetcher() *fetch.Fetcher {
	f := n.cfg.Fetch
	if f.Proxy == "" &&
		cmp.Or(
			os.Getenv("HTTP_PROXY"),
			os.Getenv("http_proxy"),
			os.Getenv("HTTPS_PROXY"),
			os.Getenv("https_proxy"),
		) != "" {
		n.log.Warn(
			"URL sources, websites and webhooks ignore HTTP_PROXY and HTTPS_PROXY; set fetch.proxy to send them through a proxy",
		)
	}
	return fetch.New(fetch.Config{
		AllowedNetworks: n.cfg.networks,
		NAT64:           n.cfg.nat64,
		Ports:           f.Ports,
		Timeout:         f.Timeout,
		MaxBytes:        f.MaxBytes,
		UserAgent:       f.userAgent(),
		Proxy:           n.cfg.proxy,
		ProxyResolves:   f.ProxyResolves,
	})
}

// newEmbedders returns the embedder of new knowledge bases, and that of those which were made
// with the former built-in model.
func (n *Node) newEmbedders() (embedder, former models.Embedder, err error) {
	if n.cfg.Embedding.isService() {
		config := n.cfg.remote()
		config.Log, config.Breakers = n.log, n.breakers
		remote, err := embed.NewRemote(config)
		if err != nil {
			return nil, nil, err
		}
		n.push("embedding service", func(context.Context) error { remote.Close(); return nil })
		return remote, nil, nil
	}
	return cmp.Or(n.cfg.Doubles.Embedder, embed.NewBuiltin(0)), embed.NewLegacy(0), nil
}

// startGateway starts to serve last, when everything behind it answers.
func (n *Node) startGateway(ctx context.Context) error {
	if n.listener == nil {
		return nil // a node that serves no clients
	}
	issuers, scopes := n.cfg.logins()
	answers, err := n.newAnswers()
	if err != nil {
		return err
	}
	n.gateway, err = gateway.New(gateway.Config{
		Answers:              answers,
		Conversations:        n.store,
		AnswersAtOnce:        n.cfg.Answers.PerTenant,
		Grains:               n.gatewayAsker(),
		Blobs:                n.store,
		Files:                n.store,
		Verifier:             n.tokens,
		Operators:            n.tokens,
		Cluster:              n.operators(),
		SingleNode:           &operators{n},
		Caches:               caches{n},
		Reads:                &n.reads,
		Keys:                 keys{n.sealed},
		Backups:              backups{n},
		Bucket:               n.bucket,
		Tenants:              tenantList{n.store},
		KeyPepper:            n.pepper,
		RefuseUnknownTenants: n.cfg.Tenants.RefuseUnknown,
		Receipts:             n.store,
		ReceiptKey:           n.receiptPublicKey(),
		WebhookSecrets:       n.webhooks,
		UploadKey:            n.uploads,
		Logger:               n.log,
		MultiSearcher:        n.grains.MultiSearcher(),
		CheckScopeFilter:     checkScopeFilter,
		AccessTimeout:        n.cfg.Doubles.AccessTimeout,
		Upgraded:             func() bool { return n.mayWrite(kb.FormatThird) },
		ConnectorTypes:       (&sourcesync.Sources{Types: registry.Types()}).DescribeTypes(),
		Audit:                n.audit,
		Doctor:               diagnostics{n}.service(),
		Trail:                n.trail,
		Usage:                n.usage,
		TrustedProxies:       n.cfg.proxies,
		Meters:               meters{n.meters},
		Observer:             observers{n.metrics.Calls, n.work},
		Tracer:               n.tracer,
		Pages:                n.startConsole(),
		Version:              version(),
		PublicURL:            n.cfg.PublicURL,
		Issuers:              issuers,
		Scopes:               scopes,
		AllowedOrigins:       n.cfg.AllowedOrigins,
		AllowLocalOrigins:    n.cfg.Dev,
		Ready:                n.ready,
		Writable:             n.writable,
		Full:                 n.full,
	})
	if err != nil {
		return err
	}
	if err := n.metrics.Gateway(n.gateway.InFlight, n.gateway.Connections); err != nil {
		return err
	}
	if n.cfg.Doubles.OnServe != nil {
		n.cfg.Doubles.OnServe(n.gateway.Handler())
	}
	go func() { n.served <- n.gateway.Serve(context.WithoutCancel(ctx), n.listener) }()
	n.push("gateway", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, gatewayStop)
		defer cancel()
		return n.gateway.Shutdown(ctx)
	})
	return nil
}

// gatewayAsker returns the gateway's way to the grains.
func (n *Node) gatewayAsker() rpc.Grains {
	if n.cfg.shared() {
		return n.grains.EmbeddingQueries(n.asker)
	}
	return n.asker
}

// listen opens the clients' port, with TLS if a certificate is set. What connects waits
// until the gateway serves.
func (n *Node) listen(ctx context.Context) error {
	if !n.cfg.is(roleGateway) {
		return nil
	}
	conf, err := n.serverTLS("h2", "http/1.1")
	if err != nil {
		return err
	}
	l, err := n.openPort(ctx)
	if err != nil {
		return err
	}
	if conf != nil {
		l = tls.NewListener(l, conf)
	}
	n.listener = l
	n.push("port", func(context.Context) error {
		if err := l.Close(); !errors.Is(err, net.ErrClosed) {
			return err
		}
		return nil
	})
	return nil
}

// URL is where clients on this machine reach the API.
func (n *Node) URL() string {
	if n.cfg.TLS.CertFile != "" {
		return "https://" + n.Addr().String()
	}
	return "http://" + n.Addr().String()
}
