package kbgrain

import (
	"context"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/ids"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/supervise"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
)

// runnerHost is what the runner needs of the grain.
type runnerHost interface {
	recorder
	appendEvents(from grain.Origin, events []kb.Event) (*grain.Write, error)
}

// runner processes pending documents. It queues them, starts a child actor for each run that gets a permit, and
// turns the runs' reports into events.
type runner struct {
	part
	host      runnerHost
	settings  *tenantSettings
	index     *kbindex.Manager
	quota     *storageQuota
	collector *collector
	progress  *progressTracker
	watchers  *watchers

	queue       ingest.RunQueue
	children    map[string]*child  // by document id
	backoff     *supervise.Backoff // nil until a child crashes
	counted     kb.Queue           // this knowledge base's share of the node's totals
	wantsPermit bool               // a document waits for a permit
	batches     batcher
	rate        rateMeter
}

// child is a run in progress.
type child struct {
	pid    *actor.PID // nil until the start of the run is committed
	run    ingest.RunID
	permit *sched.Permit
	batch  *batchRun // if not nil, the run is part of it, and has no pid or permit
}

func (r *runner) running() int    { return len(r.children) }
func (r *runner) hasQueued() bool { return r.queue.Len() > 0 }
func (r *runner) idle() bool      { return len(r.children) == 0 && r.queue.Len() == 0 }

// countQueue updates this knowledge base's share of the node's queue totals.
func (r *runner) countQueue() {
	now := r.kb.Documents.Queue()
	r.cfg.counts.queue.replace(r.counted, now)
	r.counted = now

	if r.kb.Documents.Pending() == 0 {
		r.rate = rateMeter{}
	} else {
		r.rate.start(r.cfg.Now())
	}
}

func (r *runner) close() {
	if r.backoff != nil {
		r.backoff.Close()
	}
	r.cfg.counts.queue.replace(r.counted, kb.Queue{})
}

// resume queues the documents that an earlier activation left pending.
func (r *runner) resume() {
	r.countQueue()

	var paused []kb.Event
	for d := range r.kb.Documents.Where(func(d *kb.Document) bool { return d.State.Pending() }) {
		if d.Running && r.cfg.Pipeline.Runs.WasInterrupted(d.Attempt) {
			// The run ended with its activation, not with the process, so it does not count as a crash. The
			// commit queues it.
			paused = append(paused, &kb.DocumentPaused{ID: d.ID, Version: d.Version})
		} else {
			r.enqueue(d.ID, ingest.LaneBulk)
		}
	}
	r.host.record(paused, nil)
}

func (r *runner) enqueue(id string, lane ingest.Lane) {
	if n := r.kb.Document(id).PendingStage(); n != kb.PendingNone {
		r.queue.Add(id, n, lane)
	}
}

// laneOf returns the lane for the documents that a write queues.
func laneOf(w *grain.Write) ingest.Lane {
	// A large write goes into the bulk lane, so that it does not delay documents that are added one by one.
	if len(w.Events) >= longQueue {
		return ingest.LaneBulk
	}
	return ingest.LaneSingle
}

// applyEvent stops and queues runs as a committed event requires, and counts their outcomes.
func (r *runner) applyEvent(ctx actor.Context, e kb.Event, lane ingest.Lane) {
	switch e := e.(type) {
	case *kb.DocumentAdded, *kb.DocumentPaused:
		r.requeue(ctx, kb.Subject(e), lane)
	case *kb.DocumentRetried:
		r.cfg.counts.retried.Add(1)
		r.requeue(ctx, e.ID, lane)
	case *kb.DocumentChunked:
		r.rate.add(stageShare, r.cfg.Now())
	case *kb.DocumentIndexed:
		r.rate.add(stageShare, r.cfg.Now())
		r.cfg.counts.ready.Add(1)
		r.stop(ctx, e.ID)
	case *kb.DocumentFailed:
		r.cfg.counts.failed.Add(1)
		r.stop(ctx, e.ID)
	case *kb.DocumentCancelled, *kb.DocumentUnchanged, *kb.DocumentDeleteRequested:
		r.stop(ctx, kb.Subject(e))
	}
}

func (r *runner) requeue(ctx actor.Context, id string, lane ingest.Lane) {
	r.stop(ctx, id)
	r.enqueue(id, lane)
}

