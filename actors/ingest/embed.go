package ingest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/offload"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/tracing"
)

// EmbedBatch is the number of chunks embedded between two checkpoints. A crash repeats at most one batch.
const EmbedBatch = 20

// embedAndIndex embeds the chunks that have no vectors, verifies that the attempt is complete, and reports
// it. It returns [ErrYielded] if it yields its permit between batches.
func (j *Job) embedAndIndex(ctx context.Context, rows []storeapi.Chunk, content kb.Content) (err error) {
	ctx, span := j.startStageSpan(ctx, spanVectors)
	span.SetInt("chunks", len(rows))
	defer func() { span.End(failureOf(ctx, err)) }()

	report := &IndexedReport{
		RunID:   j.id(),
		Chunks:  len(rows),
		Model:   j.Model.Name(),
		Vectors: j.Vectors,
		Content: content,
		Members: j.members,
	}
	if j.Doc.Reread.Pending {
		if report.Changed, err = j.changesText(ctx, rows); err != nil {
			return err
		}
	}

	// An archive, or a document without text, is complete as it is.
	if len(rows) == 0 {
		j.Report(report)
		j.Pipeline.ObserveStep(ctx, StepDocument, j.began)
		return nil
	}

	if err := j.loadVectors(ctx, vectorSource{blob: j.Doc.Source.Blob}, content.MediaType, len(rows)); err != nil {
		return err
	}
	embeddings, err := j.embedAll(ctx, rows, content.Title)
	if err != nil {
		return err
	}

	if err := j.index(ctx, report, rows, embeddings); err != nil {
		return err
	}
	j.Report(report)

	j.addOverhead()
	j.recordCost(phaseOverhead, len(rows), len(rows), j.overhead)
	j.Pipeline.ObserveStep(ctx, StepDocument, j.began)
	return nil
}

// embedAll returns the embeddings of all chunks. It stores each batch as a checkpoint.
func (j *Job) embedAll(ctx context.Context, rows []storeapi.Chunk, title string) ([]pipeline.Embedding, error) {
	embeddings := make([]pipeline.Embedding, len(rows))
	if j.Model.IsNone() {
		return embeddings, nil
	}

	for from := 0; from < len(rows); from += EmbedBatch {
		// A run yields only after it has stored vectors, so that every run makes progress.
		if j.progressed && !j.Permit.Retain(j.Doc.StageAfterChunking()) {
			return nil, ErrYielded
		}

		j.fraction = float64(from) / float64(len(rows))
		j.reportStage(kb.StateEmbedding, j.fraction)
		j.addOverhead()

		to := min(from+EmbedBatch, len(rows))
		computed, err := j.embedBatch(ctx, rows[from:to], embeddings[from:to], title)
		if err != nil {
			return nil, err
		}
		if len(computed) > 0 && !j.offloaded {
			j.recordCost(phaseEmbed, len(computed), totalTokens(computed), j.watch.takeSample())
		}
	}
	return embeddings, nil
}

// index verifies that all vectors are stored, writes them to the external vector store if there is
// one, and completes the report.
func (j *Job) index(
	ctx context.Context,
	report *IndexedReport,
	rows []storeapi.Chunk,
	embeddings []pipeline.Embedding,
) (err error) {
	content := report.Content
	j.reportStage(kb.StateIndexing, 0)
	if report.Embedded, err = j.countEmbedded(ctx, j.Doc.Attempt); err != nil {
		return err
	}
	if report.Embedded != len(rows) {
		// Vectors were garbage-collected during the run. The next run embeds them again.
		return vectorsMissingError(report.Embedded, len(rows))
	}
	if refused := j.refusedChunksWarning(embeddings); refused != "" {
		report.Content.Warnings = append(slices.Clip(content.Warnings), refused)
	}

	if j.Vectors != "" {
		start := time.Now()
		if err := j.putPoints(ctx, embeddings); err != nil {
			return err
		}
		j.Pipeline.ObserveStep(ctx, StepIndex, start)
		embeddings = make([]pipeline.Embedding, len(rows)) // the local index gets keywords only
	}

	report.Segment, err = j.buildSegment(content, rows, embeddings)
	return err
}

// countEmbedded counts the stored chunks of an attempt that have all the vectors they need (INV9).
func (j *Job) countEmbedded(ctx context.Context, attempt string) (int, error) {
	chunks, embedded, err := j.Pipeline.Chunks.CountChunks(ctx, j.Scope, attempt, j.Model.Name())
	if j.Model.IsNone() {
		return chunks, err
	}
	return embedded, err
}

