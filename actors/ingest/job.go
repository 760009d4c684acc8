package ingest

import (
	"context"
	"errors"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/models"
	"granary.dev/granary/actors/offload"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/tracing"
)

// Chunked is a document's chunks and keyword index. It is kept so that a later run need not read and
// analyze the chunks again.
type Chunked struct {
	Rows     []storeapi.Chunk
	Keywords *search.Segment
}

// Job is one run of the pipeline over one version of a document.
type Job struct {
	Pipeline *Pipeline
	Model    *models.Model
	Scope    storeapi.Scope
	Fence    storeapi.Fence // the knowledge base's fence when the run began
	KB       string
	Doc      *kb.Document // immutable
	Options  chunk.Options
	Fields   settings.FieldRules // for a record
	Permit   *sched.Permit
	Profile  *offload.Profile // of the knowledge base; may be nil
	MaxSlots int              // the tenant's concurrency limit
	Vectors  string           // external vector store; empty: vectors are stored with the chunks only
	Report   func(any)        // sends a message to the knowledge base

	// RecordWrite tells the knowledge base which collections of the external vector store the job has written.
	RecordWrite func([]kb.VectorCollection)

	MaxDescriptions int // pictures that the LLM describes; 0: none
	Vision          Vision
	OnlyScans       bool // OCR skips illustrations
	CountsHardPages bool // for an estimate, even if no LLM reads them yet

	Chunked       *Chunked // from an earlier run of the attempt; nil: read from the store
	LowPriority   bool     // no user is waiting for the document
	IsSmallUpload bool     // it counts as a request
	Batchable     bool     // the document is part of a backlog, so its writes may be batched

	members    map[string]bool     // paths of the files of an archive
	supplied   [][]float32         // the vectors that came with the chunks; nil: none
	derived    *derivedText        // nil until it is opened
	ocr        pipeline.OCRResults // stored for the source that is being parsed
	reindexing bool                // the job is part of a [Build]
	began      time.Time
	watch      *stopwatch
	overhead   sample  // time that belongs to no other phase
	prepaid    bool    // embedding is neither charged to the rate limit nor billed
	shared     bool    // another generation uses the attempt too
	offloaded  bool    // another node has embedded the last batch
	progressed bool    // this run has stored vectors or derived text
	fraction   float64 // fraction of the chunks that are embedded

	// serviceTime is how long a batch has waited for the embedder, its rate limit and the external vector store.
	serviceTime time.Duration
}

// runAndReport runs the job and reports its failure, if any.
func (j *Job) runAndReport(ctx context.Context) {
	if j.Batchable {
		ctx = storeapi.Batchable(ctx)
	}
	ctx, span := j.startRunSpan(ctx)
	failure := kb.ReasonCrashed // remains if process panics
	defer func() { span.End(failure) }()

	err := j.process(ctx)
	failure = failureOf(ctx, err)

	switch {
	case err == nil:
		// The run has reported its result.
	case errors.Is(err, errStopped) || ctx.Err() != nil:
		// The knowledge base ended the run, and expects no report.
	case errors.Is(err, storeapi.ErrFenced):
		j.Report(&grain.FenceLost{Fence: j.Fence}) // not the document's fault: the next owner resumes it
	case errors.Is(err, ErrYielded):
		j.Report(&PausedReport{RunID: j.id()})
	default:
		j.Report(&FailedReport{
			RunID:      j.id(),
			Err:        DocumentError(err),
			Wait:       RetryAfter(err),
			Cause:      err,
			Progressed: j.progressed,
			Trace:      tracing.ID(ctx),
		})
	}
}

func (j *Job) id() RunID {
	return RunID{Doc: j.Doc.ID, Version: j.Doc.Version, Attempt: j.Doc.Attempt, Epoch: j.Fence.Epoch}
}

func (j *Job) reportStage(s kb.DocumentState, fraction float64) {
	j.Report(&StageReport{RunID: j.id(), State: s, Fraction: fraction})
}

// errStopped ends a run that its knowledge base decided not to continue.
var errStopped = errors.New("ingest: the run was stopped")

