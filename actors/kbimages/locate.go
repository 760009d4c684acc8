package kbimages

import (
	"context"
	"slices"
	"strings"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/kbread"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/markdown"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Limits of one passage.
const (
	maxPassageBytes = 64 << 10
	maxPassagePages = 8
)

// Locate returns the boxes of the passage that a request names. Rejections are [*apierror.Error].
//
// The stored text is matched with the page. Offsets of a new parse would not do: they change with the release, with
// OCR, and with the descriptions of figures.
func (r *Reader) Locate(
	ctx context.Context,
	scope storeapi.Scope,
	req *granaryv1.LocatePassageRequest,
) (*granaryv1.LocatePassageResponse, error) {
	if err := r.checkHasPages(); err != nil {
		return nil, err
	}
	start, end := int(req.GetStart()), int(req.GetEnd())
	if end <= start || end-start > maxPassageBytes {
		return nil, apierror.InvalidField("end", "must be greater than start, by at most 64 KiB")
	}

	chunks, err := r.readChunks(ctx, scope, start, end)
	if err != nil {
		return nil, err
	}
	passages := passagesOf(chunks, start, end)
	if len(passages) > maxPassagePages {
		return nil, apierror.InvalidField("end", "must be within 8 pages of start")
	}

	boxes, err := r.locateLines(ctx, passages)
	if err != nil {
		return nil, err
	}

	out := &granaryv1.LocatePassageResponse{Version: r.Live.Version}
	for _, b := range withFigures(boxes, chunks) {
		out.Boxes = append(out.Boxes, &granaryv1.PageBox{Page: int32(b.Page), Box: wire.BoxProto(b.Box)})
	}
	return out, nil
}

// locateLines returns the boxes of the passages' text. It does not look for a figure without any, because text that
// is not found costs a run of OCR.
func (r *Reader) locateLines(ctx context.Context, passages []pipeline.Passage) ([]pipeline.PageBox, error) {
	passages = slices.DeleteFunc(passages, func(p pipeline.Passage) bool { return strings.TrimSpace(p.Context) == "" })
	if len(passages) == 0 {
		return nil, nil
	}

	done, err := r.calls.admit(r.Tenant, r.Scoped)
	if err != nil {
		return nil, err
	}
	defer done()

	boxes, err := r.Engine.Locate(ctx, r.source(ctx), passages)
	return boxes, explain(err)
}

// readChunks returns the chunks that overlap a range of the text.
func (r *Reader) readChunks(ctx context.Context, scope storeapi.Scope, start, end int) ([]storeapi.Chunk, error) {
	const pageChunks = 32

	from := &granaryv1.ListChunksRequest{From: &granaryv1.ListChunksRequest_FromOffset{FromOffset: int64(start)}}
	next, err := kbread.FindFirstChunk(ctx, r.Chunks, scope, r.Live, from)
	if err != nil {
		return nil, err
	}
	if next >= r.Live.Chunks {
		return nil, apierror.InvalidField("start", "must be within the document's text")
	}

	var chunks []storeapi.Chunk
	for ; next < r.Live.Chunks; next += pageChunks {
		page, err := r.Chunks.Chunks(ctx, scope, r.Live.Attempt, next-1, pageChunks)
		if err != nil {
			return nil, err
		}
		if len(page) != min(pageChunks, r.Live.Chunks-next) {
			return nil, grain.ErrChanged
		}

		for _, c := range page {
			if c.Start >= end {
				return chunks, nil
			}
			chunks = append(chunks, c)
		}
	}
	return chunks, nil
}

// passagesOf joins the chunks of each page. They are the context of the range from start to end.
func passagesOf(chunks []storeapi.Chunk, start, end int) (passages []pipeline.Passage) {
	var offset int // of the last passage's context in the document's text
	for _, c := range chunks {
		if len(passages) == 0 || passages[len(passages)-1].Page != c.Page {
			offset = c.Start
			passages = append(passages, pipeline.Passage{Page: c.Page, Start: start - offset, End: end - offset})
		}

		p := &passages[len(passages)-1]
		covered := offset + len(p.Context)
		p.Context += strings.Repeat(" ", max(c.Start-covered, 0))

		// The text of a chunk can start with an overlap or a repeated table header.
		text := printedText(c)
		fresh := min(max(c.End-max(covered, c.Start), 0), len(text))
		p.Context += text[len(text)-fresh:]
	}
	return passages
}

// printedText returns the text of a chunk with blanks for what is not on the page: the marker of a figure, and its
// generated description.
func printedText(c storeapi.Chunk) string {
	f := markdown.FigureOf(c.Layout)
	if f == nil {
		return c.Text
	}

	blanks := func(text string) string { return strings.Repeat(" ", len(text)) }
	text := strings.Replace(c.Text, pipeline.FigureMarker, blanks(pipeline.FigureMarker), 1)
	if 0 < f.Described && f.Described < len(text) {
		text = text[:f.Described] + blanks(text[f.Described:])
	}
	return text
}

// withFigures adds the boxes of the chunks' figures. A figure that fills its page, as in an image file, would only
// cover the lines that were found there.
func withFigures(boxes []pipeline.PageBox, chunks []storeapi.Chunk) []pipeline.PageBox {
	for _, c := range chunks {
		f := markdown.FigureOf(c.Layout)
		if f == nil || f.Box.IsZero() {
			continue
		}

		box := pipeline.PageBox{Page: c.Page, Box: f.Box}
		pageHasBoxes := slices.ContainsFunc(boxes, func(b pipeline.PageBox) bool { return b.Page == c.Page })
		coversLines := f.Box == pipeline.WholePage() && pageHasBoxes
		if !coversLines && !slices.Contains(boxes, box) {
			boxes = append(boxes, box)
		}
	}

	slices.SortStableFunc(boxes, func(a, b pipeline.PageBox) int { return a.Page - b.Page })
	return boxes
}
