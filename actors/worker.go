package actors

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/tracing"
)

// job is one run of the pipeline over one version of a document.
type job struct {
	deps    *Deps
	scope   journal.Scope
	fence   journal.Fence // of the knowledge base when the run began
	kbID    string
	doc     *kb.Document // immutable
	options chunk.Options
	place   *place
	slots   int    // units the tenant may run at a time
	vectors string // store that gets the vectors; "": only that of the chunks
	report  func(any)

	began      time.Time
	watch      *stopwatch
	other      lap      // what is of no part that has a pace of its own
	chunked    *chunked // of the attempt; nil when it is to be read
	progressed bool     // this run stored vectors
	share      float64  // of the chunks that are embedded
	later      bool     // nobody waits for the document
	unhurried  bool     // it is one of a backlog
}

// Reports of a run to its knowledge base. All carry the run they are of, so
// that a late one is told apart.
type (
	run struct {
		doc     string
		version int64
		attempt string
		epoch   int64 // of the activation: the next one may take the attempt up
	}
	stageReport struct {
		run
		state    kb.DocumentState
		fraction float64
		wait     wait
	}
	fetchedReport struct {
		run
		source    kb.Source
		mediaType string
		name      string
		decided   chan bool // true: go on
	}
	chunkedReport struct {
		run
		chunked
		model   string
		content kb.Content
		decided chan bool
	}
	indexedReport struct {
		run
		chunks   int
		embedded int
		model    string
		vectors  string // store that has them, too
		content  kb.Content
		segment  *search.Segment // words and vectors; nil when there are no chunks
	}
	// pausedReport: the run has made way for a document that lacks more.
	pausedReport struct{ run }
	failedReport struct {
		run
		err   kb.DocumentError
		wait  time.Duration
		cause error

		progressed bool   // vectors were stored before it failed
		trace      string // id of the run's trace; "" if it has none
	}
)

func (r run) of() run { return r }

// worker is the child actor of one run: it starts the run's goroutine, and ends
// it when the knowledge base stops the child. A run that panics is a crash of
// the child, which the knowledge base's supervision restarts with back-off.
type worker struct {
	job    job
	end    func() // says that no run of this child will begin any more
	cancel context.CancelFunc
}

// crashed tells a worker that its run panicked.
type crashed struct{ err error }

// Receive implements actor.Actor.
func (w *worker) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		runCtx, cancel := context.WithCancel(context.Background())
		w.cancel = cancel
		self, root := ctx.Self(), ctx.ActorSystem().Root
		ended := w.job.deps.runs.begin(w.job.scope, w.job.doc.Attempt)
		go func() {
			defer ended()
			growStack(0)
			defer w.job.place.release()
			if w.job.place.enter(runCtx) != nil {
				return
			}
			w.job.guard(runCtx, func(err error) { root.Send(self, &crashed{err}) })
		}()
	case *actor.Stopped:
		w.end()
	case *crashed:
		panic(m.err) //nolint:forbidigo // the supervisor decides: this is how a child fails
	case *actor.Stopping, *actor.Restarting:
		if w.cancel != nil {
			w.cancel()
		}
	}
}

// guard runs the job, reports the error it ends with, and tells of a panic.
func (j *job) guard(ctx context.Context, crash func(error)) {
	defer func() {
		if p := recover(); p != nil {
			crash(fmt.Errorf("panic: %v\n%s", p, debug.Stack()))
		}
	}()
	if j.unhurried {
		ctx = journal.Unhurried(ctx)
	}
	ctx, flow := j.flow(ctx)
	failure := kb.ReasonCrashed
	defer func() { flow.End(failure) }()
	err := j.process(ctx)
	failure = failureOf(ctx, err)
	switch {
	case err == nil || ctx.Err() != nil:
	case errors.Is(err, journal.ErrFenced):
		j.report(&lostMsg{j.fence}) // nothing of the document's: its next owner goes on
	case errors.Is(err, errMadeWay):
		j.report(&pausedReport{j.run()})
	default:
		j.report(&failedReport{run: j.run(), err: documentError(err), wait: retryAfter(err), cause: err, progressed: j.progressed, trace: tracing.ID(ctx)})
	}
}

func (j *job) run() run {
	return run{doc: j.doc.ID, version: j.doc.Version, attempt: j.doc.Attempt, epoch: j.fence.Epoch}
}

func (j *job) stage(s kb.DocumentState, fraction float64) {
	j.report(&stageReport{run: j.run(), state: s, fraction: fraction})
}

// errStopped ends a run whose knowledge base decided against it.
var errStopped = errors.New("actors: the run was stopped")

