package node

import (
	"context"
	"runtime"
	"time"

	"github.com/google/uuid"

	"granary.dev/granary/actors"
	"granary.dev/granary/actors/ratelimit"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/sourcesync"
	"granary.dev/granary/cluster"
	"granary.dev/granary/cmd/internal/bridge"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/container"
	"granary.dev/granary/cmd/internal/memory"
	"granary.dev/granary/internal/connector/registry"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/site"
	"granary.dev/granary/internal/waits"
)

// startGrains builds the grains with everything that they use, joins the cluster, and starts the background
// work that needs grains.
func (n *Node) startGrains(ctx context.Context) error {
	n.load = clusterops.NewLoadMeter()
	lessor := bridge.Lessor{Bridge: n.asker, Counts: n.metrics.Leases}
	n.meters = ratelimit.New(n.cfg.Node+"#"+uuid.NewString(), lessor)

	config, err := n.newGrainsConfig(ctx)
	if err != nil {
		return err
	}
	n.grains = actors.New(config)

	if n.cluster, err = n.newCluster(); err != nil {
		return err
	}
	n.asker.Connect(n.cluster)
	n.clusterOps = n.newClusterOps()

	if err := n.instrumentGrains(); err != nil {
		return err
	}
	if err := n.startCluster(ctx); err != nil {
		return err
	}

	// The waker resumes unfinished work without waiting for a client's call.
	n.spawn("waker", n.grains.Waker().Run)
	n.spawn("format", n.clusterOps.FollowUpgrade)
	if n.cfg.hasRole(clusterops.RoleHost) {
		n.spawn("redaction backfill", n.grains.BackfillRedactions)
		n.spawn("rescoring hand-over", n.grains.HandOverRescoringVectors)
		n.spawn("shard conversion", n.grains.ConvertShards)
	}
	n.startCheckpoints()
	n.startMeters()
	n.spawn("load meter", n.clusterOps.MeasureLoad)
	return n.watchLocalModels()
}

func (n *Node) newGrainsConfig(ctx context.Context) (config actors.Config, err error) {
	config = actors.Config{
		Node:       n.cfg.Node,
		Asker:      n.asker,
		Logger:     n.log,
		Meters:     n.meters,
		ReceiptKey: n.receiptKey,
		Tier:       n.tier,
		Paused:     n.pause.IsPaused,
		Tuning:     actors.Tuning{LargeIndex: n.cfg.Doubles.LargeIndex, DocumentTable: n.cfg.Doubles.DocumentTable},
		Gate:       n.gate,

		RefreshGrace: n.cfg.Auth.Apps.RefreshGrace,

		Observers: actors.Observers{
			Tracer:        n.tracer,
			OnStep:        n.metrics.Steps.Took,
			OnInitialLoad: n.metrics.Steps.Filled,
			OnSearch:      n.recordSearch,
			OnLongLoad:    memory.PauseGCForLoad,
			OnConsumption: n.billing.Record,
		},
	}

	if config.Ingestion, err = n.newIngestion(); err != nil {
		return config, err
	}
	if config.Models, err = n.newModels(); err != nil {
		return config, err
	}
	if config.Storage, err = n.newStorage(); err != nil {
		return config, err
	}

	if err := n.openWebhookSender(ctx); err != nil {
		return config, err
	}
	config.WebhookSender = n.webhooks

	if n.cfg.isCluster() {
		if err := n.retryWhileUnreachable(ctx, func() error { return n.format.Load(ctx, n.database) }); err != nil {
			return config, err
		}

		owner := bridge.Ownership{Bridge: n.asker}
		config.Membership = actors.Membership{
			Owner:    owner,
			Gone:     owner.Gone,
			Format:   n.format.Version,
			Diverged: n.database.Diverged(),
			Replicas: bridge.ReplicaNetwork{Bridge: n.asker},
		}
	}
	config.MaxReplicas = *n.cfg.Cluster.MaxReplicas
	return config, nil
}

func (n *Node) newIngestion() (actors.Ingestion, error) {
	parser, err := n.newParser()
	if err != nil {
		return actors.Ingestion{}, err
	}

	tables, err := n.newTableWorkers()
	if err != nil {
		return actors.Ingestion{}, err
	}

	images, err := n.newImageWorkers(parser)
	if err != nil {
		return actors.Ingestion{}, err
	}

	transcription, err := n.newTranscription(parser)
	if err != nil {
		return actors.Ingestion{}, err
	}

	n.spawn("CPU gate", func(ctx context.Context) { n.gate.Regulate(ctx, container.ThrottledPeriods) })

	// URL sources, websites and connectors share one fetcher, and so one address guard.
	guarded := n.newFetcher()
	return actors.Ingestion{
		Parser:     parser,
		Renderer:   parser,
		Tables:     tables,
		Images:     images,
		NewScratch: parser.NewScratch,
		Fetcher:    fetcher{guarded},
		Describer:  n.newDescriber(),
		Sites:      site.New(guarded),
		Sources: sourcesync.Sources{
			Types:     registry.Types(),
			NewClient: guarded.Client,
			Dial:      guarded.Dialer().Dial,
			MaxBytes:  guarded.MaxBytes(),
		},
		Slots:         sched.NewSlots(waits.ProcessingSlot, runtime.GOMAXPROCS(0)),
		Transcription: transcription,
		Offloading:    n.newOffloading(parser),
	}, nil
}

