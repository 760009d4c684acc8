package kbgrain

import (
	"context"
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
)

// Documents that are there are built for another generation, or for the one that serves if
// they have vectors of another model. That goes behind all that people add: in the turns for
// places, and in the turns for slots.

// builds is what generations lack of documents.
type builds struct {
	serving  buildQueue                   // documents that are found by their words only
	next     buildQueue                   // those that the generation being built lacks
	runs     map[string]*ingest.Build     // by document
	begun    map[string]*ingest.Rechunked // documents that are cut anew, and not embedded yet
	again    time.Time                    // when building goes on after a failure
	failures int                          // in a row
	waits    string                       // why building waits
}

// buildQueue is documents in turn.
type buildQueue struct {
	order []string
	in    map[string]struct{}
}

func (q *buildQueue) add(id string) {
	if _, there := q.in[id]; there {
		return
	}
	if q.in == nil {
		q.in = make(map[string]struct{})
	}
	q.in[id] = struct{}{}
	q.order = append(q.order, id)
}

func (q *buildQueue) drop(id string) { delete(q.in, id) }

// first is whose turn it is; it leaves the queue by drop.
func (q *buildQueue) first() (id string, ok bool) {
	for len(q.order) > 0 {
		if _, there := q.in[q.order[0]]; there {
			return q.order[0], true
		}
		q.order = q.order[1:]
	}
	q.order = nil
	return "", false
}

func (q *buildQueue) len() int { return len(q.in) }

// builds gives what is to be built, looking at all documents when that is not known.
func (g *kbGrain) builds() *builds {
	w := g.ensureWork()
	if w.builds == nil {
		w.builds = &builds{runs: make(map[string]*ingest.Build), begun: make(map[string]*ingest.Rechunked)}
		for d := range g.kb.All {
			g.enqueueBuild(d.ID, d)
		}
	}
	return w.builds
}

// enqueueBuild puts a document where it stands now; nil: it is gone.
func (g *kbGrain) enqueueBuild(id string, d *kb.Document) {
	b := g.work.builds
	if b.runs[id] != nil {
		return // when that has ended
	}
	b.serving.drop(id)
	b.next.drop(id)
	if d.ByOther(g.servingModel(), g.kb.Serving().Vectors) {
		b.serving.add(id)
	}
	if g.kb.Building() != nil && d.Unbuilt() {
		b.next.add(id)
	}
}

// replanBuilds looks at all documents again, since they are built for other generations now.
func (g *kbGrain) replanBuilds() {
	b := g.work.builds
	if b == nil {
		return
	}
	next := g.kb.Building()
	for _, run := range b.runs {
		if run.Generation.ID != g.kb.Serving().ID && (next == nil || next.ID != run.Generation.ID) {
			run.Cancel()
		}
	}
	for id, r := range b.begun {
		if next == nil || next.ID != r.Generation {
			delete(b.begun, id)
			g.collect(kb.Garbage{Attempts: []string{r.Attempt}})
		}
	}
	b.serving, b.next, b.again, b.failures, b.waits = buildQueue{}, buildQueue{}, time.Time{}, 0, ""
	for d := range g.kb.All {
		g.enqueueBuild(d.ID, d)
	}
}

// followBuild notes what became of a document that may be in the queues, or being built.
func (g *kbGrain) followBuild(e grain.Effect) {
	id := e.DocumentID()
	if id == "" || g.work.builds == nil {
		return
	}
	b := g.work.builds
	if run := b.runs[id]; run != nil && !run.Matches(e.After) {
		run.Cancel()
	}
	if r := b.begun[id]; r != nil && (!e.After.Shows(r.From) || g.kb.Building() == nil || g.kb.Building().ID != r.Generation) {
		delete(b.begun, id)
		g.collect(kb.Garbage{Attempts: []string{r.Attempt}})
	}
	g.enqueueBuild(id, e.After)
}

// owesBuilds reports whether there is something to build that nobody has to ask for.
func (g *kbGrain) owesBuilds() bool {
	next := g.kb.Building()
	goesOn := next != nil && !next.Paused
	if len(g.kb.UnusedModels()) > 0 {
		return true
	}
	if g.work == nil || g.work.builds == nil {
		return goesOn && !next.Hold
	}
	b := g.work.builds
	return len(b.runs) > 0 || b.serving.len() > 0 || goesOn && (b.next.len() > 0 || !next.Hold)
}

// startBuilds begins with what is next while there is room, and tells how many wait for that.
func (g *kbGrain) startBuilds() (waiting int) {
	b, now := g.builds(), g.cfg.Now()
	switch {
	case b.again.After(now):
		g.wakeAt(b.again)
		return 0
	case !g.cfg.Upgraded():
		if b.serving.len() > 0 {
			g.wakeAt(now.Add(upgradeLook))
		}
		return 0
	}
	for {
		gen, queue := g.kb.Serving(), &b.serving
		id, ok := queue.first()
		if next := g.kb.Building(); !ok && next != nil && !next.Paused {
			gen, queue = *next, &b.next
			id, ok = queue.first()
		}
		if !ok || !g.mayBuild(gen) {
			return 0
		}
		ctx, cancel := context.WithCancel(g.work.ctx)
		place := g.cfg.Permits.TryAcquire(g.placeKey(), sched.Requester{KB: g.ID().ID}, kb.NeedOther, g.mostRuns(), cancel)
		if place == nil {
			cancel()
			return queue.len()
		}
		queue.drop(id)
		run := &ingest.Build{Job: g.buildJob(g.kb.Document(id), gen, place), Generation: gen, Serving: queue == &b.serving, Begun: b.begun[id], NewAttempt: uuid.NewString(), Cancel: cancel}
		b.runs[id] = run
		g.startBuild(ctx, run)
	}
}

