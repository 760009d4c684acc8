package tools

import (
	"context"
	"fmt"
	"strings"

	"granary.dev/granary/gateway/chunklinks"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	maxChunkPage    = 500 // of ListChunks
	smallChunkBytes = 400 // sizes pages so that one usually suffices
)

// Chunks reads a document from a byte offset on, as hits. It stops before maxBytes of text, but returns at least
// one chunk. more reports whether the document goes on.
func (t *Set) Chunks(
	ctx context.Context,
	name string,
	offset int64,
	maxBytes int,
) (hits []*v1.Hit, more bool, err error) {
	return t.chunks(ctx, name, extent{offset: offset}, maxBytes)
}

// Page is like [Set.Chunks] for one page, slide or sheet. It returns no hits if the document has no text there.
func (t *Set) Page(ctx context.Context, name string, page int32, maxBytes int) (hits []*v1.Hit, more bool, err error) {
	return t.chunks(ctx, name, extent{page: page}, maxBytes)
}

// extent is the text from an offset to the end of a page, or of the document if page is 0.
type extent struct {
	offset int64
	page   int32
}

func (t *Set) chunks(ctx context.Context, name string, in extent, maxBytes int) (hits []*v1.Hit, more bool, err error) {
	found, err := t.Documents.GetDocument(ctx, &v1.GetDocumentRequest{Name: name})
	if err != nil {
		return nil, false, err
	}
	d := found.GetDocument()
	for token := ""; ; {
		req := &v1.ListChunksRequest{
			Parent:    name,
			PageToken: token,
			PageSize:  int32(min(max(maxBytes, 0)/smallChunkBytes+2, maxChunkPage)),
			From:      &v1.ListChunksRequest_FromPage{FromPage: in.page},
		}
		if in.page == 0 {
			req.From = &v1.ListChunksRequest_FromOffset{FromOffset: in.offset}
		}
		page, err := t.Documents.ListChunks(ctx, req)
		if err != nil {
			return nil, false, err
		}

		for _, c := range page.GetChunks() {
			if in.page > 0 && c.GetPage() != in.page {
				return hits, false, nil
			}
			if c.GetEnd() <= in.offset {
				continue
			}

			maxBytes -= len(chunklinks.Text(c, ""))
			if len(hits) > 0 && (maxBytes < 0 || page.GetVersion() != hits[0].GetVersion()) {
				return hits, true, nil
			}
			hits = append(hits, &v1.Hit{
				Document:      name,
				DisplayName:   d.GetDisplayName(),
				Title:         d.GetTitle(),
				Version:       page.GetVersion(),
				MediaType:     d.GetMediaType(),
				Metadata:      d.GetMetadata(),
				TypedMetadata: d.GetTypedMetadata(),
				Record:        d.GetRecord(),
				RecordJson:    d.GetRecordJson(),
				SourceUrl:     d.GetSourceUrl(),
				Origin:        d.GetOrigin(),
				DocumentTime:  d.GetDocumentTime(),
				Verified:      IsVerified(d),
				Chunk:         c.GetOrdinal(),
				Text:          c.GetText(),
				Headings:      c.GetHeadings(),
				Start:         c.GetStart(),
				End:           c.GetEnd(),
				Page:          c.GetPage(),
				Language:      c.GetLanguage(),
				Figure:        c.GetFigure(),
				Time:          c.GetTime(),
				Links:         c.GetLinks(),
			})
		}
		if token = page.GetNextPageToken(); token == "" {
			return hits, false, nil
		}
	}
}

// readChunks returns whole chunks, at least one.
func (t *Set) readChunks(ctx context.Context, name string, in extent, maxBytes int) (*Result, error) {
	hits, more, err := t.chunks(ctx, name, in, maxBytes)
	switch {
	case err != nil:
		return nil, err
	case len(hits) == 0 && in.page > 0:
		return nil, mistaken("The document has no text on page %d, or has no pages.", in.page)
	case len(hits) == 0:
		return nil, mistaken("The document has no text at this offset.")
	}

	out := &Result{Hits: hits}
	out.Resume = func(n int) string { return fmt.Sprintf("next_offset: %d", hits[n-1].GetEnd()) }
	if more {
		out.Note = out.Resume(len(hits))
	}
	return out, nil
}

// linksIn returns the list of the links in a part of a document's text, or "".
func (t *Set) linksIn(ctx context.Context, name string, p part) (string, error) {
	var text strings.Builder
	whole := &v1.Chunk{End: p.from}

	// The chunks are joined again, because offsets do not apply to a part in Markdown.
	for whole.GetEnd() < p.to {
		page, err := t.Documents.ListChunks(ctx, &v1.ListChunksRequest{
			Parent:   name,
			PageSize: int32(min((p.to-whole.GetEnd())/smallChunkBytes+2, maxChunkPage)),
			From:     &v1.ListChunksRequest_FromOffset{FromOffset: whole.GetEnd()},
		})
		if err != nil || page.GetVersion() != p.version || len(page.GetChunks()) == 0 {
			return "", err
		}

		for _, c := range page.GetChunks() {
			from, to := max(c.GetStart(), whole.GetEnd()), min(c.GetEnd(), p.to)
			text.WriteString(strings.Repeat("\n", int(max(0, min(from, to)-whole.GetEnd()))))
			if origin := c.GetEnd() - int64(len(c.GetText())); origin <= from && from < to {
				text.WriteString(c.GetText()[from-origin : to-origin])
				whole.Links = append(whole.Links, c.GetLinks()...)
			}
			whole.End = max(whole.GetEnd(), to)
		}
		if page.GetNextPageToken() == "" {
			break
		}
	}

	whole.Text = text.String()
	return chunklinks.List(whole, ""), nil
}

// IsVerified returns what a search would give as [v1.Hit.Verified].
func IsVerified(d *v1.Document) bool {
	switch d.GetVerification().GetState() {
	case v1.VerificationState_VERIFICATION_STATE_VERIFIED, v1.VerificationState_VERIFICATION_STATE_REVIEW_DUE:
		return d.GetSearchableVersion() == d.GetVersion()
	}
	return false
}