// startQueued starts runs while there are permits, and returns how many documents still wait for one.
func (r *runner) startQueued(ctx actor.Context) (waiting sched.Demand) {
	for n := kb.PendingKeywordIndex; n <= kb.PendingReindex; n++ {
		waiting[n] = r.startStage(ctx, n)
	}
	return waiting
}

// startStage does the work of startQueued for the documents that need one stage.
func (r *runner) startStage(ctx actor.Context, stage kb.PendingStage) (waiting int) {
	now := r.cfg.Now()
	outages := r.outages()

	// Documents that cannot start yet return to the queue at the end, or the loop would meet them again.
	var postponed []string
	defer func() {
		for _, id := range postponed {
			r.queue.Add(id, stage, ingest.LaneBulk)
		}
	}()
	postpone := func(id string) {
		r.queue.Pop(stage)
		postponed = append(postponed, id)
	}

	for {
		id, ok := r.queue.Peek(stage)
		if !ok {
			return 0
		}

		d := r.kb.Document(id)
		switch {
		case d == nil || !d.State.Pending():
			r.queue.Pop(stage) // it was deleted or cancelled while it waited

		case r.children[id] != nil:
			postpone(id) // the previous run is still stopping

		case outages.blocking(d).Err != nil:
			r.tasks.wakeAt(now.Add(outagePoll))
			restIsBlocked := stage != kb.PendingKeywordIndex && outages.embedder.Err != nil
			if restIsBlocked && len(postponed) >= maxBatchDocuments {
				return 0 // the rest waits for the same service, and may be a million documents
			}
			postpone(id)

		case d.RetryAt.After(now) && !outages.hasRecoveredFor(d):
			r.tasks.wakeAt(d.RetryAt)
			postpone(id)

		case stage == kb.PendingReindex && !r.hasRoomForReread():
			return 0 // the end of a run leads here again

		case r.batches.isDue(d, stage):
			if r.batches.isFilling(stage) {
				return 0
			}
			if !r.batches.start(ctx, stage) {
				return r.queue.StageLen(stage)
			}

		default:
			c := &child{}
			c.permit = r.acquirePermit(stage, func() { r.Tell(&permitLostMsg{id, c}) })
			if c.permit == nil {
				return r.queue.StageLen(stage)
			}
			r.queue.Pop(stage)
			r.start(ctx, d, c)
		}
	}
}

// start commits the start of a run before it spawns the child, so that a run which crashes the process is counted.
func (r *runner) start(ctx actor.Context, d *kb.Document, c *child) {
	events, err := r.kb.Documents.Start(d.ID, ids.NewAttempt(r.scope()))
	if err != nil {
		c.permit.Release()
		return
	}

	r.addChild(d.ID, c)
	wr, err := r.host.appendEvents(grain.System, events)
	if err != nil {
		c.permit.Release()
		return
	}
	if d.Runs == 0 {
		r.cfg.Pipeline.ObserveStep(context.Background(), ingest.StepWait, d.Updated)
	}

	started := r.kb.Document(d.ID)
	c.run = r.runID(started, started.Attempt)
	wr.Done = func(err error) {
		// The document may have been cancelled during the commit.
		isWanted := r.children[d.ID] == c && started.State.Processing()
		if err == nil && isWanted {
			c.pid = ctx.Spawn(r.childProps(r.kb.Document(d.ID), c.permit))
			return
		}
		c.permit.Release()
	}
	r.Flush()
}

func (r *runner) addChild(id string, c *child) {
	if r.children == nil {
		r.children = make(map[string]*child)
	}
	r.children[id] = c
	delete(r.batches.rejected, id)
}

func (r *runner) runID(d *kb.Document, attempt string) ingest.RunID {
	return ingest.RunID{Doc: d.ID, Version: d.Version, Attempt: attempt, Epoch: r.Fence().Epoch}
}

// newJob describes a run in the serving generation.
func (r *runner) newJob(d *kb.Document, call settings.Config, permit *sched.Permit) ingest.Job {
	model := r.cfg.Models.Of(r.kb)
	j := newJob(r.base, r.settings, d, model.Ingest(), r.settings.effective(call), permit)
	j.MaxDescriptions = r.settings.maxDescriptions()
	j.Vision = r.settings.vision()
	j.OnlyScans = r.settings.readsOnlyScans()

	switch {
	case d != nil && d.Reread.Pending:
		// The old text serves meanwhile, and its vectors are only reused by their own model.
		j.Model, j.LowPriority = model, true
	case model.Interim != nil:
		j.Vectors = "" // interim vectors stay in the index
	}
	return j
}

