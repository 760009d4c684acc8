package actors

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/google/uuid"

	"granary.dev/granary/actors/drafts"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/kbgrain"
	"granary.dev/granary/actors/kbimages"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/actors/kbtables"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/multisearch"
	"granary.dev/granary/actors/offload"
	"granary.dev/granary/actors/redaction"
	"granary.dev/granary/actors/replication"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/sourcesync"
	"granary.dev/granary/actors/tenantgrain"
	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/internal/domain/attachment"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// Grains creates the grains of one node.
type Grains struct {
	cfg      *Config
	core     *grain.Config
	waker    *grain.Waker
	permits  *sched.PermitPool
	pipeline *ingest.Pipeline
	steps    *offload.Server
	queues   *sched.Queues
	searcher *retrieval.Searcher
	syncs    *sourcesync.Config
	kbs      *kbgrain.Config
	tenants  *tenantgrain.Config
}

// New fills in defaults and gives each package the part of d that it needs.
func New(d Config) *Grains {
	d.setDefaults()
	g := &Grains{cfg: &d}
	g.core = &grain.Config{
		Node:       d.Node,
		Store:      d.Store,
		Counters:   d.Counters,
		Asker:      d.Asker,
		Owner:      d.Owner,
		SingleNode: d.Owner.IsSingleNode(),
		Logger:     d.Logger,
		Now:        d.Now,
		Gate:       d.Gate,
		Format:     d.Format,
		OnLongLoad: d.OnLongLoad,
	}
	g.waker, g.permits = grain.NewWaker(g.core), newPermitPool(g.core)
	offered := &models.Set{
		Default: &models.Model{Embedder: d.Embedder, Rescorer: d.Rescorer, Outage: d.Outage},
		Allows:  g.core.Allows,
	}
	if d.PrefixedEmbedder != nil {
		offered.Prefixed = &models.Model{Embedder: d.PrefixedEmbedder, Outage: d.Outage}
	}
	if d.LegacyEmbedder != nil {
		offered.Legacy = &models.Model{Embedder: d.LegacyEmbedder}
	}
	if d.LocalModels != nil {
		offered.Local = models.NewLocal(*d.LocalModels, d.Embedder, d.Format, d.Logger)
	}
	g.pipeline = ingest.NewPipeline(ingest.Config{
		Blobs:       d.Blobs,
		Chunks:      d.Chunks,
		Vectors:     d.Vectors,
		Parser:      d.Parser,
		Renderer:    d.Renderer,
		NewScratch:  d.NewScratch,
		Fetcher:     d.Fetcher,
		Slots:       d.Slots,
		EmbedSlots:  d.EmbedSlots,
		Meters:      d.Meters,
		Describer:   d.Describer,
		VerifyFence: g.core.VerifyFence,
		Tracer:      d.Tracer,
		OnStep:      d.OnStep,
		Format:      g.core.Format,

		Transcription: d.Transcription,
		OnConsumption: d.OnConsumption,
		Dispatcher:    g.newDispatcher(offered),
	})
	g.queues = &sched.Queues{Gate: d.Gate}
	if d.Slots != nil {
		d.Slots.ComputeOn(g.queues)
	}
	chunks, blobs := d.storesForRequests()
	g.searcher = retrieval.NewSearcher(retrieval.Config{
		Node:     d.Node,
		Queue:    g.queues.Search,
		Chunks:   chunks,
		Blobs:    blobs,
		Vectors:  d.Vectors,
		Models:   offered,
		Cache:    d.Cache,
		Reranker: d.Reranker,
		Meters:   d.Meters,
		Logger:   d.Logger,
		Now:      d.Now,
		OnSearch: d.OnSearch,
	})
	g.syncs = &sourcesync.Config{
		Sources: d.Sources,
		Crawler: d.Sites,
		Blobs:   d.Blobs,
		Core:    g.core,
		Runs:    g.pipeline.Runs,
		Tracer:  d.Tracer,
		Logger:  d.Logger,
	}
	indexes := kbindex.NewFactory(kbindex.Config{
		Config:      g.core,
		Chunks:      d.Chunks,
		Models:      offered,
		Cache:       d.Cache,
		Memory:      d.Indexes,
		Queues:      g.queues,
		Runs:        g.pipeline.Runs,
		LargeIndex:  d.LargeIndex,
		CompactFrom: d.CompactFrom,
		Busy:        func() bool { return !d.Slots.Idle() || g.searcher.Busy() },
	})
	redactor := redaction.Redactor{Rewriter: d.Rewriter, Index: d.Store}
	g.kbs = &kbgrain.Config{
		Config:   g.core,
		Queues:   g.queues,
		Blobs:    blobs,
		Chunks:   chunks,
		Vectors:  d.Vectors,
		TTLStore: d.TTLStore,
		Files:    d.Files,
		Redactor: redactor,
		Cache:    d.Cache,
		Indexes:  indexes,
		Models:   offered,
		Permits:  g.permits,
		Pipeline: g.pipeline,
		Searcher: g.searcher,
		Tables:   d.Tables,
		Images:   &kbimages.Config{Engine: d.Images, Blobs: blobs, Chunks: chunks},
		Drafts: &drafts.Config{
			TTLStore:  d.TTLStore,
			Blobs:     d.Blobs,
			Chunks:    d.Chunks,
			Pipeline:  g.pipeline,
			Permits:   g.permits,
			AskTenant: g.core.AskTenant,
			Logger:    d.Logger,
			Now:       d.Now,
		},
		Sites:         g.syncs,
		Replication:   &replication.Config{Config: g.core, Network: d.Replicas, MaxReplicas: d.MaxReplicas},
		ReceiptKey:    d.ReceiptKey,
		NewVectors:    d.NewVectors,
		ChildrenPerKB: d.ChildrenPerKB,
		DocumentTable: d.DocumentTable,
		Retry:         d.Retry,
		Jitter:        d.Jitter,
		Full:          d.Full,
		Paused:        d.Paused,
		OnInitialLoad: d.OnInitialLoad,
	}
	g.tenants = &tenantgrain.Config{
		Config:     g.core,
		Blobs:      d.Blobs,
		Vectors:    d.Vectors,
		Directory:  d.Directory,
		TTLStore:   d.TTLStore,
		Files:      d.Files,
		Redactor:   redactor,
		Receipts:   d.Receipts,
		Usage:      d.Usage,
		Shredder:   d.Shredder,
		Models:     offered,
		ReceiptKey: d.ReceiptKey,
		Tier:       d.Tier,
		Gone:       d.Gone,

		RefreshGrace: d.RefreshGrace,

		Webhooks: &webhook.Config{
			Sender:   d.WebhookSender,
			Paused:   d.Paused,
			Diverged: d.Diverged,
			Store:    d.Store,
			Asker:    d.Asker,
			TTLStore: d.TTLStore,
			Now:      d.Now,
			Jitter:   d.Jitter,
		},
	}
	return g
}

