package kbgrain

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/kbindex"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
)

// kbWork is the part of a knowledge base that exists only while it is in use.
type kbWork struct {
	base *base

	tasks     tasks
	index     *kbindex.Manager
	settings  tenantSettings
	registrar registrar
	quota     storageQuota
	notifier  notifier
	runner    runner
	progress  progressTracker
	rebuilder rebuilder
	switcher  switcher
	collector collector
	eraser    eraser
	redactor  redactor
	exports   exports
	watchers  watchers
	waiters   waiters
	searchLog searchLog
	sites     siteSyncs
	drafts    draftSessions
	lookups   lookups
	policies  policyHistory
	waiting   backlogReport

	reservation reservation
	replicator  replicator
	vectors     vectorRecorder

	// The grain's own working state.
	captured       []grain.Effect              // of the decision being enqueued
	deferred       map[*deferredReply]struct{} // replies to committed writes that wait for a follow-up step
	deletedFiles   map[string]bool             // tenant files deleted since this kbWork was created
	lastImport     time.Time                   // when the import last made progress
	expiringFrom   time.Time                   // earliest expiry when the uncommitted batch was decided; zero: there is none
	drainGrace     *time.Timer                 // until it fires, a drain waits for background tasks
	savingSearches bool                        // a drain waits for the search log
}

// part is embedded by the parts of kbWork.
type part struct {
	*base
	tasks *tasks
}

// recorder appends events that the knowledge base decides by itself. kbGrain implements it.
type recorder interface {
	record(events []kb.Event, done func(error))
	recordWith(events []kb.Event, with func(*grain.Write), done func(error))
}

// ensureWork returns the working state, and creates it if the grain is idle.
func (g *kbGrain) ensureWork() *kbWork {
	if g.work == nil {
		g.work = newWork(g)
	}
	return g.work
}

// newWork wires the parts. It reads no state, because the grain may still be loading.
func newWork(g *kbGrain) *kbWork {
	w := &kbWork{base: &g.base}
	p := part{base: &g.base, tasks: &w.tasks}
	ctx, cancel := context.WithCancel(context.Background())
	w.tasks = tasks{base: &g.base, ctx: ctx, cancel: cancel}
	w.index = g.cfg.Indexes.New(ctx, &g.Core, indexHost{w})
	w.waiting = backlogReport{profile: g.cfg.Pipeline.Dispatcher.NewProfile()}
	w.settings = tenantSettings{part: p, notifier: &w.notifier, profile: w.waiting.profile}
	w.registrar = registrar{part: p, host: g}
	w.quota = storageQuota{part: p, grant: &g.grant, settings: &w.settings}
	w.notifier = notifier{part: p, host: g, backlog: &g.backlog, settings: &w.settings}
	w.runner = runner{
		part:      p,
		host:      g,
		settings:  &w.settings,
		index:     w.index,
		quota:     &w.quota,
		collector: &w.collector,
		progress:  &w.progress,
		watchers:  &w.watchers,
	}
	w.runner.batches = batcher{runner: &w.runner, rejected: make(map[string]bool)}
	w.rebuilder = rebuilder{
		part:      p,
		host:      g,
		settings:  &w.settings,
		index:     w.index,
		collector: &w.collector,
		switcher:  &w.switcher,
	}
	w.switcher = switcher{part: p, host: g}
	w.collector = collector{
		part:      p,
		host:      g,
		state:     &g.sweep,
		exports:   &w.exports,
		rebuilder: &w.rebuilder,
		eraser:    &w.eraser,
	}
	w.vectors = vectorRecorder{part: p, host: g}
	w.redactor = redactor{part: p, redacted: make(map[int64]bool)}
	w.replicator = replicator{part: p, index: w.index}
	w.eraser = eraser{
		part:      p,
		host:      g,
		index:     w.index,
		collector: &w.collector,
		quota:     &w.quota,
		redactor:  &w.redactor,
		registrar: &w.registrar,
		searchLog: &w.searchLog,
		notifier:  &w.notifier,
		replicas:  &w.replicator,
		waiters:   &w.waiters,
	}
	w.exports = exports{part: p, collector: &w.collector}
	w.watchers = watchers{part: p, host: g, progress: &w.progress}
	w.searchLog = searchLog{part: p}
	w.sites = siteSyncs{part: p, host: g, settings: &w.settings}
	w.drafts = draftSessions{part: p, host: g, settings: &w.settings, collector: &w.collector}
	w.reservation = reservation{part: p}
	w.lookups = lookups{tasks: &w.tasks}
	return w
}

