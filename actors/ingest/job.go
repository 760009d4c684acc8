package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/tracing"
)

// ChunkOptions are settings as the cutter wants them.
func ChunkOptions(eff kb.Effective) chunk.Options {
	opt := chunk.DefaultOptions()
	opt.TargetWords, opt.MaxWords, opt.OverlapSentences = eff.TargetWords, eff.MaxWords, eff.OverlapSentences
	opt.MaxBlockWords = max(opt.MaxBlockWords, 2*eff.MaxWords)
	return opt
}

// Chunked is what a run made of a document before it embeds, kept so that a later run need
// not read and analyse it again.
type Chunked struct {
	Rows  []journal.Chunk
	Words *search.Segment
}

// Job is one run of the pipeline over one version of a document.
type Job struct {
	Pipeline *Pipeline
	Model    *models.Model
	Scope    journal.Scope
	Fence    journal.Fence // of the knowledge base when the run began
	KB       string
	Doc      *kb.Document // immutable
	Options  chunk.Options
	Permit   *sched.Permit
	MaxSlots int    // units the tenant may run at a time
	Vectors  string // store that gets the vectors; "": only that of the chunks
	Report   func(any)

	began       time.Time
	watch       *Stopwatch
	other       lap      // what is of no part that has a pace of its own
	Chunked     *Chunked // of the attempt; nil when it is to be read
	progressed  bool     // this run stored vectors
	share       float64  // of the chunks that are embedded
	LowPriority bool     // nobody waits for the document
	Batchable   bool     // it is one of a backlog
}

// guard runs the job, reports the error it ends with, and tells of a panic.
func (j *Job) guard(ctx context.Context, crash func(error)) {
	defer func() {
		if p := recover(); p != nil {
			crash(fmt.Errorf("panic: %v\n%s", p, debug.Stack()))
		}
	}()
	if j.Batchable {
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
		j.Report(&grain.FenceLost{Fence: j.Fence}) // nothing of the document's: its next owner goes on
	case errors.Is(err, ErrYielded):
		j.Report(&PausedReport{j.id()})
	default:
		j.Report(&FailedReport{RunID: j.id(), Err: DocumentError(err), Wait: RetryAfter(err), Cause: err, Progressed: j.progressed, Trace: tracing.ID(ctx)})
	}
}

func (j *Job) id() RunID {
	return RunID{Doc: j.Doc.ID, Version: j.Doc.Version, Attempt: j.Doc.Attempt, Epoch: j.Fence.Epoch}
}

func (j *Job) stage(s kb.DocumentState, fraction float64) {
	j.Report(&StageReport{RunID: j.id(), State: s, Fraction: fraction})
}

// errStopped ends a run whose knowledge base decided against it.
var errStopped = errors.New("actors: the run was stopped")

