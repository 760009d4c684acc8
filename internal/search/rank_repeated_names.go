package search

import (
	"slices"

	"granary.dev/granary/internal/domain/kb"
)

// BM25 gives less for each repetition of a word, but the score of a file's name is simply added to that of its text.
// Among thousands of files, some name then has the query's common words, and beats the passage with its rare one.

// repeatedNameShare is what is left of a name's score for a word that the chunk has too. One occurrence in a text
// takes about half of a word's highest score, so the name can add only to the other half.
const repeatedNameShare = 0.5

// isFile reports whether a named document is not a record, whose name is its title and is meant to count in full.
func (v *View) isFile(n namedDoc) bool {
	s := v.segs[n.seg].seg
	return s.records == 0 || s.docs[n.doc].mediaType != kb.RecordType
}

// matchesFileNames reports whether [keywordSearch.discountRepeatedNames] may change the order of the best chunks.
func (k *keywordSearch) matchesFileNames() bool {
	hasFiles := func(s segView) bool { return s.seg.records < len(s.seg.docs) }
	namesFile := func(t wordTerm) bool { return slices.ContainsFunc(t.named, k.view.isFile) }
	return slices.ContainsFunc(k.view.segs, hasFiles) && slices.ContainsFunc(k.terms, namesFile)
}

// discountRepeatedNames lowers the scores of the candidates that have a word both in their text and in their name.
func (k *keywordSearch) discountRepeatedNames(found []candidate) {
	if !k.matchesFileNames() {
		return
	}

	firsts, documents := make([]uint32, len(found)), newChunkSet(len(found))
	for i := range found {
		firsts[i] = k.view.firstOfDocument(found[i].chunk)
		documents.add(firsts[i])
	}

	for i := range k.terms {
		t := &k.terms[i]
		if slices.ContainsFunc(k.named.identifiers, func(id identifier) bool { return id.word == t.Word }) {
			continue // the query means these documents, and the document boost weighs the word
		}

		for _, n := range t.named {
			s := &k.view.segs[n.seg]
			first := s.base + s.seg.docStart[n.doc]
			if !documents.has(first) || !k.view.isFile(n) || s.seg.chunksOf(n.doc) == 0 {
				continue
			}

			for j := range found {
				if firsts[j] == first && k.view.hasInText(t, found[j].chunk) {
					found[j].bm25 -= float64(t.weight()*n.share) * nameShare * (1 - repeatedNameShare)
				}
			}
		}
	}
}
