package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/ids"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// rebuilder reindexes existing documents: for the next generation, and for the serving one if their vectors are
// from another model. Builds have a lower priority than ingestion, for both permits and CPU slots.
type rebuilder struct {
	part
	host      recorder
	settings  *tenantSettings
	index     *kbindex.Manager
	collector *collector

	plan       *buildPlan // nil until needed; see ensurePlan
	collecting string     // model whose vectors are being deleted
	published  bool       // the node's buildBoard has an entry for this knowledge base
}

// buildPlan lists the documents that generations lack.
type buildPlan struct {
	serving    ingest.BuildQueue            // documents that only keyword search finds
	interim    ingest.BuildQueue            // documents with vectors of the interim model
	next       ingest.BuildQueue            // documents that the next generation lacks
	runs       map[string]*ingest.Build     // by document id
	rechunked  map[string]*ingest.Rechunked // by document id: chunked again, but not embedded yet
	retryAt    time.Time                    // when building continues after a failure
	failures   int                          // consecutive
	waitReason string                       // of the last failure
	speed      ingest.Speed                 // of replacing interim vectors
}

// builtMsg carries the result of a build to the mailbox.
type builtMsg struct {
	*ingest.BuildResult
	owner *rebuilder
}

// ensurePlan returns the plan.
func (r *rebuilder) ensurePlan() *buildPlan {
	if r.plan == nil {
		r.plan = &buildPlan{runs: make(map[string]*ingest.Build), rechunked: make(map[string]*ingest.Rechunked)}
		r.enqueueAll()
	}
	return r.plan
}

func (r *rebuilder) enqueueAll() {
	model, vectors, building := r.cfg.Models.Of(r.kb), r.kb.Generations.Serving().Vectors, r.kb.Generations.Building() != nil
	for d := range r.kb.Documents.Where(func(d *kb.Document) bool { return d.HasStaleVectors(model.Name(), vectors) || building && d.Unbuilt() }) {
		r.enqueue(strings.Clone(d.ID), d)
	}
}

// enqueue puts a document into the queues that its state calls for. d is nil for a deleted document.
func (r *rebuilder) enqueue(id string, d *kb.Document) {
	b := r.plan
	if b.runs[id] != nil {
		return // finish queues it again if necessary
	}
	b.dequeue(id)
	switch model := r.cfg.Models.Of(r.kb); {
	case model.IsInterim(d):
		b.interim.Add(id, d.Live.Chunks)
	case d.HasStaleVectors(model.Name(), r.kb.Generations.Serving().Vectors):
		b.serving.Add(id, d.Live.Chunks)
	}
	if r.kb.Generations.Building() != nil && d.Unbuilt() {
		b.next.Add(id, d.Live.Chunks)
	}
}

func (b *buildPlan) dequeue(id string) {
	b.serving.Remove(id)
	b.interim.Remove(id)
	b.next.Remove(id)
}

// replan rebuilds the queues after the set of generations has changed, and cancels obsolete builds.
func (r *rebuilder) replan() {
	b := r.plan
	if b == nil {
		return
	}
	next := r.kb.Generations.Building()
	for _, run := range b.runs {
		if run.Generation.ID != r.kb.Generations.Serving().ID && (next == nil || next.ID != run.Generation.ID) {
			run.Cancel()
		}
	}
	for id, chunks := range b.rechunked {
		if next == nil || next.ID != chunks.Generation {
			delete(b.rechunked, id)
			r.collector.collect(kb.Garbage{Attempts: []string{chunks.Attempt}})
		}
	}
	b.serving, b.interim, b.next, b.retryAt, b.failures, b.waitReason = ingest.BuildQueue{}, ingest.BuildQueue{}, ingest.BuildQueue{}, time.Time{}, 0, ""
	r.enqueueAll()
}

// trackCommits updates the plan for committed writes. Events that change many documents lead to replan instead.
func (r *rebuilder) trackCommits(done []*grain.Write) {
	for _, wr := range done {
		for _, e := range wr.Effects {
			if !kb.AffectsManyDocuments(e.Event) {
				r.trackDocument(e)
			}
		}
	}
}

// trackDocument updates the plan for a committed change of a document.
func (r *rebuilder) trackDocument(e grain.Effect) {
	id := e.DocumentID()
	if id == "" || r.plan == nil {
		return
	}
	b := r.plan
	if run := b.runs[id]; run != nil && !run.Matches(e.After) {
		run.Cancel()
	}
	if chunks := b.rechunked[id]; chunks != nil && (!e.After.UsesAttempt(chunks.From) || r.kb.Generations.Building() == nil || r.kb.Generations.Building().ID != chunks.Generation) {
		delete(b.rechunked, id)
		r.collector.collect(kb.Garbage{Attempts: []string{chunks.Attempt}})
	}
	r.enqueue(id, e.After)
}

// hasGenerationWork reports whether the state alone shows pending work: unused vectors to delete, or a
// generation that will be promoted automatically.
func hasGenerationWork(k *kb.KB) bool {
	next := k.Generations.Building()
	return len(k.Generations.UnusedModels()) > 0 || next != nil && !next.Paused && !next.Hold
}

