package actors

import (
	"context"
	"crypto/ed25519"
	"io"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/service"
	"granary.dev/granary/internal/pipeline/site"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/tracing"
)

// The kinds of grain.
const (
	KindTenant = "tenant"
	KindKB     = "kb"
)

// Asker reaches other grains, wherever they live. Errors are *kb.Error or the
// context's.
type Asker interface {
	Ask(ctx context.Context, kind, tenant, id string, msg proto.Message) (proto.Message, error)
}

// Ownership is what this node knows of its right to the grains it hosts. It is
// asked on every call: it reads memory and never blocks.
type Ownership interface {
	// Claim is by what right this node may take a grain over; ok is false while
	// the view this node knows places it elsewhere, or the node gives up what it has.
	Claim(id journal.Identity) (c journal.Claim, ok bool)
	// Lease tells the term of the node's lease, and whether it can be relied on
	// now. A statement that was sent and answered in one term, with ok both
	// times, proves the fence it used until that term ends.
	Lease() (term uint64, ok bool)
	// Lone tells that no other node shares the store, now or later.
	Lone() bool
	// Outdated reports that the store knows a newer view than this node.
	Outdated()
}

// ParseRequest is a source to parse.
type ParseRequest struct {
	Tenant    string    // whose turn a worker takes
	Name      string    // file name, tells the type when nothing else does
	MediaType string    // declared type, "" when none
	Body      io.Reader // the bytes
	Size      int64     // their number
}

// Parser turns a source into text with structure. Errors are *pipeline.Error.
type Parser interface {
	Parse(ctx context.Context, r ParseRequest) (*pipeline.Parsed, error)
}

// Fetched tells what a URL delivered.
type Fetched struct {
	MediaType    string
	FileName     string
	ETag         string
	LastModified string
	Unchanged    bool // what is known holds: nothing was written
}

// Fetcher writes what the URL of a source delivers to w. What the source tells of an
// earlier fetch may spare this one. Errors are *pipeline.Error.
type Fetcher interface {
	Fetch(ctx context.Context, from kb.Source, w io.Writer) (Fetched, error)
}

// Embedder makes vectors. Errors are *pipeline.Error.
type Embedder interface {
	Model() string
	Dims() int
	Passages(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error)
	Query(ctx context.Context, in embed.Input) ([]pipeline.QueryVector, error)
}

// Meters counts what is limited in windows of time.
type Meters interface {
	// Take counts one; the error is a *kb.Error when the limit is reached or cannot be
	// read, or the context's.
	Take(ctx context.Context, tenant string, m kb.Meter) (kb.TokenState, error)
	// Wait counts one of what can wait, and waits until there is room. waits is told until
	// when, and the zero time when it goes on. The error is the context's.
	Wait(ctx context.Context, tenant string, m kb.Meter, waits func(until time.Time)) error
}

// Deps is everything the grains of a node share.
type Deps struct {
	Node      string // name of this node, for people
	Store     journal.Store
	Blobs     journal.BlobStore
	Chunks    journal.ChunkStore
	Vectors   journal.VectorStore // of knowledge bases whose vectors are not with their chunks; nil: none
	Counters  journal.CounterStore
	Directory journal.Directory
	Shelf     journal.Shelf
	Files     journal.FileStore
	Usage     journal.UsageStore // nil: nobody's is kept
	Shredder  Shredder           // nil: nothing is encrypted
	Asker     Asker
	Owner     Ownership // nil: the node is alone
	Parser    Parser
	Fetcher   Fetcher
	Sites     *site.Crawler
	Embedder  Embedder     // of new knowledge bases
	Former    Embedder     // of those that were made with its model, or in the first release; nil: all have Embedder
	Cache     *cache.Cache // of what is asked for again and again; nil: none
	Second    Second       // scores the best candidates of knowledge bases with Embedder's model anew; nil: nobody does
	// Indexes caps the memory of all search indexes; nil: nothing does.
	Indexes *search.Memory
	// Outage tells whether Embedder can be asked; nil: it always can.
	Outage func() service.Outage
	// Reranker puts hits in their last order; nil: they keep that of the search itself.
	Reranker Reranker
	Slots    *Scheduler
	// EmbedSlots are for embedding by an embedder that does not work on this node's
	// processors: words do not wait for it. Nil: it takes Slots.
	EmbedSlots *Scheduler
	Meters     Meters  // nil: nothing is counted
	Courier    Courier // nil: there are no webhooks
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
	Took func(step Step, d time.Duration, trace string)
	// Filled is told how long a new knowledge base took to be of use, see [kb.Filling]; nil: nobody is.
	Filled func(d time.Duration)
	// Searched is told of each search that was answered, and neither blocks nor keeps what it
	// gets; nil: nobody is.
	Searched func(*SearchTold)

	// Full tells that the disk is so full that the store takes nothing more; nil: it never is.
	Full func() bool
	// Format is what may be written, see [kb.Fit]: nodes of the release before may share the
	// store. Nil: the newest.
	Format func() int
	// Gone tells that a life of a node (name#boot) can run nothing any more; nil: not known.
	Gone func(node string) bool

	places     *places
	lone       bool // no other node shares the store
	runs       *runs
	searching  chan struct{} // a place per search under way
	secondTurn chan struct{} // a place for a document that the second model reads

	counts *counts
	paces  *paces
	former *Deps // with Former as the embedder
}

