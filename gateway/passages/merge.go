package passages

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Assemble returns the context for ranked hits that have their neighbours, with up to maxBytes of text. It always has
// the best hit.
func Assemble(hits []*v1.Hit, maxBytes int) (context []*v1.Hit) {
	chosen := FirstBytes(append(WithoutNeighbours(hits), Expand(hits)...), maxBytes)

	var previous *v1.Hit
	for _, at := range ReadingOrder(chosen) {
		context = append(context, WithoutOverlap(chosen[at], previous))
		previous = chosen[at]
	}
	return context
}

// FirstBytes returns the first passages with up to maxBytes of text, and at least one.
func FirstBytes(passages []*v1.Hit, maxBytes int) []*v1.Hit {
	for i, h := range passages {
		if maxBytes -= len(h.GetText()); maxBytes < 0 && i > 0 {
			return passages[:i]
		}
	}
	return passages
}

// WithoutNeighbours returns copies of some hits without the chunks around them.
func WithoutNeighbours(hits []*v1.Hit) []*v1.Hit {
	out := make([]*v1.Hit, len(hits))
	for i, h := range hits {
		out[i] = proto.CloneOf(h)
		out[i].Before, out[i].After = nil, nil
	}
	return out
}

// ReadingOrder returns the indexes of some passages, with those of a document together and in its order. The
// documents keep the order of their first passages, except that verified answers lead.
func ReadingOrder(passages []*v1.Hit) []int {
	order := make([]int, len(passages))
	first := make(map[string]int)
	for i, h := range slices.Backward(passages) {
		order[i] = i
		first[SourceOf(h)] = i
		if h.GetVerified() {
			first[SourceOf(h)] -= len(passages)
		}
	}

	slices.SortStableFunc(order, func(i, j int) int {
		a, b := passages[i], passages[j]
		return cmp.Or(
			cmp.Compare(first[SourceOf(a)], first[SourceOf(b)]),
			cmp.Compare(a.GetVersion(), b.GetVersion()),
			cmp.Compare(a.GetChunk(), b.GetChunk()),
		)
	})
	return order
}

// Follows reports whether a passage is the chunk after another one, which may be nil.
func Follows(h, previous *v1.Hit) bool {
	next := placeOf(previous)
	next.ordinal++
	return SourceOf(h) != "" && placeOf(h) == next
}

// WithoutOverlap returns a passage without the sentences that it repeats of the previous one, which may be nil. Rows
// keep the repeated header of their table.
func WithoutOverlap(h, previous *v1.Hit) *v1.Hit {
	overlap := int(previous.GetEnd() - h.GetStart())
	if !Follows(h, previous) || overlap <= 0 || overlap >= len(h.GetText()) {
		return h
	}

	// Offsets alone are no proof: a tool may have returned only a part of either chunk.
	if !strings.HasSuffix(previous.GetText(), h.GetText()[:overlap]) {
		return h
	}
	if h.GetFigure() != nil { // its caption and description are found by their offsets
		return h
	}

	out := proto.CloneOf(h)
	out.Text = strings.TrimLeft(strings.TrimLeft(h.GetText()[overlap:], " "), "\r\n") // indentation stays
	out.Start += int64(len(h.GetText()) - len(out.GetText()))
	out.Links = slices.DeleteFunc(out.Links, func(l *v1.Link) bool { return l.GetStart() < out.GetStart() })
	out.Highlights, out.Sections = nil, nil // their offsets are those of the whole chunk
	return out
}

// Distinct returns the first passage of each chunk.
func Distinct(passages []*v1.Hit) (out []*v1.Hit) {
	seen := make(map[place]bool)
	for _, h := range passages {
		if !seen[placeOf(h)] {
			seen[placeOf(h)] = true
			out = append(out, h)
		}
	}
	return out
}

// Alternate takes distinct passages from two lists in turn.
func Alternate(a, b []*v1.Hit) []*v1.Hit {
	var out []*v1.Hit
	both := min(len(a), len(b))
	for i := range both {
		out = append(out, a[i], b[i])
	}
	return Distinct(slices.Concat(out, a[both:], b[both:]))
}
