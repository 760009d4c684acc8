package markdown

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// SetAnchors appends " OFFSET#ANCHOR" to each chunk's layout, for the anchor that applies at its start and for each
// one in it. It belongs to storage format 4: earlier releases would take the letters for blocks.
func SetAnchors(anchors map[int]string, chunks []pipeline.Chunk) {
	starts := slices.Sorted(maps.Keys(anchors))
	for i := range chunks {
		c := &chunks[i]
		next, _ := slices.BinarySearch(starts, c.Start+1)
		for _, start := range starts[max(0, next-1):] {
			if start >= c.End {
				break
			}
			c.Layout += " " + strconv.Itoa(max(0, start-c.Start)) + "#" + anchors[start]
		}
	}
}

// HasAnchors reports whether [SetAnchors] has added to a layout.
func HasAnchors(layout string) bool { return strings.Contains(layout, "#") }

// HasHeadings reports whether a layout lists a heading.
func HasHeadings(layout string) bool {
	blocks, _, _ := strings.Cut(layout, " ")
	return strings.ContainsAny(blocks, headingLetters)
}

// Section is a part of a chunk that ends where the next one starts. Offsets count bytes of the chunk's text.
type Section struct {
	Start, BodyStart int // the heading lies between them, if it is in this chunk
	Anchor           string
}

// Sections splits a chunk at its headings.
func Sections(c pipeline.Chunk) (out []Section) {
	shift := max(0, len(c.Text)-(c.End-c.Start)) - c.Start // a table's repeated header comes first
	_, list, _ := strings.Cut(c.Layout, " ")
	blocks, anchors := blocksOf(c), strings.Fields(list)
	for i, b := range blocks {
		var s Section
		if strings.IndexByte(headingLetters, b.letter) >= 0 {
			if s.Start, s.BodyStart = b.start+shift, len(c.Text); i+1 < len(blocks) {
				s.BodyStart = blocks[i+1].start + shift
			}
		} else if i > 0 {
			continue
		}
		for _, entry := range anchors {
			offset, anchor, _ := strings.Cut(entry, "#")
			if at, err := strconv.Atoi(offset); err == nil && c.Start+at <= b.start {
				s.Anchor = anchor
			}
		}
		out = append(out, s)
	}
	return out
}
