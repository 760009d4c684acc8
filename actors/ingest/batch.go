package ingest

import (
	"bytes"
	"context"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
)

// embedTarget is how long a batch should spend on embedding. It bounds the wait of other documents for its permit.
const embedTarget = 500 * time.Millisecond

// Batch is one run over many small documents, which share each read, write, embedding call and index segment.
//
// It covers only the usual case. A document that fails or needs anything else is rejected, and gets a [Job] of its
// own, which retries or reports the error.
type Batch struct {
	// Jobs differ only in their documents. Either all of these are chunked, or none is.
	Jobs []Job
}

// Outcome is how far a [Batch] got with one document.
type Outcome struct {
	Stage       BatchStage
	Chunks      int
	Content     kb.Content
	FrontMatter kb.FrontMatter
}

// BatchStage is the last stage that a batch completed for a document.
type BatchStage uint8

// The stages.
const (
	BatchRejected BatchStage = iota
	BatchChunked
	BatchIndexed
)

// BatchResult is what a batch has stored.
type BatchResult struct {
	Outcomes []Outcome       // in the order of the jobs
	Segment  *search.Segment // of all documents that were not rejected
}

// batchItem is a document that a batch is working on.
type batchItem struct {
	*Job
	outcome    *Outcome
	rows       []storeapi.Chunk
	embeddings []pipeline.Embedding
}

// Run processes the documents. After an error, all of them count as rejected.
func (b Batch) Run(ctx context.Context) (result BatchResult, err error) {
	result.Outcomes = make([]Outcome, len(b.Jobs))
	began, lead, items := time.Now(), &b.Jobs[0], make([]*batchItem, len(b.Jobs))
	for i := range items {
		items[i] = &batchItem{Job: &b.Jobs[i], outcome: &result.Outcomes[i]}
	}
	stage := BatchIndexed
	if lead.Doc.Chunked > 0 {
		if items, err = readChunked(ctx, lead, items); err == nil {
			err = embedItems(ctx, lead, items)
		}
	} else if items, err = chunkItems(ctx, lead, items); err == nil && !tryEmbedding(ctx, lead, items) {
		stage = BatchChunked
	}
	if err == nil {
		result.Segment, err = buildBatchSegment(ctx, lead, items)
	}
	if err != nil {
		return result, err
	}
	for _, item := range items {
		if item.outcome.Stage, item.outcome.Chunks = stage, len(item.rows); stage == BatchIndexed {
			lead.Pipeline.ObserveStep(ctx, StepDocument, began)
		}
	}
	return result, nil
}

// chunkItems parses, chunks and stores the documents, and returns those that it did not reject.
func chunkItems(ctx context.Context, lead *Job, items []*batchItem) (chunked []*batchItem, err error) {
	blobs := make([]string, len(items))
	for i, item := range items {
		blobs[i] = item.Doc.Source.Blob
	}
	sources, err := lead.Pipeline.Blobs.ReadBlobs(ctx, lead.Scope.Tenant, blobs)
	if err != nil {
		return nil, err
	}
	const perSlot = 32 // documents between two turns in the fair queue
	var attempts []storeapi.AttemptChunks
	for part := range slices.Chunk(items, perSlot) {
		held, err := lead.holdSlot(ctx, sched.PriorityKeywords)
		if err != nil {
			return nil, err
		}
		func() {
			defer held.Release()
			for _, item := range part {
				if d := item.Doc; item.chunk(held.Context(), sources[d.Source.Blob], held) {
					chunked = append(chunked, item)
					attempts = append(attempts, storeapi.AttemptChunks{
						ID:       d.Attempt,
						Document: d.ID,
						Version:  d.Version,
						Chunks:   item.rows,
					})
				}
			}
		}()
	}
	defer lead.Pipeline.ObserveStep(ctx, StepChunks, time.Now())
	return chunked, lead.Pipeline.Chunks.AddAttempts(ctx, lead.Fence, lead.Scope, attempts)
}

// chunk reports whether the source gave chunks. It rejects binary formats, and an email with a scan, because a batch
// cannot store the results of OCR.
func (item *batchItem) chunk(ctx context.Context, source []byte, held *sched.Slot) bool {
	if len(source) == 0 || isBinary(source) {
		return false
	}

	began := time.Now()
	request := ParseRequest{Body: bytes.NewReader(source), Size: int64(len(source)), Yield: held.Yield}
	request.WithoutOCR = true
	parsed, err := item.parseSource(ctx, request, "")
	if err != nil || parsed.IsArchive() || parsed.LacksOCR {
		return false
	}
	chunks, err := item.split(ctx, parsed, time.Since(began), vectorSource{data: source}, held)
	if err != nil {
		return false
	}

	item.outcome.Content, item.outcome.FrontMatter = ContentOf(parsed), frontMatterOf(parsed)
	item.rows = chunkRows(chunks, item.outcome.Content.Title, item.Model.Name())
	return len(chunks) > 0
}

