package tools

import (
	"context"
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/gateway/chunklinks"
	"granary.dev/granary/gateway/passages"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// queryContext runs a query that asks for the context which an answer would get.
func (t *Set) queryContext(ctx context.Context, req *v1.SearchRequest, maxChars int) (*Result, error) {
	maxChars = max(maxChars, minQueryChars)
	req.ContextBytes = int32(maxChars * 4 / 5) // the rest is for titles, ids and links
	r, err := t.Searches.Search(ctx, req)
	if err != nil {
		return nil, err
	}

	shown := slices.Clone(r.GetContext())
	render := func() string {
		return strings.TrimSpace(strings.Join(append(notes(r), renderContext(ctx, shown, req.GetQuery())), "\n"))
	}

	text := render()
	for len(shown) > 1 && utf8.RuneCountInString(text) > maxChars {
		at := leastImportant(shown)
		shown = slices.Delete(shown, at, at+1)
		if at < len(shown) {
			shown[at] = withOverlap(shown[at], r.GetHits())
		}
		text = render()
	}

	// Research takes the first hits that fit its own budget, so it gets them by importance.
	added := slices.DeleteFunc(slices.Clone(shown), func(h *v1.Hit) bool { return !h.GetSupplementary() })
	return &Result{
		Text:   clip.Runes(text, maxChars),
		Hits:   slices.Concat(r.GetHits(), added),
		Images: t.figuresOf(ctx, shown),
		Note:   strings.Join(notes(r), " "),
	}, nil
}

// renderContext gives adjacent passages of a page one header.
func renderContext(ctx context.Context, shown []*v1.Hit, query string) string {
	var out strings.Builder
	var previous *v1.Hit
	headers := 0
	for _, h := range shown {
		hasOwnPlace := h.GetPage() != previous.GetPage() || h.GetFigure() != nil || h.GetTime() != nil
		if hasOwnPlace || !passages.Follows(h, previous) {
			headers++
			out.WriteString(passage(ctx, headers, h, query))
		} else {
			out.WriteString(typedmeta.PassageOf(h) + chunklinks.List(h, query) + "\n")
		}
		previous = h
	}
	return out.String()
}

// withOverlap returns the whole chunk of a passage if it is a hit. The context left its first sentence to the one before.
func withOverlap(passage *v1.Hit, hits []*v1.Hit) *v1.Hit {
	for _, h := range hits {
		if h.GetDocument() == passage.GetDocument() && h.GetChunk() == passage.GetChunk() {
			return h
		}
	}
	return passage
}

// leastImportant returns the index of the last passage with the lowest score. A neighbour has the score of its hit,
// and goes before that.
func leastImportant(shown []*v1.Hit) (at int) {
	for i, h := range shown {
		isTie := h.GetScore() == shown[at].GetScore()
		if h.GetScore() < shown[at].GetScore() || isTie && (h.GetSupplementary() || !shown[at].GetSupplementary()) {
			at = i
		}
	}
	return at
}
