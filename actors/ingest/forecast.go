package ingest

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
)

// Workload is the work that one document needs.
type Workload struct {
	ParseCost       time.Duration // from [Job.MeasureParse]
	Chunks          int
	Tokens, Batches int64 // still to be embedded; see [EstimateTokens] and [EmbedBatch]
}

// Forecast is the predicted processing time of a set of documents.
type Forecast struct {
	Duration time.Duration
	Guessed  bool // the embedding cost comes from calibration, not from real documents
}

// maxReparse is the longest cold parse that MeasureParse repeats. Warm-up is a small part of a longer
// one: loading the PDF parser for the first time takes about 4 s.
const maxReparse = 20 * time.Second

// MeasureParse parses and chunks a source as a run does, and returns what that costs on a dedicated CPU.
func (j *Job) MeasureParse(
	ctx context.Context,
	source kb.Source,
) (*pipeline.Parsed, []pipeline.Chunk, time.Duration, error) {
	held, err := j.holdSlot(ctx, sched.PriorityPreview)
	if err != nil {
		return nil, nil, 0, err
	}
	defer held.Release()
	ctx = held.Context()

	w := j.Pipeline.costs.newStopwatch()
	w.start()
	defer w.stop()
	parsed, chunks, err := j.parseAndChunk(ctx, source, held)
	took := w.takeSample()
	if err == nil && !j.Pipeline.costs.touchParser(parsed.MediaType) && took.wall < maxReparse {
		// Warm-up may dominate the first parse, and the document's run will find the parser warm.
		_, _, _ = j.parseAndChunk(ctx, source, held) // only the time matters
		took = w.takeSample()
	}
	return parsed, chunks, took.cost(j.Pipeline.parallelism()), err
}

// parseAndChunk is [Job.parse] on this node, whose time it is to measure.
func (j *Job) parseAndChunk(
	ctx context.Context,
	source kb.Source,
	held *sched.Slot,
) (*pipeline.Parsed, []pipeline.Chunk, error) {
	began := time.Now()
	parsed, err := j.parseBlob(ctx, source.Blob, pipeline.ScanPlan{}, held)
	if err != nil {
		return nil, nil, err
	}

	chunks, err := j.split(ctx, parsed, time.Since(began), vectorSource{blob: source.Blob}, held)
	return parsed, chunks, err
}

// Forecast predicts how long this node takes to process docs with the job's model, up to maxRuns at a
// time. If the embedding cost is not known yet, it calls sampleTexts for up to one batch of texts and
// calibrates with them, which is charged to the tenant's vector operations. ok is false if that fails.
func (j *Job) Forecast(
	ctx context.Context,
	docs []Workload,
	maxRuns int,
	sampleTexts func() []embed.Input,
) (f Forecast, ok bool) {
	parallelism, runs := j.Pipeline.parallelism(), min(len(docs), maxRuns)
	embeds := slices.ContainsFunc(docs, func(w Workload) bool { return w.Tokens > 0 })
	if embeds && !j.calibrate(ctx, min(runs, parallelism), sampleTexts) {
		return Forecast{}, false
	}
	costs := make([]documentCost, len(docs))
	for i, w := range docs {
		costs[i] = documentCost{
			alone:      w.ParseCost + j.predict(w, false),
			concurrent: w.ParseCost + j.predict(w, true),
			tasks:      max(1, w.Batches),
		}
	}
	return Forecast{
		Duration: simulate(costs, runs, parallelism),
		Guessed:  embeds && j.bestCurve(phaseEmbed, runs > 1).calibratedOnly,
	}, true
}

// bestCurve returns the curve of a phase, or nil if there is none. It fills gaps in the curve for
// concurrent work from the curve for work that ran alone, and vice versa.
func (j *Job) bestCurve(p phase, concurrent bool) *costCurve {
	costs, model := j.Pipeline.costs, j.Model.Name()
	curve, other := costs.curve(costKey{model, p, concurrent}), costs.curve(costKey{model, p, !concurrent})
	switch {
	case curve == nil:
		return other
	case other == nil:
	case curve.small.n == 0:
		curve.small = other.small
	case curve.large.n == 0:
		curve.large = other.large
	}
	return curve
}

// The assumed cost of everything but parsing and embedding, until a document has been measured.
const (
	defaultDocumentCost = 8 * time.Millisecond
	defaultChunkCost    = 300 * time.Microsecond
)

