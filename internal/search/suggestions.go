package search

import (
	"cmp"
	"iter"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/text/unicode/norm"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/search/suggest"
)

// SuggestionKind says where the text of a suggestion comes from. Lower kinds rank first.
type SuggestionKind uint8

// The kinds of suggestions.
const (
	SuggestTitle SuggestionKind = iota
	SuggestName
	SuggestHeading
	suggestionKinds
)

// Suggestion is a title, name or heading that completes a query.
type Suggestion struct {
	Text       string
	Kind       SuggestionKind
	DocumentID string
	Name       string // of the document
	Chunk      int    // for a heading: the first chunk below it

	key string
}

// Suggest returns up to limit distinct texts of live documents that contain the words of a query.
// The last word may be incomplete. Texts that start with the first word rank first; the kind, the
// length and the alphabet break ties. The filter may be nil, and must not refer to pages.
func (v *View) Suggest(query string, f *filter.Filter, limit int) (out []Suggestion) {
	key := suggestionKey(query)
	if key == "" {
		return nil
	}
	selected := make([]bitmap, len(v.segs))
	for i := range v.segs {
		if docs := v.segs[i].selectDocuments(f); docs.count() > 0 {
			selected[i] = docs
		}
	}
	taken := make(map[string]bool)
	for _, leading := range [...]bool{true, false} {
		for kind := SuggestTitle; kind < suggestionKinds && len(out) < limit; kind++ {
			var found []Suggestion
			for i, docs := range selected {
				if seg := v.segs[i].seg; docs != nil {
					found = append(
						found,
						seg.firstSuggestions(seg.dictionary(kind).Match(key, leading), docs, taken, limit-len(out))...)
				}
			}
			slices.SortFunc(found, func(a, b Suggestion) int {
				return cmp.Or(suggest.CompareKeys(a.key, b.key), strings.Compare(a.DocumentID, b.DocumentID))
			})
			for _, s := range found {
				if !taken[s.key] && len(out) < limit {
					s.Kind, taken[s.key] = kind, true
					out = append(out, s)
				}
			}
		}
	}
	return out
}

// firstSuggestions returns the first n phrases that a selected document has and that are not taken.
func (s *Segment) firstSuggestions(
	phrases iter.Seq[[]suggest.Entry],
	selected bitmap,
	taken map[string]bool,
	n int,
) (out []Suggestion) {
	for entries := range phrases {
		i := slices.IndexFunc(entries, func(e suggest.Entry) bool { return selected.has(e.Doc) })
		if i < 0 || taken[entries[i].Key] {
			continue
		}
		e := entries[i]
		out = append(out, Suggestion{
			Text:       e.Text,
			DocumentID: s.docs[e.Doc].id,
			Name:       s.descs[e.Doc].Load().name,
			Chunk:      int(e.Chunk),
			key:        e.Key,
		})
		if len(out) == n {
			break
		}
	}
	return out
}

func suggestionKey(text string) string {
	if !analysis.IsASCII(text) {
		text = norm.NFKC.String(text)
	}
	return suggest.Key(analysis.StripAccents(analysis.FoldCase(text)))
}

// dictionary returns the segment's texts of one kind. Each phrase lists its documents by id, so
// that results do not depend on how documents are spread over segments.
func (s *Segment) dictionary(kind SuggestionKind) *suggest.Dictionary {
	// The outlines are read first, because no search may hold a lock while it waits for the store.
	docs := s.docs
	if kind == SuggestHeading && !s.browse.dictionaries[kind].isBuilt() {
		var ok bool
		if docs, ok = s.docsWithOutlines(); !ok {
			return suggest.Build(nil)
		}
	}

	return s.browse.dictionaries[kind].get(func() (*suggest.Dictionary, int64) {
		var entries []suggest.Entry
		for _, doc := range s.byID {
			for chunk, text := range s.suggestibleTexts(docs, doc, kind) {
				if key := suggestionKey(text); key != "" {
					entries = append(entries, suggest.Entry{Text: text, Key: key, Doc: doc, Chunk: chunk})
				}
			}
		}
		d := suggest.Build(entries)
		return d, d.Bytes()
	})
}

// suggestibleTexts iterates over the chunk and text of a document's suggestions of one kind.
func (s *Segment) suggestibleTexts(docs []docMeta, doc uint32, kind SuggestionKind) iter.Seq2[uint32, string] {
	return func(yield func(uint32, string) bool) {
		switch d := &docs[doc]; kind {
		case SuggestTitle:
			yield(0, d.title)
		case SuggestName:
			// The name travel-policy.md adds nothing to the title "Travel policy".
			if name := s.descs[doc].Load().name; d.title == "" ||
				suggestionKey(strings.TrimSuffix(path.Base(name), path.Ext(name))) != suggestionKey(d.title) {
				yield(0, name)
			}
		default:
			for line := range strings.SplitSeq(d.outline, "\n") {
				number, text, _ := strings.Cut(line, " ")
				if chunk, err := strconv.ParseUint(number, 10, 32); err == nil && !yield(uint32(chunk), text) {
					return
				}
			}
		}
	}
}

// The limits of an outline. A longer heading is a paragraph, and no use as a suggestion.
const (
	maxOutlineHeadings = 256
	maxOutlineHeading  = 160 // bytes
)

// outlineKey is the metadata key under which a snapshot stores a document's outline. No user can
// set it, and earlier releases load it as metadata, so the snapshot format stays the same.
const outlineKey = ""

// outlineOf lists a document's distinct headings, one per line, each after the ordinal of its first chunk.
func outlineOf(title string, chunks []pipeline.Chunk) string {
	var lines []string
	seen := map[string]bool{title: true}
	for i := range chunks {
		for _, heading := range chunks[i].Headings {
			if !seen[heading] && len(heading) <= maxOutlineHeading && len(lines) < maxOutlineHeadings {
				seen[heading] = true
				lines = append(lines, strconv.Itoa(i)+" "+strings.Join(strings.Fields(heading), " "))
			}
		}
	}
	return strings.Join(lines, "\n")
}