// idle reports whether no part has anything in progress.
func (w *kbWork) idle() bool {
	return w.tasks.idle() &&
		w.index.Idle() &&
		w.settings.idle() &&
		w.quota.idle() &&
		w.runner.idle() &&
		!w.rebuilder.hasPendingWork() &&
		!w.collector.isSweeping() &&
		w.exports.idle() &&
		w.watchers.idle() &&
		w.waiters.idle() &&
		w.sites.idle()
}

// failWaiting fails the calls that wait for something and have decided nothing yet.
func (w *kbWork) failWaiting(err error) {
	w.index.CancelPrepare(err)
	w.waiters.failAll(err)
	w.lookups.failAll(err)
	grain.NotifyAll(&w.switcher.waiting, err)
	grain.NotifyAll(&w.settings.waiting, err)
	w.quota.failAll(err)
}

// close stops the timers and goroutines of all parts.
func (w *kbWork) close() {
	if w.drainGrace != nil {
		w.drainGrace.Stop()
	}
	w.searchLog.close()
	w.replicator.close()
	w.runner.close()
	w.index.Close()
	w.tasks.close()
	w.rebuilder.close()
	w.waiting.close()
}

// indexHost implements [kbindex.Host].
type indexHost struct{ w *kbWork }

func (h indexHost) State() *kb.KB      { return h.w.base.kb }
func (h indexHost) Post(f func())      { h.w.tasks.post(f) }
func (h indexHost) WakeAt(t time.Time) { h.w.tasks.wakeAt(t) }
func (h indexHost) Ingesting() bool    { return h.w.runner.running() > 0 }
func (h indexHost) Erasing() bool      { return h.w.eraser.isErasing() }

func (h indexHost) RescoringVectorsChanged() { h.w.replicator.announce() }

const (
	taskTimeout = 5 * time.Minute
	taskRetry   = 5 * time.Second
)

// tasks runs work off the mailbox and brings its results back. A grain with pending tasks is not idle. All
// tasks are cancelled when the activation ends.
type tasks struct {
	*base
	ctx     context.Context // ends with the kbWork
	cancel  context.CancelFunc
	pending int
	alarm   *time.Timer // sends the next wakeMsg
	alarmAt time.Time
}

// taskMsg asks the grain to run a function on the mailbox, if the owner's kbWork is still current.
type taskMsg struct {
	owner *tasks
	run   func()
}

func (t *tasks) idle() bool { return t.pending == 0 }

// post runs f on the mailbox, unless the activation has ended. It is safe on any goroutine.
func (t *tasks) post(f func()) { t.Tell(&taskMsg{owner: t, run: f}) }

// begin counts a pending task. Each call must be matched by one call of finish.
func (t *tasks) begin() { t.pending++ }

// finish ends a task and runs f on the mailbox. It is safe on any goroutine.
func (t *tasks) finish(f func()) {
	t.post(func() {
		t.pending--
		f()
	})
}

// run calls work on a new goroutine, and then done on the mailbox.
func (t *tasks) run(work func(context.Context) error, done func(error)) {
	t.begin()
	go func() {
		ctx, cancel := context.WithTimeout(t.ctx, taskTimeout)
		defer cancel()
		err := work(ctx)
		t.finish(func() { done(err) })
	}()
}

// after runs step on the mailbox after a delay.
func (t *tasks) after(delay time.Duration, step func()) {
	t.begin()
	time.AfterFunc(delay, func() { t.finish(step) })
}

// retryCleanup counts and logs a failed step of an erasure or a garbage collection, and repeats it later. A
// stale fence ends the activation instead.
func (t *tasks) retryCleanup(message string, err error, step func()) {
	if errors.Is(err, storeapi.ErrFenced) {
		t.Tell(&grain.FenceLost{Fence: t.Fence()})
		return
	}
	t.cfg.counts.erasureFailures.Add(1)
	t.Log().Warn(message, "error", err)
	t.after(taskRetry, step)
}

// wakeAt makes the grain look for due work no later than at. It does not keep the grain from being idle.
func (t *tasks) wakeAt(at time.Time) {
	if t.alarm != nil && !t.alarmAt.After(at) && t.alarmAt.After(t.cfg.Now()) {
		return // an earlier alarm is set
	}
	if t.alarm != nil {
		t.alarm.Stop()
	}
	t.alarmAt = at
	t.alarm = time.AfterFunc(max(at.Sub(t.cfg.Now()), time.Millisecond), func() { t.Tell(&wakeMsg{}) })
}

func (t *tasks) close() {
	if t.alarm != nil {
		t.alarm.Stop()
	}
	t.cancel()
}