// process is the pipeline: fetch → parse → chunk → embed → index. With chunks
// durably written by an earlier run it goes on from there.
func (j *Job) process(ctx context.Context) error {
	j.began = time.Now()
	j.watch = &Stopwatch{Of: &j.Pipeline.Paces.Work}
	defer j.watch.Stop()
	m, err := j.take(ctx)
	if err != nil {
		return stopped(err)
	}
	if len(m.stored) == 0 {
		m.stored, err = j.write(ctx, m.chunks, m.content)
		if err == nil || errors.Is(err, errStopped) {
			j.Pipeline.LearnPace(j.Model.Name(), PartWords, len(m.chunks), len(m.chunks), j.watch.Next(), false)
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
func (j *Job) take(ctx context.Context) (m material, err error) {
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
	source := j.Doc.Source
	if source.Blob == "" || j.Doc.Refetch {
		if source, err = j.fetch(ctx); err != nil {
			return m, err
		}
	}
	j.watch.Start()
	if j.Doc.Chunked > 0 {
		m.stored, err = j.storedChunks(ctx)
		if err != nil || len(m.stored) == j.Doc.Chunked {
			m.content = j.Doc.Content
			return m, err
		}
		m.stored = nil // the rows are not what the journal says: make them again
	}
	parsed, chunks, err := j.parse(ctx, source)
	if err != nil {
		return m, err
	}
	j.watch.Next() // estimates know what reading a source takes
	return material{chunks: chunks, content: ContentOf(parsed)}, nil
}

// ContentOf is what is kept of a parsed source beside its chunks.
func ContentOf(p *pipeline.Parsed) kb.Content {
	return kb.Content{MediaType: p.MediaType, Language: p.Language, Title: wire.Clip(p.Title, 500), Pages: p.Pages, Warnings: wire.ClipAll(p.Warnings)}
}

func stopped(err error) error {
	if errors.Is(err, errStopped) {
		return nil
	}
	return err
}

// fetch stores what the URL delivers and asks the knowledge base whether to go on. A page
// that has the bytes that are there is not stored.
func (j *Job) fetch(ctx context.Context) (kb.Source, error) {
	j.stage(kb.StateFetching, 0)
	w, err := j.Pipeline.Blobs.CreateBlob(ctx, j.Scope.Tenant)
	if err != nil {
		return kb.Source{}, err
	}
	defer w.Abort()
	was, start := j.Doc.Source, time.Now()
	got, err := j.Pipeline.Fetcher.Fetch(ctx, was, w)
	if err != nil {
		return kb.Source{}, err
	}
	j.Pipeline.ObserveStep(ctx, StepFetch, start)
	source := kb.Source{Size: was.Size, SHA256: was.SHA256, URL: was.URL, MediaType: cmp.Or(got.MediaType, was.MediaType),
		ETag: cmp.Or(got.ETag, was.ETag), LastModified: cmp.Or(got.LastModified, was.LastModified)}
	if !got.Unchanged {
		info, err := w.Commit(ctx)
		if err != nil {
			return kb.Source{}, err
		}
		source = kb.Source{Blob: info.ID, Size: info.Size, SHA256: info.SHA256, URL: was.URL,
			MediaType: got.MediaType, ETag: got.ETag, LastModified: got.LastModified}
	}
	decided := make(chan bool, 1)
	j.Report(&FetchedReport{RunID: j.id(), Source: source, MediaType: source.MediaType, Name: got.FileName, Decided: decided})
	if j.Doc.MediaType == "" {
		d := *j.Doc
		d.MediaType, d.Name = source.MediaType, cmp.Or(d.Name, got.FileName)
		j.Doc = &d
	}
	if source.SHA256 == was.SHA256 {
		source.Blob = was.Blob
	}
	return source, j.await(ctx, decided)
}

// await waits for the knowledge base's decision to be committed.
func (j *Job) await(ctx context.Context, decided <-chan bool) error {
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
func (j *Job) acquire(ctx context.Context, of *sched.Scheduler, w sched.Work) (release func(), err error) {
	if j.watch != nil {
		j.watch.Stop()
		defer j.watch.Start()
	}
	return of.Acquire(ctx, j.Scope.Tenant, j.KB, j.MaxSlots, w)
}

// parse reads and cuts the source under one processing slot.
func (j *Job) parse(ctx context.Context, source kb.Source) (*pipeline.Parsed, []pipeline.Chunk, error) {
	release, err := j.acquire(ctx, j.Pipeline.Slots, sched.Work{Stage: sched.StageParse, Bytes: source.Size, LowPriority: j.LowPriority})
	if err != nil {
		return nil, nil, err
	}
	defer release()
	return j.ParseAndChunk(ctx, source)
}

// ParseAndChunk is parse for who has a slot.
func (j *Job) ParseAndChunk(ctx context.Context, source kb.Source) (*pipeline.Parsed, []pipeline.Chunk, error) {
	start := time.Now()
	j.stage(kb.StateParsing, 0)
	body, info, err := j.Pipeline.Blobs.OpenBlob(ctx, j.Scope.Tenant, source.Blob)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = body.Close() }()
	parsed, err := j.Pipeline.Parser.Parse(ctx, ParseRequest{Tenant: j.Scope.Tenant, Name: j.Doc.Name, MediaType: j.Doc.MediaType, Body: body, Size: info.Size})
	if err != nil {
		return nil, nil, err
	}
	j.stage(kb.StateChunking, 0)
	chunks, err := chunk.Split(parsed, j.Options)
	if err == nil {
		j.Pipeline.ObserveStep(ctx, StepParse, start)
	}
	return parsed, chunks, err
}

// write makes the chunks durable and reports them with their keyword index.
func (j *Job) write(ctx context.Context, chunks []pipeline.Chunk, content kb.Content) (rows []journal.Chunk, err error) {
	ctx, span := j.stageSpan(ctx, spanDocument)
	span.Number("chunks", len(chunks))
	defer func() { span.End(failureOf(ctx, err)) }()
	rows = chunkRows(chunks, content.Title, j.Model.Name())
	if len(rows) == 0 {
		return nil, nil
	}
	start := time.Now()
	if err := j.Pipeline.Chunks.PutChunks(ctx, j.Fence, j.attempt(), rows); err != nil {
		return nil, err
	}
	j.Pipeline.ObserveStep(ctx, StepChunks, start)
	segment, err := j.analyse(ctx, content, chunks)
	if err != nil {
		return nil, err
	}
	j.Chunked = &Chunked{Rows: rows, Words: segment}
	decided := make(chan bool, 1)
	j.Report(&ChunkedReport{RunID: j.id(), Chunked: *j.Chunked, Model: j.Model.Name(), Content: content, Decided: decided})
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
func (j *Job) analyse(ctx context.Context, content kb.Content, chunks []pipeline.Chunk) (*search.Segment, error) {
	release, err := j.acquire(ctx, j.Pipeline.Slots, analysing(chunks))
	if err != nil {
		return nil, err
	}
	defer release()
	start := time.Now()
	s, err := search.BuildSegment([]search.SegmentDoc{storeio.SegmentDoc(j.Doc, j.Doc.Version, j.Doc.Attempt, content, chunks, nil)})
	if err == nil {
		j.Pipeline.ObserveStep(ctx, StepWords, start)
	}
	return s, err
}

func analysing(chunks []pipeline.Chunk) sched.Work {
	w := sched.Work{Stage: sched.StageAnalyse}
	for _, c := range chunks {
		w.Bytes += int64(len(c.Text))
	}
	return w
}

func (j *Job) attempt() journal.Attempt {
	return journal.Attempt{Scope: j.Scope, Document: j.Doc.ID, Version: j.Doc.Version, ID: j.Doc.Attempt}
}

// storedChunks reads the chunks an earlier run wrote.
func (j *Job) storedChunks(ctx context.Context) ([]journal.Chunk, error) {
	if j.Chunked != nil {
		return j.Chunked.Rows, nil
	}
	return storeio.ReadChunks(ctx, j.Pipeline.Chunks, j.Scope, j.Doc.Attempt)
}
