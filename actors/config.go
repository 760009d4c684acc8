package actors

import (
	"cmp"
	"crypto/ed25519"
	"log/slog"
	"math/rand/v2"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/tenantgrain"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/pipeline/site"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/tracing"
)

// Config is everything the grains of a node share.
type Config struct {
	Node           string // name of this node, for people
	Store          journal.Store
	Blobs          journal.BlobStore
	Chunks         journal.ChunkStore
	Vectors        journal.VectorStore // of knowledge bases whose vectors are not with their chunks; nil: none
	Counters       journal.CounterStore
	Directory      journal.Directory
	Shelf          journal.Shelf
	Files          journal.FileStore
	Usage          journal.UsageStore   // nil: nobody's is kept
	Shredder       tenantgrain.Shredder // nil: nothing is encrypted
	Asker          grain.Asker
	Owner          grain.Ownership // nil: the node is alone
	Parser         ingest.Parser
	Fetcher        ingest.Fetcher
	Sites          *site.Crawler
	Embedder       models.Embedder // of new knowledge bases
	LegacyEmbedder models.Embedder // of those that were made with its model, or in the first release; nil: all have Embedder
	Cache          *cache.Cache    // of what is asked for again and again; nil: none
	Rescorer       models.Rescorer // scores the best candidates of knowledge bases with Embedder's model anew; nil: nobody does
	// Indexes caps the memory of all search indexes; nil: nothing does.
	Indexes *search.Memory
	// Outage tells whether Embedder can be asked; nil: it always can.
	Outage func() service.Outage
	// Reranker puts hits in their last order; nil: they keep that of the search itself.
	Reranker retrieval.Reranker
	Slots    *sched.Scheduler
	// EmbedSlots are for embedding by an embedder that does not work on this node's
	// processors: words do not wait for it. Nil: it takes Slots.
	EmbedSlots *sched.Scheduler
	Meters     ingest.Meters       // nil: nothing is counted
	Courier    tenantgrain.Courier // nil: there are no webhooks
	Logger     *slog.Logger
	Receipts   journal.ReceiptStore
	// ReceiptKey signs receipts of erasures; nil: a new one, for tests.
	ReceiptKey ed25519.PrivateKey
	Tier       kb.Tier // tier of tenants nothing else is known of
	// NewVectors is where new knowledge bases have their vectors, a [kb.Generation.Vectors].
	NewVectors string

	ChildrenPerKB int            // documents a knowledge base processes at a time; 0: three more than processors, at most 9
	LargeIndex    int            // chunks for which an index is saved while it is in use; 0: 16,384
	LongJournal   int64          // events from which a search has the index read beside the state; 0: 2,000, those of some 400 documents
	Growing       func()         // is told when that begins; may be nil
	Retry         kb.RetryPolicy // zero means kb.DefaultRetry
	Now           func() time.Time
	Jitter        func() float64 // [0, 1)

	// Tracer goes on with the traces of calls in what they leave to be done; nil: nobody does.
	Tracer *tracing.Tracer
	// Took is told how long a step of processing lasted, and the id of its trace if that is
	// recorded; nil: nobody is.
	Took func(step ingest.Step, d time.Duration, trace string)
	// Filled is told how long a new knowledge base took to be of use, see [kb.Filling]; nil: nobody is.
	Filled func(d time.Duration)
	// Searched is told of each search that was answered, and neither blocks nor keeps what it
	// gets; nil: nobody is.
	Searched func(*retrieval.SearchStats)

	// Full tells that the disk is so full that the store takes nothing more; nil: it never is.
	Full func() bool
	// Format is what may be written, see [kb.Fit]: nodes of the release before may share the
	// store. Nil: the newest.
	Format func() int
	// Gone tells that a life of a node (name#boot) can run nothing any more; nil: not known.
	Gone func(node string) bool
}

func (d *Config) setDefaults() {
	d.ChildrenPerKB = cmp.Or(d.ChildrenPerKB, min(9, sched.DefaultSlots()+2))
	d.Retry = cmp.Or(d.Retry, kb.DefaultRetry())
	d.Tier = cmp.Or(d.Tier, kb.TierStarter)
	d.EmbedSlots = cmp.Or(d.EmbedSlots, d.Slots)
	if d.Now == nil {
		// No store keeps more than microseconds, and a time must read back as it was written.
		d.Now = func() time.Time { return time.Now().UTC().Truncate(time.Microsecond) }
	}
	if d.Jitter == nil {
		d.Jitter = rand.Float64
	}
	if d.Full == nil {
		d.Full = func() bool { return false }
	}
	if d.Format == nil {
		d.Format = func() int { return kb.FormatNewest }
	}
	if d.Owner == nil {
		d.Owner = singleNode{journal.Claim{Node: d.Node}}
	}
	if d.ReceiptKey == nil {
		_, d.ReceiptKey, _ = ed25519.GenerateKey(nil)
	}
}
