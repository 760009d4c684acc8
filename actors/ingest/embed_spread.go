package ingest

import (
	"context"
	"sync"
	"time"

	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/tracing"
)

// embedOnFreeSlots divides a batch among the slots that nobody uses, so that even one long document keeps all cores of
// an idle node busy. After an error, the result is a valid prefix.
func (j *Job) embedOnFreeSlots(ctx context.Context, in []embed.Input) (out []pipeline.Embedding, err error) {
	slots := j.Pipeline.EmbedSlots
	parts := splitEvenly(in, min(slots.PerTenant()-int(slots.Count().InUse), j.MaxSlots))
	if len(parts) <= 1 {
		return j.embedWithSlot(ctx, in)
	}

	began := time.Now()
	ctx, span := tracing.Start(ctx, "embed")
	span.SetInt("texts", len(in))
	defer func() { span.End(failureOf(ctx, err)) }()

	results := make([]struct {
		embeddings []pipeline.Embedding
		err        error
		panicked   any
	}, len(parts))

	var running sync.WaitGroup
	for i, part := range parts {
		running.Go(func() {
			r, slot := &results[i], slots.New(ctx, j.work(sched.PriorityEmbedding))
			defer func() { r.panicked = recover() }()
			defer slot.Release()

			if r.err = slot.Take(); r.err == nil {
				r.embeddings, r.err = j.Model.Embedder.Passages(requeuing(slot), part)
			}
		})
	}
	running.Wait()

	for _, r := range results {
		if r.panicked != nil {
			panic(r.panicked) //nolint:forbidigo // the run's supervisor must see it, or it would end the process
		}
		if out = append(out, r.embeddings...); r.err != nil {
			return out, r.err
		}
	}

	j.Pipeline.ObserveStep(ctx, StepVectors, began)
	return out, nil
}

// requeuing returns the context under which an embedder lets others have its slot between passages.
func requeuing(slot *sched.Slot) context.Context {
	return embed.WithYield(slot.Context(), func(context.Context) error { return slot.Requeue() })
}

// splitEvenly cuts texts into at most n runs of about the same length. Neighbors stay together, because they share the
// vector of their headings.
func splitEvenly(in []embed.Input, n int) (parts [][]embed.Input) {
	for ; n > 1 && len(in) > 1; n-- {
		end, missing := 1, textBytes(in)/n-len(in[0].Text)
		for end < len(in)-1 && len(in[end].Text)/2 < missing {
			missing -= len(in[end].Text)
			end++
		}
		parts, in = append(parts, in[:end]), in[end:]
	}
	return append(parts, in)
}
