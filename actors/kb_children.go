package actors

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/google/uuid"

	"granary.dev/granary/actors/supervise"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/search"
)

// wakeMsg: look for work that is due.
type wakeMsg struct {
	erasing bool // the row of an erasure is due
	work    bool // the row of work is due
}

// wake takes up what waits for its time, or for somebody who can be reached again.
func (g *kbGrain) wake(ctx actor.Context, m *wakeMsg) {
	if g.phase != phaseActive || g.broken != nil {
		return
	}
	if m.erasing && (g.kb.Phase() == kb.PhaseNone || g.kb.Phase() == kb.PhaseActive) {
		g.erasureOver()
	}
	if g.kb.Phase() == kb.PhaseActive && !g.kb.Listed() && g.quiet() && !g.busy().listing && !g.stopping {
		g.register(func() {})
	}
	g.expire()
	g.collectStrays()
	g.endFormer()
	g.giveUpImport()
	if m.work {
		g.sweepOnce()
		g.recallReport()
	}
	g.reportEvents()
	g.startDue(ctx)
}

// sweepOnce looks for what an earlier activation left, which a row of its own tells of
// when nothing else is owed: that some garbage was not collected.
func (g *kbGrain) sweepOnce() {
	if g.swept || g.stopping || g.kb.Phase() != kb.PhaseActive || g.busy().sweeping {
		return
	}
	if !g.owes() {
		g.wokenUp()
	}
	g.sweep()
}

// enqueueRun puts a document in line for a run.
func (g *kbGrain) enqueueRun(id string) {
	if n := g.kb.Document(id).Need(); n != kb.NeedNothing {
		g.busy().toRun.add(id, n)
	}
}

// fullAgain is the time between two looks whether a full disk has room.
const fullAgain = 2 * time.Second

// startDue starts runs while there is room for children.
func (g *kbGrain) startDue(ctx actor.Context) {
	defer g.showBuild()
	g.runSites()
	w := g.work
	if w == nil || w.sweeping || !g.deciding() || g.kb.Phase() != kb.PhaseActive {
		return
	}
	g.collectVectors()
	if w.toRun.empty() && !g.buildsWait() {
		g.wantPlaces(wants{})
		return
	}
	if g.deps.Full() {
		g.wakeAt(g.deps.Now().Add(fullAgain)) // what runs would write nobody could keep
		return
	}
	if w.settings == nil {
		g.askSettings()
		return
	}
	if w.settings.state > kb.TenantActive {
		// Paused. Whoever was not told of the end of it asks from time to time.
		if g.deps.Now().Sub(w.settings.at) > settingsFresh {
			g.askSettings()
		}
		return
	}
	var waiting wants
	for n := kb.NeedWords; n <= kb.NeedVectors; n++ {
		waiting[n] = g.startLacking(ctx, n)
	}
	g.followModel()
	waiting[kb.NeedOther] = g.startBuilds()
	g.promoteDue()
	g.wantPlaces(waiting)
}

// startLacking starts runs of documents that lack the same, until there is no place for
// the next, and tells how many are left then.
func (g *kbGrain) startLacking(ctx actor.Context, n kb.Need) (waiting int) {
	w, now, outages := g.work, g.deps.Now(), g.outages()
	var later []string
	defer func() {
		for _, id := range later {
			w.toRun.add(id, n)
		}
	}()
	for {
		id, ok := w.toRun.first(n)
		if !ok {
			return 0
		}
		d := g.kb.Document(id)
		switch {
		case d == nil || !d.State.Pending():
		case w.children[id] != nil:
			later = append(later, id) // the former run is ending
		case outages.of(d).Err != nil:
			later = append(later, id)
			g.wakeAt(now.Add(outageAgain))
		case d.RetryAt.After(now) && !outages.backSince(d):
			later = append(later, id)
			g.wakeAt(d.RetryAt)
		default:
			c := &child{}
			if c.place = g.takePlace(id, c, n); c.place == nil {
				return len(w.toRun.queues[n])
			}
			w.toRun.leave(n)
			g.startRun(ctx, d, c)
			continue
		}
		w.toRun.leave(n)
	}
}

