package actors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/tracing"
)

// embedBatch is how many chunks are embedded between two checkpoints, and so how many a crash
// has embedded twice.
const embedBatch = 20

// finish embeds what is not embedded yet, checks that the attempt is whole and
// reports it, or makes way between two batches.
func (j *job) finish(ctx context.Context, rows []journal.Chunk, content kb.Content) (err error) {
	ctx, span := j.stageSpan(ctx, spanVectors)
	span.Number("chunks", len(rows))
	defer func() { span.End(failureOf(ctx, err)) }()
	model := j.deps.Embedder.Model()
	report := &indexedReport{run: j.run(), chunks: len(rows), model: model, vectors: j.vectors, content: content}
	if len(rows) == 0 {
		j.report(report)
		j.deps.took(ctx, StepDocument, j.began)
		return nil
	}
	embeddings := make([]pipeline.Embedding, len(rows))
	for from := 0; from < len(rows); from += embedBatch {
		if j.progressed && !j.place.keeps(j.doc.NeedOnceChunked()) {
			return errMadeWay
		}
		to := min(from+embedBatch, len(rows))
		j.stage(kb.StateEmbedding, float64(from)/float64(len(rows)))
		j.share = float64(from) / float64(len(rows))
		j.rest()
		fresh, err := j.embed(ctx, rows[from:to], embeddings[from:to], content.Title)
		if err != nil {
			return err
		}
		if len(fresh) > 0 {
			j.deps.learnPace(partVectors, len(fresh), sumPieces(fresh), j.watch.next(), false)
		}
	}
	j.stage(kb.StateIndexing, 0)
	if _, report.embedded, err = j.deps.Chunks.CountChunks(ctx, j.scope, j.doc.Attempt, model); err != nil {
		return err
	}
	if report.embedded != len(rows) {
		// Somebody collected vectors between two steps; the next run makes them again.
		return vectorsMissing(report.embedded, len(rows))
	}
	if refused := withoutVectors(embeddings); refused != "" {
		report.content.Warnings = append(slices.Clip(content.Warnings), refused)
	}
	if j.vectors != "" {
		start := time.Now()
		if err := j.putPoints(ctx, embeddings); err != nil {
			return err
		}
		j.deps.took(ctx, StepIndex, start)
		embeddings = make([]pipeline.Embedding, len(rows)) // the index has words only
	}
	if report.segment, err = j.segment(content, rows, embeddings); err != nil {
		return err
	}
	j.report(report)
	j.rest()
	j.deps.learnPace(partRest, len(rows), len(rows), j.other, false)
	j.deps.took(ctx, StepDocument, j.began)
	return nil
}

