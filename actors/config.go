package actors

import (
	"cmp"
	"crypto/ed25519"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/kbimages"
	"granary.dev/granary/actors/kbtables"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/replication"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/sourcesync"
	"granary.dev/granary/actors/tenantgrain"
	"granary.dev/granary/actors/webhook"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/pipeline/site"
	"granary.dev/granary/internal/pipeline/unpack"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/tracing"
)

// Config holds the dependencies and settings of a node's grains, grouped by what they are for.
type Config struct {
	Node   string // display name of this node
	Asker  grain.Asker
	Logger *slog.Logger

	Tier          settings.Tier  // default for tenants that no operator created
	Meters        Meters         // nil: no rate limits
	WebhookSender webhook.Sender // nil: webhooks are unavailable
	// RefreshGrace is how long the replaced refresh token of a connected app still works.
	RefreshGrace time.Duration
	// ReceiptKey signs erasure receipts. Nil generates a key, for tests.
	ReceiptKey ed25519.PrivateKey
	// Paused reports whether webhooks and scheduled syncs are on hold, see [storeapi.Pause]. It may be nil.
	Paused func() bool
	// Gate hands out the cores. Nil makes one that is not regulated, for tests.
	Gate *fair.Gate

	Storage
	Ingestion
	Models
	Membership
	Observers
	Tuning
}

// Storage is where grains keep their state, and the caches in front of it.
type Storage struct {
	Store     storeapi.Store
	Rewriter  storeapi.Rewriter
	Blobs     storeapi.BlobStore
	Chunks    storeapi.ChunkStore
	Counters  storeapi.CounterStore
	Directory storeapi.Directory
	TTLStore  storeapi.TTLStore
	Files     storeapi.FileStore
	Receipts  storeapi.ReceiptStore
	Usage     storeapi.UsageStore  // nil: usage is not recorded
	Shredder  tenantgrain.Shredder // nil: nothing is encrypted
	// Full reports whether the store rejects writes because the disk is full. It may be nil.
	Full func() bool

	Vectors storeapi.VectorStore // external vector store; nil: none
	// NewVectors is where new knowledge bases store their vectors, see [kb.Generation.Vectors].
	NewVectors string

	Cache *cache.Cache // nil: nothing is cached
	// Indexes limits the memory of all search indexes. Nil means unlimited.
	Indexes *search.Memory
}

// Ingestion fetches and parses sources, and shares the CPU among tenants.
type Ingestion struct {
	Parser     ingest.Parser
	Renderer   ingest.Renderer // for ingestion
	Images     kbimages.Engine // for requests
	Tables     kbtables.Engine
	NewScratch func() (unpack.Scratch, error) // temporary files for archives; nil: archives are refused
	Fetcher    ingest.Fetcher
	Sites      *site.Crawler
	Sources    sourcesync.Sources // the other types of connectors
	Slots      *sched.Slots

	Transcription *ingest.Transcription // nil: recordings are refused
	Describer     ingest.Describer      // nil: figures are not described
	Offloading    *Offloading           // nil: all steps run on this node
}

// Models embeds and reranks.
type Models struct {
	Embedder       models.Embedder // default for new knowledge bases
	LegacyEmbedder models.Embedder // for knowledge bases of its model or of the first release; nil: all use Embedder
	Rescorer       models.Rescorer // rescoring model for knowledge bases that use Embedder; nil: none
	// Reranker reorders the results of a search. It may be nil.
	Reranker retrieval.Reranker

	// PrefixedEmbedder is Embedder with prefixes that only new knowledge bases get. It may be nil.
	PrefixedEmbedder models.Embedder
	// LocalModels are offered in addition to Embedder, which must be the built-in model. It may be nil.
	LocalModels *models.LocalConfig
	// Outage reports whether Embedder is unavailable. Nil means that it never is.
	Outage func() service.Outage
	// EmbedSlots schedules calls to a remote embedder, so that keyword indexing does not wait for them.
	// Nil means Slots.
	EmbedSlots *sched.Slots
}

