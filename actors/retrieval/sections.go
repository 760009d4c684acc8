package retrieval

import (
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/markdown"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// sectionsOf returns the sections of a hit if they have anchors, or if a search box asks.
func (q *Query) sectionsOf(row *cachedChunk) (out []*granaryv1.Section) {
	if !q.request.GetAsYouType() && !markdown.HasAnchors(row.Layout) {
		return nil
	}
	for _, s := range markdown.Sections(pipeline.Chunk{Text: row.Text, Start: row.Start, End: row.End, Headings: row.Headings, Layout: row.Layout}) {
		out = append(out, &granaryv1.Section{Start: int32(s.Start), BodyStart: int32(s.BodyStart), Anchor: s.Anchor})
	}
	return out
}