// process runs the pipeline: fetch → parse → chunk → embed → index. It resumes from the chunks of an
// earlier run if they are stored.
func (j *Job) process(ctx context.Context) error {
	j.began = time.Now()
	j.watch = j.Pipeline.costs.newStopwatch()
	defer j.watch.stop()

	input, err := j.loadOrParse(ctx)
	if err != nil {
		return err
	}

	if j.Doc.Reread.Pending && len(input.stored) == 0 {
		isSame, err := j.repeatsLive(ctx, input)
		if err != nil {
			return err
		}
		if isSame {
			j.Report(&UnchangedReport{
				RunID:       j.id(),
				Compared:    j.Doc.Live.Attempt,
				Content:     input.content,
				FrontMatter: input.frontMatter,
			})
			return nil
		}
	}

	// Stored chunks make a first version searchable by keyword, long before its vectors are ready.
	if len(input.stored) == 0 {
		input.stored, err = j.storeChunks(ctx, input)
		workIsDone := err == nil || errors.Is(err, errStopped)
		if workIsDone {
			j.recordCost(phaseKeywords, len(input.chunks), len(input.chunks), j.watch.takeSample())
		}
		if err != nil {
			return err
		}
	}

	return j.embedAndIndex(ctx, input.stored, input.content)
}

// awaitDecision waits until the knowledge base has committed its decision on a report.
func (j *Job) awaitDecision(ctx context.Context, decided <-chan bool) error {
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

// work describes a task of the job. stage is its priority in an ordinary run.
func (j *Job) work(stage sched.Priority) sched.Work {
	w := sched.Work{Tenant: j.Scope.Tenant, KB: j.KB, Limit: j.MaxSlots, Priority: stage}
	switch {
	case j.LowPriority:
		w.Priority = sched.PriorityReindex
	case j.IsSmallUpload && (stage != sched.PriorityEmbedding || j.Chunked != nil && len(j.Chunked.Rows) <= EmbedBatch):
		w.Priority = sched.PrioritySmallUpload
	}
	return w
}

// newSlot returns a slot that is not held yet. Waits for it do not count as processing time.
func (j *Job) newSlot(ctx context.Context, slots *sched.Slots, stage sched.Priority) *sched.Slot {
	w := j.work(stage)
	w.OnWait = func() func() {
		j.watch.stop()
		return j.watch.start
	}
	return slots.New(ctx, w)
}

// holdSlot waits for a processing slot.
func (j *Job) holdSlot(ctx context.Context, stage sched.Priority) (*sched.Slot, error) {
	slot := j.newSlot(ctx, j.Pipeline.Slots, stage)
	return slot, slot.Take()
}

// storeChunks stores the chunks and reports them with their keyword index.
func (j *Job) storeChunks(ctx context.Context, input runInput) (rows []storeapi.Chunk, err error) {
	chunks, content := input.chunks, input.content
	ctx, span := j.startStageSpan(ctx, spanDocument)
	span.SetInt("chunks", len(chunks))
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

	segment, err := j.buildKeywordIndex(ctx, content, chunks)
	if err != nil {
		return nil, err
	}
	j.Chunked = &Chunked{Rows: rows, Keywords: segment}

	decided := make(chan bool, 1)
	j.Report(&ChunkedReport{
		RunID:       j.id(),
		Chunked:     *j.Chunked,
		Model:       j.Model.Name(),
		Content:     content,
		FrontMatter: input.frontMatter,
		Decided:     decided,
	})
	return rows, j.awaitDecision(ctx, decided)
}

// chunkRows converts chunks into rows of the chunk store.
func chunkRows(chunks []pipeline.Chunk, title, model string) []storeapi.Chunk {
	rows := make([]storeapi.Chunk, len(chunks))
	for i, c := range chunks {
		rows[i] = storeapi.Chunk{
			Ordinal:  c.Ordinal,
			Text:     c.Text,
			Start:    c.Start,
			End:      c.End,
			Page:     c.Page,
			Headings: c.Headings,
			Language: c.Language,
			Kind:     uint8(c.Kind),
			Layout:   c.Layout,
			Hash:     chunk.Hash(c, title),
			Model:    model,
		}
	}
	return rows
}

// buildKeywordIndex builds the attempt's keyword index. Like parsing, it needs a slot.
func (j *Job) buildKeywordIndex(
	ctx context.Context,
	content kb.Content,
	chunks []pipeline.Chunk,
) (*search.Segment, error) {
	slot, err := j.holdSlot(ctx, sched.PriorityKeywords)
	if err != nil {
		return nil, err
	}
	defer slot.Release()

	start := time.Now()
	doc := storeio.SegmentDoc(j.Doc, j.Doc.Version, j.Doc.Attempt, content, chunks, nil)
	s, err := search.BuildSegment([]search.SegmentDoc{doc})
	if err == nil {
		j.Pipeline.ObserveStep(ctx, StepKeywords, start)
	}
	return s, err
}

func (j *Job) attempt() storeapi.Attempt {
	return storeapi.Attempt{Scope: j.Scope, Document: j.Doc.ID, Version: j.Doc.Version, ID: j.Doc.Attempt}
}
