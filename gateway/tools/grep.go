package tools

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const grepAbout = "Finds lines that contain exact words, such as codes, names or error messages. The pattern is case-insensitive " +
	"plain text and matches whole words; it is not a regular expression. Each line has an id that you can pass to " +
	"read."

const (
	grepLines = 50
	grepHits  = 100 // a search's maximum
	lineChars = 240
)

type grepIn struct {
	Pattern       string `json:"pattern" jsonschema:"the exact words to find, such as ERR_CONNECTION_RESET"`
	KnowledgeBase string `json:"knowledge_base,omitempty" jsonschema:"knowledge base id; optional if there is only one"`
	Path          string `json:"path,omitempty" jsonschema:"only search documents whose name contains this, such as runbooks/ or *.md"`
}

// line is a line that matches the pattern.
type line struct {
	place
	name, text string
	repeated   bool // a table's title or header, copied into a later chunk
}

// grep runs a phrase search, and shows the matching lines of the hits. It never scans other text, however large the
// knowledge base is.
func (t *Set) grep(ctx context.Context, in grepIn) (*Result, error) {
	pattern := strings.TrimSpace(in.Pattern)
	if pattern == "" {
		return nil, mistaken("pattern must not be empty.")
	}
	bases, err := t.bases(ctx, in.KnowledgeBase)
	if err != nil {
		return nil, err
	}
	req := &v1.SearchRequest{
		Filter: inNames(in.Path),
		Query:  `"` + strings.ReplaceAll(pattern, `"`, " ") + `"`,
		Retrieval: &v1.RetrievalConfig{
			Mode:           v1.SearchMode_SEARCH_MODE_KEYWORD.Enum(),
			TopN:           new(int32(grepHits)),
			Diversity:      new(0.0),
			MinScore:       new(0.0),
			MaxPerDocument: new(int32(0)),
			Rerank:         new(false),
		},
	}
	setTargets(req, bases)
	r, err := t.Searches.Search(ctx, req)
	if err != nil {
		return nil, err
	}
	var lines []line
	result := &Result{}
	for _, hit := range r.GetHits() {
		if found := linesOf(hit, pattern); len(found) > 0 {
			lines, result.Hits = append(lines, found...), append(result.Hits, hit)
		}
	}
	slices.SortStableFunc(lines, func(a, b line) int {
		return cmp.Or(cmp.Compare(a.name, b.name), cmp.Compare(a.document, b.document), cmp.Compare(a.offset, b.offset))
	})
	lines = distinctLines(lines)
	if len(lines) == 0 {
		return text(
			fmt.Sprintf(
				"No line contains %q. Partial words and regular expressions do not match: use whole words, or use query.",
				clip.Runes(pattern, lineChars),
			),
		), nil
	}
	var out strings.Builder
	for i, l := range lines[:min(grepLines, len(lines))] {
		if i == 0 || l.document != lines[i-1].document {
			fmt.Fprintf(&out, "\n%s\n", clip.Runes(l.name, titleChars))
		}
		fmt.Fprintf(&out, "%s: %s\n", l.place, l.text)
	}
	if len(lines) > grepLines || len(r.GetHits()) == grepHits {
		result.Note = "[More lines may match. Narrow the search with path or more words.]"
	}
	result.Text = strings.TrimSpace(out.String() + "\n" + result.Note)
	return result, nil
}

// distinctLines removes from sorted lines what chunks share: overlapping sentences, and the headers of tables.
func distinctLines(lines []line) []line {
	seen := make(map[[2]string]bool)
	lines = slices.DeleteFunc(lines, func(l line) bool {
		key := [2]string{l.document, l.text}
		duplicate := l.repeated && seen[key]
		seen[key] = true
		return duplicate
	})
	return slices.CompactFunc(lines, func(a, b line) bool { return a.place == b.place && a.repeated == b.repeated })
}

// inNames returns a filter for documents whose name contains or equals path; * is a wildcard.
func inNames(path string) string {
	var parts []string
	for part := range strings.SplitSeq(path, "*") {
		if part = strings.TrimSpace(part); part != "" {
			has := inprocess.Quote("*" + part + "*")
			parts = append(parts, "(name : "+has+" OR document : "+has+")")
		}
	}
	return strings.Join(parts, " AND ")
}

// linesOf returns the lines of a hit that match the pattern, with their offsets in the document.
func linesOf(hit *v1.Hit, pattern string) []line {
	// A later chunk of a table starts with a copy of its title and header.
	repeated := int64(len(hit.GetText())) - (hit.GetEnd() - hit.GetStart())
	var out []line
	at := int64(0)
	for l := range strings.SplitAfterSeq(hit.GetText(), "\n") {
		if i := indexFold(l, pattern); i >= 0 {
			p := placeOf(hit.GetDocument(), hit.GetVersion(), hit.GetStart()+max(0, at-repeated))
			out = append(
				out,
				line{p, cmp.Or(hit.GetDisplayName(), p.document), around(l, i), at+int64(len(l)) <= repeated},
			)
		}
		at += int64(len(l))
	}
	return out
}

// indexFold returns the byte offset of part in s, ignoring case, or -1.
func indexFold(s, part string) int {
	fold := func(text string) string { return strings.ToLower(strings.ToUpper(text)) } // also unifies ς and σ
	before, _, found := strings.Cut(fold(s), fold(part))
	if !found {
		return -1
	}
	// folding keeps the number of runes, but not of bytes
	return len(string([]rune(s)[:utf8.RuneCountInString(before)]))
}

// around trims a long line to the context of a byte offset.
func around(l string, at int) string {
	from := max(0, at-lineChars/2)
	for from > 0 && !utf8.RuneStart(l[from]) {
		from--
	}
	out := strings.TrimSpace(clip.Runes(l[from:], lineChars))
	if from > 0 {
		out = "…" + out
	}
	return out
}
