package kbread

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/storeio"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/pipeline/markdown"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// FindFirstChunk returns the ordinal of the first chunk to list. Offsets and pages increase with the ordinal, so a
// binary search reads only a few chunks, even of a long document.
func FindFirstChunk(
	ctx context.Context,
	store storeapi.ChunkStore,
	scope storeapi.Scope,
	live *kb.Live,
	r *granaryv1.ListChunksRequest,
) (int, error) {
	if r.GetFromOffset() == 0 && r.GetFromPage() == 0 {
		return int(r.GetFromOrdinal()), nil
	}
	low, high := 0, live.Chunks
	for low < high {
		middle := (low + high) / 2
		rows, err := store.Chunks(ctx, scope, live.Attempt, middle-1, 1)
		switch {
		case err != nil:
			return 0, err
		case len(rows) == 0:
			return 0, grain.ErrChanged
		case int64(rows[0].End) > r.GetFromOffset() && rows[0].Page >= int(r.GetFromPage()):
			high = middle
		default:
			low = middle + 1
		}
	}
	return low, nil
}

// textPageChunks is how many chunks are read at a time for a text range.
const textPageChunks = 200

func textLimit(r *granaryv1.GetDocumentTextRequest) int { return int(cmp.Or(r.GetMaxBytes(), 64<<10)) }

// ReadTextChunks reads the chunks that cover a text range, and the last chunk, which gives the total length.
func ReadTextChunks(
	ctx context.Context,
	store storeapi.ChunkStore,
	scope storeapi.Scope,
	live *kb.Live,
	r *granaryv1.GetDocumentTextRequest,
) (rows []storeapi.Chunk, err error) {
	next, last := 0, live.Chunks-1
	if live.Chunks > textPageChunks {
		from := &granaryv1.ListChunksRequest_FromOffset{FromOffset: r.GetOffset()}
		if next, err = FindFirstChunk(ctx, store, scope, live, &granaryv1.ListChunksRequest{From: from}); err != nil {
			return nil, err
		}
	}
	for next = min(next, last); next <= last; {
		page, err := store.Chunks(ctx, scope, live.Attempt, next-1, textPageChunks)
		if err != nil {
			return nil, err
		}
		if len(page) != min(textPageChunks, live.Chunks-next) || page[len(page)-1].Ordinal != next+len(page)-1 {
			return nil, grain.ErrChanged
		}
		rows, next = append(rows, page...), next+len(page)
		if int64(rows[len(rows)-1].End)-r.GetOffset() >= int64(textLimit(r)) {
			next = max(next, last)
		}
	}
	return rows, nil
}

// CutText cuts the requested range out of a document's chunks.
func CutText(
	rows []storeapi.Chunk,
	version int64,
	mediaType string,
	r *granaryv1.GetDocumentTextRequest,
) *granaryv1.GetDocumentTextResponse {
	out := &granaryv1.GetDocumentTextResponse{Offset: r.GetOffset(), Version: version}
	asMarkdown := r.GetFormat() == granaryv1.TextFormat_TEXT_FORMAT_MARKDOWN
	if asMarkdown {
		out.Format = r.GetFormat()
	}
	if len(rows) > 0 {
		out.TotalBytes = int64(rows[len(rows)-1].End)
	}
	if out.GetOffset() >= out.GetTotalBytes() {
		return out
	}
	offset, limit := int(out.GetOffset()), textLimit(r)
	if asMarkdown {
		rows = wholeChunks(rows, offset, limit)
		limit = rows[len(rows)-1].End - offset
	}
	out.Text = assembleText(rows, offset, limit)
	for out.Text != "" && !utf8.RuneStart(out.Text[0]) { // an offset inside a character moves to the next one
		out.Text, out.Offset = out.Text[1:], out.Offset+1
	}
	if end := out.GetOffset() + int64(len(out.GetText())); end < out.GetTotalBytes() {
		out.NextOffset = end
	}
	if asMarkdown {
		out.Text = markdown.Render(markdown.Part{
			MediaType: mediaType,
			Text:      out.GetText(),
			Offset:    int(out.GetOffset()),
			Chunks:    storeio.PipelineChunks(rows),
		})
	}
	return out
}

// wholeChunks returns the chunks that end within limit bytes after offset, and at least one. The last of
// rows must end after offset.
func wholeChunks(rows []storeapi.Chunk, offset, limit int) []storeapi.Chunk {
	rows = rows[slices.IndexFunc(rows, func(c storeapi.Chunk) bool { return c.End > offset }):]
	n := 1
	for n < len(rows) && rows[n].End <= offset+limit {
		n++
	}
	return rows[:n]
}

// assembleText reconstructs up to limit bytes of extracted text from chunks. Gaps between chunks become whitespace.
func assembleText(rows []storeapi.Chunk, offset, limit int) string {
	var b strings.Builder
	at := offset
	for _, c := range rows {
		if c.End <= at {
			continue
		}
		if b.Len() >= limit {
			break
		}
		for ; at < c.Start && b.Len() < limit; at++ {
			b.WriteByte(gapByte(c.Start - at))
		}
		if at >= c.Start {
			b.WriteString(c.Text[max(0, len(c.Text)-(c.End-at)):]) // without the overlap
			at = c.End
		}
	}
	text, first := b.String(), 1
	for first < len(text) && !utf8.RuneStart(text[first]) {
		first++
	}
	return clip.Bytes(text, max(limit, first)) // at least one character, so that paging advances
}

// gapByte fills a gap so that it ends with an empty line.
func gapByte(remaining int) byte {
	if remaining <= 2 {
		return '\n'
	}
	return ' '
}