// predict returns what a document costs after parsing, on a dedicated CPU.
func (j *Job) predict(w Workload, concurrent bool) (took time.Duration) {
	if w.Tokens > 0 {
		took = j.bestCurve(phaseEmbed, concurrent).predict(float64(w.Batches), float64(w.Tokens))
	}
	keywords, overhead := j.bestCurve(phaseKeywords, concurrent), j.bestCurve(phaseOverhead, concurrent)
	if keywords == nil || overhead == nil {
		return took + defaultDocumentCost + time.Duration(w.Chunks)*defaultChunkCost
	}
	return took + keywords.predict(1, float64(w.Chunks)) + overhead.predict(1, float64(w.Chunks))
}

// documentCost is a document's time on a dedicated CPU, and the number of scheduler tasks it takes.
type documentCost struct {
	alone, concurrent time.Duration
	tasks             int64
}

// simulate returns the time to process docs with at most maxRuns active runs that share a number of
// slots. After each task, a run queues behind the others.
func simulate(docs []documentCost, maxRuns, slots int) (total time.Duration) {
	if len(docs) > maxRuns {
		// All documents get their keyword index first. Then the last ones continue, and the others resume.
		first := len(docs) - maxRuns
		docs = slices.Concat(docs[first:], docs[:first])
	}
	type run struct {
		documentCost
		left  int64 // tasks
		ready time.Duration
	}
	var runs []run // sorted by ready
	startNext := func(at time.Duration) {
		if len(docs) > 0 {
			runs, docs = append(runs, run{docs[0], docs[0].tasks, at}), docs[1:]
		}
	}
	for range maxRuns {
		startNext(0)
	}
	freeAt := make([]time.Duration, slots)
	for len(runs) > 0 {
		r := runs[0]
		runs = runs[1:]
		cost := r.concurrent
		if len(runs) == 0 {
			cost = r.alone
		}
		slot := slices.Index(freeAt, slices.Min(freeAt))
		r.ready = max(r.ready, freeAt[slot]) + cost/time.Duration(r.tasks)
		freeAt[slot], total = r.ready, max(total, r.ready)
		r.left--
		if r.left == 0 {
			startNext(r.ready)
		} else {
			runs = append(runs, r)
		}
		slices.SortStableFunc(runs, func(a, b run) int { return cmp.Compare(a.ready, b.ready) })
	}
	return total
}

// calibrate measures the embedding cost for one batch at a time and for concurrency batches at a time,
// unless it is known. Each of the two measurements costs one vector operation. calibrate reports whether
// the cost is known afterwards.
func (j *Job) calibrate(ctx context.Context, concurrency int, sampleTexts func() []embed.Input) bool {
	var in []embed.Input
	for n := 1; n <= concurrency; n += max(1, concurrency-1) {
		if j.Pipeline.costs.curve(costKey{j.Model.Name(), phaseEmbed, n > 1}) != nil {
			continue
		}
		if in == nil {
			in = sampleTexts()
		}
		if len(in) == 0 {
			return false
		}
		if meters := j.Pipeline.Meters; meters != nil {
			if _, err := meters.Take(ctx, j.Scope.Tenant, tenant.MeterVectors); err != nil {
				return false
			}
		}
		if !j.measureEmbedding(ctx, in[:1]) { // warm-up: the first call may load the model
			return false
		}
		var workers sync.WaitGroup
		for range n {
			workers.Go(func() {
				_ = j.measureEmbedding(ctx, in[:1]) && j.measureEmbedding(ctx, in) && j.measureEmbedding(ctx, in)
			})
		}
		workers.Wait()
	}
	return j.bestCurve(phaseEmbed, false) != nil
}

// measureEmbedding embeds texts in one of the tenant's slots, records the time and discards the vectors.
func (j *Job) measureEmbedding(ctx context.Context, in []embed.Input) (ok bool) {
	p := j.Pipeline
	slot := p.EmbedSlots.New(ctx, j.work(sched.PriorityPreview))
	if slot.Take() != nil {
		return false
	}
	defer slot.Release()
	w := p.costs.newStopwatch()
	w.start()
	defer w.stop()
	if _, err := j.Model.Embedder.Passages(ctx, in); err != nil {
		return false
	}
	s := w.takeSample()
	p.costs.record(
		costKey{j.Model.Name(), phaseEmbed, s.isConcurrent()},
		len(in),
		totalTokens(in),
		s.cost(p.parallelism()),
		true,
	)
	return true
}
