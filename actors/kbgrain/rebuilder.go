package kbgrain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/internal/ids"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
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
	switcher  *switcher

	plan       buildPlan
	batches    buildBatcher
	collecting string // model whose vectors are being deleted
	published  bool   // the node's buildBoard has an entry for this knowledge base
}

// buildPlan is the progress of the builds. It lists no documents, because the state shows which need a build.
type buildPlan struct {
	lastStarted [buildKinds]int64            // CreatedSeq, after which the search for the next document begins
	runs        map[string]*ingest.Build     // by document id
	rechunked   map[string]*ingest.Rechunked // by document id: chunked again, but not embedded yet
	permits     int                          // held by the runs; a batch has one for all its documents
	retryAt     time.Time                    // when building continues after a failure
	failures    int                          // consecutive
	waitReason  string                       // of the last failure
	speed       ingest.Speed                 // of replacing interim vectors
	rate        rateMeter                    // of all builds together
}

// hasUncommittedGeneration reports whether a pending commit changes the set of generations. A build would then write data
// for a generation that may never exist.
func (r *rebuilder) hasUncommittedGeneration() bool {
	return slices.ContainsFunc(r.Uncommitted(), func(w *grain.Write) bool {
		return slices.ContainsFunc(w.Effects, func(e grain.Effect) bool {
			_, begun := e.Event.(*kb.GenerationBegun)
			return begun || e.Bulk != nil
		})
	})
}

// replan cancels obsolete builds after a change of the set of generations was committed.
func (r *rebuilder) replan() {
	b, next := &r.plan, r.kb.Generations.Building()
	for _, run := range b.runs {
		if run.Generation.ID != r.kb.Generations.Serving().ID && (next == nil || next.ID != run.Generation.ID) {
			run.Cancel()
		}
	}
	for id, chunks := range b.rechunked {
		if next == nil || next.ID != chunks.Generation {
			r.discardRechunked(id, chunks)
		}
	}
	b.lastStarted, b.retryAt, b.failures, b.waitReason = [buildKinds]int64{}, time.Time{}, 0, ""
	b.rate = rateMeter{}
	r.batches.failures = nil
}

func (r *rebuilder) discardRechunked(id string, chunks *ingest.Rechunked) {
	delete(r.plan.rechunked, id)
	r.collector.collect(kb.Garbage{Attempts: []string{chunks.Attempt}})
}

// trackCommits cancels the builds of documents that have changed.
func (r *rebuilder) trackCommits(done []*grain.Write) {
	for _, wr := range done {
		for _, e := range wr.Effects {
			id := e.DocumentID()
			if run := r.plan.runs[id]; run != nil && !run.Matches(r.kb.Document(id)) {
				run.Cancel()
			}
			if chunks := r.plan.rechunked[id]; chunks != nil && !r.kb.Document(id).UsesAttempt(chunks.From) {
				r.discardRechunked(id, chunks)
			}
		}
	}
}

// hasGenerationWork reports whether the state alone shows pending work: unused vectors to delete, or a
// generation that will be promoted automatically.
func hasGenerationWork(k *kb.KB) bool {
	next := k.Generations.Building()
	return len(k.Generations.UnusedModels()) > 0 || next != nil && !next.Paused && !next.Hold
}

// hasPendingWork reports whether there is work that proceeds without a request.
func (r *rebuilder) hasPendingWork() bool {
	return hasGenerationWork(r.kb) || len(r.plan.runs) > 0 || r.hasUnbuilt()
}

// hasUnbuilt reports whether documents need a build that is not paused.
func (r *rebuilder) hasUnbuilt() bool {
	c := r.countUnbuilt()
	return c.stale() > 0 || c.next > 0 && !r.kb.Generations.Building().Paused
}

// hasQueued reports whether advance may have something to do.
func (r *rebuilder) hasQueued() bool {
	next := r.kb.Generations.Building()
	return r.hasUnbuilt() || next != nil && !next.Paused || r.targetModel(r.kb.Config()) != r.recordedModel()
}

// advance begins, builds and promotes generations as far as possible. It returns how many documents wait for a permit.
func (r *rebuilder) advance(parent actor.Context) (waiting int) {
	r.migrateModel()
	waiting = r.startBuilds(parent)
	r.promoteIfComplete()
	return waiting
}

