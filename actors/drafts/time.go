package drafts

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/embed"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// toDo is what is to be done for a source, once it is read.
type toDo struct {
	chunks          int
	pieces, batches int64 // to embed
}

// usualRest is what a document takes beside reading and embedding, while nothing is known of it.
const (
	usualRest  = 8 * time.Millisecond
	usualChunk = 300 * time.Microsecond
)

// time tells how long processing takes, by what documents took before on this node; and if the
// tenant's vector operations are used up before, until there are enough.
func (r *Reader) time(ctx context.Context, e *estimated, j *Judgement, out *granaryv1.EstimateDraftResponse) {
	atATime := r.job.Pipeline.AtATime()
	var todo []int // sources
	embeds := false
	for i, t := range e.todo {
		if t != nil {
			todo, embeds = append(todo, i), embeds || t.pieces > 0
		}
	}
	atOnce := min(len(todo), r.most)
	if embeds && !r.measure(ctx, e, min(atOnce, atATime)) {
		return // nobody knows
	}
	docs := make([]needs, len(todo))
	for n, i := range todo {
		t, read := e.todo[i], e.sources[i].Reading.Took
		docs[n] = needs{read + r.expect(t, false), read + r.expect(t, true), max(1, t.batches)}
	}
	total := together(docs, atOnce, atATime)
	if limit := j.Limits.VectorOperationsPerMinute; limit > 0 && out.VectorOperations > limit {
		total = max(total, time.Duration(out.VectorOperations-limit)*time.Minute/time.Duration(limit))
	}
	p := r.pace(ingest.PartVectors, atOnce > 1)
	out.ProcessingTime, out.ProcessingTimeGuessed = durationpb.New(total.Round(time.Millisecond)), embeds && p.Guessed
}

// pace is what is known of a part. What is not known of how it goes alone is as beside others, and the
// other way round; nil: nothing is.
func (r *Reader) pace(of ingest.Part, several bool) *ingest.Pace {
	p, other := r.job.Pipeline.KnownPace(r.job.Model.Name(), of, several), r.job.Pipeline.KnownPace(r.job.Model.Name(), of, !several)
	switch {
	case p == nil:
		return other
	case other == nil:
	case p.Few.N == 0:
		p.Few = other.Few
	case p.Many.N == 0:
		p.Many = other.Many
	}
	return p
}

// expect is what the work on a source takes on a processor of its own.
func (r *Reader) expect(t *toDo, several bool) (took time.Duration) {
	if t.pieces > 0 {
		took = r.pace(ingest.PartVectors, several).At(float64(t.batches), float64(t.pieces))
	}
	words, rest := r.pace(ingest.PartWords, several), r.pace(ingest.PartRest, several)
	if words == nil || rest == nil {
		return took + usualRest + time.Duration(t.chunks)*usualChunk
	}
	return took + words.At(1, float64(t.chunks)) + rest.At(1, float64(t.chunks))
}

// needs is what a document takes on a processor of its own, alone and beside others, and in how many
// turns.
type needs struct {
	alone, beside time.Duration
	turns         int64
}

// together tells how long documents take of which atOnce are processed at once, so many of them at a
// time. After each turn a document waits behind the others.
func together(docs []needs, atOnce, atATime int) (total time.Duration) {
	if len(docs) > atOnce {
		// All are found by their words first. Then the last ones go on, and the others begin again.
		first := len(docs) - atOnce
		docs = slices.Concat(docs[first:], docs[:first])
	}
	type run struct {
		needs
		left  int64 // turns
		ready time.Duration
	}
	var runs []run // by when they are ready
	begin := func(at time.Duration) {
		if len(docs) > 0 {
			runs, docs = append(runs, run{docs[0], docs[0].turns, at}), docs[1:]
		}
	}
	for range atOnce {
		begin(0)
	}
	free := make([]time.Duration, atATime) // from when on each turn can be had
	for len(runs) > 0 {
		r := runs[0]
		runs = runs[1:]
		turn := r.beside
		if len(runs) == 0 {
			turn = r.alone
		}
		next := slices.Index(free, slices.Min(free))
		r.ready = max(r.ready, free[next]) + turn/time.Duration(r.turns)
		free[next], total = r.ready, max(total, r.ready)
		if r.left--; r.left == 0 {
			begin(r.ready)
		} else {
			runs = append(runs, r)
		}
		slices.SortStableFunc(runs, func(a, b run) int { return cmp.Compare(a.ready, b.ready) })
	}
	return total
}

// measure makes sure that it is known how fast this node embeds so many batches at a time. What no
// document has told yet is measured with some batches of the draft, which is one vector operation of
// the tenant's for each way.
func (r *Reader) measure(ctx context.Context, e *estimated, atOnce int) bool {
	deps := r.job.Pipeline
	var in []embed.Input
	for n := 1; n <= atOnce; n += max(1, atOnce-1) {
		if deps.KnownPace(r.job.Model.Name(), ingest.PartVectors, n > 1) != nil {
			continue
		}
		if in == nil {
			in = r.samples(e)
		}
		if len(in) == 0 {
			return false
		}
		if deps.Meters != nil {
			if _, err := deps.Meters.Take(ctx, r.scope.Tenant, kb.MeterVectors); err != nil {
				return false
			}
		}
		if !r.sample(ctx, in[:1]) { // the first use may load the model, and does not count
			return false
		}
		var workers sync.WaitGroup
		for range n {
			workers.Go(func() { _ = r.sample(ctx, in[:1]) && r.sample(ctx, in) && r.sample(ctx, in) })
		}
		workers.Wait()
	}
	return r.pace(ingest.PartVectors, false) != nil
}

// samples are the first chunks of the draft, as many as are embedded at a time.
func (r *Reader) samples(e *estimated) (in []embed.Input) {
	for i, s := range e.sources {
		if e.todo[i] == nil || e.todo[i].pieces == 0 {
			continue
		}
		opt, err := r.options(s)
		if err != nil {
			continue
		}
		_, parsed, err := r.read(e.draft, s)
		if err != nil || parsed == nil {
			continue
		}
		chunks, err := r.split(r.ctx, s, parsed, opt)
		if err != nil {
			continue
		}
		for _, c := range chunks {
			if in = append(in, embed.Input{Text: chunk.EmbedText(c, s.Reading.Content.Title), Language: c.Language}); len(in) == ingest.EmbedBatch {
				return in
			}
		}
	}
	return in
}

// sample embeds texts in the tenant's turn, for nothing but the time it takes.
func (r *Reader) sample(ctx context.Context, in []embed.Input) bool {
	deps := r.job.Pipeline
	release, err := deps.EmbedSlots.Acquire(ctx, r.scope.Tenant, r.id.ID, r.job.MaxSlots, ingest.Embedding(in))
	if err != nil {
		return false
	}
	defer release()
	w := ingest.Stopwatch{Of: &deps.Paces.Work}
	w.Start()
	defer w.Stop()
	if _, err = r.job.Model.Embedder.Passages(ctx, in); err != nil {
		return false
	}
	deps.LearnPace(r.job.Model.Name(), ingest.PartVectors, len(in), ingest.SumPieces(in), w.Next(), true)
	return true
}