// newPermitPool returns a pool that leases its permits from the tenants' grains.
func newPermitPool(c *grain.Config) *sched.PermitPool {
	pool := sched.PoolConfig{
		Logger: c.Logger,
		Lease: func(ctx context.Context, tenant string, q *nodev1.LeasePlaces) (*nodev1.PlaceLease, error) {
			reply, _, err := c.AskTenant(
				ctx,
				tenant,
				&nodev1.TenantCall{Operation: &nodev1.TenantCall_LeasePlaces{LeasePlaces: q}},
			)
			return reply.GetPlaceLease(), err
		},
	}
	if c.SingleNode {
		pool.SingleNode = c.Node + "#" + uuid.NewString()
	}
	return sched.NewPermitPool(pool)
}

// New returns the grain of an identity, or nil for an unknown kind.
func (g *Grains) New(kind, tenant, id string) actor.Actor {
	ident := storeapi.Identity{Kind: kind, Tenant: tenant, ID: id}
	switch kind {
	case grain.KindTenant:
		return tenantgrain.New(g.tenants, ident)
	case grain.KindKB:
		return kbgrain.New(g.kbs, ident)
	case grain.KindReplica:
		ident.Kind = grain.KindKB // whose journal it follows
		return kbgrain.NewReplica(g.kbs, ident)
	}
	return nil
}

// Preload loads a large knowledge base that this node is expected to own soon. Its next activation here continues from that.
func (g *Grains) Preload(ctx context.Context, tenant, id string) error {
	return g.kbs.Replication.Preload(ctx, storeapi.Identity{Kind: grain.KindKB, Tenant: tenant, ID: id})
}

// BackfillRedactions runs a [redaction.Backfill].
func (g *Grains) BackfillRedactions(ctx context.Context) {
	redaction.Backfill{
		Redactor:  g.kbs.Redactor,
		Core:      g.core,
		Directory: g.cfg.Directory,
		Progress:  g.cfg.TTLStore,
	}.Run(ctx)
}

// Failures returns the tracker of grains that cannot be loaded or written.
func (g *Grains) Failures() *grain.Failures { return &g.core.Failures }

// ParseAttachment parses a question's file on this node, see [ingest.Pipeline.ParseAttachment].
func (g *Grains) ParseAttachment(ctx context.Context, u attachment.Upload) (*attachment.File, error) {
	return g.pipeline.ParseAttachment(ctx, u)
}

// AttachedTables runs SQL over a question's spreadsheets on this node.
func (g *Grains) AttachedTables() kbtables.Attached { return kbtables.Attached{Engine: g.cfg.Tables} }

// EmbeddingQueries wraps the asker of a cluster's gateway, so that queries are embedded on this node and
// not on the owner of the knowledge base.
func (g *Grains) EmbeddingQueries(next grain.Asker) grain.Asker { return g.searcher.Forwarder(next) }

// UsingReplicas wraps the asker of a cluster's gateway, so that replicas share the searches.
func (g *Grains) UsingReplicas(next grain.Asker) grain.Asker { return g.kbs.Replication.Router(next) }

// MultiSearcher returns the coordinator of paged searches and those in several knowledge bases.
func (g *Grains) MultiSearcher() *multisearch.Coordinator {
	return &multisearch.Coordinator{
		Reranker: g.cfg.Reranker,
		Allows:   g.core.Allows,
	}
}

// LocalModels returns the downloaded models that the node offers, or nil if it uses an embedding service.
func (g *Grains) LocalModels() *models.Local { return g.searcher.Models.Local }

// MissingModels returns the local models that a knowledge base has needed on this node, and that it lacks.
func (g *Grains) MissingModels() []string { return g.searcher.Models.Local.Missing() }

// Waker returns the node's waker. Run it once.
func (g *Grains) Waker() *grain.Waker { return g.waker }

// Wait returns when no run is left, or with the error of ctx. No grain processes documents afterwards.
func (g *Grains) Wait(ctx context.Context) error {
	err := g.pipeline.Runs.Wait(ctx, nil)
	g.permits.Close()
	g.kbs.AwaitReplicas()
	return err
}
