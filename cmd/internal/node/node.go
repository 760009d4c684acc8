package node

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/ratelimit"
	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/cluster"
	"granary.dev/granary/cmd/internal/bridge"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/devserver"
	"granary.dev/granary/cmd/internal/lifecycle"
	"granary.dev/granary/cmd/internal/localmodels"
	"granary.dev/granary/cmd/internal/metrics"
	"granary.dev/granary/cmd/internal/nodekeys"
	"granary.dev/granary/cmd/internal/otlp"
	"granary.dev/granary/cmd/internal/readiness"
	"granary.dev/granary/cmd/internal/rewind"
	"granary.dev/granary/cmd/internal/storeops"
	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/audit"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/gateway/report"
	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/reload"
	"granary.dev/granary/internal/tracing"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/redis"
	"granary.dev/granary/storage/sealed"
)

// Node is one running node. Its fields are set by the steps of startParts, and do not change afterwards.
type Node struct {
	cfg  Completed
	log  *slog.Logger
	logs io.Writer // the destination of log, for the node's successor

	// Observability.
	metrics     *metrics.Registry
	metricsAddr net.Addr        // nil: metrics are not served
	spans       *otlp.Sender    // nil: tracing is off
	tracer      *tracing.Tracer // nil: tracing is off
	probe       readiness.Probe
	load        *clusterops.LoadMeter
	gate        *fair.Gate
	usage       *report.Keeper
	billing     *report.Recorder
	breakers    *breaker.Set

	// The store, from its top layer down.
	store        Store
	sealed       *sealed.Store
	bucket       storeops.Bucket
	database     *postgres.Store       // nil: the store is embedded
	isDiskFull   func() bool           // nil with PostgreSQL
	shrink       func(context.Context) // empties the store's caches; nil with PostgreSQL
	format       clusterops.Format
	tier         settings.Tier                   // of tenants without one of their own
	schedule     atomic.Pointer[backup.Schedule] // nil without backup.directory
	backupsEnded context.Context                 // ends when the node stops; set before schedule
	ledgers      atomic.Pointer[backup.Ledgers]

	// Models.
	llms        llms
	localModels *localmodels.Loader

	// Caches.
	cache *cache.Cache  // nil: caching is off
	redis *redis.Client // nil: nodes share no cache

	qdrant *qdrant.Store // nil: there is no external vector store
	reads  gateway.Reads

	// Credentials and signatures.
	secrets    nodekeys.Secrets // encrypted in the store
	devSecrets nodekeys.Secrets // unencrypted, for the development servers of a cluster
	auth       *auth.Authority  // signs tokens; nil: only external issuers do
	tokens     *auth.Tokens
	providers  *auth.Providers   // nil if tenants may have none
	dev        *devserver.Server // nil without --dev, or without the gateway role
	uploadKey  caller.Secret
	pepper     caller.Secret      // keys the MACs of API keys
	receiptKey ed25519.PrivateKey // signs erasure receipts

	// The audit log.
	audit      *audit.Log // nil: the node does not serve the API
	auditChain *auditchain.Service

	// Grains.
	cluster    *cluster.Node
	clusterOps *clusterops.Service
	grains     *actors.Grains
	asker      *bridge.Bridge
	meters     *ratelimit.Holder
	webhooks   *webhook.HTTPSender

	// The API. All are nil or zero on a node without the gateway role.
	gateway     *gateway.Gateway
	listener    net.Listener
	port        *net.TCPListener                // listener without TLS
	certificate *reload.Files[*tls.Certificate] // nil: no TLS
	ready       func(context.Context) error
	writable    func() error
	served      chan error

	// Database failovers and copies, see docs/design/recovery.md.
	clusterID string
	ledger    *rewind.Ledger
	heartbeat rewind.Heartbeat
	pause     rewind.Pause
	inherited inheritance

	// Starting and stopping.
	cancelStart context.CancelFunc
	parts       lifecycle.Parts
	linger      time.Duration // how long the node keeps serving after Stop is called
}

// The longest waits after a node has left its cluster, in the order in which they occur.
const (
	gatewayStopTimeout = 2 * time.Second  // for requests in flight
	metersStopTimeout  = time.Second      // for tenants to take back unused rate limit tokens
	grainsStopTimeout  = 10 * time.Second // for grains to save their state and release ownership
)

// Start builds a node and returns when it serves. If a step fails, Start stops what it has started.
func Start(ctx context.Context, cfg Completed, logs io.Writer) (*Node, error) {
	return start(ctx, cfg, logs, inheritance{})
}

// startParts starts each part after those that it depends on. A step registers what it has started with
// push, so the list is also the order of Stop, read from the end.
func (n *Node) startParts(ctx context.Context) error {
	// A database that is replaced during the start cancels it, see openUnencryptedStore.
	ctx, n.cancelStart = context.WithCancel(ctx)
	n.push("start", func(context.Context) error {
		n.cancelStart()
		return nil
	})

	steps := []func(context.Context) error{
		// Ports come before anything is written, so that a node whose port is taken leaves nothing behind.
		n.tryPorts,
		n.listen,

		// Metrics start early and stop late, so that a node that waits for its database can be observed.
		n.startMetrics,
		n.startTracing,
		n.watchSecrets,

		n.prepareLocalModels,
		n.startBreakers,
		n.startCache,
		n.openLLMs,

		// A restored copy must know that it is paused before it touches the original's bucket or Redis.
		n.openStore,
		n.claimDatabase,
		n.openPause,
		n.startBucket,
		n.startRedis,

		// A new store is recognized by having no grains yet.
		n.chooseTier,

		// Grains report their searches to the usage report, which needs the audit log.
		n.openAudit,
		n.newUsage,
		n.startGrains,

		// After a failover or a restore, the API stays closed until it is safe to serve.
		n.startRecoveries,
		n.awaitTakeover,

		// The gateway comes last, when everything behind it answers and the tokens of --dev exist.
		n.startBackups,
		n.prepareDevServer,
		n.startGateway,
		n.startUsage,

		// Registered last, so that leaving the cluster is the first thing that Stop does.
		n.registerLeave,
	}

	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Stop stops the parts in reverse order of their start: the node leaves its cluster, finishes the requests
// in flight, lets the grains save their state, and closes the store. It is idempotent.
func (n *Node) Stop(ctx context.Context) error { return n.parts.Stop(ctx) }

// push registers how to stop a part that has just started.
func (n *Node) push(name string, stop func(context.Context) error) { n.parts.Push(name, stop) }

// spawn starts a goroutine as a part of the node. Stop cancels its context and waits for it.
func (n *Node) spawn(name string, run func(context.Context)) { n.parts.Spawn(name, run) }

// allows reports whether every release that has to read the store knows a feature.
func (n *Node) allows(feature kb.Feature) bool { return n.format.Allows(feature) }
