package main

import (
	"slices"
	"strings"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// piece is the chunks that one piece of evidence consists of. It is empty if the parser lost that text.
type piece []*granaryv1.Hit

// labelChunks returns the pieces of evidence of each question.
func (s *set) labelChunks(chunks []*granaryv1.Hit) [][]piece {
	documents := make(map[string]*chunkedText)
	for _, d := range s.documents {
		documents[d.id] = &chunkedText{}
	}
	for _, h := range chunks {
		documents[s.documentOf(h)].add(h)
	}

	labels := make([][]piece, len(s.questions))
	for i, q := range s.questions {
		for _, e := range q.evidence {
			labels[i] = append(labels[i], documents[e.document].locate(e))
		}
	}
	return labels
}

// chunkedText is the text of a document without white space, put together from its chunks.
type chunkedText struct {
	text   strings.Builder
	chunks []*granaryv1.Hit
	ends   []int // of each chunk in text
}

func (t *chunkedText) add(h *granaryv1.Hit) {
	start := h.GetStart()
	if n := len(t.chunks); n > 0 {
		start = max(start, t.chunks[n-1].GetEnd())
	}
	repeated := max(0, len(h.GetText())-int(h.GetEnd()-start))

	t.text.WriteString(withoutSpace(h.GetText()[repeated:]))
	t.chunks = append(t.chunks, h)
	t.ends = append(t.ends, t.text.Len())
}

// locate returns the chunks with some evidence. A passage is found by all its text if possible, because manuals repeat
// whole sentences.
func (t *chunkedText) locate(e evidence) piece {
	passage := withoutSpace(e.passage)
	start := strings.Index(t.text.String(), passage)
	if passage == "" || start < 0 {
		return slices.DeleteFunc(slices.Clone(t.chunks), func(h *granaryv1.Hit) bool { return !e.isIn(h) })
	}

	first, _ := slices.BinarySearch(t.ends, start+1)
	last, _ := slices.BinarySearch(t.ends, start+len(passage))
	return t.chunks[first : last+1]
}

func withoutSpace(text string) string { return strings.Join(strings.Fields(text), "") }