// mayBuild reports whether the generation's model can be asked now.
func (g *kbGrain) mayBuild(gen kb.Generation) bool {
	d := g.modelOf(gen)
	switch {
	case gen.Model != "" && gen.Model != d.Name() && gen.ID != g.kb.Serving().ID:
		return false // this node does not have it: see followModel
	case g.work.collecting != "" && g.work.collecting == gen.Model:
		return false // its former vectors are on their way out
	case gen.Vectors != "" && g.work.collectingStrays:
		return false // which takes the vectors of a new model for leftovers
	case gen.Chunking != nil && !g.swept:
		g.sweepOnce() // which takes attempts of builds for leftovers
		return false
	case d.Outage != nil && d.Outage().Err != nil, gen.Vectors != "" && g.cfg.Vectors != nil && g.cfg.Vectors.Outage().Err != nil:
		g.wakeAt(g.cfg.Now().Add(outageAgain))
		return false
	}
	return true
}

func (g *kbGrain) startBuild(ctx context.Context, b *ingest.Build) {
	w := g.work
	ended := g.cfg.Pipeline.Runs.Begin(b.Scope, b.Doc.Live.Attempt)
	go func() {
		defer b.Cancel()
		m := &builtMsg{of: w, BuildResult: b.Run(ctx)}
		if m.Err != nil && ctx.Err() != nil {
			m.Err = ctx.Err()
		}
		b.Permit.Release()
		ended()
		g.Tell(m)
	}()
}

// buildJob is a run's job for a document that rests.
func (g *kbGrain) buildJob(d *kb.Document, gen kb.Generation, place *sched.Permit) ingest.Job {
	var own, call kb.Config
	if gen.Chunking != nil {
		own.Chunking = *gen.Chunking
	}
	if d.Chunking != nil {
		call.Chunking = *d.Chunking
	}
	j := g.newJob(d, g.modelOf(gen), kb.Resolve(g.cfg.Models.BuiltInConfig(), g.work.settings.config, own, call), place)
	j.Report, j.LowPriority, j.Vectors = func(any) {}, true, gen.Vectors
	return j
}

// builtMsg carries the result of a build to the mailbox.
type builtMsg struct {
	*ingest.BuildResult
	of *kbWork
}

// built takes what a build came to.
func (g *kbGrain) built(ctx actor.Context, m *builtMsg) {
	if g.work == nil || g.work != m.of || !g.CanDecide() {
		return // what it left is found by the next activation
	}
	b, id := g.work.builds, m.Build.Doc.ID
	delete(b.runs, id)
	var events []kb.Event
	if m.Err == nil {
		if events, m.Err = g.kb.DocumentIsBuilt(m.Event); m.Err != nil {
			g.enqueueBuild(id, g.kb.Document(id))
		}
	}
	current := m.Build.Matches(g.kb.Document(id)) && (m.Build.Serving || g.kb.Building() != nil && g.kb.Building().ID == m.Build.Generation.ID)
	switch {
	case m.Err == nil:
		b.failures, b.waits = 0, ""
		delete(b.begun, id)
		if m.Segment != nil {
			g.keepSegment(liveKey{m.Event.Live.Attempt, true}, m.Segment)
		}
		g.record(events, nil)
	case m.Begun != nil && !current:
		delete(b.begun, id)
		g.collect(kb.Garbage{Attempts: []string{m.Begun.Attempt}})
	case m.Begun != nil:
		b.begun[id] = m.Begun
	}
	if m.Err != nil {
		g.notBuilt(m, current)
	}
	g.startDue(ctx)
	g.leaveWhenDrained()
}

// notBuilt has a document built later.
func (g *kbGrain) notBuilt(m *builtMsg, current bool) {
	b, id := g.work.builds, m.Build.Doc.ID
	g.enqueueBuild(id, g.kb.Document(id))
	switch {
	case errors.Is(m.Err, journal.ErrFenced):
		g.Tell(&grain.FenceLost{Fence: g.Fence()})
	case !current, errors.Is(m.Err, ingest.ErrYielded), errors.Is(m.Err, kb.ErrStale), errors.Is(m.Err, context.Canceled):
	default:
		b.failures++
		b.waits = ingest.DocumentError(m.Err).Reason
		b.again = g.cfg.Now().Add(max(g.cfg.Retry.Delay(b.failures, g.cfg.Jitter()), ingest.RetryAfter(m.Err)))
		g.Log().Warn("document not built for another generation yet", "document", id, "reason", b.waits, "error", m.Err)
	}
}

// buildAttempts are those that builds write for, which the journal does not know yet.
func (g *kbGrain) buildAttempts() (ids []string) {
	if g.work == nil || g.work.builds == nil {
		return nil
	}
	for _, run := range g.work.builds.runs {
		ids = append(ids, run.NewAttempt)
	}
	for _, r := range g.work.builds.begun {
		ids = append(ids, r.Attempt)
	}
	return ids
}

// stopBuilds ends what is being built; it goes on with the next activation.
func (g *kbGrain) stopBuilds() {
	if g.work != nil && g.work.builds != nil {
		for _, run := range g.work.builds.runs {
			run.Cancel()
		}
	}
}