// rest adds the lap to what has no pace of its own.
func (j *job) rest() {
	l := j.watch.next()
	j.other.wall, j.other.share = j.other.wall+l.wall, j.other.share+l.share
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

// errMadeWay ends a run that goes on later.
var errMadeWay = errors.New("actors: another document goes first")

// segment is the attempt's whole index; the words are analysed once.
func (j *job) segment(content kb.Content, rows []journal.Chunk, e []pipeline.Embedding) (*search.Segment, error) {
	if j.chunked != nil {
		return j.chunked.words.WithVectors(e)
	}
	return search.BuildSegment([]search.SegmentDoc{
		segmentDoc(j.doc, j.doc.Version, j.doc.Attempt, content, pipelineChunks(rows), e)})
}

// embed fills embeddings for one batch, from the checkpoint where it can, and
// extends the checkpoint by what it had to compute, which it returns.
func (j *job) embed(ctx context.Context, rows []journal.Chunk, out []pipeline.Embedding, title string) (in []embed.Input, err error) {
	model := j.deps.Embedder.Model()
	hashes := make([]string, len(rows))
	for i, r := range rows {
		hashes[i] = r.Hash
	}
	known, err := j.deps.Chunks.VectorsByHash(ctx, j.scope, model, hashes)
	if err != nil {
		return nil, err
	}
	var missing []string
	asked := make(map[string]bool)
	for _, r := range rows {
		if _, ok := known[r.Hash]; !ok && !asked[r.Hash] {
			asked[r.Hash] = true
			missing = append(missing, r.Hash)
			in = append(in, embed.Input{Text: chunk.EmbedText(pipelineChunk(r), title), Language: r.Language})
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
func (j *job) compute(ctx context.Context, model string, in []embed.Input, hashes []string) ([]journal.Vectors, error) {
	if err := j.count(ctx); err != nil {
		return nil, err
	}
	got, embedErr := j.passages(ctx, in)
	fresh := make([]journal.Vectors, len(got))
	for i, e := range got {
		fresh[i] = journal.Vectors{Hash: hashes[i], Space: uint8(e.Space), Data: journal.Rounded(e.Vectors)}
	}
	if len(fresh) > 0 {
		if err := j.deps.Chunks.PutVectors(context.WithoutCancel(ctx), j.fence, j.scope, model, fresh); err != nil {
			return nil, err
		}
		j.progressed = true
	}
	return fresh, embedErr
}

// passages embeds under a slot, which others may have in between.
func (j *job) passages(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error) {
	if service, ok := j.deps.Embedder.(*embed.Remote); ok {
		return j.together(ctx, &service.Batches, in)
	}
	release, err := j.acquire(ctx, j.deps.EmbedSlots, j.embedding(in))
	if err != nil {
		return nil, err
	}
	got, err := j.askEmbedder(embed.WithTurns(ctx, func(ctx context.Context) (err error) {
		release()
		release, err = j.acquire(ctx, j.deps.EmbedSlots, j.embedding(in))
		return err
	}), in)
	if release != nil { // else the wait for the next turn was ended
		release()
	}
	return got, err
}

// together shares a request with other documents of the knowledge base. Its time is on the watch of
// the one that sends it.
func (j *job) together(ctx context.Context, batches *embed.Batches, in []embed.Input) ([]pipeline.Embedding, error) {
	j.watch.stop()
	defer j.watch.start()
	return batches.Embed(ctx, embed.Part{Group: j.scope, Texts: in, Most: embedBatch,
		Turn: func(ctx context.Context) (func(), error) {
			return j.deps.EmbedSlots.Acquire(ctx, j.scope.Tenant, j.kbID, j.slots, j.embedding(in))
		},
		Embed: func(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error) {
			j.watch.start()
			return j.askEmbedder(ctx, in)
		}})
}

func (j *job) askEmbedder(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error) {
	start := time.Now()
	within, span := tracing.Start(ctx, "embed")
	span.Number("texts", len(in))
	got, err := j.deps.Embedder.Passages(within, in)
	span.End(failureOf(ctx, err))
	if err == nil {
		j.deps.took(ctx, StepVectors, start)
	}
	return got, err
}

// count takes a vector operation of the tenant's for one batch, and says so while it waits
// for one: nothing is wrong with the document.
func (j *job) count(ctx context.Context) error {
	if j.deps.Meters == nil {
		return nil
	}
	if j.watch != nil {
		j.watch.stop()
		defer j.watch.start()
	}
	return j.deps.Meters.Wait(ctx, j.scope.Tenant, kb.MeterVectors, func(until time.Time) {
		s := &stageReport{run: j.run(), state: kb.StateEmbedding, fraction: j.share}
		if !until.IsZero() {
			s.wait = wait{kb.ReasonVectorLimit, until}
		}
		j.report(s)
	})
}

func (j *job) embedding(in []embed.Input) Work {
	w := embedding(in)
	w.Later = j.later
	return w
}

// embedding is what is embedded until others may go first.
func embedding(in []embed.Input) Work {
	w := Work{Stage: StageEmbed}
	for _, i := range in {
		w.Bytes += int64(len(i.Text))
	}
	w.Bytes = min(w.Bytes, embed.TurnBytes)
	return w
}
