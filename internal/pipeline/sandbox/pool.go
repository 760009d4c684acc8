package sandbox

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/tracing"
)

// ErrClosed is returned by Parse after Close.
var ErrClosed = errors.New("parse pool is closed")

// Pool parses sources in worker processes. Its methods may be called from many
// goroutines.
type Pool struct {
	cfg     Config
	spawner *spawner
	limit   *workerLimit
	ctx     context.Context
	cancel  context.CancelFunc
	jobIDs  atomic.Uint64
	resume  resumable
	inline  *parse.Parser // see Config.InlineText

	// programs has a token for each call of a local OCR engine, so that the spare worker adds none to their memory.
	programs chan struct{}

	mu     sync.Mutex
	idle   []*process // the last used is at the end, and used next
	closed bool
	users  sync.WaitGroup // jobs and reapers
}

// NewPool makes a pool. No worker is started before the first job.
func NewPool(c Config) (*Pool, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, fmt.Errorf("parse pool: %w", err)
	}
	p := &Pool{cfg: c, spawner: startSpawner(), limit: newWorkerLimit(c.Size), inline: parse.New(parse.Options{})}
	p.programs = make(chan struct{}, c.Size)
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p, nil
}

// OCRTime returns for how long OCR may work on one source.
func (p *Pool) OCRTime() time.Duration { return p.cfg.OCRTime }

// Request is one source: the Size bytes of Data, which the worker takes into its memory,
// or those of Scratch, of which it reads what it needs.
type Request struct {
	Tenant    string // for the per-tenant limit on workers
	Name      string
	MediaType string
	Data      io.ReaderAt
	Scratch   *Scratch
	Size      int64

	// OCR reads the pictures that the worker hands out; nil: they say that they need it.
	OCR parse.Recognizer
	// StoredOCR has results of earlier parses. They are used even if OCR is nil.
	StoredOCR pipeline.OCRResults
	// OCRIsService says that OCR works on another machine.
	OCRIsService bool
	// Scan divides the OCR of a long scan among several parses.
	Scan pipeline.ScanPlan
	// NoResume discards the recognized pages if OCR fails, instead of keeping them for a retry.
	NoResume bool
	// Yield wraps a wait for a parser or for OCR, so that the caller can free its processing slot. It may be nil.
	Yield func(wait func() error) error
	// Load, if it is not nil, sets the source once a worker is free. Only [Pool.Render] and [Pool.Locate] call it.
	Load func(*Request) (unload func(), err error)

	view *viewFrame // nil for a parse
	scan *scan

	compiles bool // the job fills the cache, see [PDFModule]
}

// Parse parses a source in a worker. It waits for a free worker as long as ctx
// allows. Failures are those of parse.Parse, and of the worker:
//   - OUT_OF_MEMORY, the job needed more than Config.MemoryBytes;
//   - TIMEOUT, it used up its CPU time, or its wall time (then retryable);
//   - CRASHED, the worker ended or answered garbage. If the worker had served
//     other jobs before, the job is tried once more on a fresh one first.
func (p *Pool) Parse(ctx context.Context, r Request) (out *pipeline.Parsed, err error) {
	ctx, span := tracing.Start(ctx, "parse")
	span.SetInt("source.bytes", int(r.Size))
	defer func() { span.End(pipeline.FailureOf(err)) }()
	if r.Size > p.cfg.Limits.SourceBytes {
		return nil, parseError(parse.ReasonTooLarge, fmt.Sprintf("the file is %d bytes; the limit is %d",
			r.Size, p.cfg.Limits.SourceBytes), false, nil)
	}
	if err := p.enter(); err != nil {
		return nil, err
	}
	defer p.users.Done()
	if r.Data != nil {
		in := parse.Input{Name: r.Name, MediaType: r.MediaType, Data: r.Data, Size: r.Size, Limits: p.cfg.Limits}
		if p.cfg.InlineText && p.inline.IsShortText(ctx, in) {
			return p.inline.Parse(ctx, in)
		}
	}

	err = p.withWorker(ctx, r, func(c *claim) (err error) {
		span.Event("parser_taken") // the wait for it is over

		r.scan = p.newScan(r, c)
		out, err = p.parseInTurns(ctx, r)
		return err
	})
	return out, err
}

// parseInTurns runs a job again after each suspension, and keeps its recognized text for a retry if OCR fails.
func (p *Pool) parseInTurns(ctx context.Context, r Request) (*pipeline.Parsed, error) {
	s, source := r.scan, sourceKey{tenant: r.Tenant, name: r.Name, size: r.Size}
	s.done = p.resume.take(source)

	a, err := p.run(ctx, r)
	for errors.Is(err, errSuspended) {
		if err := p.suspend(ctx, s); err != nil {
			return nil, err
		}
		a, err = p.run(ctx, r)
	}

	if (s.interrupted || needsPDFModule(err)) && !r.NoResume {
		p.resume.keep(source, s.done)
	}
	if a.parsed != nil {
		a.parsed.OCRResults = s.results.added
	}
	if a.parsed != nil && a.parsed.ScanPart != nil {
		a.parsed.ScanPart.OCRTime = s.spent
	}
	return a.parsed, err
}