// wakeAt makes sure that somebody looks at a time to come.
func (g *kbGrain) wakeAt(t time.Time) {
	w := g.work
	if w.retry != nil && !w.retryAt.After(t) && w.retryAt.After(g.deps.Now()) {
		return // somebody looks before that
	}
	if w.retry != nil {
		w.retry.Stop()
	}
	w.retryAt = t
	w.retry = time.AfterFunc(max(t.Sub(g.deps.Now()), time.Millisecond), func() { g.tell(&wakeMsg{}) })
}

// startRun commits the start of a run and then spawns its child, so that a run
// that takes the process down has been counted.
func (g *kbGrain) startRun(ctx actor.Context, d *kb.Document, c *child) {
	events, err := g.kb.Start(d.ID, uuid.NewString())
	if err != nil {
		c.place.release()
		return
	}
	w := g.busy()
	if w.children == nil {
		w.children = make(map[string]*child)
	}
	w.children[d.ID] = c
	wr, err := g.append(system, events)
	if err != nil {
		c.place.release()
		return
	}
	if d.Runs == 0 {
		g.deps.took(context.Background(), StepWait, d.Updated)
	}
	started := g.kb.Document(d.ID)
	c.run = run{doc: started.ID, version: started.Version, attempt: started.Attempt, epoch: g.fence.Epoch}
	wr.done = func(err error) {
		// The document may have been cancelled while the commit was in flight.
		if err == nil && g.work != nil && g.work.children[d.ID] == c && started.State.Processing() {
			c.pid = ctx.Spawn(g.workerProps(g.kb.Document(d.ID), c.place))
			return
		}
		c.place.release()
	}
	g.flush()
}

func (g *kbGrain) workerProps(d *kb.Document, place *place) *actor.Props {
	call := kb.Config{}
	if d.Chunking != nil {
		call.Chunking = *d.Chunking
	}
	j := g.newJob(d, g.deps.of(g.kb), g.effective(call), place)
	j.unhurried = g.backlogged()
	if ix := g.work.index; ix != nil && d.Error == nil { // else the stored ones may be wrong
		j.chunked = ix.chunked[d.Attempt]
	}
	end := g.deps.runs.begin(j.scope, d.Attempt)
	return actor.PropsFromProducer(func() actor.Actor { return &worker{job: j, end: end} })
}

// optionsOf are settings as the cutter wants them.
func optionsOf(eff kb.Effective) chunk.Options {
	opt := chunk.DefaultOptions()
	opt.TargetWords, opt.MaxWords, opt.OverlapSentences = eff.TargetWords, eff.MaxWords, eff.OverlapSentences
	opt.MaxBlockWords = max(opt.MaxBlockWords, 2*eff.MaxWords)
	return opt
}

// newJob is a run over a document, cut by these settings.
func (g *kbGrain) newJob(d *kb.Document, deps *Deps, eff kb.Effective, place *place) job {
	return job{deps: deps, scope: g.scope(), fence: g.fence, kbID: g.id.ID, doc: d, options: optionsOf(eff), place: place,
		slots: int(g.work.settings.limits.ConcurrentProcessing), vectors: g.kb.Serving().Vectors, report: g.tell}
}

// HandleFailure implements actor.SupervisorStrategy for the children: a run
// that crashes is tried again with growing delays, and then its version fails.
func (g *kbGrain) HandleFailure(system *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID,
	rs *actor.RestartStatistics, reason, message any,
) {
	w := g.busy()
	if w.supervisor == nil {
		w.supervisor = &supervise.Backoff{Initial: time.Second, Max: time.Minute, Factor: 2, Jitter: 0.5,
			ResetAfter: 10 * time.Minute, MaxRetries: 3, OnRetry: g.runCrashed, OnGiveUp: g.runGivenUp}
	}
	w.supervisor.HandleFailure(system, supervisor, child, rs, reason, message)
}

