package kbgrain

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/google/uuid"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/actors/supervise"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search"
)

// wakeMsg: look for work that is due.
type wakeMsg struct {
	erasing bool // the row of an erasure is due
	work    bool // the row of work is due
}

// wake takes up what waits for its time, or for somebody who can be reached again.
func (g *kbGrain) wake(ctx actor.Context, m *wakeMsg) {
	if !g.Active() || g.Err() != nil {
		return
	}
	if m.erasing && (g.kb.Phase() == kb.PhaseNone || g.kb.Phase() == kb.PhaseActive) {
		g.erasureOver()
	}
	if g.kb.Phase() == kb.PhaseActive && !g.kb.Listed() && g.AllCommitted() && !g.ensureWork().listing && !g.Draining() {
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
	if g.swept || g.Draining() || g.kb.Phase() != kb.PhaseActive || g.ensureWork().sweeping {
		return
	}
	if !g.HasPendingWork() {
		g.MarkWakeupUnknown()
	}
	g.sweep()
}

// enqueueRun puts a document in line for a run.
func (g *kbGrain) enqueueRun(id string) {
	if n := g.kb.Document(id).Need(); n != kb.NeedNothing {
		g.ensureWork().toRun.add(id, n)
	}
}

// fullAgain is the time between two looks whether a full disk has room.
const fullAgain = 2 * time.Second

// startDue starts runs while there is room for children.
func (g *kbGrain) startDue(ctx actor.Context) {
	defer g.showBuild()
	g.runSites()
	w := g.work
	if w == nil || w.sweeping || !g.CanDecide() || g.kb.Phase() != kb.PhaseActive {
		return
	}
	g.collectVectors()
	if w.toRun.empty() && !g.buildsWait() {
		g.wantPlaces(sched.Demand{})
		return
	}
	if g.cfg.Full() {
		g.wakeAt(g.cfg.Now().Add(fullAgain)) // what runs would write nobody could keep
		return
	}
	if w.settings == nil {
		g.askSettings()
		return
	}
	if w.settings.state > kb.TenantActive {
		// Paused. Whoever was not told of the end of it asks from time to time.
		if g.cfg.Now().Sub(w.settings.at) > settingsFresh {
			g.askSettings()
		}
		return
	}
	var waiting sched.Demand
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
	w, now, outages := g.work, g.cfg.Now(), g.outages()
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
	if w.retry != nil && !w.retryAt.After(t) && w.retryAt.After(g.cfg.Now()) {
		return // somebody looks before that
	}
	if w.retry != nil {
		w.retry.Stop()
	}
	w.retryAt = t
	w.retry = time.AfterFunc(max(t.Sub(g.cfg.Now()), time.Millisecond), func() { g.Tell(&wakeMsg{}) })
}

// startRun commits the start of a run and then spawns its child, so that a run
// that takes the process down has been counted.
func (g *kbGrain) startRun(ctx actor.Context, d *kb.Document, c *child) {
	events, err := g.kb.Start(d.ID, uuid.NewString())
	if err != nil {
		c.place.Release()
		return
	}
	w := g.ensureWork()
	if w.children == nil {
		w.children = make(map[string]*child)
	}
	w.children[d.ID] = c
	wr, err := g.append(grain.System, events)
	if err != nil {
		c.place.Release()
		return
	}
	if d.Runs == 0 {
		g.cfg.Pipeline.ObserveStep(context.Background(), ingest.StepWait, d.Updated)
	}
	started := g.kb.Document(d.ID)
	c.run = ingest.RunID{Doc: started.ID, Version: started.Version, Attempt: started.Attempt, Epoch: g.Fence().Epoch}
	wr.Done = func(err error) {
		// The document may have been cancelled while the commit was in flight.
		if err == nil && g.work != nil && g.work.children[d.ID] == c && started.State.Processing() {
			c.pid = ctx.Spawn(g.workerProps(g.kb.Document(d.ID), c.place))
			return
		}
		c.place.Release()
	}
	g.Flush()
}

func (g *kbGrain) workerProps(d *kb.Document, place *sched.Permit) *actor.Props {
	call := kb.Config{}
	if d.Chunking != nil {
		call.Chunking = *d.Chunking
	}
	j := g.newJob(d, g.cfg.Models.Of(g.kb), g.effective(call), place)
	j.Batchable = g.Backlogged()
	if ix := g.work.index; ix != nil && d.Error == nil { // else the stored ones may be wrong
		j.Chunked = ix.chunked[d.Attempt]
	}
	return j.Props()
}

// newJob is a run over a document, cut by these settings.
func (g *kbGrain) newJob(d *kb.Document, model *models.Model, eff kb.Effective, place *sched.Permit) ingest.Job {
	return ingest.Job{Pipeline: g.cfg.Pipeline, Model: model, Scope: g.scope(), Fence: g.Fence(), KB: g.ID().ID, Doc: d, Options: ingest.ChunkOptions(eff), Permit: place,
		MaxSlots: int(g.work.settings.limits.ConcurrentProcessing), Vectors: g.kb.Serving().Vectors, Report: g.Tell}
}

// HandleFailure implements actor.SupervisorStrategy for the children: a run
// that crashes is tried again with growing delays, and then its version fails.
func (g *kbGrain) HandleFailure(system *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID,
	rs *actor.RestartStatistics, reason, message any,
) {
	w := g.ensureWork()
	if w.supervisor == nil {
		w.supervisor = &supervise.Backoff{Initial: time.Second, Max: time.Minute, Factor: 2, Jitter: 0.5,
			ResetAfter: 10 * time.Minute, MaxRetries: 3, OnRetry: g.runCrashed, OnGiveUp: g.runGivenUp}
	}
	w.supervisor.HandleFailure(system, supervisor, child, rs, reason, message)
}

func (g *kbGrain) runCrashed(pid *actor.PID, failure int, delay time.Duration, reason any) {
	g.Log().Error("processing crashed, will be tried again", "child", pid.GetId(), "crashes", failure, "delay", delay, "reason", reason)
}

func (g *kbGrain) runGivenUp(pid *actor.PID, reason any) {
	for _, c := range g.ensureWork().children {
		if c.pid != nil && c.pid.Equal(pid) {
			g.receiveFailure(&ingest.FailedReport{RunID: c.run, Cause: fmt.Errorf("%v", reason), Err: kb.DocumentError{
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
			c.place.Release()
		}
	}
	delete(w.progress, id)
}

// receiveReport takes what a run says, unless the run is not current any more.
func (g *kbGrain) receiveReport(ctx actor.Context, m ingest.Report) {
	r := m.From()
	w := g.ensureWork()
	c := w.children[r.Doc]
	if c == nil || c.run != r || !g.CanDecide() {
		g.refuse(m)
		return
	}
	switch m := m.(type) {
	case *ingest.StageReport:
		g.receiveStage(m)
	case *ingest.FetchedReport:
		g.fetched(m)
	case *ingest.ChunkedReport:
		events, err := g.kb.ChunksWritten(r.Doc, r.Version, r.Attempt, len(m.Rows), m.Model, m.Content)
		if err == nil {
			g.keepSegment(liveKey{r.Attempt, false}, m.Words)
			if ix := g.work.index; ix != nil {
				ix.keepChunked(r.Attempt, &m.Chunked)
			}
			if !c.place.Retain(g.kb.Document(r.Doc).NeedOnceChunked()) {
				events = append(events, &kb.DocumentPaused{ID: r.Doc, Version: r.Version})
			}
		}
		g.decideReport(r, "chunk", events, err, m.Decided)
	case *ingest.IndexedReport:
		events, err := g.kb.IndexWritten(r.Doc, r.Version, r.Attempt, m.Chunks, m.Embedded, m.Model, m.Content)
		for _, e := range events {
			e.(*kb.DocumentIndexed).Vectors = m.Vectors
		}
		if err == nil && m.Segment != nil {
			g.keepSegment(liveKey{r.Attempt, true}, m.Segment)
		}
		g.decideReport(r, "index", events, err, nil)
	case *ingest.PausedReport:
		g.record([]kb.Event{&kb.DocumentPaused{ID: r.Doc, Version: r.Version}}, nil)
	case *ingest.FailedReport:
		g.receiveFailure(m)
	}
}

// refuse tells a run that waits for a decision that there is none for it.
func (g *kbGrain) refuse(m any) {
	switch m := m.(type) {
	case *ingest.FetchedReport:
		m.Decided <- false
		g.discard(m.Source.Blob)
	case *ingest.ChunkedReport:
		m.Decided <- false
	}
}

// decideReport records what a report means. One the rules refuse for another
// reason than that the document has moved on ends the run with that reason.
func (g *kbGrain) decideReport(r ingest.RunID, stage string, events []kb.Event, err error, decided chan<- bool) {
	if err != nil {
		if decided != nil {
			decided <- false
		}
		if own, ok := errors.AsType[*kb.Error](err); ok {
			g.receiveFailure(&ingest.FailedReport{RunID: r, Err: kb.DocumentError{Reason: own.Reason, Message: own.Message, Stage: stage}, Cause: err})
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

func (g *kbGrain) receiveFailure(m *ingest.FailedReport) {
	log := g.Log()
	if m.Trace != "" {
		log = log.With("trace_id", m.Trace)
	}
	log.Warn("processing failed", "document", m.Doc, "version", m.Version, "reason", m.Err.Reason, "stage", m.Err.Stage,
		"retryable", m.Err.Retryable, "error", m.Cause)
	decide := g.kb.RunFailed
	if m.Progressed || errors.Is(m.Cause, journal.ErrFull) { // a full disk is not the document's fault
		decide = g.kb.RunInterrupted
	}
	policy := g.cfg.Retry
	if ingest.IsDependencyOutage(m.Cause) {
		policy.Attempts = math.MaxInt
	}
	events, err := decide(m.Doc, m.Version, m.Attempt, m.Err, m.Wait, g.cfg.Now(), g.cfg.Jitter(), policy)
	if err == nil {
		g.record(events, nil)
	}
}

// progressEvery bounds how often one document's progress is announced.
const progressEvery = 50 * time.Millisecond

func (g *kbGrain) receiveStage(m *ingest.StageReport) {
	w := g.work
	p := w.progress[m.Doc]
	now := g.cfg.Now()
	if p != nil && p.version == m.Version && p.state == m.State && p.wait == m.Wait && now.Sub(p.sent) < progressEvery {
		p.fraction = m.Fraction
		return
	}
	if w.progress == nil {
		w.progress = make(map[string]*progress)
	}
	w.ticks++
	w.progress[m.Doc] = &progress{version: m.Version, state: m.State, fraction: m.Fraction, wait: m.Wait, tick: w.ticks, sent: now}
	g.notifyProgress()
}

// effect does what a committed event asks for.
func (g *kbGrain) effect(ctx actor.Context, e grain.Effect) {
	switch ev := e.Event.(type) {
	case *kb.DocumentAdded:
		g.endRun(ctx, ev.ID)
		g.enqueueRun(ev.ID)
	case *kb.DocumentRetried:
		g.cfg.counts.retried.Add(1)
		g.endRun(ctx, ev.ID)
		g.enqueueRun(ev.ID)
	case *kb.DocumentIndexed:
		g.cfg.counts.ready.Add(1)
		g.endRun(ctx, ev.ID)
	case *kb.DocumentFailed:
		g.cfg.counts.failed.Add(1)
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
		g.eraseDocument(ev.ID, g.cached(e.Before))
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
	g.collectAfter(kb.GarbageBetween(e.Before, e.After), g.keepFormer(e.Before, e.After))
}

// keepSegment keeps an attempt's index until its event is committed.
func (g *kbGrain) keepSegment(key liveKey, s *search.Segment) {
	g.ensureIndex(nil)
	if ix := g.work.index; ix != nil {
		ix.segments[key] = s
	}
}
