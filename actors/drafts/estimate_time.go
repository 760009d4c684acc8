package drafts

import (
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/embed"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// estimateTime sets the predicted processing time, unless the node cannot predict it. The time includes
// waiting for the tenant's rate limit of vector operations.
func (r *Reader) estimateTime(ctx context.Context, e *estimate, j *DryRun, out *granaryv1.EstimateDraftResponse) {
	var docs []ingest.Workload
	for _, w := range e.workloads {
		if w != nil {
			docs = append(docs, *w)
		}
	}
	forecast, ok := r.job.Forecast(ctx, docs, r.maxRuns, func() []embed.Input { return r.sampleTexts(e) })
	if !ok {
		return
	}
	total := forecast.Duration
	if limit := j.Limits.VectorOperationsPerMinute; limit > 0 && out.VectorOperations > limit {
		total = max(total, time.Duration(out.VectorOperations-limit)*time.Minute/time.Duration(limit))
	}
	out.ProcessingTime, out.ProcessingTimeGuessed = durationpb.New(total.Round(time.Millisecond)), forecast.Guessed
}

// sampleTexts returns the first batch of chunks of the draft, for calibrating the cost model.
func (r *Reader) sampleTexts(e *estimate) (in []embed.Input) {
	for i, s := range e.sources {
		if e.workloads[i] == nil || e.workloads[i].Tokens == 0 {
			continue
		}
		opt, err := r.chunkOptions(s)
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
			in = append(in, embed.Input{Text: chunk.EmbedText(c, s.Reading.Content.Title), Language: c.Language})
			if len(in) == ingest.EmbedBatch {
				return in
			}
		}
	}
	return in
}
