package kbgrain

import (
	"cmp"
	"crypto/ed25519"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/drafts"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/kbimages"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/actors/kbtables"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/redaction"
	"granary.dev/granary/actors/replication"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/sourcesync"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Config is what the knowledge bases of a node share. It must not be copied.
type Config struct {
	*grain.Config
	Blobs    storeapi.BlobStore
	Chunks   storeapi.ChunkStore
	Vectors  storeapi.VectorStore // external vector store; nil: none
	TTLStore storeapi.TTLStore
	Files    storeapi.FileStore
	Redactor redaction.Redactor
	Queues   *sched.Queues
	Cache    *cache.Cache // nil: nothing is cached
	Indexes  *kbindex.Factory

	Replication *replication.Config

	Models   *models.Set
	Permits  *sched.PermitPool
	Pipeline *ingest.Pipeline
	Searcher *retrieval.Searcher
	Tables   kbtables.Engine
	Images   *kbimages.Config
	Drafts   *drafts.Config
	Sites    *sourcesync.Config

	ReceiptKey    ed25519.PrivateKey // signs erasure receipts
	NewVectors    string             // where new knowledge bases store vectors, a [kb.Generation.Vectors]
	ChildrenPerKB int                // documents that a knowledge base processes at a time without other nodes
	Retry         kb.RetryPolicy
	Jitter        func() float64 // in [0, 1)

	DocumentTable *kb.TableThresholds // nil: the defaults

	Full          func() bool           // reports that the disk is full
	Paused        func() bool           // reports whether scheduled syncs are on hold
	OnInitialLoad func(d time.Duration) // observes how long a new knowledge base took to become usable; may be nil

	counts      counts
	replicaWork sync.WaitGroup
	handovers   sync.Map // storeapi.Identity → *kbindex.Handover, while its replica is being started
}

// counts are the counters of a node's knowledge bases.
type counts struct {
	erasedDocuments, erasedKnowledgeBases, erasureFailures atomic.Int64
	ready, retried, failed                                 atomic.Int64
	runningSearches                                        atomic.Int32
	builds                                                 buildBoard
	queue                                                  queueTotals
}

// Stats count what the knowledge bases of a node have done since it started.
type Stats struct {
	ErasedDocuments, ErasedKnowledgeBases int64
	ErasureFailures                       int64 // steps that failed and are retried
	Ready, Retried, Failed                int64 // runs, by outcome
	Queue                                 kb.Queue
}

// New returns the grain of a knowledge base.
func New(cfg *Config, id storeapi.Identity) actor.Actor { return newGrain(cfg, id) }

func newGrain(cfg *Config, id storeapi.Identity) *kbGrain {
	g := &kbGrain{base: base{cfg: cfg, operations: operations}}
	g.Init(cfg.Config, id, g)
	return g
}

// AwaitReplicas waits for the goroutines of replicas that have stopped. Their work is cancelled, so that is brief.
func (c *Config) AwaitReplicas() { c.replicaWork.Wait() }

// Stats reads the counters.
func (c *Config) Stats() Stats {
	n := &c.counts
	return Stats{
		ErasedDocuments:      n.erasedDocuments.Load(),
		ErasedKnowledgeBases: n.erasedKnowledgeBases.Load(),
		ErasureFailures:      n.erasureFailures.Load(),
		Ready:                n.ready.Load(),
		Retried:              n.retried.Load(),
		Failed:               n.failed.Load(),
		Queue: kb.Queue{
			Waiting: n.queue.waiting.Load(),
			Running: n.queue.running.Load(),
			Again:   n.queue.retrying.Load(),
		},
	}
}

// Builds returns up to limit generations that are being built on this node, oldest first. Callers must not
// modify them.
func (c *Config) Builds(limit int) []*granaryv1.GenerationBuild {
	return c.counts.builds.list(limit)
}

// queueTotals is the sum of the knowledge bases' processing queues.
type queueTotals struct{ waiting, running, retrying atomic.Int64 }

// replace swaps one knowledge base's contribution to the totals.
func (q *queueTotals) replace(before, after kb.Queue) {
	if before == after {
		return
	}
	q.waiting.Add(after.Waiting - before.Waiting)
	q.running.Add(after.Running - before.Running)
	q.retrying.Add(after.Again - before.Again)
}

// buildBoard lists the generations that a node's knowledge bases are building. Each publishes its own entry,
// so that an operator's query neither waits in a mailbox nor keeps a grain in memory.
type buildBoard struct {
	mu      sync.Mutex
	entries map[*rebuilder]*granaryv1.GenerationBuild // entries are replaced, never modified
}

// set replaces an entry; nil removes it.
func (s *buildBoard) set(owner *rebuilder, b *granaryv1.GenerationBuild) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if b == nil {
		delete(s.entries, owner)
		return
	}
	if s.entries == nil {
		s.entries = make(map[*rebuilder]*granaryv1.GenerationBuild)
	}
	s.entries[owner] = b
}

func (s *buildBoard) list(limit int) []*granaryv1.GenerationBuild {
	s.mu.Lock()
	all := slices.Collect(maps.Values(s.entries))
	s.mu.Unlock()
	slices.SortFunc(all, func(a, b *granaryv1.GenerationBuild) int {
		return cmp.Or(a.GetBeginTime().AsTime().Compare(b.GetBeginTime().AsTime()),
			cmp.Compare(a.GetTenant(), b.GetTenant()), cmp.Compare(a.GetKnowledgeBase(), b.GetKnowledgeBase()))
	})
	return all[:min(limit, len(all))]
}