// hasPendingWork reports whether there is work that proceeds without a request.
func (r *rebuilder) hasPendingWork() bool {
	b, next := r.plan, r.kb.Generations.Building()
	return hasGenerationWork(r.kb) || r.hasUncommittedInterim() ||
		b != nil && (len(b.runs)+b.serving.Len()+b.interim.Len() > 0 || next != nil && !next.Paused && b.next.Len() > 0)
}

// hasQueued reports whether advance may have something to do.
func (r *rebuilder) hasQueued() bool {
	b, next := r.ensurePlan(), r.kb.Generations.Building()
	return b.serving.Len()+b.interim.Len() > 0 || next != nil && !next.Paused || r.targetModel(r.kb.Config()) != r.recordedModel()
}

// advance begins, builds and promotes generations as far as possible. It returns how many documents wait for a permit.
func (r *rebuilder) advance() (waiting int) {
	r.migrateModel()
	waiting = r.startBuilds()
	r.promoteIfComplete()
	return waiting
}

// startBuilds starts builds while there are permits, and returns how many documents wait for one.
func (r *rebuilder) startBuilds() (waiting int) {
	b, now := r.ensurePlan(), r.cfg.Now()
	switch {
	case b.retryAt.After(now):
		r.tasks.wakeAt(b.retryAt)
		return 0
	case !r.cfg.Upgraded():
		if b.serving.Len() > 0 {
			r.tasks.wakeAt(now.Add(upgradePoll))
		}
		return 0
	}
	for {
		gen, queue := r.nextQueue()
		if queue == nil {
			return 0
		}
		id, _ := queue.Peek()
		ctx, cancel := context.WithCancel(r.tasks.context())
		permit := r.cfg.Permits.TryAcquire(r.permitKey(), sched.Requester{KB: r.ID().ID}, kb.PendingReindex, r.settings.maxRuns(), cancel)
		if permit == nil {
			cancel()
			return queue.Len()
		}
		b.dequeue(id)
		run := &ingest.Build{Job: r.newJob(r.kb.Document(id), gen, permit), Generation: gen, Serving: queue != &b.next,
			ReplacesInterim: queue == &b.interim, NewAttempt: ids.NewAttempt(r.scope()), Cancel: cancel}
		if !run.Serving {
			run.Rechunked = b.rechunked[id]
		}
		if run.ReplacesInterim {
			run.Speed = &b.speed
		}
		b.runs[id] = run
		r.launch(ctx, run)
	}
}

// nextQueue returns the most urgent queue that a build can start from, or nil.
func (r *rebuilder) nextQueue() (kb.Generation, *ingest.BuildQueue) {
	b, serving, next := r.plan, r.kb.Generations.Serving(), r.kb.Generations.Building()
	switch {
	case b.serving.Len() > 0 && r.mayBuild(serving):
		return serving, &b.serving
	case b.interim.Len() > 0 && r.mayBuild(serving) && r.hasSpareCapacity(serving):
		return serving, &b.interim
	case next != nil && !next.Paused && b.next.Len() > 0 && r.mayBuild(*next) && r.hasSpareCapacity(*next):
		return *next, &b.next
	}
	return serving, nil
}

// mayBuild reports whether documents can be built for a generation now.
func (r *rebuilder) mayBuild(gen kb.Generation) bool {
	d := r.modelOf(gen)
	switch {
	case gen.Model != "" && gen.Model != d.Name() && gen.ID != r.kb.Generations.Serving().ID:
		return false // this node lacks the model; see migrateModel
	case r.collecting != "" && r.collecting == gen.Model:
		return false // the model's old vectors are being deleted
	case gen.Vectors != "" && r.collector.isRemovingOrphans():
		return false // the scan would mistake the vectors of a new model for orphans
	case gen.Chunking != nil && !r.collector.hasSwept():
		r.collector.sweepOnce() // a later sweep would mistake the builds' attempts for leftovers
		return false
	case d.Outage != nil && d.Outage().Err != nil, gen.Vectors != "" && r.cfg.Vectors != nil && r.cfg.Vectors.Outage().Err != nil:
		r.tasks.wakeAt(r.cfg.Now().Add(outagePoll))
		return false
	}
	return true
}

func (r *rebuilder) launch(ctx context.Context, b *ingest.Build) {
	ended := r.cfg.Pipeline.Runs.Begin(b.Scope, b.Doc.Live.Attempt)
	go func() {
		defer b.Cancel()
		m := &builtMsg{owner: r, BuildResult: b.Run(ctx)}
		if m.Err != nil && ctx.Err() != nil {
			m.Err = ctx.Err()
		}
		b.Permit.Release()
		ended()
		r.Tell(m)
	}()
}

