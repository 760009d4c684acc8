package kbgrain

import (
	"crypto/ed25519"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/drafts"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/sitesync"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// Config is what the knowledge bases of a node share. It must not be copied.
type Config struct {
	*grain.Config
	Blobs   journal.BlobStore
	Chunks  journal.ChunkStore
	Vectors journal.VectorStore // external vector store; nil: none
	Shelf   journal.Shelf
	Files   journal.FileStore
	Cache   *cache.Cache   // nil: nothing is cached
	Indexes *search.Memory // caps the memory of all indexes; nil: no cap

	Models   *models.Set
	Permits  *sched.PermitPool
	Pipeline *ingest.Pipeline
	Searcher *retrieval.Searcher
	Drafts   *drafts.Config
	Sites    *sitesync.Config

	ReceiptKey    ed25519.PrivateKey // signs erasure receipts
	NewVectors    string             // where new knowledge bases store vectors, a [kb.Generation.Vectors]
	ChildrenPerKB int                // documents that a knowledge base processes at a time
	LargeIndex    int                // chunks from which an index is checkpointed while in use; 0: 16,384
	Retry         kb.RetryPolicy
	Jitter        func() float64 // in [0, 1)

	Full    func() bool           // reports that the disk is full
	Growing func()                // called before a large index is loaded; may be nil
	Filled  func(d time.Duration) // observes how long a new knowledge base took to become usable; may be nil

	secondTurn chan struct{} // admits one document at a time to the rescoring model
	counts     counts
}

// counts are the counters of a node's knowledge bases.
type counts struct {
	erasedDocuments, erasedKnowledgeBases, erasureFailures atomic.Int64
	ready, retried, failed                                 atomic.Int64
	builds                                                 shownBuilds
	queue                                                  queue
}

// Stats count what the knowledge bases of a node did since its start.
type Stats struct {
	ErasedDocuments, ErasedKnowledgeBases int64
	ErasureFailures                       int64 // steps that failed and are retried
	Ready, Retried, Failed                int64 // runs, by outcome
	Queue                                 kb.Queue
}

// Factory makes the knowledge base grains of a node.
type Factory struct{ cfg *Config }

// NewFactory takes ownership of c.
func NewFactory(c *Config) *Factory {
	c.secondTurn = make(chan struct{}, 1)
	return &Factory{cfg: c}
}

// New returns the grain of a knowledge base.
func (f *Factory) New(id journal.Identity) actor.Actor {
	g := &kbGrain{cfg: f.cfg}
	g.Init(f.cfg.Config, id, g)
	return g
}

// Stats reads the counters.
func (f *Factory) Stats() Stats {
	c := &f.cfg.counts
	return Stats{ErasedDocuments: c.erasedDocuments.Load(), ErasedKnowledgeBases: c.erasedKnowledgeBases.Load(), ErasureFailures: c.erasureFailures.Load(),
		Ready: c.ready.Load(), Retried: c.retried.Load(), Failed: c.failed.Load(),
		Queue: kb.Queue{Waiting: c.queue.waiting.Load(), Running: c.queue.running.Load(), Again: c.queue.again.Load()}}
}

// queue is the sum of the knowledge bases' queues.
type queue struct{ waiting, running, again atomic.Int64 }

// move replaces what one of them has.
func (q *queue) move(was, is kb.Queue) {
	if was == is {
		return
	}
	q.waiting.Add(is.Waiting - was.Waiting)
	q.running.Add(is.Running - was.Running)
	q.again.Add(is.Again - was.Again)
}

// countQueue keeps the node's counters in step with what this knowledge base has to do.
func (g *kbGrain) countQueue() {
	w, is := g.ensureWork(), g.kb.Queue()
	g.cfg.counts.queue.move(w.queue, is)
	w.queue = is
}