// Membership is what grains know about the cluster. The zero value describes a single node.
type Membership struct {
	Owner grain.Ownership // nil: single node
	// Gone reports whether an incarnation of a node (name#boot) can no longer run anything. It may be nil.
	Gone func(node string) bool
	// Format returns the stored format that may be written, see [kb.Fit]. Nodes of the previous release
	// may share the store. Nil means the newest format.
	Format func() int
	// Diverged is when the database first failed over or was restored. Zero means never.
	Diverged time.Time

	Replicas    replication.Network // nil on a single node
	MaxReplicas int                 // of one knowledge base
}

// Observers receives traces and measurements.
type Observers struct {
	// Tracer continues the trace of a call in its background work. It may be nil.
	Tracer *tracing.Tracer
	// OnStep receives the duration of each processing step, and its trace ID if it is sampled. It may be
	// nil.
	OnStep func(step ingest.Step, d time.Duration, trace string)
	// OnInitialLoad receives how long a new knowledge base took to become usable, see [kb.InitialLoad]. It may be
	// nil.
	OnInitialLoad func(d time.Duration)
	// OnSearch receives the statistics of each search. It must not block or retain them. It may be nil.
	OnSearch   func(*retrieval.SearchStats)
	OnLongLoad func() // called before a large grain is loaded; may be nil
	// OnConsumption receives the embedding and transcription that tenants are billed for. It may be nil.
	OnConsumption storeapi.ConsumptionFunc
}

// Tuning holds the thresholds and clocks that tests replace. A node uses the defaults.
type Tuning struct {
	ChildrenPerKB int            // documents that a knowledge base processes concurrently; 0: CPUs plus 3, at most 9
	LargeIndex    int            // chunks from which an index is stored in shards; 0: 16,384
	CompactFrom   int64          // bytes from which an index snapshot omits its vectors; 0: 256 KiB in a cluster, never on a single node
	Retry         kb.RetryPolicy // zero means kb.DefaultRetry
	Now           func() time.Time
	Jitter        func() float64 // [0, 1)

	DocumentTable *kb.TableThresholds // nil: the defaults
}

func (c *Config) setDefaults() {
	c.ChildrenPerKB = cmp.Or(c.ChildrenPerKB, min(9, runtime.GOMAXPROCS(0)+3))
	c.Gate = cmp.Or(c.Gate, fair.NewGate(runtime.GOMAXPROCS(0)))
	c.Retry = cmp.Or(c.Retry, kb.DefaultRetry())
	c.Tier = cmp.Or(c.Tier, settings.TierStarter)
	c.EmbedSlots = cmp.Or(c.EmbedSlots, c.Slots)
	if c.Now == nil {
		// The stores keep microseconds, and a time must read back unchanged.
		c.Now = func() time.Time { return time.Now().UTC().Truncate(time.Microsecond) }
	}
	if c.Jitter == nil {
		c.Jitter = rand.Float64
	}
	if c.Full == nil {
		c.Full = func() bool { return false }
	}
	if c.Paused == nil {
		c.Paused = func() bool { return false }
	}
	if c.Format == nil {
		c.Format = func() int { return kb.FormatNewest }
	}
	if c.Owner == nil {
		c.Owner = singleNode{storeapi.Claim{Node: c.Node}}
	}
	if !c.Owner.IsSingleNode() { // a single node has no replicas or archived log to pay for, and prefers the faster load
		c.CompactFrom = cmp.Or(c.CompactFrom, 256<<10)
	}
	if c.ReceiptKey == nil {
		_, c.ReceiptKey, _ = ed25519.GenerateKey(nil)
	}
}

// storesForRequests returns stores whose remote reads hold no core. The embedded store computes its reads in this
// process, so they keep theirs.
func (c *Config) storesForRequests() (storeapi.ChunkStore, storeapi.BlobStore) {
	if c.Owner.IsSingleNode() {
		return c.Chunks, storeio.RemoteBlobs{BlobStore: c.Blobs, SmallAreLocal: true}
	}
	return storeio.RemoteChunks{ChunkStore: c.Chunks}, storeio.RemoteBlobs{BlobStore: c.Blobs}
}

// Meters enforces a tenant's rate limits on ingestion and on searches.
type Meters interface {
	ingest.Meters
	retrieval.Meters
}