// childProps returns the props of the child actor that processes a document.
func (r *runner) childProps(d *kb.Document, permit *sched.Permit) *actor.Props {
	var call settings.Config
	if d.Chunking != nil {
		call.Chunking = *d.Chunking
	}

	j := r.newJob(d, call, permit)
	j.Batchable = r.isBacklogged()
	j.IsSmallUpload = r.isSmallUpload(d)
	if d.Error == nil { // after a failure the kept chunks may be wrong
		j.Chunked = r.index.Chunks(d.Attempt)
	}
	return j.Task().Props(context.Background())
}

// newJob describes a run or a build of one document.
func newJob(
	b *base,
	tenant *tenantSettings,
	d *kb.Document,
	model *models.Model,
	eff settings.Effective,
	permit *sched.Permit,
) ingest.Job {
	return ingest.Job{
		Pipeline: b.cfg.Pipeline,
		Model:    model,
		Scope:    b.scope(),
		Fence:    b.Fence(),
		KB:       b.ID().ID,
		Doc:      d,
		Options:  ingest.ChunkOptions(eff),
		Fields:   b.kb.Config().Fields.Rules(),
		Permit:   permit,
		Profile:  tenant.profile,
		MaxSlots: int(tenant.limits().ConcurrentProcessing),
		Vectors:  b.kb.Generations.Serving().Vectors,
		Report:   b.Tell,

		RecordWrite: b.vectorWriteReporter(b.kb.Generations.Serving().ID),
	}
}

// stop ends a document's run, if it has one.
func (r *runner) stop(ctx actor.Context, id string) {
	if c := r.children[id]; c != nil {
		delete(r.children, id)
		switch {
		case c.batch != nil:
			c.batch.drop()
		case c.pid != nil:
			ctx.Stop(c.pid) // the run releases its permit when it has ended
		default:
			c.permit.Release()
		}
	}
	r.progress.remove(id)
}

func (r *runner) stopAll(ctx actor.Context) {
	for id := range r.children {
		r.stop(ctx, id)
	}
}

// clear stops all runs and empties the queue.
func (r *runner) clear(ctx actor.Context) {
	r.stopAll(ctx)
	r.queue = ingest.RunQueue{}
}

// interruptAll stops all runs and marks them, so that the next activation on this node does not count them as crashes.
func (r *runner) interruptAll(ctx actor.Context) {
	for id, c := range r.children {
		r.cfg.Pipeline.Runs.MarkInterrupted(c.run.Attempt)
		r.stop(ctx, id)
	}
}

// supervisor returns the strategy for crashed runs: restart with exponential backoff, and finally fail the version.
func (r *runner) supervisor() *supervise.Backoff {
	if r.backoff == nil {
		r.backoff = &supervise.Backoff{
			Initial:    time.Second,
			Max:        time.Minute,
			Factor:     2,
			Jitter:     0.5,
			ResetAfter: 10 * time.Minute,
			MaxRetries: 3,
			OnRetry:    r.logCrash,
			OnGiveUp:   r.failCrashed,
		}
	}
	return r.backoff
}

func (r *runner) logCrash(pid *actor.PID, failure int, delay time.Duration, reason any) {
	r.Log().Error("processing crashed; will retry",
		"child", pid.GetId(), "crashes", failure, "delay", delay, "reason", reason)
}

// failCrashed fails the document of a child that has used up its restarts.
func (r *runner) failCrashed(pid *actor.PID, reason any) {
	for _, c := range r.children {
		if c.pid == nil || !c.pid.Equal(pid) {
			continue
		}

		r.fail(&ingest.FailedReport{
			RunID: c.run,
			Cause: fmt.Errorf("%v", reason),
			Err: kb.DocumentError{
				Reason:  kb.ReasonCrashed,
				Stage:   kb.StageRun,
				Message: "processing this document failed unexpectedly, several times",
			},
		})
		return
	}
}
