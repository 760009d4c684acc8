package ingest

import (
	"context"
	"time"

	"granary.dev/granary/internal/tracing"
)

// Step is a part of the processing of documents whose time is measured.
type Step string

// The steps. Waiting for a turn is in none of them but the first and the last, but that long
// batches of vectors make way for others.
const (
	StepWait    Step = "wait"    // from when a document was accepted until its first run
	StepFetch   Step = "fetch"   // a page, from its site
	StepParse   Step = "parse"   // a source, into chunks
	StepChunks  Step = "chunks"  // writing them to the store
	StepWords   Step = "words"   // the index of a document's words
	StepVectors Step = "vectors" // a batch of up to 20 chunks
	StepIndex   Step = "index"   // writing vectors to a store of their own
	// StepDocument is the whole run that made a document ready, with its waits.
	StepDocument Step = "document"
)

// Steps lists them.
func Steps() []Step {
	return []Step{StepWait, StepFetch, StepParse, StepChunks, StepWords, StepVectors, StepIndex, StepDocument}
}

// ObserveStep tells how long a step lasted that did what it should.
func (d *Pipeline) ObserveStep(ctx context.Context, s Step, since time.Time) {
	if d.Took != nil {
		d.Took(s, max(0, time.Since(since)), tracing.ID(ctx)) // the clock of the node before may be ahead
	}
}
