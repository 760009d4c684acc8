package kbgrain

import (
	"context"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/drafts"
	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/sitesync"
	"granary.dev/granary/actors/supervise"
	"granary.dev/granary/internal/cache"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/quality/searchlog"
)

// kbGrain is the virtual actor of one knowledge base.
type kbGrain struct {
	grain.Core
	cfg     *Config
	kb      *kb.KB
	storage kbStorage
	swept   bool // this activation has looked for what earlier ones left
	report  report
	since   time.Time    // when this activation began
	used    time.Time    // what is noted of the last use, if the knowledge base ends without
	noting  bool         // that is being stored
	former  *cache.Group // texts of versions that were just replaced
	// work is what an idle grain does not have; see busy.
	work *kbWork
}

// kbWork is the part of a knowledge base that exists only while it is used.
type kbWork struct {
	settings        *settings // of the tenant, nil until asked for
	askingSettings  bool
	settingsWaiters []func(error)
	placing         map[*placing]struct{}

	storageWaiters []*storageWaiter
	askingStorage  bool // the tenant is being asked for storage,
	storageAsked   int  // for so many of those who wait, the first

	captured   []grain.Effect    // of the decision being enqueued
	toRun      runQueue          // documents owed a run
	queue      kb.Queue          // as the node's counters have it
	children   map[string]*child // by document id
	sites      map[string]*sitesync.Run
	wantsPlace bool        // a document waits for a place
	wantsExtra bool        // for an extra one, too
	retry      *time.Timer // wakes at the earliest retry
	retryAt    time.Time   // when that is

	supervisor *supervise.Backoff // of the children, nil until one crashed

	progress        map[string]*progress // by document id
	ticks           int64                // counts changes of progress
	watchers        map[*watcher]struct{}
	revisionWaiters []*minRevision // searches

	searches     *searchlog.Recorder // nil until somebody searches
	lastSearches bool                // a drain waits until they are saved

	snapshots indexSnapshots

	early         *earlyIndex // nil but while the grain is loaded
	index         *kbIndex    // nil until somebody searches or ingests
	background    int         // pieces of work beside the mailbox
	uncollected   int         // pieces of garbage, also of decisions that are not committed
	whenCollected []func()    // erasures that wait until there are none
	toErase       []deletion  // documents, in turn
	erasingDocs   bool        // some of them are being erased
	exports       map[string]*export
	imported      time.Time // when something of an import was last heard
	dropped       int64     // chunks of the index that the deletion of the knowledge base dropped
	expiring      int       // decisions that documents expire, not committed yet
	sweeping      bool      // what earlier activations left is being listed; no run starts

	collectingStrays bool        // the store of vectors is being looked through
	listing          bool        // the tenant is being told
	grace            *time.Timer // a drain waits for erasures until then; nil: it does not

	builds     *builds // nil until somebody looks
	beside     *beside // the index of a generation that is about to serve; nil: none is made
	former     *beside // of the one that served before, or was rolled back; nil: it is read again
	collecting string  // model whose vectors are being removed
	buildShown bool    // operators see that a generation is built

	sides []*sideIndex // of other revisions and generations that are searched, the oldest first

	droppedFiles map[string]bool // files of the tenant that were deleted since this part is there
	desk         *drafts.Manager // nil when nobody works at a draft
	// committing is the draft whose commit is being decided.
	committing *kb.Draft

	owed map[*owed]struct{} // answers to committed writes that wait for more
	ctx  context.Context    // of what runs beside the mailbox
	end  context.CancelFunc
}

// owed is the answer to a write that is committed.
type owed struct{ send func() }

// child is a running worker.
type child struct {
	pid   *actor.PID
	run   ingest.RunID
	place *sched.Permit
}

// progress is the passing state of a run: never journaled.
type progress struct {
	version  int64
	state    kb.DocumentState
	fraction float64
	wait     ingest.Wait
	tick     int64
	sent     time.Time
}

// settings is what a knowledge base knows of its tenant.
type settings struct {
	version  int64
	revision int64 // of the tenant's journal
	config   kb.Config
	limits   kb.Limits
	webhooks []kb.WebhookWish
	state    kb.TenantState
	at       time.Time
}

// kbState adapts kb.KB to the core.
type kbState struct {
	*kb.KB
	capture *[]grain.Effect // nil while replaying
}

func (s kbState) ApplyEvent(e journal.Event, ev kb.Event) error {
	if s.capture == nil {
		return s.Apply(e.Seq, e.Time, ev)
	}
	if kb.OfManyDocuments(ev) {
		return s.applyToMany(e, ev)
	}
	id := kb.Subject(ev)
	before := s.Document(id)
	err := s.Apply(e.Seq, e.Time, ev)
	*s.capture = append(*s.capture, grain.Effect{Event: ev, Before: before, After: s.Document(id)})
	return err
}

// applyToMany notes the event once for itself, and once for each document that it changed.
func (s kbState) applyToMany(e journal.Event, ev kb.Event) error {
	before := slices.Collect(s.All)
	err := s.Apply(e.Seq, e.Time, ev)
	*s.capture = append(*s.capture, grain.Effect{Event: ev})
	i := 0
	for d := range s.All {
		if d != before[i] {
			*s.capture = append(*s.capture, grain.Effect{Event: ev, Before: before[i], After: d})
		}
		i++
	}
	return err
}

// ensureWork gives the working part, making it when there is none.
func (g *kbGrain) ensureWork() *kbWork {
	if g.work == nil {
		g.work = &kbWork{}
		g.work.ctx, g.work.end = context.WithCancel(context.Background())
	}
	return g.work
}

