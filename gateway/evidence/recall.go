package evidence

import (
	"context"
	"strings"
	"unicode"

	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// ChunkEndingAt returns the chunk of a version that ends at a byte offset. It returns nil if that cannot be read, or if
// the question's search could not find it.
func (e *Evidence) ChunkEndingAt(ctx context.Context, document string, version, end int64) *v1.Hit {
	for _, h := range e.Hits {
		if h.GetDocument() == document && h.GetVersion() == version && h.GetEnd() == end {
			return h
		}
	}

	hits, _, err := e.tools.Chunks(e.scoped(ctx), document, end-1, 0)
	if err != nil || len(hits) == 0 || hits[0].GetVersion() != version {
		return nil
	}
	return hits[0]
}

// SearchWords returns the chunks that share the most words with a text, or nothing if the search fails. It calls no
// model.
func (e *Evidence) SearchWords(ctx context.Context, text string) []*v1.Hit {
	const maxQueryBytes = 2 << 10

	// Quotation marks would ask for phrases.
	parts := strings.FieldsFunc(text, func(r rune) bool { return unicode.Is(unicode.Quotation_Mark, r) })

	hits, _ := e.searchBases(ctx, &v1.SearchRequest{
		Query: clip.Bytes(strings.Join(parts, " "), maxQueryBytes),
		Retrieval: &v1.RetrievalConfig{
			Mode:          v1.SearchMode_SEARCH_MODE_KEYWORD.Enum(),
			Rerank:        new(false),
			TypoTolerance: new(false),
			Diversity:     new(0.0),
		},
	})
	return hits
}