// startBuilds starts builds while there are permits, and returns how many documents wait for one.
func (r *rebuilder) startBuilds(parent actor.Context) (waiting int) {
	b, now := &r.plan, r.cfg.Now()
	if b.runs == nil {
		b.runs, b.rechunked = make(map[string]*ingest.Build), make(map[string]*ingest.Rechunked)
	}
	switch {
	case !r.hasUnbuilt() || r.hasUncommittedGeneration():
		return 0
	case b.retryAt.After(now):
		r.tasks.wakeAt(b.retryAt)
		return 0
	case !r.cfg.Allows(kb.FeatureReindexing):
		if r.countUnbuilt().keywordOnly > 0 {
			r.tasks.wakeAt(now.Add(upgradePoll))
		}
		return 0
	}

	// Other nodes can work on more batches, which later messages start.
	maxBuilds := maxRunningBuilds + min(len(b.runs), r.settings.profile.ExtraRuns()*maxBatchDocuments)
	for {
		gen, kind, waiting := r.mostUrgent()
		if waiting == 0 || len(b.runs) >= maxBuilds {
			return 0
		}
		ctx, cancel := context.WithCancel(r.tasks.ctx)
		permit := r.cfg.Permits.TryAcquire(
			r.permitKey(),
			sched.Requester{KB: r.ID().ID},
			kb.PendingReindex,
			r.settings.maxRuns(),
			cancel,
		)
		if permit == nil {
			cancel()
			return waiting
		}

		docs := r.takeNext(gen, kind, waiting)
		r.launch(ctx, parent, r.newBuilds(docs, gen, kind, permit, cancel))
	}
}

// newBuilds describes the builds of documents that share a permit and their chunking settings.
func (r *rebuilder) newBuilds(
	docs []*kb.Document,
	gen kb.Generation,
	kind buildKind,
	permit *sched.Permit,
	cancel context.CancelFunc,
) (builds ingest.BuildBatch) {
	job, nextAttempt := r.newJob(docs[0], gen, permit), ids.NewAttempts(r.scope())
	for _, d := range docs {
		live := *d
		live.MediaType = d.LiveType()
		job.Doc = &live

		build := &ingest.Build{
			Job:             job,
			Generation:      gen,
			Serving:         kind != buildNext,
			ReplacesInterim: kind == buildInterim,
			NewAttempt:      nextAttempt(),
			Cancel:          cancel,
		}
		if !build.Serving {
			build.Rechunked = r.plan.rechunked[d.ID]
		}
		if build.ReplacesInterim {
			build.Speed = &r.plan.speed
		}
		builds = append(builds, build)
	}
	return builds
}

// mostUrgent returns the first kind of build that can start, and how many documents wait for it.
func (r *rebuilder) mostUrgent() (gen kb.Generation, kind buildKind, waiting int) {
	c, serving, next := r.countUnbuilt(), r.kb.Generations.Serving(), r.kb.Generations.Building()
	if n := r.countWaiting(buildKeywordOnly, c.keywordOnly); n > 0 && r.mayBuild(serving) {
		return serving, buildKeywordOnly, n
	}
	if n := r.countWaiting(buildInterim, c.interim); n > 0 && r.mayBuild(serving) && r.hasSpareCapacity(serving) {
		return serving, buildInterim, n
	}
	if n := r.countWaiting(buildNext, c.next); n > 0 && !next.Paused && r.mayBuild(*next) && r.hasSpareCapacity(*next) {
		return *next, buildNext, n
	}
	return gen, kind, 0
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
	case d.Outage != nil && d.Outage().Err != nil,
		gen.Vectors != "" && r.cfg.Vectors != nil && r.cfg.Vectors.Outage().Err != nil:
		r.tasks.wakeAt(r.cfg.Now().Add(outagePoll))
		return false
	}
	return true
}

// launch runs one build, or several as a batch, in a child actor.
func (r *rebuilder) launch(ctx context.Context, parent actor.Context, builds ingest.BuildBatch) {
	lead := builds[0]
	task := ingest.Task{Lead: &lead.Job}
	for _, b := range builds {
		r.plan.runs[b.Doc.ID] = b
		task.Attempts = append(task.Attempts, b.Doc.Live.Attempt)
	}
	r.plan.permits++
	r.plan.rate.start(r.cfg.Now())

	var results []*ingest.BuildResult
	task.Run = func(ctx context.Context) {
		defer lead.Permit.Release()
		results = builds.Run(ctx)
	}

	r.tasks.spawn(ctx, parent, task, func(crash error) {
		defer lead.Cancel()
		if crash != nil {
			results = builds.Fail(crash)
		}
		for _, result := range results {
			if result.Err != nil && ctx.Err() != nil {
				result.Err = ctx.Err()
			}
		}

		// If the results are dropped, the next activation's sweep collects what the builds wrote.
		if r.CanDecide() {
			r.finish(results)
		}
	})
}

// newJob describes a build for a generation, with the chunking settings of a document.
func (r *rebuilder) newJob(d *kb.Document, gen kb.Generation, permit *sched.Permit) ingest.Job {
	var own, call settings.Config
	if gen.Chunking != nil {
		own.Chunking = *gen.Chunking
	}
	if d.Chunking != nil {
		call.Chunking = *d.Chunking
	}
	j := newJob(r.base, r.settings, d, r.modelOf(gen), r.settings.resolve(own, call), permit)
	j.Report, j.LowPriority, j.Vectors = r.forwardDerived, true, gen.Vectors
	j.RecordWrite = r.vectorWriteReporter(gen.ID)
	j.MaxDescriptions = r.settings.maxDescriptions()
	j.Vision = r.settings.vision()
	j.OnlyScans = r.settings.readsOnlyScans()
	return j
}

