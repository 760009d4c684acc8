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
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/tracing"
)

// EmbedBatch is how many chunks are embedded between two checkpoints, and so how many a crash
// has embedded twice.
const EmbedBatch = 20

// finish embeds what is not embedded yet, checks that the attempt is whole and
// reports it, or makes way between two batches.
func (j *Job) finish(ctx context.Context, rows []journal.Chunk, content kb.Content) (err error) {
	ctx, span := j.stageSpan(ctx, spanVectors)
	span.Number("chunks", len(rows))
	defer func() { span.End(failureOf(ctx, err)) }()
	model := j.Model.Name()
	report := &IndexedReport{RunID: j.id(), Chunks: len(rows), Model: model, Vectors: j.Vectors, Content: content}
	if len(rows) == 0 {
		j.Report(report)
		j.Pipeline.ObserveStep(ctx, StepDocument, j.began)
		return nil
	}
	embeddings := make([]pipeline.Embedding, len(rows))
	for from := 0; from < len(rows); from += EmbedBatch {
		if j.progressed && !j.Permit.Retain(j.Doc.NeedOnceChunked()) {
			return ErrYielded
		}
		to := min(from+EmbedBatch, len(rows))
		j.stage(kb.StateEmbedding, float64(from)/float64(len(rows)))
		j.share = float64(from) / float64(len(rows))
		j.rest()
		fresh, err := j.embed(ctx, rows[from:to], embeddings[from:to], content.Title)
		if err != nil {
			return err
		}
		if len(fresh) > 0 {
			j.Pipeline.LearnPace(j.Model.Name(), PartVectors, len(fresh), SumPieces(fresh), j.watch.Next(), false)
		}
	}
	j.stage(kb.StateIndexing, 0)
	if _, report.Embedded, err = j.Pipeline.Chunks.CountChunks(ctx, j.Scope, j.Doc.Attempt, model); err != nil {
		return err
	}
	if report.Embedded != len(rows) {
		// Somebody collected vectors between two steps; the next run makes them again.
		return vectorsMissing(report.Embedded, len(rows))
	}
	if refused := withoutVectors(embeddings); refused != "" {
		report.Content.Warnings = append(slices.Clip(content.Warnings), refused)
	}
	if j.Vectors != "" {
		start := time.Now()
		if err := j.putPoints(ctx, embeddings); err != nil {
			return err
		}
		j.Pipeline.ObserveStep(ctx, StepIndex, start)
		embeddings = make([]pipeline.Embedding, len(rows)) // the index has words only
	}
	if report.Segment, err = j.segment(content, rows, embeddings); err != nil {
		return err
	}
	j.Report(report)
	j.rest()
	j.Pipeline.LearnPace(j.Model.Name(), PartRest, len(rows), len(rows), j.other, false)
	j.Pipeline.ObserveStep(ctx, StepDocument, j.began)
	return nil
}

// rest adds the lap to what has no pace of its own.
func (j *Job) rest() {
	l := j.watch.Next()
	j.other.Wall, j.other.share = j.other.Wall+l.Wall, j.other.share+l.share
}

func vectorsMissing(embedded, all int) error {
	return &pipeline.Error{Stage: "index", Reason: "VECTORS_MISSING", Retryable: true, Message: fmt.Sprintf("%d of %d embeddings are stored", embedded, all)}
}

// withoutVectors names the chunks that the embedding service refused.
func withoutVectors(e []pipeline.Embedding) string {
	const named = 10
	var list []string
	n := 0
	for i := range e {
		if len(e[i].Vectors) > 0 {
			continue
		}
		if n++; n <= named {
			list = append(list, strconv.Itoa(i))
		}
	}
	switch {
	case n == 0:
		return ""
	case n > named:
		list = append(list, fmt.Sprintf("and %d more", n-named))
	}
	return "found by words only, since the embedding model refuses them: chunks " + strings.Join(list, ", ")
}

// ErrYielded ends a run that goes on later.
var ErrYielded = errors.New("actors: another document goes first")

// segment is the attempt's whole index; the words are analysed once.
func (j *Job) segment(content kb.Content, rows []journal.Chunk, e []pipeline.Embedding) (*search.Segment, error) {
	if j.Chunked != nil {
		return j.Chunked.Words.WithVectors(e)
	}
	return search.BuildSegment([]search.SegmentDoc{
		storeio.SegmentDoc(j.Doc, j.Doc.Version, j.Doc.Attempt, content, storeio.PipelineChunks(rows), e)})
}