// readChunked reads the stored chunks, and returns the documents that have all of theirs.
func readChunked(ctx context.Context, lead *Job, items []*batchItem) (complete []*batchItem, err error) {
	counts := make(map[string]int, len(items))
	for _, item := range items {
		counts[item.Doc.Attempt] = item.Doc.Chunked
	}
	rows, err := storeio.ReadAttempts(ctx, lead.Pipeline.Chunks, lead.Scope, counts)
	for _, item := range items {
		if item.rows, item.outcome.Content = rows[item.Doc.Attempt], item.Doc.Content; item.rows != nil {
			complete = append(complete, item)
		}
	}
	return complete, err
}

// tryEmbedding embeds new documents right away if the model is fast enough that keyword search hardly waits for it.
// That spares reading and analyzing them a second time.
func tryEmbedding(ctx context.Context, lead *Job, items []*batchItem) bool {
	chunks := 0
	for _, item := range items {
		chunks += len(item.rows)
	}
	if chunks > lead.Pipeline.ChunksPerBatch(lead.Model.Name()) && !lead.Model.NeedsVectors() {
		return false
	}

	// This is no deadline, because the gate would let the batch overtake requests to meet one.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(2*embedTarget, cancel).Stop()

	return embedItems(ctx, lead, items) == nil
}

// embedItems stores the vectors of all documents, and verifies that (INV9). The documents get them only on success.
func embedItems(ctx context.Context, lead *Job, items []*batchItem) (err error) {
	if lead.Model.IsNone() {
		return nil
	}

	var rows []storeapi.Chunk
	var titles []string
	for _, item := range items {
		for _, row := range item.rows {
			rows, titles = append(rows, row), append(titles, item.outcome.Content.Title)
		}
	}
	all := make([]pipeline.Embedding, len(rows))

	// Waits for the store do not count. A busy store would pass for a slow model, and get more work from the second
	// pass that a slow model needs.
	lead.serviceTime = 0
	defer func() { lead.Pipeline.recordEmbedding(lead.Model.Name(), len(rows), lead.serviceTime, err) }()

	if err := storeItemVectors(ctx, lead, items); err != nil {
		return err
	}
	if _, err := lead.embedRows(ctx, rows, all, func(i int) string { return titles[i] }); err != nil {
		return err
	}
	if err := verifyVectors(context.WithoutCancel(ctx), lead, rows); err != nil { // see tryEmbedding's timeout
		return err
	}

	began := time.Now()
	const pointWriters = 16
	var writes errgroup.Group
	writes.SetLimit(pointWriters)
	perItem := make([][]pipeline.Embedding, len(items))
	for i, item := range items {
		if perItem[i], all = all[:len(item.rows)], all[len(item.rows):]; item.Vectors != "" {
			writes.Go(func() error { return item.putPoints(ctx, perItem[i]) })
		}
	}
	if err := writes.Wait(); err != nil {
		return err
	}
	lead.serviceTime += time.Since(began)

	for i, item := range items {
		if content, refused := &item.outcome.Content, lead.refusedChunksWarning(perItem[i]); refused != "" {
			content.Warnings = append(slices.Clip(content.Warnings), refused)
		}
		if item.Vectors == "" {
			item.embeddings = perItem[i]
		}
	}
	return nil
}

func verifyVectors(ctx context.Context, lead *Job, rows []storeapi.Chunk) error {
	hashes := storeio.Hashes(rows)
	stored, err := lead.Pipeline.Chunks.VectorsByHash(ctx, lead.Scope, lead.Model.Name(), hashes)
	if err == nil && slices.ContainsFunc(hashes, func(h string) bool { return stored[h].Hash == "" }) {
		return vectorsMissingError(len(stored), len(rows))
	}
	return err
}

func buildBatchSegment(ctx context.Context, lead *Job, items []*batchItem) (*search.Segment, error) {
	slot, err := lead.holdSlot(ctx, sched.PriorityKeywords)
	if err != nil {
		return nil, err
	}
	defer slot.Release()
	defer lead.Pipeline.ObserveStep(ctx, StepKeywords, time.Now())
	docs := make([]search.SegmentDoc, len(items))
	for i, item := range items {
		d := item.Doc
		docs[i] = storeio.SegmentDoc(
			d,
			d.Version,
			d.Attempt,
			item.outcome.Content,
			storeio.PipelineChunks(item.rows),
			item.embeddings,
		)
	}
	return search.BuildSegment(docs)
}

// ChunksPerBatch returns how many chunks a model embeds in about embedTarget, going by the node's recent batches.
func (p *Pipeline) ChunksPerBatch(model string) int {
	if model == settings.NoModel {
		return math.MaxInt
	}

	n, _ := p.batchSizes.Load(model)
	size, _ := n.(int)
	return max(EmbedBatch, size)
}

func (p *Pipeline) recordEmbedding(model string, chunks int, took time.Duration, err error) {
	const maxGrowth = 8 // a small batch says little about a large one
	size := int(time.Duration(chunks) * embedTarget / max(took, embedTarget/maxGrowth))
	switch {
	case err != nil:
		p.batchSizes.Delete(model)
	case took > embedTarget || size > p.ChunksPerBatch(model):
		p.batchSizes.Store(model, size)
	}
}
