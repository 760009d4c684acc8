package ingest

import (
	"bytes"
	"context"
	"io"
	"time"

	"granary.dev/granary/actors/offload"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/transcript"
)

// Below these sizes, in bytes, a step takes about as long as sending it to another node.
const (
	minOffloadedBinary   = 512
	minOffloadedText     = 64 << 10
	minOffloadedPassages = 1 << 10 // with the built-in model
)

func (j *Job) requester() offload.Requester {
	return offload.Requester{
		Tenant:      j.Scope.Tenant,
		KB:          j.KB,
		MaxSlots:    j.MaxSlots,
		OwnerSlots:  j.Pipeline.Slots.PerTenant(),
		LowPriority: j.LowPriority,
	}
}

// parseAnywhere has a source parsed by another node, or by local.
func (j *Job) parseAnywhere(ctx context.Context, source kb.Source, local offload.LocalParse) (*pipeline.Parsed, error) {
	if !j.mayOffloadParsing(ctx, source) {
		return local(pipeline.ScanPlan{})
	}

	defer j.Profile.Begin(offload.InStep)()
	defer j.Profile.Begin(offload.InParseStep)()
	j.watch.stop()
	j.reportStage(kb.StateParsing, 0)

	// A scan leaves the tenant's last permit to a new document.
	requester := j.requester()
	if limit := j.MaxSlots - 1; limit > 1 && j.Permit != nil {
		requester.BorrowPermit = func(ctx context.Context) (func(), error) { return j.Permit.Borrow(ctx, limit) }
	}

	file := offload.Source{Blob: source.Blob, Name: j.Doc.Name, MediaType: j.Doc.MediaType, Size: source.Size}
	file.OnlyScans = j.OnlyScans
	return j.Pipeline.Dispatcher.Parse(ctx, requester, file, local)
}

// mayOffloadParsing reports whether parsing a source is costly, and depends on nothing but the source.
func (j *Job) mayOffloadParsing(ctx context.Context, source kb.Source) bool {
	// A retry stays here: the owner has the pages that OCR has read, and the file gets no second chance to crash others.
	hadTrouble := !j.reindexing && (j.Doc.Error != nil || j.Doc.Crashes > 0)
	isJSON := j.Doc.MediaType == kb.RecordType || j.Doc.MediaType == kb.ChunkListType
	if j.Pipeline.Dispatcher == nil || hadTrouble || isJSON || source.Size < minOffloadedBinary {
		return false
	}

	// Only the owner has the stored results of OCR.
	if len(j.ocr) > 0 {
		return false
	}

	// If the source cannot be read, parsing it here reports why.
	body, _, err := j.Pipeline.Blobs.OpenBlob(ctx, j.Scope.Tenant, source.Blob)
	if err != nil {
		return false
	}
	defer func() { _ = body.Close() }()

	head, err := io.ReadAll(io.LimitReader(body, transcript.HeadBytes))
	if err != nil || transcript.RecordingType(head) != "" {
		return false
	}
	return isBinary(head) || source.Size >= minOffloadedText
}

// isBinary reports whether data is from a binary format, which can be slow to parse at any size.
func isBinary(data []byte) bool {
	return bytes.IndexByte(data, 0) >= 0 || bytes.Contains(data, []byte("%PDF-"))
}

// embedAnywhere has texts embedded by the model's service, by another node or by this one.
func (j *Job) embedAnywhere(ctx context.Context, in []embed.Input) ([]pipeline.Embedding, error) {
	j.offloaded = false
	if service, ok := j.Model.Embedder.(*embed.Remote); ok {
		defer j.Profile.Begin(offload.InService)()
		return j.embedCoalesced(ctx, &service.Batches, in)
	}

	embedHere, isSlow := j.embedWithSlot, j.Model.Interim != nil
	if isSlow {
		embedHere = j.embedOnFreeSlots
	}

	isCheap := !isSlow && textBytes(in) < minOffloadedPassages
	if j.Pipeline.Dispatcher == nil || !j.Model.IsInProcess() || isCheap {
		return embedHere(ctx, in)
	}

	local := func() ([]pipeline.Embedding, error) {
		j.offloaded = false
		return embedHere(ctx, in)
	}

	defer j.Profile.Begin(offload.InStep)()
	j.watch.stop()
	defer j.watch.start()

	began := time.Now()
	j.offloaded = true
	embeddings, err := j.Pipeline.Dispatcher.Embed(ctx, j.requester(), j.Model.Name(), in, local)
	if err == nil && j.offloaded {
		j.Pipeline.ObserveStep(ctx, StepVectors, began)
	}
	return embeddings, err
}
