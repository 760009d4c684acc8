package kbgrain

import (
	"errors"
	"time"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/internal/domain/kb"
)

// Small documents are reindexed in batches, within the bounds of the runner's. See [ingest.BuildBatch].
const (
	// maxRunningBuilds bounds the documents in running batches, and with them what one message starts.
	maxRunningBuilds = 2 * maxBatchDocuments
	// maxPassedOver is how many documents that need builds of their own a batch looks past.
	maxPassedOver = 64
	// maxBatchFailures is in how many failed batches a document takes part. The first failure may be an outage. After
	// another, a build of its own shows whether the document is the cause.
	maxBatchFailures = 2
)

// buildBatcher is the part of the rebuilder that knows which documents may be built together.
type buildBatcher struct {
	until    time.Time      // see batchingTime
	failures map[string]int // by document id; see maxBatchFailures
}

func (b *buildBatcher) accepts(d *kb.Document) bool {
	return isSmall(d) && d.Live.Chunks <= ingest.EmbedBatch && d.Chunking == nil && b.failures[d.ID] < maxBatchFailures
}

// observe notes how a document has fared in a batch.
func (b *buildBatcher) observe(m *ingest.BuildResult, isFailure bool, now time.Time) {
	b.until = now.Add(batchingTime)
	if b.failures == nil {
		b.failures = make(map[string]int)
	}

	switch id := m.Build.Doc.ID; {
	case errors.Is(m.Err, ingest.ErrNeedsOwnBuild), isFailure && !ingest.DocumentError(m.Err).Retryable:
		b.failures[id] = maxBatchFailures
	case isFailure:
		b.failures[id]++
	}
}

// takeNext returns the next document that waits for a build, together with others if they form a batch.
func (r *rebuilder) takeNext(gen kb.Generation, kind buildKind, waiting int) (docs []*kb.Document) {
	isBatching := waiting >= longQueue || len(r.plan.runs) > r.plan.permits || r.cfg.Now().Before(r.batches.until)
	documents, bytes := r.batchLimits()
	chunks := r.cfg.Pipeline.ChunksPerBatch(r.modelOf(gen).Name())

	passedOver := 0
	for d := range r.waiting(kind) {
		isAccepted := isBatching && r.batches.accepts(d)
		if !isAccepted && len(docs) > 0 {
			if passedOver++; passedOver == maxPassedOver {
				break
			}
			continue
		}

		if passedOver == 0 { // otherwise the turn goes to the first one that was passed over
			r.plan.lastStarted[kind] = d.CreatedSeq
		}
		docs = append(docs, d)
		bytes -= d.Source.Size
		chunks -= d.Live.Chunks
		if !isAccepted || len(docs) == documents || bytes <= 0 || chunks <= 0 {
			break
		}
	}
	return docs
}
