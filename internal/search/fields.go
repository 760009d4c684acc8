package search

import (
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/markdown"
	"granary.dev/granary/internal/search/analysis"
)

// takeFieldNames returns the text of a record's chunk without the names of its fields, which nearly all records
// share. It indexes them under terms of their own.
func (b *builder) takeFieldNames(c *pipeline.Chunk) string {
	text := []byte(c.Text)
	for _, span := range markdown.FieldNames(c) {
		for _, id := range b.fieldNameIDs(c.Text[span.Start:span.End]) {
			b.count(id)
		}
		for i := span.Start; i < span.End; i++ {
			text[i] = ' '
		}
	}
	return string(text)
}

func (b *builder) fieldNameIDs(name string) []uint32 {
	ids, known := b.fieldNames[name]
	if !known {
		for _, w := range analysis.AnalyzeAll(name, nil) {
			ids = append(ids, b.id(fieldNameTerm(w.Word)))
		}
		put(&b.fieldNames, name, ids)
	}
	return ids
}

// fieldNameTerm returns the index term of a word in the name of a field. Most names are English, whatever the
// language of their values.
func fieldNameTerm(word string) string {
	return string(analysis.MarkField) + analysis.NewStemmer("en").Stem(word)
}

// isFieldName reports whether a word is in the name of a searched field of a record that the search may return.
func (sc *scope) isFieldName(word string) bool {
	return sc.view.hasRecords() && sc.hasVisibleForm(formsOf(fieldNameTerm(word)))
}

// addFields indexes the ids of a record, and the weights of its fields. As in BM25F, a weight multiplies the
// frequency of a field's words.
func (b *builder) addFields(d *SegmentDoc, c *pipeline.Chunk) {
	if c == &d.Chunks[0] {
		b.addTitleTerm(idTerm(d.ID), fullTitle)
	}

	for _, span := range markdown.Fields(c) {
		value := norm.NFC.String(c.Text[span.Start:span.End])
		for range span.Weight - 1 {
			b.analyze(value)
		}

		if span.IsID {
			for id := range strings.SplitSeq(value, ", ") { // the items of a list
				b.addTitleTerm(idTerm(id), fullTitle)
			}
		}
	}
}

// idTerm returns the index term of a record's id, or "" if it has none. Case does not count. Punctuation does,
// because 1-23 and 12-3 are different ids.
func idTerm(id string) string {
	id = strings.TrimSpace(id)
	if id == "" || len(id) > maxTitleBytes {
		return ""
	}
	return hashedTitle("@" + strings.ToLower(id)) // no key of titleTerm has this sign
}

// asksForID reports whether the query is the id of an allowed record, and so is neither misspelled nor unfinished.
func (sc *scope) asksForID() bool { return len(sc.findTitle(idTerm(sc.query.Text))) > 0 }

func (v *View) hasRecords() bool {
	return slices.ContainsFunc(v.segs, func(s segView) bool { return s.seg.records > 0 })
}
