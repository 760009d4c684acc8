package tools

import (
	"context"
	"fmt"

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
	found, err := t.Documents.GetDocument(ctx, &v1.GetDocumentRequest{Name: name})
	if err != nil {
		return nil, false, err
	}
	d := found.GetDocument()
	for token := ""; ; {
		page, err := t.Documents.ListChunks(ctx, &v1.ListChunksRequest{
			Parent:    name,
			PageToken: token,
			PageSize:  int32(min(max(maxBytes, 0)/smallChunkBytes+2, maxChunkPage)),
			From:      &v1.ListChunksRequest_FromOffset{FromOffset: offset},
		})
		if err != nil {
			return nil, false, err
		}
		for _, c := range page.GetChunks() {
			maxBytes -= len(c.GetText())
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
				SourceUrl:     d.GetSourceUrl(),
				Origin:        d.GetOrigin(),
				DocumentTime:  d.GetDocumentTime(),
				Chunk:         c.GetOrdinal(),
				Text:          c.GetText(),
				Headings:      c.GetHeadings(),
				Start:         c.GetStart(),
				End:           c.GetEnd(),
				Page:          c.GetPage(),
				Language:      c.GetLanguage(),
			})
		}
		if token = page.GetNextPageToken(); token == "" {
			return hits, false, nil
		}
	}
}

func (t *Set) readChunks(ctx context.Context, p place, maxBytes int) (*Result, error) {
	hits, more, err := t.Chunks(ctx, p.name(), p.offset, maxBytes)
	switch {
	case err != nil:
		return nil, err
	case len(hits) == 0:
		return nil, mistaken("The document has no text at this offset.")
	case more:
		return &Result{Hits: hits, Note: fmt.Sprintf("next_offset: %d", hits[len(hits)-1].GetEnd())}, nil
	}
	return &Result{Hits: hits}, nil
}