// finish records the results of a build or a batch, in one commit.
func (r *rebuilder) finish(results []*ingest.BuildResult) {
	r.plan.permits--

	var events []kb.Event
	var failed *ingest.BuildResult
	for _, result := range results {
		events = append(events, r.settle(result)...)

		isFailure := r.isFailure(result)
		if isFailure {
			failed = result
		}
		if isBatch := len(results) > 1; isBatch {
			r.batches.observe(result, isFailure, r.cfg.Now())
		}
		if errors.Is(result.Err, storeapi.ErrFenced) {
			r.Tell(&grain.FenceLost{Fence: r.Fence()})
		}
	}

	r.host.record(events, nil)
	if failed != nil {
		r.backOff(failed)
	}
	if !r.hasUnbuilt() {
		r.plan.rate = rateMeter{}
	}
}

// settle ends one build. It returns its events, or else keeps or discards what it has stored.
func (r *rebuilder) settle(m *ingest.BuildResult) (events []kb.Event) {
	b, id := &r.plan, m.Build.Doc.ID
	delete(b.runs, id)
	if m.Err == nil {
		events, m.Err = r.kb.Generations.DocumentIsBuilt(m.Event)
	}

	switch {
	case m.Err == nil:
		b.failures, b.waitReason = 0, ""
		b.rate.add(1, r.cfg.Now())
		delete(r.batches.failures, id)
		if !m.Build.Serving {
			delete(b.rechunked, id)
		}
		if m.Segment != nil {
			r.index.AddSegment(m.Event.Live.Attempt, m.Event.Live.Model, m.Segment)
		}
	case m.Rechunked != nil && !r.isCurrent(m.Build):
		r.discardRechunked(id, m.Rechunked)
	case m.Rechunked != nil:
		b.rechunked[id] = m.Rechunked
	}
	return events
}

// isCurrent reports whether the version and the generation of a build still exist.
func (r *rebuilder) isCurrent(b *ingest.Build) bool {
	next := r.kb.Generations.Building()
	return b.Matches(r.kb.Document(b.Doc.ID)) && (b.Serving || next != nil && next.ID == b.Generation.ID)
}

// isFailure reports whether a build has failed, and was not only obsolete, interrupted or left out of its batch.
func (r *rebuilder) isFailure(m *ingest.BuildResult) bool {
	harmless := []error{
		nil,
		ingest.ErrYielded,
		ingest.ErrNeedsOwnBuild,
		kb.ErrStale,
		context.Canceled,
		storeapi.ErrFenced,
	}
	return !slices.ContainsFunc(harmless, func(err error) bool { return errors.Is(m.Err, err) }) && r.isCurrent(m.Build)
}

// backOff delays all building after a failure.
func (r *rebuilder) backOff(m *ingest.BuildResult) {
	b := &r.plan
	b.failures++
	b.waitReason = ingest.DocumentError(m.Err).Reason
	b.retryAt = r.cfg.Now().Add(max(r.cfg.Retry.Delay(b.failures, r.cfg.Jitter()), ingest.RetryAfter(m.Err)))
	r.Log().Warn("failed to reindex a document; will retry",
		"document", m.Build.Doc.ID, "reason", b.waitReason, "error", m.Err)
}

// uncommittedAttempts returns the attempts that builds are writing, which the journal does not know yet.
func (r *rebuilder) uncommittedAttempts() (ids []string) {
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
	for _, run := range r.plan.runs {
		run.Cancel()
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

// currentBuild describes the build in progress, or returns nil.
func (r *rebuilder) currentBuild() *granaryv1.GenerationBuild {
	if !r.CanDecide() || r.kb.Exists() != nil {
		return nil
	}
	unbuilt := r.countUnbuilt()
	gen, state, remaining := r.kb.Generations.Serving(), granaryv1.GenerationState_GENERATION_STATE_SERVING, unbuilt.stale()
	if next := r.kb.Generations.Building(); next != nil {
		remaining = unbuilt.next
		gen, state = *next, buildState(next, remaining == 0)
	} else if remaining == 0 {
		return nil
	}
	return &granaryv1.GenerationBuild{
		Tenant:         "tenants/" + r.ID().Tenant,
		KnowledgeBase:  wire.KBName(r.ID().ID),
		Number:         gen.ID,
		State:          state,
		Model:          cmp.Or(gen.Model, r.servingModel()),
		DocumentCount:  int64(r.kb.Documents.Len()),
		RemainingCount: int64(remaining),
		BeginTime:      wire.Timestamp(gen.Begun),
		WaitReason:     r.waitReason(gen),
		InterimCount:   int64(unbuilt.interim),
	}
}
