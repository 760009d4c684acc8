// Package passages turns the hits of a search into the context of an LLM. It adds the chunks around the best hits, puts
// the passages into reading order, and removes their overlaps.
//
// It reads nothing itself. The chunks are the neighbours that the search has returned, so they are of the same
// versions as their hits, and have passed the same permissions and filter. No function modifies its arguments, which a
// cache may share.
package passages

import (
	"cmp"
	"regexp"
	"slices"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A hit is worth the reciprocal of its rank. Each step away from it keeps a share of that value, which depends on the
// structure that the step crosses. A chunk is worth the sum over all hits, so the gap between two is filled first.
// The results of "make relevance" change little over a wide range of these values.
const (
	withinShortDocument = 0.9
	withinSection       = 0.85 // and so within a list, a table or a block of code
	toSiblingSection    = 0.6
	toOtherSection      = 0.4

	minValue = 0.08 // that is worth the tokens, however large the budget

	shortDocumentChunks = 12 // about three printed pages
)

// place identifies a chunk.
type place struct {
	document string
	version  int64
	ordinal  int32
}

// SourceOf identifies the document or the attachment of a passage. It is "" for a count or a calculation.
func SourceOf(h *v1.Hit) string { return cmp.Or(h.GetDocument(), h.GetAttachment()) }

func placeOf(h *v1.Hit) place { return place{SourceOf(h), h.GetVersion(), h.GetChunk()} }

// Contains reports whether a chunk is among some passages.
func Contains(passages []*v1.Hit, chunk *v1.Hit) bool {
	return slices.ContainsFunc(passages, func(h *v1.Hit) bool { return placeOf(h) == placeOf(chunk) })
}

// Expand returns the passages to add to ranked hits that have their neighbours, the most valuable first. So any
// prefix of them suits a budget.
func Expand(hits []*v1.Hit) []*v1.Hit {
	var added []*v1.Hit
	values := make(map[place]float64)

	walk := func(hit *v1.Hit, value float64, outwards []*v1.Chunk) {
		headings := hit.GetHeadings()
		for _, c := range outwards {
			value *= keptShare(hit, headings, c.GetHeadings())
			headings = c.GetHeadings()

			at := place{hit.GetDocument(), hit.GetVersion(), c.GetOrdinal()}
			if _, isKnown := values[at]; !isKnown {
				added = append(added, neighbourOf(hit, c))
			}
			values[at] += value
		}
	}
	for rank, hit := range hits {
		backwards := slices.Clone(hit.GetBefore())
		slices.Reverse(backwards)

		value := 1 / float64(rank+1)
		walk(hit, value, hit.GetAfter())
		walk(hit, value, backwards)
	}

	added = slices.DeleteFunc(added, func(h *v1.Hit) bool { return values[placeOf(h)] < minValue || Contains(hits, h) })
	slices.SortStableFunc(added, func(a, b *v1.Hit) int { return cmp.Compare(values[placeOf(b)], values[placeOf(a)]) })
	return added
}

// keptShare returns the share of a hit's value that a step between two chunks keeps, given their headings.
func keptShare(hit *v1.Hit, from, to []string) float64 {
	own := hit.GetHeadings()
	switch {
	case hit.GetChunkCount() <= shortDocumentChunks:
		return withinShortDocument
	case slices.Equal(from, to), isBelow(to, own):
		return withinSection
	case len(own) == 0 || !isBelow(to, own[:len(own)-1]):
		return toOtherSection
	case stepHeading.MatchString(own[len(own)-1]):
		return withinSection // its siblings are the other items of a list
	}
	return toSiblingSection
}

// stepHeading matches "2. Return the laptop" and "Step 2", but no section number such as "4.2".
var stepHeading = regexp.MustCompile(`^(?:\d+[.)] |\pL+ \d+(?:$|[:.]? ))`)

// isBelow reports whether a chunk with some headings is in a section, or in one of its subsections.
func isBelow(headings, section []string) bool {
	return len(section) > 0 && len(headings) >= len(section) && slices.Equal(headings[:len(section)], section)
}

// neighbourOf returns a chunk as a passage, with the document and the score of its hit. The fields of a record stay
// with the hit, so that they are not repeated.
func neighbourOf(hit *v1.Hit, c *v1.Chunk) *v1.Hit {
	return &v1.Hit{
		Supplementary: true,
		Score:         hit.GetScore(),

		Document:      hit.GetDocument(),
		DisplayName:   hit.GetDisplayName(),
		Title:         hit.GetTitle(),
		Version:       hit.GetVersion(),
		MediaType:     hit.GetMediaType(),
		Metadata:      hit.GetMetadata(),
		TypedMetadata: hit.GetTypedMetadata(),
		SourceUrl:     hit.GetSourceUrl(),
		Origin:        hit.GetOrigin(),
		DocumentTime:  hit.GetDocumentTime(),
		Restricted:    hit.GetRestricted(),
		Verified:      hit.GetVerified(),
		ChunkCount:    hit.GetChunkCount(),

		Chunk:    c.GetOrdinal(),
		Text:     c.GetText(),
		Headings: c.GetHeadings(),
		Start:    c.GetStart(),
		End:      c.GetEnd(),
		Page:     c.GetPage(),
		Language: c.GetLanguage(),
		Figure:   c.GetFigure(),
		Time:     c.GetTime(),
		Links:    c.GetLinks(),
	}
}
