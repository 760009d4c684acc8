package importer

import (
	"context"
	"maps"
	"strings"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/record"
	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/typedmeta"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// A file of changes and an unrelated table can have the same columns and ids. But an edited record keeps some of its
// own words, and an unrelated one shares only those that many records have.

const (
	maxComparedRecords = 16 // each costs a call
	maxComparedWords   = 1000
	// minComparedWords applies without a title or text. Fewer words are a state or the like, which changes completely.
	minComparedWords = 3
	// keptWordShare means that an edit keeps one in so many words.
	keptWordShare = 4
)

var (
	// comparedWord skips the short words of grammar. In a script without spaces, each character is a word.
	comparedWord = lazyregexp.New(`\p{Lo}|[\p{Ll}\p{M}]{4,}`)
	// nameOfChanges matches the name of a file that says what it is.
	nameOfChanges = lazyregexp.New(`(?i)(^|\PL)(change[sd]?|update[sd]?|deltas?|diff|incremental|nightly)(\PL|$)`)
)

type wordSet map[string]bool

// wordsOf returns the words of a record's strings and of further texts, without those of its id.
func wordsOf(id string, fields record.Value, texts ...string) wordSet {
	words := make(wordSet)
	words.addStrings(fields)
	for _, text := range texts {
		words.add(text)
	}

	for _, word := range comparedWord.FindAllString(strings.ToLower(id), -1) {
		delete(words, word)
	}
	return words
}

func (s wordSet) add(text string) {
	for _, word := range comparedWord.FindAllString(strings.ToLower(text), maxComparedWords-len(s)) {
		if !analysis.IsStopWord(word) {
			s[strings.Clone(word)] = true
		}
	}
}

func (s wordSet) addStrings(v record.Value) {
	if v.Kind == record.String {
		s.add(v.Text)
	}
	for _, item := range v.Items {
		s.addStrings(item)
	}
}

// replacement is a record that would replace a document of another batch.
type replacement struct {
	id            string
	before, after wordSet
}

func newReplacement(r *v1.Record) replacement {
	id := strings.Clone(r.GetDocumentId())
	fields, _ := record.Parse(r.GetFieldsJson()) // none if the record is sent as a text
	return replacement{id: id, after: wordsOf(id, fields, r.GetDisplayName(), r.GetText())}
}

// isUnrelatedTable reports whether the file's records have nothing to do with the documents that they would replace.
func (im *importer) isUnrelatedTable(ctx context.Context, plan *importPlan) (bool, error) {
	if nameOfChanges.MatchString(im.Name) {
		return false, nil
	}

	m := im.report.Fields
	minWords := minComparedWords
	if len(m.Title)+len(m.Text)+len(m.Prose) > 0 {
		minWords = 1
	}

	var compared []replacement
	for _, r := range plan.replacements {
		res, err := call(ctx, im.API, im.API.Docs.GetDocument, &v1.GetDocumentRequest{Name: documentName(im.KB, r.id)})
		if err != nil {
			return false, err
		}

		// Of a record that was imported as a text, only the title is at hand.
		if d := res.GetDocument(); d.GetMediaType() == kb.RecordType || len(m.Title) > 0 {
			r.before = wordsOf(r.id, typedmeta.FieldsOf(d), d.GetDisplayName())
		}
		if min(len(r.before), len(r.after)) >= minWords {
			compared = append(compared, r)
		}
	}

	// One record may have been rewritten, unless the file is mostly about others.
	if len(compared) == 1 && plan.additions <= 1 {
		return false, nil
	}
	return 2*countEdits(compared) < len(compared), nil
}

// countEdits counts the replacements that keep enough of their own words.
func countEdits(replacements []replacement) (edits int) {
	frequency := make(map[string]int)
	for _, r := range replacements {
		either := maps.Clone(r.before)
		maps.Copy(either, r.after)
		for word := range either {
			frequency[word]++
		}
	}
	ownWords := func(words wordSet) wordSet {
		own := maps.Clone(words)
		maps.DeleteFunc(own, func(word string, _ bool) bool { return frequency[word] > 1 })
		return own
	}

	for _, r := range replacements {
		before, after := ownWords(r.before), ownWords(r.after)
		if len(before) == 0 || len(after) == 0 { // the texts follow a template
			before, after = r.before, r.after
		}

		kept := 0
		for word := range before {
			if after[word] {
				kept++
			}
		}
		if keptWordShare*kept >= min(len(before), len(after)) {
			edits++
		}
	}
	return edits
}
