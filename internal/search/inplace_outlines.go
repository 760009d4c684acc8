package search

import (
	"slices"

	"granary.dev/granary/internal/search/blocks"
)

// The outlines of long documents would be most of a root, and only suggestions need them. So they have a file of their
// own, with a text for each document.

// writeOutlines stores the outlines of a segment in memory.
func writeOutlines(w *blocks.Writer, s *Segment) wholeFile {
	if !slices.ContainsFunc(s.docs, func(d docMeta) bool { return d.outline != "" }) {
		return wholeFile{}
	}

	h := new(headWriter)
	for i := range s.docs {
		h.text(s.docs[i].outline, "")
	}
	return writeWholeFile(w, h)
}

// docsWithOutlines returns the documents, whose outlines it reads if necessary. ok is false if that read has failed.
func (s *Segment) docsWithOutlines() (docs []docMeta, ok bool) {
	if s.files == nil || s.files.outlines.file == nil {
		return s.docs, true
	}

	h := s.files.outlines.read(s.terms.reader.request.blocks)
	if h == nil {
		return s.docs, false
	}

	docs = slices.Clone(s.docs)
	for i := range docs {
		if outline := h.text(""); outline != "" {
			docs[i].docTraits = &docTraits{mediaType: docs[i].mediaType, language: docs[i].language, outline: outline}
		}
	}
	return docs, true
}