// process is the pipeline: fetch → parse → chunk → embed → index. With chunks
// durably written by an earlier run it goes on from there.
func (j *job) process(ctx context.Context) error {
	j.began = time.Now()
	j.watch = &stopwatch{of: &j.deps.paces.work}
	defer j.watch.stop()
	m, err := j.take(ctx)
	if err != nil {
		return stopped(err)
	}
	if len(m.stored) == 0 {
		m.stored, err = j.write(ctx, m.chunks, m.content)
		if err == nil || errors.Is(err, errStopped) {
			j.deps.learnPace(partWords, len(m.chunks), len(m.chunks), j.watch.next(), false)
		}
		if err != nil {
			return stopped(err)
		}
	}
	return j.finish(ctx, m.stored, m.content)
}

// material is what a run makes vectors of: chunks that an earlier one has written, or new ones.
type material struct {
	stored  []journal.Chunk
	chunks  []pipeline.Chunk
	content kb.Content
}

// take reads the source and cuts it, unless an earlier run has.
func (j *job) take(ctx context.Context) (m material, err error) {
	start := time.Now()
	ctx, span := j.stageSpan(ctx, spanSource)
	span.Event("source_validation_started")
	defer func() {
		span.Seconds("source.processing_time_seconds", time.Since(start))
		failure, status := failureOf(ctx, err), "success"
		if failure != "" {
			status = "failed"
		}
		span.Text("source.validation_status", status)
		span.Event("source_processing_completed")
		span.End(failure)
	}()
	source := j.doc.Source
	if source.Blob == "" || j.doc.Refetch {
		if source, err = j.fetch(ctx); err != nil {
			return m, err
		}
	}
	j.watch.start()
	if j.doc.Chunked > 0 {
		m.stored, err = j.storedChunks(ctx)
		if err != nil || len(m.stored) == j.doc.Chunked {
			m.content = j.doc.Content
			return m, err
		}
		m.stored = nil // the rows are not what the journal says: make them again
	}
	parsed, chunks, err := j.parse(ctx, source)
	if err != nil {
		return m, err
	}
	j.watch.next() // estimates know what reading a source takes
	return material{chunks: chunks, content: contentOf(parsed)}, nil
}

// contentOf is what is kept of a parsed source beside its chunks.
func contentOf(p *pipeline.Parsed) kb.Content {
	return kb.Content{MediaType: p.MediaType, Language: p.Language, Title: clip(p.Title, 500), Pages: p.Pages, Warnings: clipAll(p.Warnings)}
}

func stopped(err error) error {
	if errors.Is(err, errStopped) {
		return nil
	}
	return err
}

// fetch stores what the URL delivers and asks the knowledge base whether to go on. A page
// that has the bytes that are there is not stored.
func (j *job) fetch(ctx context.Context) (kb.Source, error) {
	j.stage(kb.StateFetching, 0)
	w, err := j.deps.Blobs.CreateBlob(ctx, j.scope.Tenant)
	if err != nil {
		return kb.Source{}, err
	}
	defer w.Abort()
	was, start := j.doc.Source, time.Now()
	got, err := j.deps.Fetcher.Fetch(ctx, was, w)
	if err != nil {
		return kb.Source{}, err
	}
	j.deps.took(ctx, StepFetch, start)
	source := kb.Source{Size: was.Size, SHA256: was.SHA256, URL: was.URL, MediaType: firstOf(got.MediaType, was.MediaType),
		ETag: firstOf(got.ETag, was.ETag), LastModified: firstOf(got.LastModified, was.LastModified)}
	if !got.Unchanged {
		info, err := w.Commit(ctx)
		if err != nil {
			return kb.Source{}, err
		}
		source = kb.Source{Blob: info.ID, Size: info.Size, SHA256: info.SHA256, URL: was.URL,
			MediaType: got.MediaType, ETag: got.ETag, LastModified: got.LastModified}
	}
	decided := make(chan bool, 1)
	j.report(&fetchedReport{run: j.run(), source: source, mediaType: source.MediaType, name: got.FileName, decided: decided})
	if j.doc.MediaType == "" {
		d := *j.doc
		d.MediaType, d.Name = source.MediaType, firstOf(d.Name, got.FileName)
		j.doc = &d
	}
	if source.SHA256 == was.SHA256 {
		source.Blob = was.Blob
	}
	return source, j.await(ctx, decided)
}