// suspend waits for a scan's next turn. Any number of scans may wait, so their text shares the pool's bound meanwhile.
func (p *Pool) suspend(ctx context.Context, s *scan) error {
	key := sourceKey{suspended: s}
	p.resume.keep(key, s.done)
	s.done = transcripts{}
	s.results.added = nil // the replay adds them again

	err := p.wait(ctx, s.claim.awaitTurn)
	s.done = p.resume.take(key)
	return err
}

// run runs a job that may use a worker, and once more if it has crashed one that served other jobs before.
func (p *Pool) run(ctx context.Context, r Request) (answer, error) {
	a, used, err := p.attempt(ctx, r, false)
	if used && pipeline.ReasonOf(err) == parse.ReasonCrashed {
		a, _, err = p.attempt(ctx, r, true)
	}
	return a, err
}

// acquire waits until the tenant may use a worker.
func (p *Pool) acquire(ctx context.Context, r Request) (c *claim, err error) {
	err = p.wait(ctx, func(ctx context.Context) (err error) {
		c, err = p.limit.acquire(ctx, r.Tenant, r.Yield)
		return err
	})
	return c, err
}

// wait ends a wait for a worker when ctx is done or the pool is closed.
func (p *Pool) wait(ctx context.Context, forWorker func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()

	err := forWorker(ctx)
	switch {
	case err == nil:
		return nil
	case p.ctx.Err() != nil:
		return ErrClosed
	}
	return fmt.Errorf("wait for a parse worker: %w", err)
}

// enter registers a user of the pool.
func (p *Pool) enter() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return ErrClosed
	}
	p.users.Add(1)
	return nil
}

// Close stops all workers, also busy ones, whose jobs fail with ErrClosed. It
// is idempotent.
func (p *Pool) Close() error {
	defer p.resume.clear()
	p.mu.Lock()
	first := !p.closed
	p.closed = true
	idle := p.idle
	p.idle = nil
	p.mu.Unlock()
	p.cancel()
	for _, w := range idle {
		w.stop(p.cfg)
	}
	p.users.Wait()
	if !first {
		return nil
	}
	p.spawner.stop()
	return p.inline.Close()
}

// answer is the outcome of a job on a worker.
type answer struct {
	parsed *pipeline.Parsed
	view   view
	failed error // of the job
	broken error // the worker cannot be used any more; without failed, it is the cause
}

// attempt runs the job on one worker. used tells that the worker had served
// other jobs before.
func (p *Pool) attempt(ctx context.Context, r Request, fresh bool) (_ answer, used bool, err error) {
	w, err := p.worker(ctx, fresh)
	if err != nil {
		return answer{}, false, fmt.Errorf("start parse worker: %w", err)
	}
	used = w.jobs > 0
	w.stderr.take() // of earlier jobs: it would be taken for a sign of this one
	job := jobFrame{
		ID:        p.jobIDs.Add(1),
		Name:      r.Name,
		MediaType: r.MediaType,
		Size:      r.Size,
		Limits:    p.cfg.Limits,
		OCR:       r.OCR != nil || len(r.StoredOCR) > 0,
		View:      r.view,
		StopAtPDF: p.cfg.PDFModule.isPending() && !r.compiles,

		Scan:        r.Scan,
		HasReadings: len(r.Scan.Known.ByPicture) > 0,
	}
	if r.Scratch != nil {
		job.Path, job.Key = r.Scratch.f.Name(), r.Scratch.key
	}

	jobCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	a, v := p.watched(jobCtx, w, job, r)

	if a.broken == nil && v == verdictNone && pipeline.ReasonOf(a.failed) != parse.ReasonCrashed {
		p.release(w)
		return a, used, a.failed
	}
	starved := w.stop(p.cfg)
	if a.broken == nil && a.failed != nil && starved && v == verdictNone {
		return answer{}, false, outOfMemory(p.cfg, a.failed) // the parser panicked for want of memory
	}
	if a.broken == nil || a.failed != nil { // the answer came before the axe, the parser panicked, or the source failed
		return a, false, a.failed
	}
	if v == verdictNone && !starved && w.wasInterrupted(a.broken) {
		return answer{}, used, interrupted(w.cmd.ProcessState)
	}
	return answer{}, used, p.causeOf(ctx, v, a.broken, starved)
}

// watched runs a job under the eyes of the watchdog.
func (p *Pool) watched(ctx context.Context, w *process, job jobFrame, r Request) (answer, verdict) {
	r.scan.beginAttempt()
	pictures := &recognition{scan: r.scan, worker: w, cfg: p.cfg}

	// A scan has as much time as if this parse had drawn its known pictures too.
	pictures.pages = len(r.Scan.Known.ByPicture)
	pictures.more.work = min(time.Duration(pictures.pages)*drawTime, p.cfg.OCRTime)
	if r.compiles {
		pictures.more.work = compileTime
	}

	var asked func(int) (error, error)
	if job.OCR {
		asked = func(pages int) (error, error) { return pictures.reply(ctx, pages) }
	}
	stop, judged := make(chan struct{}), make(chan verdict, 1)
	go func() { judged <- w.watch(ctx, p.cfg, p.limit, &pictures.more, stop) }()
	a := w.do(job, r.Data, asked)
	close(stop)
	v := <-judged
	if v == verdictNone && a.broken != nil && ctx.Err() != nil {
		v = verdictCancelled // recognition has seen it before the watchdog
	}
	if pictures.pages > 0 {
		w.jobs = max(w.jobs, p.cfg.MaxJobs) // the processor time of its life allows for one such job
	}
	return a, v
}