func (d *Deps) format() int {
	if d.Format == nil {
		return kb.FormatNewest
	}
	return d.Format()
}

// newest reports whether everything that this release knows may be written. What a grain
// decides by itself waits for that.
func (d *Deps) newest() bool { return d.format() == kb.FormatNewest }

// Grains makes the grains of one node.
type Grains struct {
	deps  *Deps
	waker *Waker
}

// Wait returns when no pipeline run is left, or with ctx's error. No grain works afterwards.
func (g *Grains) Wait(ctx context.Context) error {
	err := g.deps.runs.wait(ctx, nil)
	g.deps.places.end()
	return err
}

// BrokenChains counts loads that failed because the hash chain of the journal did not
// hold: each is a grain that serves nobody until an operator looks at it.
func (g *Grains) BrokenChains() int64 { return g.deps.counts.brokenChains.Load() }

// NewGrains fills defaults and returns the maker of grains.
func NewGrains(d Deps) *Grains {
	if d.ChildrenPerKB == 0 {
		d.ChildrenPerKB = min(9, DefaultSlots()+2)
	}
	if d.Retry == (kb.RetryPolicy{}) {
		d.Retry = kb.DefaultRetry()
	}
	if d.Now == nil {
		// No store keeps more than microseconds: what was written and what is read again are the same.
		d.Now = func() time.Time { return time.Now().UTC().Truncate(time.Microsecond) }
	}
	if d.Jitter == nil {
		d.Jitter = rand.Float64
	}
	if d.Tier == "" {
		d.Tier = kb.TierStarter
	}
	if d.Full == nil {
		d.Full = func() bool { return false }
	}
	if d.EmbedSlots == nil {
		d.EmbedSlots = d.Slots
	}
	if d.Owner == nil {
		d.Owner = lone{journal.Claim{Node: d.Node}}
	}
	if d.ReceiptKey == nil {
		_, d.ReceiptKey, _ = ed25519.GenerateKey(nil)
	}
	d.lone = d.Owner.Lone()
	d.places = newPlaces(nil)
	d.runs, d.counts, d.paces = newRuns(), new(counts), &paces{of: make(map[paceKey]*pace), used: make(map[string]time.Time)}
	d.searching = make(chan struct{}, searchesPerCore*runtime.GOMAXPROCS(0))
	d.secondTurn = make(chan struct{}, 1)
	d.places.deps = &d
	d.withFormer()
	return &Grains{deps: &d, waker: newWaker(&d)}
}

// searchesPerCore bounds how many searches run at a time: enough to cover their
// waits for the store.
const searchesPerCore = 8

// New makes the grain of an identity; nil for a kind it does not know.
func (g *Grains) New(kind, tenant, id string) actor.Actor {
	ident := journal.Identity{Kind: kind, Tenant: tenant, ID: id}
	switch kind {
	case KindTenant:
		return newTenantGrain(g.deps, ident)
	case KindKB:
		return newKBGrain(g.deps, ident)
	}
	return nil
}
