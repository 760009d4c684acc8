package retrieval

import (
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/hitfields"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/highlight"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// hitParts are the parts of a hit that take work, and are skipped unless the request wants one of their fields.
type hitParts struct {
	chunk, record           bool // are read from the store
	highlights, snippet     bool
	sections                bool
	metadata, typedMetadata bool
	scoreParts, date        bool
}

func partsFor(fields *hitfields.Selection) hitParts {
	return hitParts{
		chunk: fields.HasAny("text", "headings", "start", "end", "page", "figure", "time", "links", "language",
			"highlights", "snippet_html", "sections", "before", "after"),
		record:        fields.HasAny("record"),
		highlights:    fields.HasAny("highlights", "snippet_html"),
		snippet:       fields.HasAny("snippet_html"),
		sections:      fields.HasAny("sections"),
		metadata:      fields.HasAny("metadata", "typed_metadata"),
		typedMetadata: fields.HasAny("typed_metadata"),
		scoreParts:    fields.HasAny("parts"),
		date:          fields.HasAny("document_time"),
	}
}

// buildHit builds the message of a hit from what is in memory.
func (q *Query) buildHit(h search.Hit, d *kb.Document, wanted hitParts) *granaryv1.Hit {
	out := &granaryv1.Hit{
		Document:    wire.DocumentName(q.target.KB, d.ID),
		DisplayName: d.SearchName(&d.Live.Content),
		Version:     d.Live.Version,
		Title:       d.Live.Title,
		Chunk:       int32(h.Ordinal),
		Score:       h.Score,
		MediaType:   d.Live.MediaType,
		SourceUrl:   d.Link(),
		Origin:      d.Origin,
		Restricted:  d.Rule != "" || len(d.FolderRules()) > 0 || d.InheritsRules(),
		Verified:    d.IsVerified() && q.source.overlay == nil, // an earlier text may not have been
		Group:       q.groupOf(d),
		GroupSize:   int32(h.GroupSize),
	}
	if q.request.GetContextBytes() > 0 {
		out.ChunkCount = int32(d.Live.Chunks)
	}

	if wanted.metadata {
		var types kb.ValueTypes
		out.Metadata, types = d.VisibleMetadata(q.source.access.Hidden)
		if wanted.typedMetadata {
			out.TypedMetadata = wire.TypedMetadataProto(out.Metadata, types)
		}
	}
	if wanted.date {
		out.DocumentTime = wire.Timestamp(q.dateOf(d))
		if out.GetVerified() && out.GetDocumentTime() == nil {
			out.DocumentTime = wire.Timestamp(d.Verification.VerifiedAt)
		}
	}
	if wanted.scoreParts {
		out.Parts = scorePartsProto(h.Parts)
	}
	return out
}

func scorePartsProto(parts search.Parts) *granaryv1.ScoreParts {
	out := &granaryv1.ScoreParts{
		Bm25:      parts.BM25,
		Keyword:   parts.Keyword,
		Vector:    parts.Cosine,
		HasVector: parts.HasVector,
		Document:  parts.Document,
	}
	if parts.Popularity > 0 {
		out.Popularity = new(parts.Popularity)
	}
	if parts.Boost > 0 {
		out.Recency = new(parts.Boost)
	}
	return out
}

// addChunk adds the text of a hit, with its highlights and its snippet.
func (q *Query) addChunk(out *granaryv1.Hit, d *kb.Document, row *cachedChunk, wanted hitParts) {
	out.Text, out.Headings, out.Language = row.Text, row.Headings, row.Language
	out.Start, out.End, out.Page = int64(row.Start), int64(row.End), int32(row.Page)
	out.Figure = wire.FigureProto(row.Layout)
	out.Time = wire.TimeProto(row.Layout)
	out.Links = wire.LinksProto(row.Layout, row.Text, row.End)
	if wanted.sections {
		out.Sections = q.sectionsOf(row)
	}
	if !wanted.highlights {
		return
	}

	marks, part := row.highlight(q.highlighter)
	if d.IsRecord() && len(marks) > 0 {
		marks = withoutFieldNames(marks, row)
	}
	if wanted.snippet {
		out.SnippetHtml = highlight.Mark(row.Text, part, marks)
	}

	ranges := make([]granaryv1.Range, len(marks))
	out.Highlights = make([]*granaryv1.Range, len(marks))
	for i, r := range marks {
		ranges[i].Start, ranges[i].End = int32(r.Start), int32(r.End)
		out.Highlights[i] = &ranges[i]
	}
}