// causeOf names the failure of a worker.
func (p *Pool) causeOf(ctx context.Context, v verdict, broken error, starved bool) error {
	switch v {
	case verdictMemory:
		return outOfMemory(p.cfg, broken)
	case verdictCPU:
		return parseError(parse.ReasonTimeout, fmt.Sprintf("parsing exceeded the CPU time limit of %v",
			p.cfg.CPUTime), false, broken)
	case verdictWall:
		return parseError(parse.ReasonTimeout, fmt.Sprintf("parsing timed out after %v", p.cfg.WallTime), true, broken)
	case verdictCancelled:
		if p.ctx.Err() != nil {
			return ErrClosed
		}
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return parseError(parse.ReasonTimeout, "parsing exceeded the deadline", true, ctx.Err())
		}
		return fmt.Errorf("parse: %w", ctx.Err())
	}
	if starved {
		return outOfMemory(p.cfg, broken)
	}
	return parseError(parse.ReasonCrashed, "the parser failed on this file", false, broken)
}

func outOfMemory(c Config, cause error) error {
	return parseError(parse.ReasonOutOfMemory, fmt.Sprintf("parsing exceeded the memory limit of %d MiB",
		c.MemoryBytes>>20), false, cause)
}

func parseError(reason, message string, retryable bool, cause error) error {
	return &pipeline.Error{Stage: "parse", Reason: reason, Message: message, Retryable: retryable, Err: cause}
}

// worker takes an idle worker, or starts one.
func (p *Pool) worker(ctx context.Context, fresh bool) (*process, error) {
	if fresh {
		return startProcess(p.spawner, p.cfg)
	}

	isBackground := fair.TaskOf(ctx).IsBackground()
	w := p.takeIdle(isBackground)
	if w != nil && (isBackground || !w.hasLowPriority) {
		return w, nil
	}

	// A priority cannot be raised again, and the new worker needs the old one's memory.
	if w != nil {
		w.stop(p.cfg)
	}
	return startProcess(p.spawner, p.cfg)
}

// takeIdle takes the idle worker that was used last, preferably one with the given priority. It may return nil.
func (p *Pool) takeIdle(hasLowPriority bool) *process {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.idle) == 0 {
		return nil
	}

	at := len(p.idle) - 1
	for i, w := range p.idle {
		if w.hasLowPriority == hasLowPriority {
			at = i
		}
	}

	w := p.idle[at]
	p.idle = slices.Delete(p.idle, at, at+1)
	w.timer.Stop()
	return w
}

// release puts a worker back, or replaces it after enough jobs. A worker that has
// grown to half of its memory is not given to the next job.
func (p *Pool) release(w *process) {
	u, err := usageOf(w.pid())
	grown := err == nil && u.private > p.cfg.MemoryBytes/2
	p.mu.Lock()
	keep := !p.closed && !grown && w.jobs < p.cfg.MaxJobs && len(p.idle) < p.cfg.Size
	replace := !keep && !p.closed
	switch {
	case keep:
		p.keep(w)
	case replace:
		p.users.Add(1)
	}
	p.mu.Unlock()
	switch {
	case replace:
		go p.replace(w)
	case !keep:
		w.stop(p.cfg)
	}
}

// keep makes a worker idle; p.mu is held.
func (p *Pool) keep(w *process) {
	w.timer = time.AfterFunc(p.cfg.IdleTime, func() { p.reap(w) })
	p.idle = append(p.idle, w)
}

// replace starts the next worker before a job needs it, and ends the old one: both
// take tens of milliseconds, which are nobody's who only wants a text parsed.
func (p *Pool) replace(old *process) {
	defer p.users.Done()
	fresh, err := startProcess(p.spawner, p.cfg)
	if err != nil {
		p.cfg.Logger.Warn("failed to start a parse worker", "err", err) // the next job tries again, and tells
	} else {
		p.mu.Lock()
		keep := !p.closed && len(p.idle) < p.cfg.Size
		if keep {
			p.keep(fresh)
		}
		p.mu.Unlock()
		if !keep {
			fresh.stop(p.cfg)
		}
	}
	old.stop(p.cfg)
}

// reap ends a worker that is still idle.
func (p *Pool) reap(w *process) {
	p.mu.Lock()
	i := slices.Index(p.idle, w)
	if i >= 0 {
		p.idle = slices.Delete(p.idle, i, i+1)
		p.users.Add(1) // Close waits for what is taken out of its hands
	}
	p.mu.Unlock()
	if i >= 0 {
		w.stop(p.cfg)
		p.users.Done()
	}
}