// Receive implements actor.Actor.
func (g *kbGrain) Receive(ctx actor.Context) {
	if c, ok := ctx.Message().(grain.Call); ok {
		g.prefetch(c)
	}
	g.Core.Receive(ctx)
}

// ReceiveOwn takes the messages of searches, children and work beside the mailbox.
func (g *kbGrain) ReceiveOwn(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case ingest.Report:
		g.receiveReport(ctx, m)
	case *settingsMsg:
		g.receiveSettings(m)
	case *placeLostMsg:
		g.placeLost(ctx, m)
	case *storageMsg:
		g.receiveStorage(m)
	case *grain.LongLoad:
		g.readEarly()
	case *indexLoadedMsg:
		g.indexLoaded(ctx, m)
	case *indexRenewedMsg:
		g.indexRenewed(m)
	case *giveWayMsg:
		g.giveWay(m.idx)
	case *besideMsg:
		g.besideLoaded(ctx, m)
	case *builtMsg:
		g.built(ctx, m)
	case *wakeMsg:
		g.wake(ctx, m)
	case *secondMsg:
		g.receiveSecond(m)
	case *backgroundMsg:
		g.backgroundDone(ctx, m)
	case *watchDone:
		g.endWatch(m.w)
	case *minRevision:
		g.dropWaiting(m)
	case *sitesync.Result:
		g.siteEnded(m)
	case *staleMsg:
		g.answerStale(m.search)
	case interface{ TrimRequested() }:
		g.trim()
	}
}

// Restore makes the state of a snapshot; it runs on the loading goroutine.
func (g *kbGrain) Restore(snapshot []byte) (grain.State, error) {
	if len(snapshot) == 0 {
		return kbState{KB: kb.New(g.ID().ID)}, nil
	}
	k, err := kb.Restore(g.ID().ID, snapshot)
	if err != nil {
		return nil, err
	}
	return kbState{KB: k}, nil
}

func (g *kbGrain) Adopt(s grain.State, counters []journal.Counter) {
	g.kb, g.storage, g.swept, g.report, g.since, g.used = s.(kbState).KB, kbStorage{}, false, report{}, g.cfg.Now(), usedOf(counters)
}

// HasPendingWork reports whether there is work that must not be forgotten.
func (g *kbGrain) HasPendingWork() bool {
	switch g.kb.Phase() {
	case kb.PhaseActive:
		return g.kb.Importing() || g.kb.Pending() > 0 || g.kb.SiteRunning() || g.kb.Count(kb.StateDeleting) > 0 || !g.kb.Listed() || g.hasGarbage() || g.owesBuilds() || g.report.owed()
	case kb.PhaseDeleting, kb.PhaseDeleted:
		return true
	}
	return false
}

// Resume takes up what an earlier activation left.
func (g *kbGrain) Resume(ctx actor.Context) {
	g.useEarly()
	switch g.kb.Phase() {
	case kb.PhaseDeleting, kb.PhaseDeleted:
		g.eraseAll()
		return
	case kb.PhaseNone:
		return
	}
	if !g.kb.Listed() {
		g.register(func() {})
	}
	g.expire()
	g.runSites()
	g.endFormer()
	if g.lags() {
		g.ensureWork()
		g.Tell(&wakeMsg{})
	}
	if g.kb.Pending() == 0 && g.kb.Count(kb.StateDeleting) == 0 {
		return
	}
	g.countQueue()
	var paused []kb.Event
	for d := range g.kb.All {
		if !d.State.Pending() {
			continue
		}
		g.enqueueRun(d.ID)
		if d.Running && g.cfg.Pipeline.Runs.WasInterrupted(d.Attempt) {
			// Its run ended because the store was out, not because it took the
			// process down: that is no crash of the document's.
			paused = append(paused, &kb.DocumentPaused{ID: d.ID, Version: d.Version})
		}
	}
	g.record(paused, nil)
	g.sweep()
	g.startDue(ctx)
}

// AfterCommit does what committed decisions ask for.
func (g *kbGrain) AfterCommit(ctx actor.Context, done []*grain.Write) {
	g.ensureWork()
	g.applyIndex(done)
	g.checkpointIndex()
	g.freed(done)
	for _, wr := range done {
		var left kb.Garbage // of events that change any number of documents
		counted := 0
		for _, e := range wr.Effects {
			if e.DocumentID() != "" && kb.OfManyDocuments(e.Event) {
				gone := kb.GarbageBetween(e.Before, e.After)
				left.Attempts, left.Blobs = append(left.Attempts, gone.Attempts...), append(left.Blobs, gone.Blobs...)
			} else {
				g.followSides(e.Event)
				g.effect(ctx, e)
				g.followBuild(e)
			}
			if leavesGarbage(e) {
				counted++
			}
		}
		g.work.uncollected -= counted // not before: the wake-up row must stand until what is left counts for itself
		g.collect(left)
		if wr.InitialLoad > 0 && g.cfg.Filled != nil {
			g.cfg.Filled(wr.InitialLoad)
		}
		wr.Finish(nil, nil)
	}
	g.countQueue()
	g.Flush()
	g.notify()
	g.reportEvents()
	g.startDue(ctx)
	g.Checkpoint(g.snapshotEvery())
	g.leaveWhenDrained()
}

// snapshotEvery is how many events may need replaying at the next load. It
// grows with the knowledge base, since the cost of a snapshot does.
func (g *kbGrain) snapshotEvery() int64 { return 1000 + int64(g.kb.Len())/2 }

// Freeze gives the state for a snapshot. What is deleted needs none but that of its erasure.
func (g *kbGrain) Freeze() func() ([]byte, error) {
	if g.kb.Phase() == kb.PhaseDeleted {
		return nil
	}
	if g.cfg.Upgraded() {
		return g.kb.FreezePacked()
	}
	return g.kb.Freeze()
}
