package ingest

import (
	"context"
	"sync"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/actors/offload"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/vision"
)

// Describer has a tenant's LLM describe pictures and read pages.
type Describer interface {
	// Describe returns one line of text. After a *[DescribeError] the document goes on without it. Any other error
	// fails the run.
	Describe(ctx context.Context, tenant string, p vision.Picture) (string, error)
	// ReadPage returns the transcription of a page. Its errors are those of Describe.
	ReadPage(ctx context.Context, tenant string, page pipeline.Image) (string, error)
}

// DescribeError says why a picture has no description, or a page no transcription.
type DescribeError struct {
	Cause       string // for the document's owner, such as "the language model timed out"
	OnlyPicture bool   // other pictures may still get one
}

// Error implements error.
func (e *DescribeError) Error() string { return e.Cause }

const (
	// renderBatch is how many pictures are rendered, and held in memory, at a time.
	renderBatch = 8
	// parallelCalls is how many calls one document has in flight.
	parallelCalls = 4
	// maxRejections is how many pictures in a row the LLM may reject before it counts as one without vision.
	maxRejections = 3
)

// callLLM calls ask for each picture, several at a time.
func callLLM[T any](ctx context.Context, j *Job, pictures []T, ask func(context.Context, T) error) error {
	j.watch.stop() // the LLM's time says nothing about this node; taking the slot again starts it
	defer j.Profile.Begin(offload.InService)()

	// No call cancels the others, which are paid for.
	var calls errgroup.Group
	calls.SetLimit(parallelCalls)
	for _, p := range pictures {
		calls.Go(func() error { return ask(ctx, p) })
	}
	return calls.Wait()
}

// llmFailures decides when a document stops calling the LLM.
type llmFailures struct {
	mu         sync.Mutex
	failure    string // the cause of the last one
	rejections int    // since the last success
	stopped    bool   // further calls would fail too
}

// record notes the outcome of a call, which is nil for a success.
func (f *llmFailures) record(failure *DescribeError) {
	f.mu.Lock()
	defer f.mu.Unlock()

	switch {
	case f.stopped: // the warning keeps the cause of that
	case failure == nil:
		f.rejections = 0
	default:
		f.failure = failure.Cause
		f.rejections++
		f.stopped = !failure.OnlyPicture || f.rejections >= maxRejections
	}
}

func (f *llmFailures) isStopped() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.stopped
}