func (n *Node) newModels() (m actors.Models, err error) {
	if m.Embedder, m.LegacyEmbedder, err = n.newEmbedders(); err != nil {
		return m, err
	}
	if m.Reranker, err = n.newReranker(); err != nil {
		return m, err
	}
	if m.LocalModels, err = n.newLocalModels(); err != nil {
		return m, err
	}

	// Calls to an embedding service wait for the network, so they must not hold the slots of CPU work.
	if remote, ok := m.Embedder.(*embed.Remote); ok {
		m.EmbedSlots = sched.NewSlots(waits.PassageEmbedding, runtime.GOMAXPROCS(0))
		m.Outage = remote.Outage
		if prefixed := remote.Prefixed(); prefixed != nil {
			m.PrefixedEmbedder = prefixed
		}
	}

	if e := n.cfg.Embedding; !e.isService() && e.SecondModel == builtin {
		m.Rescorer = embed.NewRescorer()
	}
	return m, nil
}

func (n *Node) newStorage() (s actors.Storage, err error) {
	s = actors.Storage{
		Store:     n.store,
		Blobs:     n.store,
		Chunks:    n.store,
		Counters:  n.store,
		Directory: n.store,
		TTLStore:  n.store,
		Files:     n.store,
		Receipts:  n.store,
		Usage:     n.store,
		Shredder:  n.sealed,
		Rewriter:  n.sealed,
		Full:      n.isDiskFull,
		Cache:     n.cache,
	}

	if s.Vectors, s.NewVectors, err = n.newVectors(); err != nil {
		return s, err
	}

	s.Indexes, err = n.limitIndexMemory()
	return s, err
}

func (n *Node) newCluster() (*cluster.Node, error) {
	shared, err := n.newSharedConfig(n.grains.Waker())
	if err != nil {
		return nil, err
	}

	return cluster.New(cluster.Config{
		Name:         n.cfg.Node,
		Kinds:        n.kinds(),
		Shared:       shared,
		TrimAfter:    n.cfg.Memory.TrimAfter,
		IdleTimeout:  n.cfg.Memory.PassivateAfter,
		DrainTimeout: grainsStopTimeout,
		DropCache:    n.dropCache,
		Diagnose:     diagnostics{n}.serve,
		RunBackup:    n.runBackupForPeer,
		Logger:       n.log,
		Tracer:       n.tracer,
	})
}

func (n *Node) startCluster(ctx context.Context) error {
	// Both are registered before the start, because a start that fails halfway may have activated grains.
	// The grains stop first, which cancels their runs, and then the node waits for the runs to end.
	n.push("runs", n.grains.Wait)
	n.push("grains", func(ctx context.Context) error {
		// The extra second lets the cluster's own drain timeout expire first.
		ctx, cancel := context.WithTimeout(ctx, grainsStopTimeout+time.Second)
		defer cancel()

		n.stopSteps()
		return n.cluster.Stop(ctx)
	})

	if err := n.cluster.Start(ctx); err != nil {
		return err
	}

	n.probe.Join(n.cluster, n.cfg.hasRole(clusterops.RoleHost), n.checkModelForRollout)
	return nil
}

func (n *Node) newClusterOps() *clusterops.Service {
	return clusterops.New(clusterops.Config{
		Node:    n.cfg.Node,
		Version: version(),
		Logger:  n.log,

		Cluster:  n.cluster,
		Asker:    n.asker,
		Grains:   n.grains,
		Breakers: n.breakers,
		Load:     n.load,

		Store:      n.store,
		Database:   n.database,
		Redis:      n.redis,
		Qdrant:     n.qdrant,
		IsDiskFull: n.isDiskFull,
		Heartbeat:  &n.heartbeat,
		Pause:      &n.pause,
		Format:     &n.format,

		Lease:            n.cfg.Cluster.Lease,
		RollbackWindow:   n.cfg.Cluster.RollbackWindow,
		AuditRetention:   n.cfg.Audit.Keep,
		StoreConnections: n.cfg.StoreConnections,
		BackupDuty:       n.cfg.backupDuty(),
	})
}
