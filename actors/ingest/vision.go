package ingest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/pagetext"
)

// Vision says which pages of a document the LLM reads.
type Vision struct {
	MaxPages int  // 0: none
	AllPages bool // not only the hard ones
}

// pageKey and a page's number are the key of its transcription in the derived text.
const pageKey = "page/"

// readPages replaces the text of pages with the LLM's transcription, if the knowledge base wants that. The caller
// holds a slot, which yield frees while the LLM works.
//
// A page keeps its text, and gets a warning, if the LLM fails or its reply is rejected. Only accepted replies are
// stored, so a later run asks again for the others.
func (j *Job) readPages(
	ctx context.Context,
	parsed *pipeline.Parsed,
	blob string,
	yield func(func() error) error,
) error {
	if j.Vision.MaxPages == 0 || j.Pipeline.Describer == nil {
		return nil
	}

	doc := pagetext.Open(parsed)
	numbers, others := doc.Pages()
	if j.Vision.AllPages {
		numbers = append(numbers, others...) // the limit goes to the hard pages first
	}
	if len(numbers) == 0 {
		return nil
	}

	store, err := j.openDerived(ctx, blob)
	if err != nil {
		return err
	}
	r := &pageReader{job: j, blob: blob, yield: yield, doc: doc, store: store}

	pending, done := r.plan(numbers), 0
	for batch := range slices.Chunk(pending, renderBatch) {
		j.reportStage(kb.StateParsing, float64(done)/float64(len(pending)))
		done += len(batch)

		if err := r.readBatch(ctx, batch); err != nil {
			return err
		}
	}

	readings := make(map[int]*pagetext.Reading)
	for _, p := range r.pages {
		if p.reading != nil {
			readings[p.number] = p.reading
		}
	}
	doc.Replace(readings)

	// These go first, because only so many warnings are stored.
	parsed.Warnings = append(r.warnings(), parsed.Warnings...)
	return nil
}

// pageReader is the state of [Job.readPages].
type pageReader struct {
	job   *Job
	blob  string
	yield func(func() error) error
	doc   *pagetext.Document
	store *derivedText
	pages []*visionPage

	llmFailures
}

// visionPage is a page that the LLM should read.
type visionPage struct {
	number  int
	image   pipeline.Image // only until it is sent
	reading *pagetext.Reading
	cause   string // why it has no reading; empty if the calls stopped before it
}

func (p *visionPage) key() string { return pageKey + strconv.Itoa(p.number) }

// plan takes over the stored transcriptions, and returns the pages that need a call.
func (r *pageReader) plan(numbers []int) (pending []*visionPage) {
	for i, number := range numbers {
		p := &visionPage{number: number}
		r.pages = append(r.pages, p)

		if limit := r.job.Vision.MaxPages; i >= limit {
			p.cause = fmt.Sprintf("vision.max_pages is %d", limit)
			continue
		}

		// A stored reply is checked again, because OCR may have been set up since.
		if reply, ok := r.store.Get(p.key()); ok {
			p.reading, _ = r.doc.Check(number, reply)
		}
		if p.reading == nil {
			pending = append(pending, p)
		}
	}
	return pending
}

func (r *pageReader) readBatch(ctx context.Context, pages []*visionPage) error {
	const unreadable = "rendering failed"

	if r.isStopped() {
		return nil
	}

	requests := make([]pipeline.ImageRequest, len(pages))
	for i, p := range pages {
		requests[i].Page = p.number
	}
	rendered, err := r.job.renderImages(ctx, r.blob, requests, r.yield)
	if _, isSourcesFault := errors.AsType[*pipeline.Error](err); isSourcesFault && ctx.Err() == nil {
		r.record(&DescribeError{Cause: unreadable})
		return nil
	}
	if err != nil {
		return err
	}

	for i, result := range rendered {
		pages[i].image = result.Image
		if result.Err != nil {
			pages[i].cause = unreadable
		}
	}
	return r.yield(func() error { return callLLM(ctx, r.job, pages, r.read) })
}

func (r *pageReader) read(ctx context.Context, p *visionPage) error {
	image := p.image
	p.image = pipeline.Image{}
	if p.cause != "" || r.isStopped() {
		return nil
	}

	reply, err := r.job.Pipeline.Describer.ReadPage(ctx, r.job.Scope.Tenant, image)
	if failure, ok := errors.AsType[*DescribeError](err); ok {
		p.cause = failure.Cause
		r.record(failure)
		return nil
	}

	if err == nil {
		r.record(nil)
		err = r.accept(ctx, p, reply)
	}
	if err != nil {
		r.record(&DescribeError{}) // the run fails, so further pages would be paid for and lost
	}
	return err
}

// accept stores a reply, unless the check rejects it.
func (r *pageReader) accept(ctx context.Context, p *visionPage, reply string) error {
	var rejection error
	if p.reading, rejection = r.doc.Check(p.number, reply); rejection != nil {
		p.cause = rejection.Error()
		return nil
	}

	r.store.Put(p.key(), reply)
	return r.store.Save(ctx)
}

// warnings names the pages that have no reading, or a doubtful one.
func (r *pageReader) warnings() (out []string) {
	pagesByRemark := make(map[string][]int)
	for _, p := range r.pages {
		var remark string
		switch {
		case p.reading == nil:
			remark = "is missing, because " + cmp.Or(p.cause, r.failure)
		case p.reading.IsUnchecked:
			remark = "could not be checked against a text layer or OCR"
		case p.reading.HasOtherText:
			remark = "has sentences that neither the text layer nor OCR confirms"
		case p.reading.HasOtherNumbers:
			remark = "differs from OCR in some numbers, so the text has both"
		default:
			continue
		}
		pagesByRemark[remark] = append(pagesByRemark[remark], p.number)
	}

	for _, remark := range slices.Sorted(maps.Keys(pagesByRemark)) {
		pages := slices.Sorted(slices.Values(pagesByRemark[remark]))
		out = append(out, fmt.Sprintf("the LLM's reading of %s %s", pipeline.PageNumbers(pages), remark))
	}
	return out
}