func (g *kbGrain) runCrashed(pid *actor.PID, failure int, delay time.Duration, reason any) {
	g.log().Error("processing crashed, will be tried again", "child", pid.GetId(), "crashes", failure, "delay", delay, "reason", reason)
}

func (g *kbGrain) runGivenUp(pid *actor.PID, reason any) {
	for _, c := range g.busy().children {
		if c.pid != nil && c.pid.Equal(pid) {
			g.receiveFailure(&failedReport{run: c.run, cause: fmt.Errorf("%v", reason), err: kb.DocumentError{
				Reason: kb.ReasonCrashed, Stage: kb.StageRun, Message: "processing this document failed unexpectedly, several times"}})
			return
		}
	}
}

// endRun forgets a run's child and stops it if it is still there.
func (g *kbGrain) endRun(ctx actor.Context, id string) {
	w := g.work
	if c := w.children[id]; c != nil {
		delete(w.children, id)
		if c.pid != nil {
			ctx.Stop(c.pid) // its run gives the place back when it has ended
		} else {
			c.place.release()
		}
	}
	delete(w.progress, id)
}

// receiveReport takes what a run says, unless the run is not current any more.
func (g *kbGrain) receiveReport(ctx actor.Context, m interface{ of() run }) {
	r := m.of()
	w := g.busy()
	c := w.children[r.doc]
	if c == nil || c.run != r || !g.deciding() {
		g.refuse(m)
		return
	}
	switch m := m.(type) {
	case *stageReport:
		g.receiveStage(m)
	case *fetchedReport:
		g.fetched(m)
	case *chunkedReport:
		events, err := g.kb.ChunksWritten(r.doc, r.version, r.attempt, len(m.rows), m.model, m.content)
		if err == nil {
			g.keepSegment(liveKey{r.attempt, false}, m.words)
			if ix := g.work.index; ix != nil {
				ix.keepChunked(r.attempt, &m.chunked)
			}
			if !c.place.keeps(g.kb.Document(r.doc).NeedOnceChunked()) {
				events = append(events, &kb.DocumentPaused{ID: r.doc, Version: r.version})
			}
		}
		g.decideReport(r, "chunk", events, err, m.decided)
	case *indexedReport:
		events, err := g.kb.IndexWritten(r.doc, r.version, r.attempt, m.chunks, m.embedded, m.model, m.content)
		for _, e := range events {
			e.(*kb.DocumentIndexed).Vectors = m.vectors
		}
		if err == nil && m.segment != nil {
			g.keepSegment(liveKey{r.attempt, true}, m.segment)
		}
		g.decideReport(r, "index", events, err, nil)
	case *pausedReport:
		g.record([]kb.Event{&kb.DocumentPaused{ID: r.doc, Version: r.version}}, nil)
	case *failedReport:
		g.receiveFailure(m)
	}
}

// refuse tells a run that waits for a decision that there is none for it.
func (g *kbGrain) refuse(m any) {
	switch m := m.(type) {
	case *fetchedReport:
		m.decided <- false
		g.discard(m.source.Blob)
	case *chunkedReport:
		m.decided <- false
	}
}

// decideReport records what a report means. One the rules refuse for another
// reason than that the document has moved on ends the run with that reason.
func (g *kbGrain) decideReport(r run, stage string, events []kb.Event, err error, decided chan<- bool) {
	if err != nil {
		if decided != nil {
			decided <- false
		}
		if own, ok := errors.AsType[*kb.Error](err); ok {
			g.receiveFailure(&failedReport{run: r, err: kb.DocumentError{Reason: own.Reason, Message: own.Message, Stage: stage}, cause: err})
		}
		return
	}
	ended := endsRun(events[len(events)-1])
	g.record(events, func(err error) {
		if decided != nil {
			decided <- err == nil && !ended
		}
	})
}

// endsRun reports whether there is no more to do for a run: its page is one that another
// document has, that was there already, or that needs an attempt of its own, or a document
// that lacks more goes first.
func endsRun(last kb.Event) bool {
	switch last.(type) {
	case *kb.DocumentFailed, *kb.DocumentUnchanged, *kb.DocumentPaused:
		return true
	}
	return false
}

