package ingest

import (
	"cmp"
	"context"
	"strings"
	"time"

	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/offload"
	"granary.dev/granary/actors/sched"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/pipeline/frontmatter"
	"granary.dev/granary/internal/pipeline/markdown"
	"granary.dev/granary/internal/pipeline/parse/versions"
	"granary.dev/granary/internal/tracing"
)

// runInput is the input of the embedding stage: either chunks that an earlier run stored, or new ones.
type runInput struct {
	stored      []storeapi.Chunk
	chunks      []pipeline.Chunk
	content     kb.Content
	frontMatter kb.FrontMatter
}

// loadOrParse loads the chunks of an earlier run, or else fetches, parses and chunks the source.
func (j *Job) loadOrParse(ctx context.Context) (input runInput, err error) {
	start := time.Now()
	ctx, span := j.startStageSpan(ctx, spanSource)
	span.Event("source_validation_started")
	defer func() { endSourceSpan(span, start, failureOf(ctx, err)) }()

	source := j.Doc.Source
	if source.Blob == "" || j.Doc.Refetch {
		if source, err = j.fetch(ctx); err != nil {
			return input, err
		}
	}

	// The stopwatch starts only now: the time of a download says nothing about this node.
	j.watch.start()

	if j.Doc.Chunked > 0 {
		input.stored, err = j.storedChunks(ctx)
		if err != nil || len(input.stored) == j.Doc.Chunked {
			input.content = j.Doc.Content
			return input, err
		}
		input.stored = nil // the stored chunks do not match the journal: rebuild them
	}

	parsed, chunks, err := j.parse(ctx, source)
	if err == nil && j.Doc.Reread.Pending {
		err = j.checkLoss(ctx, parsed, chunks)
	}
	if err != nil {
		return input, err
	}
	if parsed.IsArchive() {
		if j.members, parsed.Warnings, err = j.expandArchive(ctx, source); err != nil {
			return input, err
		}
	}

	j.watch.takeSample() // discard the sample: estimates measure parsing for each source
	return runInput{chunks: chunks, content: j.contentOf(parsed), frontMatter: frontMatterOf(parsed)}, nil
}

func endSourceSpan(span tracing.Span, start time.Time, failure string) {
	status := "success"
	if failure != "" {
		status = "failed"
	}

	span.SetSeconds("source.processing_time_seconds", time.Since(start))
	span.SetString("source.validation_status", status)
	span.Event("source_processing_completed")
	span.End(failure)
}

func frontMatterOf(parsed *pipeline.Parsed) kb.FrontMatter {
	if parsed.MediaType == "text/markdown" {
		return kb.FrontMatter{Texts: parsed.Metadata, Literals: parsed.MetadataLiterals}
	}

	marks := make(map[string]string)
	for key, text := range parsed.Metadata {
		if name, isMark := strings.CutPrefix(key, frontmatter.MarkPrefix); isMark {
			marks[name] = text
		}
	}
	return kb.FrontMatter{Texts: marks, Literals: marks} // true and false are their own literals
}

// storedChunks returns the chunks that an earlier run stored.
func (j *Job) storedChunks(ctx context.Context) ([]storeapi.Chunk, error) {
	if j.Chunked != nil {
		return j.Chunked.Rows, nil
	}
	return storeio.ReadChunks(ctx, j.Pipeline.Chunks, j.Scope, j.Doc.Attempt)
}

// fetch downloads the source URL into a blob and asks the knowledge base whether to continue. It stores
// nothing if the page is unchanged.
func (j *Job) fetch(ctx context.Context) (kb.Source, error) {
	defer j.Profile.Begin(offload.InService)()

	j.reportStage(kb.StateFetching, 0)
	w, err := j.Pipeline.Blobs.CreateBlob(ctx, j.Scope.Tenant)
	if err != nil {
		return kb.Source{}, err
	}
	defer w.Abort()

	previous := j.Doc.Source
	start := time.Now()
	got, err := j.Pipeline.Fetcher.Fetch(ctx, previous, w)
	if err != nil {
		return kb.Source{}, err
	}
	j.Pipeline.ObserveStep(ctx, StepFetch, start)

	// A response of "not modified" has no body, and may omit headers.
	source := kb.Source{
		Size:         previous.Size,
		SHA256:       previous.SHA256,
		URL:          previous.URL,
		MediaType:    cmp.Or(got.MediaType, previous.MediaType),
		ETag:         cmp.Or(got.ETag, previous.ETag),
		LastModified: cmp.Or(got.LastModified, previous.LastModified),
	}
	if !got.Unchanged {
		info, err := w.Commit(ctx)
		if err != nil {
			return kb.Source{}, err
		}
		source = kb.Source{
			Blob:         info.ID,
			Size:         info.Size,
			SHA256:       info.SHA256,
			URL:          previous.URL,
			MediaType:    got.MediaType,
			ETag:         got.ETag,
			LastModified: got.LastModified,
		}
	}

	source.FinalURL = j.Pipeline.FinalURL(previous.URL, got)

	decided := make(chan bool, 1)
	j.Report(&FetchedReport{
		RunID:     j.id(),
		Source:    source,
		MediaType: source.MediaType,
		Name:      got.FileName,
		Decided:   decided,
	})

	// Parsing needs the URL, type and name that the response gave. The knowledge base shares j.Doc, so change a copy.
	d := *j.Doc
	d.Source.FinalURL = source.FinalURL
	if d.MediaType == "" {
		d.MediaType = source.MediaType
		d.Name = cmp.Or(d.Name, got.FileName)
	}
	j.Doc = &d

	if source.SHA256 == previous.SHA256 {
		source.Blob = previous.Blob
	}
	return source, j.awaitDecision(ctx, decided)
}