// newJob describes the build of one document for a generation.
func (r *rebuilder) newJob(d *kb.Document, gen kb.Generation, permit *sched.Permit) ingest.Job {
	var own, call settings.Config
	if gen.Chunking != nil {
		own.Chunking = *gen.Chunking
	}
	if d.Chunking != nil {
		call.Chunking = *d.Chunking
	}
	live := *d
	live.MediaType = d.LiveType()
	j := newJob(r.base, r.settings.limits(), &live, r.modelOf(gen), r.settings.resolve(own, call), permit)
	j.Report, j.LowPriority, j.Vectors = func(any) {}, true, gen.Vectors
	return j
}

// finish records the result of a build.
func (r *rebuilder) finish(m *builtMsg) {
	b, id := r.plan, m.Build.Doc.ID
	delete(b.runs, id)
	var events []kb.Event
	if m.Err == nil {
		if events, m.Err = r.kb.Generations.DocumentIsBuilt(m.Event); m.Err != nil {
			r.enqueue(id, r.kb.Document(id))
		}
	}
	current := m.Build.Matches(r.kb.Document(id)) && (m.Build.Serving || r.kb.Generations.Building() != nil && r.kb.Generations.Building().ID == m.Build.Generation.ID)
	switch {
	case m.Err == nil:
		b.failures, b.waitReason = 0, ""
		if !m.Build.Serving {
			delete(b.rechunked, id)
		}
		if m.Segment != nil {
			r.index.AddSegment(m.Event.Live.Attempt, m.Event.Live.Model, m.Segment)
		}
		r.host.record(events, nil)
	case m.Rechunked != nil && !current:
		delete(b.rechunked, id)
		r.collector.collect(kb.Garbage{Attempts: []string{m.Rechunked.Attempt}})
	case m.Rechunked != nil:
		b.rechunked[id] = m.Rechunked
	}
	if m.Err != nil {
		r.scheduleRetry(m, current)
	}
}

// scheduleRetry queues a document again after a failed build. A real failure also backs off all building.
func (r *rebuilder) scheduleRetry(m *builtMsg, current bool) {
	b, id := r.plan, m.Build.Doc.ID
	r.enqueue(id, r.kb.Document(id))
	switch {
	case errors.Is(m.Err, journal.ErrFenced):
		r.Tell(&grain.FenceLost{Fence: r.Fence()})
	case !current, errors.Is(m.Err, ingest.ErrYielded), errors.Is(m.Err, kb.ErrStale), errors.Is(m.Err, context.Canceled):
	default:
		b.failures++
		b.waitReason = ingest.DocumentError(m.Err).Reason
		b.retryAt = r.cfg.Now().Add(max(r.cfg.Retry.Delay(b.failures, r.cfg.Jitter()), ingest.RetryAfter(m.Err)))
		r.Log().Warn("failed to reindex a document; will retry", "document", id, "reason", b.waitReason, "error", m.Err)
	}
}

// uncommittedAttempts returns the attempts that builds are writing, which the journal does not know yet.
func (r *rebuilder) uncommittedAttempts() (ids []string) {
	if r.plan == nil {
		return nil
	}
	for _, run := range r.plan.runs {
		ids = append(ids, run.NewAttempt)
	}
	for _, chunks := range r.plan.rechunked {
		ids = append(ids, chunks.Attempt)
	}
	return ids
}

// cancelAll cancels the running builds. Their documents stay unbuilt, so they are built again later.
func (r *rebuilder) cancelAll() {
	if r.plan != nil {
		for _, run := range r.plan.runs {
			run.Cancel()
		}
	}
}

// publish updates this knowledge base's entry on the node's buildBoard.
func (r *rebuilder) publish() { r.setPublished(r.currentBuild()) }

func (r *rebuilder) close() { r.setPublished(nil) }

func (r *rebuilder) setPublished(b *granaryv1.GenerationBuild) {
	if b == nil && !r.published {
		return // nearly every commit gets here, and must not contend for the board's lock
	}
	r.published = b != nil
	r.cfg.counts.builds.set(r, b)
}

// currentBuild describes the build in progress, or returns nil. It runs after every commit, so it reads the
// queues and does not scan the documents.
func (r *rebuilder) currentBuild() *granaryv1.GenerationBuild {
	b := r.plan
	if b == nil || !r.CanDecide() || r.kb.Exists() != nil {
		return nil
	}
	gen, state, remaining := r.kb.Generations.Serving(), granaryv1.GenerationState_GENERATION_STATE_SERVING, r.keywordOnlyCount()+r.interimCount()
	if next := r.kb.Generations.Building(); next != nil {
		remaining = b.next.Len()
		for id := range b.runs {
			if r.kb.Document(id).Unbuilt() {
				remaining++
			}
		}
		gen, state = *next, buildState(next, remaining == 0)
	} else if remaining == 0 {
		return nil
	}
	return &granaryv1.GenerationBuild{Tenant: "tenants/" + r.ID().Tenant, KnowledgeBase: wire.KBName(r.ID().ID), Number: gen.ID, State: state,
		Model: cmp.Or(gen.Model, r.servingModel()), DocumentCount: int64(r.kb.Documents.Len()), RemainingCount: int64(remaining),
		BeginTime: wire.Timestamp(gen.Begun), WaitReason: r.waitReason(gen), InterimCount: int64(r.interimCount())}
}