func (g *kbGrain) receiveFailure(m *failedReport) {
	log := g.log()
	if m.trace != "" {
		log = log.With("trace_id", m.trace)
	}
	log.Warn("processing failed", "document", m.doc, "version", m.version, "reason", m.err.Reason, "stage", m.err.Stage,
		"retryable", m.err.Retryable, "error", m.cause)
	decide := g.kb.RunFailed
	if m.progressed || errors.Is(m.cause, journal.ErrFull) { // a full disk is not the document's fault
		decide = g.kb.RunInterrupted
	}
	policy := g.deps.Retry
	if heldUp(m.cause) {
		policy.Attempts = math.MaxInt
	}
	events, err := decide(m.doc, m.version, m.attempt, m.err, m.wait, g.deps.Now(), g.deps.Jitter(), policy)
	if err == nil {
		g.record(events, nil)
	}
}

// progressEvery bounds how often one document's progress is announced.
const progressEvery = 50 * time.Millisecond

func (g *kbGrain) receiveStage(m *stageReport) {
	w := g.work
	p := w.progress[m.doc]
	now := g.deps.Now()
	if p != nil && p.version == m.version && p.state == m.state && p.wait == m.wait && now.Sub(p.sent) < progressEvery {
		p.fraction = m.fraction
		return
	}
	if w.progress == nil {
		w.progress = make(map[string]*progress)
	}
	w.ticks++
	w.progress[m.doc] = &progress{version: m.version, state: m.state, fraction: m.fraction, wait: m.wait, tick: w.ticks, sent: now}
	g.notifyProgress()
}

// effect does what a committed event asks for.
func (g *kbGrain) effect(ctx actor.Context, e effect) {
	switch ev := e.event.(type) {
	case *kb.DocumentAdded:
		g.endRun(ctx, ev.ID)
		g.enqueueRun(ev.ID)
	case *kb.DocumentRetried:
		g.deps.counts.retried.Add(1)
		g.endRun(ctx, ev.ID)
		g.enqueueRun(ev.ID)
	case *kb.DocumentIndexed:
		g.deps.counts.ready.Add(1)
		g.endRun(ctx, ev.ID)
	case *kb.DocumentFailed:
		g.deps.counts.failed.Add(1)
		g.endRun(ctx, ev.ID)
	case *kb.DocumentCancelled:
		g.endRun(ctx, ev.ID)
	case *kb.DocumentUnchanged:
		g.endRun(ctx, ev.ID)
	case *kb.DocumentPaused:
		g.endRun(ctx, ev.ID)
		g.enqueueRun(ev.ID)
	case *kb.DocumentDeleteRequested:
		g.endRun(ctx, ev.ID)
		g.letGo(ev.ID)
		g.forgetFormer()
		g.forgetBeside(ev.ID)
		g.eraseDocument(ev.ID, g.cached(e.before))
		return
	case *kb.DocumentErasing, *kb.DocumentDeleted:
		return
	case *kb.GenerationBegun, *kb.GenerationPromoted, *kb.GenerationRolledBack, *kb.GenerationEnded:
		g.generationsChanged()
		return
	case *kb.GenerationPaused:
		g.stopBuilds()
		return
	case *kb.DeleteRequested:
		g.stopSites("")
		g.closeDesk()
		g.forgetFormer()
		for id := range g.work.children {
			g.endRun(ctx, id)
		}
		g.work.toRun = runQueue{}
		g.stopBuilds()
		if g.work.index != nil {
			g.work.dropped = g.kb.Chunks()
		}
		g.dropIndex()
		g.eraseAll()
		return
	}
	g.collectAfter(kb.GarbageBetween(e.before, e.after), g.keepFormer(e.before, e.after))
}

// keepSegment keeps an attempt's index until its event is committed.
func (g *kbGrain) keepSegment(key liveKey, s *search.Segment) {
	g.ensureIndex(nil)
	if ix := g.work.index; ix != nil {
		ix.segments[key] = s
	}
}