// parse parses the source on any node, and chunks it.
func (j *Job) parse(ctx context.Context, source kb.Source) (*pipeline.Parsed, []pipeline.Chunk, error) {
	if err := j.loadOCR(ctx, source.Blob); err != nil {
		return nil, nil, err
	}

	slot := j.newSlot(ctx, j.Pipeline.Slots, sched.PriorityKeywords)
	defer slot.Release()

	began := time.Now()
	parsed, err := j.parseAnywhere(ctx, source, func(plan pipeline.ScanPlan) (*pipeline.Parsed, error) {
		if err := slot.Take(); err != nil {
			return nil, err
		}
		if isFirstParse := plan.LastPage == 0 && plan.Known.ByPicture == nil; isFirstParse {
			began = time.Now()
		}

		parsed, err := j.parseBlob(slot.Context(), source.Blob, plan, slot)
		if err != nil || parsed.ScanPart != nil || len(parsed.OCRResults) > 0 {
			slot.Release() // the run may wait for other nodes or for a commit next
		}
		return parsed, err
	})
	if err != nil {
		return nil, nil, err
	}
	if err := j.saveOCR(ctx, source.Blob, parsed.OCRResults); err != nil {
		return nil, nil, err
	}

	chunks, err := j.split(slot.Context(), parsed, time.Since(began), vectorSource{blob: source.Blob}, slot)
	return parsed, chunks, err
}

// parseBlob parses a stored source on this node.
func (j *Job) parseBlob(
	ctx context.Context,
	blob string,
	plan pipeline.ScanPlan,
	held *sched.Slot,
) (*pipeline.Parsed, error) {
	j.reportStage(kb.StateParsing, 0)
	body, info, err := j.Pipeline.Blobs.OpenBlob(ctx, j.Scope.Tenant, blob)
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }()

	isYielding := false
	defer j.Profile.Begin(offload.InOwnParser)()
	return j.parseSource(ctx, ParseRequest{
		Body:      body,
		Size:      info.Size,
		Scan:      plan,
		StoredOCR: j.ocr,
		Yield: func(wait func() error) error {
			isYielding = true
			defer func() { isYielding = false }()
			defer j.Profile.Pause(offload.InOwnParser)()
			return held.Yield(wait)
		},
		BeginOCRCall: func() func() { return j.beginOCRCall(isYielding) },
	}, blob)
}

// beginOCRCall profiles a call to the OCR service. Unlike other waits without a slot, it counts as parsing.
func (j *Job) beginOCRCall(isYielding bool) (end func()) {
	endCall := j.Profile.Begin(offload.InOCRService)
	if !isYielding {
		return endCall
	}

	endParsing := j.Profile.Begin(offload.InOwnParser)
	return func() {
		endParsing()
		endCall()
	}
}

// split chunks a parsed source. It takes the slot, unless parsing has done so.
func (j *Job) split(
	ctx context.Context,
	parsed *pipeline.Parsed,
	parseTime time.Duration,
	vectors vectorSource,
	slot *sched.Slot,
) ([]pipeline.Chunk, error) {
	if err := slot.Take(); err != nil {
		return nil, err
	}
	if err := j.readPages(ctx, parsed, vectors.blob, slot.Yield); err != nil {
		return nil, err
	}
	if err := j.describeFigures(ctx, parsed, vectors.blob, slot.Yield); err != nil {
		return nil, err
	}

	// The wait for the LLM is no part of the step's duration.
	start := time.Now().Add(-parseTime)

	j.reportStage(kb.StateChunking, 0)
	chunks, err := chunk.Split(parsed, j.Options)
	if err != nil {
		return chunks, err
	}

	markdown.SetLayouts(parsed.Blocks, chunks)
	markdown.SetFields(parsed.Fields, chunks)
	mayAnnotate := j.Pipeline.allows(kb.FeatureChunkAnnotations)
	if mayAnnotate {
		markdown.SetAnchors(parsed.Anchors, chunks)
		markdown.SetMedia(parsed.Blocks, chunks)
		markdown.SetCells(parsed.Blocks, chunks)
	}
	if j.Pipeline.allows(kb.FeatureChunkLinks) {
		markdown.SetLinks(parsed.Blocks, chunks, linkResolver(j.Doc, parsed.MediaType))
	}
	j.Pipeline.ObserveStep(ctx, StepParse, start)

	return chunks, j.attachVectors(ctx, vectors, parsed, chunks)
}

// maxTitleBytes limits the title that is stored with a document.
const maxTitleBytes = 500

// ContentOf returns the metadata that is stored about a parsed source.
func ContentOf(p *pipeline.Parsed) kb.Content {
	return kb.Content{
		MediaType: p.MediaType,
		Language:  p.Language,
		Title:     clip.Bytes(p.Title, maxTitleBytes),
		Pages:     p.Pages,
		Warnings:  wire.TruncateAll(p.Warnings),
		Date:      dateOf(p.Metadata),
		Fields:    p.FieldUse,
		Reader:    versions.Of(p.MediaType),
	}
}

// ChunkOptions converts an effective configuration into options for the chunker.
func ChunkOptions(eff settings.Effective) chunk.Options {
	opt := chunk.DefaultOptions()
	opt.MaxWords = eff.MaxWords
	opt.OverlapSentences = eff.OverlapSentences
	// The two sizes may come from different layers, of which one changed after validation.
	opt.TargetWords = min(eff.TargetWords, eff.MaxWords)
	opt.MaxBlockWords = max(opt.MaxBlockWords, 2*eff.MaxWords)
	return opt
}