// await waits for the knowledge base's decision to be committed.
func (j *job) await(ctx context.Context, decided <-chan bool) error {
	ctx, span := tracing.Start(ctx, "journal_commit")
	defer span.End("")
	select {
	case ok := <-decided:
		if !ok {
			return errStopped
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// acquire waits for a slot. Who waits takes nothing of the node.
func (j *job) acquire(ctx context.Context, of *Scheduler, w Work) (release func(), err error) {
	if j.watch != nil {
		j.watch.stop()
		defer j.watch.start()
	}
	return of.Acquire(ctx, j.scope.Tenant, j.kbID, j.slots, w)
}

// parse reads and cuts the source under one processing slot.
func (j *job) parse(ctx context.Context, source kb.Source) (*pipeline.Parsed, []pipeline.Chunk, error) {
	release, err := j.acquire(ctx, j.deps.Slots, Work{Stage: StageParse, Bytes: source.Size, Later: j.later})
	if err != nil {
		return nil, nil, err
	}
	defer release()
	return j.read(ctx, source)
}

// read is parse for who has a slot.
func (j *job) read(ctx context.Context, source kb.Source) (*pipeline.Parsed, []pipeline.Chunk, error) {
	start := time.Now()
	j.stage(kb.StateParsing, 0)
	body, info, err := j.deps.Blobs.OpenBlob(ctx, j.scope.Tenant, source.Blob)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = body.Close() }()
	parsed, err := j.deps.Parser.Parse(ctx, ParseRequest{Tenant: j.scope.Tenant, Name: j.doc.Name, MediaType: j.doc.MediaType, Body: body, Size: info.Size})
	if err != nil {
		return nil, nil, err
	}
	j.stage(kb.StateChunking, 0)
	chunks, err := chunk.Split(parsed, j.options)
	if err == nil {
		j.deps.took(ctx, StepParse, start)
	}
	return parsed, chunks, err
}

// write makes the chunks durable and reports them with their keyword index.
func (j *job) write(ctx context.Context, chunks []pipeline.Chunk, content kb.Content) (rows []journal.Chunk, err error) {
	ctx, span := j.stageSpan(ctx, spanDocument)
	span.Number("chunks", len(chunks))
	defer func() { span.End(failureOf(ctx, err)) }()
	rows = chunkRows(chunks, content.Title, j.deps.Embedder.Model())
	if len(rows) == 0 {
		return nil, nil
	}
	start := time.Now()
	if err := j.deps.Chunks.PutChunks(ctx, j.fence, j.attempt(), rows); err != nil {
		return nil, err
	}
	j.deps.took(ctx, StepChunks, start)
	segment, err := j.analyse(ctx, content, chunks)
	if err != nil {
		return nil, err
	}
	j.chunked = &chunked{rows, segment}
	decided := make(chan bool, 1)
	j.report(&chunkedReport{run: j.run(), chunked: *j.chunked, model: j.deps.Embedder.Model(), content: content, decided: decided})
	return rows, j.await(ctx, decided)
}

// chunkRows are chunks as the store has them.
func chunkRows(chunks []pipeline.Chunk, title, model string) []journal.Chunk {
	rows := make([]journal.Chunk, len(chunks))
	for i, c := range chunks {
		rows[i] = journal.Chunk{Ordinal: c.Ordinal, Text: c.Text, Start: c.Start, End: c.End, Page: c.Page,
			Headings: c.Headings, Language: c.Language, Kind: uint8(c.Kind), Hash: chunk.Hash(c, title), Model: model}
	}
	return rows
}

// analyse builds the keyword index of the attempt, which is work as parsing is.
func (j *job) analyse(ctx context.Context, content kb.Content, chunks []pipeline.Chunk) (*search.Segment, error) {
	release, err := j.acquire(ctx, j.deps.Slots, analysing(chunks))
	if err != nil {
		return nil, err
	}
	defer release()
	start := time.Now()
	s, err := search.BuildSegment([]search.SegmentDoc{segmentDoc(j.doc, j.doc.Version, j.doc.Attempt, content, chunks, nil)})
	if err == nil {
		j.deps.took(ctx, StepWords, start)
	}
	return s, err
}

func analysing(chunks []pipeline.Chunk) Work {
	w := Work{Stage: StageAnalyse}
	for _, c := range chunks {
		w.Bytes += int64(len(c.Text))
	}
	return w
}

func (j *job) attempt() journal.Attempt {
	return journal.Attempt{Scope: j.scope, Document: j.doc.ID, Version: j.doc.Version, ID: j.doc.Attempt}
}

// storedChunks reads the chunks an earlier run wrote.
func (j *job) storedChunks(ctx context.Context) ([]journal.Chunk, error) {
	if j.chunked != nil {
		return j.chunked.rows, nil
	}
	return readChunks(ctx, j.deps.Chunks, j.scope, j.doc.Attempt)
}