// addOverhead counts the time since the last sample as overhead.
func (j *Job) addOverhead() {
	s := j.watch.takeSample()
	j.overhead.wall += s.wall
	j.overhead.share += s.share
}

func vectorsMissingError(embedded, all int) error {
	return &pipeline.Error{
		Stage:     "index",
		Reason:    "VECTORS_MISSING",
		Retryable: true,
		Message:   fmt.Sprintf("only %d of %d embeddings are stored", embedded, all),
	}
}

const refusedChunks = "found by words only, since the embedding model refuses them: chunks "

// refusedChunksWarning returns a warning that lists the chunks that the embedder refused, or "". The text
// is stored with documents, and a [Build] compares it to avoid duplicates.
func (j *Job) refusedChunksWarning(e []pipeline.Embedding) string {
	if j.Model.IsNone() {
		return ""
	}

	const named = 10
	var list []string
	n := 0
	for i := range e {
		if len(e[i].Vectors) > 0 {
			continue
		}
		n++
		if n <= named {
			list = append(list, strconv.Itoa(i))
		}
	}
	switch {
	case n == 0:
		return ""
	case n > named:
		list = append(list, fmt.Sprintf("and %d more", n-named))
	}
	return refusedChunks + strings.Join(list, ", ")
}

// ErrYielded ends a run that gave up its permit to a more urgent document. The run resumes later.
var ErrYielded = errors.New("ingest: yielded to another document")

// buildSegment builds the attempt's index segment. It reuses the keyword index if the job has one.
func (j *Job) buildSegment(content kb.Content, rows []storeapi.Chunk, e []pipeline.Embedding) (*search.Segment, error) {
	if j.Chunked != nil {
		return j.Chunked.Keywords.WithVectors(e)
	}
	return search.BuildSegment([]search.SegmentDoc{
		storeio.SegmentDoc(j.Doc, j.Doc.Version, j.Doc.Attempt, content, storeio.PipelineChunks(rows), e)})
}

// embedBatch fills out with the embeddings of one batch. It reuses stored vectors, and embeds and stores
// the rest. It returns the inputs that it had to embed.
func (j *Job) embedBatch(
	ctx context.Context,
	rows []storeapi.Chunk,
	out []pipeline.Embedding,
	title string,
) (in []embed.Input, err error) {
	if err := j.storeVectors(ctx, j.ownVectors(rows)); err != nil {
		return nil, err
	}
	return j.embedRows(ctx, rows, out, func(int) string { return title })
}

// embedRows is embedBatch for the chunks of any documents. titleOf returns the title that belongs to a row.
func (j *Job) embedRows(
	ctx context.Context,
	rows []storeapi.Chunk,
	out []pipeline.Embedding,
	titleOf func(int) string,
) (in []embed.Input, err error) {
	// Vectors are stored by the hash of their text, so unchanged chunks of a new version cost nothing.
	model := j.Model.Name()
	known, err := j.Pipeline.Chunks.VectorsByHash(ctx, j.Scope, model, storeio.Hashes(rows))
	if err != nil {
		return nil, err
	}

	var missing []string
	queued := make(map[string]bool)
	for i, r := range rows {
		if _, isStored := known[r.Hash]; isStored || queued[r.Hash] {
			continue
		}
		queued[r.Hash] = true
		missing = append(missing, r.Hash)

		c := storeio.PipelineChunk(r)
		title := titleOf(i)
		in = append(in, embed.Input{
			Text:     chunk.EmbedText(c, title),
			Language: r.Language,
			Context:  chunk.Context(c, title),
		})
	}

	if len(in) > 0 {
		computed, err := j.embedAndStore(ctx, model, in, missing)
		if err != nil {
			return nil, err
		}
		for _, v := range computed {
			known[v.Hash] = v
		}
	}

	for i, r := range rows {
		v := known[r.Hash]
		out[i] = pipeline.Embedding{Space: pipeline.Space(v.Space), Vectors: v.Data}
	}
	return in, nil
}

