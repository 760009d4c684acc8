package kbindex

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"golang.org/x/sync/semaphore"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/search"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Config is what the indexes of a node share.
type Config struct {
	*grain.Config
	Chunks storeapi.ChunkStore
	Models *models.Set
	Cache  *cache.Cache   // for search results and the texts of hits; nil: nothing is cached
	Memory *search.Memory // caps the memory of all indexes; nil: no cap
	Queues *sched.Queues
	Runs   *ingest.Runs // the writers that an erasure waits for

	LargeIndex  int         // chunks from which an index is stored in shards, and stays loaded; 0: 16,384
	CompactFrom int64       // bytes from which a snapshot is stored compact, see compact.go; 0: never
	Busy        func() bool // reports that searches or ingestion need the node's CPUs
}

// Factory makes the index managers of a node.
type Factory struct {
	cfg       Config
	backfills nodeBackfills
}

// NewFactory returns a factory for the given node configuration.
func NewFactory(c Config) *Factory {
	return &Factory{cfg: c, backfills: nodeBackfills{turn: semaphore.NewWeighted(1)}}
}

// Backfills returns the number of indexes whose rescoring backfill is running or waiting.
func (f *Factory) Backfills() int64 { return f.backfills.running.Load() }

// Host is what a [Manager] needs of its knowledge base, in addition to the grain's lifecycle.
type Host interface {
	// State returns the decided state, which includes uncommitted events.
	State() *kb.KB
	// Post runs f on the mailbox, unless the activation has ended. It is safe on any goroutine.
	Post(f func())
	// WakeAt makes the knowledge base look for due work no later than t.
	WakeAt(t time.Time)
	// Ingesting reports whether documents are being processed.
	Ingesting() bool
	// Erasing reports whether documents are being erased.
	Erasing() bool
	// RescoringVectorsChanged says that the serving index has got vectors without a commit.
	RescoringVectorsChanged()
}

// Manager owns the indexes of one knowledge base while it is in use.
type Manager struct {
	cfg         *Config
	backfills   *nodeBackfills
	shardsTurn  *semaphore.Weighted // held by the save or erasure that changes the stored shards
	core        *grain.Core
	host        Host
	ctx         context.Context // ends with the grain's working state
	closed      bool
	lacksMemory bool // the serving index was evicted or refused

	preload   *Preload         // non-nil only from Adopt to Resume
	serving   *index           // nil until the first search or ingestion
	shadow    *generationIndex // nil: no generation is being prepared
	standby   *generationIndex // nil: a rollback reads the chunk rows
	overlays  []*overlayIndex  // oldest first
	snapshots snapshotState
	erasures  erasureState
	backlog   saveBacklog
	handOver  handOverRequest

	conversion    conversionRequest
	damagedShards []string // names of those that an index has lost; loads rebuild them

	rescoringVersion int64
}

// New returns a manager with no index loaded. Cancel ctx after calling [Manager.Close].
func (f *Factory) New(ctx context.Context, core *grain.Core, host Host) *Manager {
	return &Manager{
		cfg:        &f.cfg,
		backfills:  &f.backfills,
		shardsTurn: semaphore.NewWeighted(1),
		core:       core,
		host:       host,
		ctx:        ctx,
	}
}

// Message carries a result of background work to the mailbox. The grain must deliver it even if the
// manager is closed, because the result may hold memory that has to be freed.
type Message struct{ handle func(actor.Context) }

// Deliver handles the message on the mailbox.
func (m *Message) Deliver(ctx actor.Context) { m.handle(ctx) }

// send runs f on the mailbox. It is safe on any goroutine.
func (m *Manager) send(f func(actor.Context)) { m.core.Tell(&Message{handle: f}) }

// sendOptional runs f on the mailbox, unless the grain is ending. Unlike [Host.Post] it does not advance a
// drain, which would then finish before the index is saved.
func (m *Manager) sendOptional(f func()) {
	m.send(func(actor.Context) {
		if !m.closed && m.core.Err() == nil && !m.core.Draining() {
			f()
		}
	})
}

// Loaded reports whether the serving index is in memory or being loaded.
func (m *Manager) Loaded() bool { return m.serving != nil }

// Loading reports whether the first load of the serving index is in progress.
func (m *Manager) Loading() bool { return m.serving != nil && m.serving.engine == nil }

// Idle reports whether no load, renewal, eviction or snapshot is in progress.
func (m *Manager) Idle() bool {
	ix := m.serving
	return !m.Preparing() && !m.Saving() && (ix == nil || ix.ready && ix.renewal == nil && !ix.leaving)
}

// ReportHealth fills in the size of the serving index if it is ready. It loads nothing.
func (m *Manager) ReportHealth(h *granaryv1.IndexHealth) {
	if ix := m.serving; ix != nil && ix.ready {
		stats := ix.engine.View().Stats()
		h.Loaded = true
		h.MemoryBytes = stats.Bytes
		h.Segments = int32(stats.Segments)
		h.DeadChunks = int64(stats.DeadChunks)
		h.InPlaceChunks = int64(stats.InPlace)
	}
}

// Documents returns the documents as last committed.
func (m *Manager) Documents() kb.View {
	for _, wr := range m.core.Uncommitted() {
		if wr.Before != nil {
			return *wr.Before
		}
	}
	return m.host.State().Documents.View()
}

// Drop frees all indexes. The next search loads the serving index again.
func (m *Manager) Drop() {
	m.CancelPrepare(grain.MovedError())
	m.dropStandby()
	m.dropAllOverlays()
	ix := m.serving
	if ix == nil {
		return
	}
	m.serving = nil
	ix.Dropped.Store(true)
	ix.clearCaches()
	ix.cancelRenewal()
	ix.close()
	grain.NotifyAll(&ix.waiting, grain.TryAgain(retrieval.IndexRetry, "the index is being reloaded"))
}

// Close drops all indexes and stops the checkpoint timer. The manager must not be used afterwards.
func (m *Manager) Close() {
	m.Drop()
	if m.snapshots.timer != nil {
		m.snapshots.timer.Stop()
	}
	m.closed = true
}

// dropIfUnreadable drops the serving index if it has lost spilled vectors or a stored shard.
func (m *Manager) dropIfUnreadable() {
	if ix := m.serving; ix != nil && ix.ready {
		if err := ix.engine.View().Err(); err != nil {
			m.core.Log().Error("index is unreadable and will be reloaded", "error", err)
			m.damagedShards = append(m.damagedShards, ix.engine.View().LostShards()...)
			m.Drop()
		}
	}
}

func (m *Manager) scope() storeapi.Scope {
	return storeapi.Scope{Tenant: m.core.ID().Tenant, UID: m.host.State().UID()}
}

func (m *Manager) servingModel() *models.Model { return m.cfg.Models.Of(m.host.State()) }

// unavailableError tells the caller to retry because an index failed to load.
func unavailableError(what string) error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "%s cannot be loaded; try again",
		what).After(retrieval.IndexRetry)
}