// embed fills embeddings for one batch, from the checkpoint where it can, and
// extends the checkpoint by what it had to compute, which it returns.
func (j *Job) embed(ctx context.Context, rows []journal.Chunk, out []pipeline.Embedding, title string) (in []embed.Input, err error) {
	model := j.Model.Name()
	hashes := make([]string, len(rows))
	for i, r := range rows {
		hashes[i] = r.Hash
	}
	known, err := j.Pipeline.Chunks.VectorsByHash(ctx, j.Scope, model, hashes)
	if err != nil {
		return nil, err
	}
	var missing []string
	asked := make(map[string]bool)
	for _, r := range rows {
		if _, ok := known[r.Hash]; !ok && !asked[r.Hash] {
			asked[r.Hash] = true
			missing = append(missing, r.Hash)
			in = append(in, embed.Input{Text: chunk.EmbedText(storeio.PipelineChunk(r), title), Language: r.Language})
		}
	}
	if len(in) > 0 {
		fresh, err := j.compute(ctx, model, in, missing)
		if err != nil {
			return nil, err
		}
		for _, v := range fresh {
			known[v.Hash] = v
		}
	}
	for i, r := range rows {
		v := known[r.Hash]
		out[i] = pipeline.Embedding{Space: pipeline.Space(v.Space), Vectors: v.Data}
	}
	return in, nil
}

// compute embeds under a processing slot and stores what it got, also when
// only a part of the batch succeeded.
func (j *Job) compute(ctx context.Context, model string, in []embed.Input, hashes []string) ([]journal.Vectors, error) {
	if err := j.count(ctx); err != nil {
		return nil, err
	}
	got, embedErr := j.passages(ctx, in)
	fresh := make([]journal.Vectors, len(got))
	for i, e := range got {
		fresh[i] = journal.Vectors{Hash: hashes[i], Space: uint8(e.Space), Data: journal.Rounded(e.Vectors)}
	}
	if len(fresh) > 0 {
		if err := j.Pipeline.Chunks.PutVectors(context.WithoutCancel(ctx), j.Fence, j.Scope, model, fresh); err != nil {
			return nil, err
		}
		j.progressed = true
	}
	return fresh, embedErr
}

// passages embeds under a slot, which others may have in between.
func (j *Job) passages(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error) {
	if service, ok := j.Model.Embedder.(*embed.Remote); ok {
		return j.together(ctx, &service.Batches, in)
	}
	release, err := j.acquire(ctx, j.Pipeline.EmbedSlots, j.embedding(in))
	if err != nil {
		return nil, err
	}
	got, err := j.askEmbedder(embed.WithTurns(ctx, func(ctx context.Context) (err error) {
		release()
		release, err = j.acquire(ctx, j.Pipeline.EmbedSlots, j.embedding(in))
		return err
	}), in)
	if release != nil { // else the wait for the next turn was ended
		release()
	}
	return got, err
}

// together shares a request with other documents of the knowledge base. Its time is on the watch of
// the one that sends it.
func (j *Job) together(ctx context.Context, batches *embed.Batches, in []embed.Input) ([]pipeline.Embedding, error) {
	j.watch.Stop()
	defer j.watch.Start()
	return batches.Embed(ctx, embed.Part{Group: j.Scope, Texts: in, Most: EmbedBatch,
		Turn: func(ctx context.Context) (func(), error) {
			return j.Pipeline.EmbedSlots.Acquire(ctx, j.Scope.Tenant, j.KB, j.MaxSlots, j.embedding(in))
		},
		Embed: func(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error) {
			j.watch.Start()
			return j.askEmbedder(ctx, in)
		}})
}

func (j *Job) askEmbedder(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error) {
	start := time.Now()
	within, span := tracing.Start(ctx, "embed")
	span.Number("texts", len(in))
	got, err := j.Model.Embedder.Passages(within, in)
	span.End(failureOf(ctx, err))
	if err == nil {
		j.Pipeline.ObserveStep(ctx, StepVectors, start)
	}
	return got, err
}

// count takes a vector operation of the tenant's for one batch, and says so while it waits
// for one: nothing is wrong with the document.
func (j *Job) count(ctx context.Context) error {
	if j.Pipeline.Meters == nil {
		return nil
	}
	if j.watch != nil {
		j.watch.Stop()
		defer j.watch.Start()
	}
	return j.Pipeline.Meters.Wait(ctx, j.Scope.Tenant, kb.MeterVectors, func(until time.Time) {
		s := &StageReport{RunID: j.id(), State: kb.StateEmbedding, Fraction: j.share}
		if !until.IsZero() {
			s.Wait = Wait{kb.ReasonVectorLimit, until}
		}
		j.Report(s)
	})
}

func (j *Job) embedding(in []embed.Input) sched.Work {
	w := Embedding(in)
	w.LowPriority = j.LowPriority
	return w
}

// Embedding is what is embedded until others may go first.
func Embedding(in []embed.Input) sched.Work {
	w := sched.Work{Stage: sched.StageEmbed}
	for _, i := range in {
		w.Bytes += int64(len(i.Text))
	}
	w.Bytes = min(w.Bytes, embed.TurnBytes)
	return w
}