// embedAndStore embeds texts and stores the vectors, even if only part of the batch succeeded.
func (j *Job) embedAndStore(
	ctx context.Context,
	model string,
	in []embed.Input,
	hashes []string,
) ([]storeapi.Vectors, error) {
	began := time.Now()
	admitted, err := j.admit(ctx, len(in))
	if err != nil {
		return nil, err
	}

	got, embedErr := j.embedAnywhere(ctx, in[:admitted])
	j.serviceTime += time.Since(began)
	if embedErr == nil && admitted < len(in) {
		embedErr = ErrYielded
	}

	computed := make([]storeapi.Vectors, len(got))
	for i, e := range got {
		computed[i] = storeapi.Vectors{Hash: hashes[i], Space: uint8(e.Space), Data: storeapi.Quantize(e.Vectors)}
	}

	if len(computed) > 0 {
		// The vectors are paid for, so store them even if the run was stopped meanwhile.
		storeCtx := context.WithoutCancel(ctx)
		if err := j.Pipeline.Chunks.PutVectors(storeCtx, j.Fence, j.Scope, model, computed); err != nil {
			return nil, err
		}
		j.progressed = true
		j.billEmbedding(began, in, got)
	}
	return computed, embedErr
}

// billEmbedding counts texts whose vectors are stored. Only the knowledge base's owner stores vectors, and a retry finds
// them, so a text counts once, whichever nodes have worked on it.
func (j *Job) billEmbedding(began time.Time, in []embed.Input, got []pipeline.Embedding) {
	if j.prepaid { // its interim vectors were billed
		return
	}

	var chunks, bytes int64
	for i, e := range got {
		if len(e.Vectors) > 0 { // the model has not refused it
			chunks++
			bytes += int64(len(in[i].Text))
		}
	}

	j.Pipeline.OnConsumption.Record(j.Scope.Tenant, began, storeapi.MeterEmbeddedChunks, chunks)
	j.Pipeline.OnConsumption.Record(j.Scope.Tenant, began, storeapi.MeterEmbeddedBytes, bytes)
}

// admit charges texts to the rate limit, and returns how many may be embedded. That can take long, so a reindex
// stops short if a new document needs its permit.
func (j *Job) admit(ctx context.Context, texts int) (int, error) {
	for admitted := 0; admitted < texts; admitted += EmbedBatch {
		if admitted > 0 && j.LowPriority && !j.Permit.Retain(kb.PendingReindex) {
			return admitted, nil
		}
		if err := j.awaitRateLimit(ctx); err != nil {
			return 0, err
		}
	}
	return texts, nil
}

// embedWithSlot embeds texts on this node. The embedder may yield the slot during a long batch.
func (j *Job) embedWithSlot(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error) {
	slot := j.newSlot(ctx, j.Pipeline.EmbedSlots, sched.PriorityEmbedding)
	defer slot.Release()
	if err := slot.Take(); err != nil {
		return nil, err
	}

	return j.callEmbedder(requeuing(slot), in)
}

// embedCoalesced combines the texts into one request with those of other documents of the knowledge base.
// The request's time is charged to the run that sends it.
func (j *Job) embedCoalesced(
	ctx context.Context,
	batches *embed.Batches,
	in []embed.Input,
) ([]pipeline.Embedding, error) {
	j.watch.stop()
	defer j.watch.start()
	return batches.Embed(ctx, embed.Part{
		Group:    j.Scope,
		Texts:    in,
		MaxBatch: EmbedBatch,
		Acquire: func(ctx context.Context) (func(), error) {
			slot := j.Pipeline.EmbedSlots.New(ctx, j.work(sched.PriorityEmbedding))
			return slot.Release, slot.Take()
		},
		Embed: func(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error) {
			j.watch.start()
			return j.callEmbedder(ctx, in)
		},
	})
}

func (j *Job) callEmbedder(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error) {
	start := time.Now()
	spanCtx, span := tracing.Start(ctx, "embed")
	span.SetInt("texts", len(in))
	got, err := j.Model.Embedder.Passages(spanCtx, in)
	span.End(failureOf(ctx, err))
	if err == nil {
		j.Pipeline.ObserveStep(ctx, StepVectors, start)
	}
	return got, err
}

// awaitRateLimit charges one batch to the tenant's limit of vector operations. It reports any wait, so
// that users can see that the document is rate-limited and has not failed.
func (j *Job) awaitRateLimit(ctx context.Context) error {
	if j.Pipeline.Meters == nil || j.prepaid {
		return nil
	}
	j.watch.stop()
	defer j.watch.start()
	defer j.Profile.Begin(offload.RateLimited)()

	return j.Pipeline.Meters.Wait(ctx, j.Scope.Tenant, tenant.MeterVectors, func(until time.Time) {
		s := &StageReport{RunID: j.id(), State: kb.StateEmbedding, Fraction: j.fraction}
		if !until.IsZero() {
			s.Wait = Wait{Reason: apierror.ReasonVectorLimit, Until: until}
		}
		j.Report(s)
	})
}

func textBytes(in []embed.Input) (n int) {
	for _, i := range in {
		n += len(i.Text)
	}
	return n
}
