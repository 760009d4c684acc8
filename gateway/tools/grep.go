package tools

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/inprocess"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const grepAbout = "Finds lines that contain exact words, such as codes, names or error messages, and counts the mentions in each " +
	"document. The pattern is case-insensitive plain text and matches whole words; it is not a regular expression. " +
	"Each line has an id that you can pass to read."

// Limits of one page of results.
const (
	grepLines     = 50
	grepDocuments = 50
)

type grepIn struct {
	Pattern       string `json:"pattern" jsonschema:"the exact words to find, such as ERR_CONNECTION_RESET"`
	KnowledgeBase string `json:"knowledge_base,omitempty" jsonschema:"knowledge base id; optional if there is only one"`
	Path          string `json:"path,omitempty" jsonschema:"only search the document with this id, or documents whose name contains this, such as runbooks/ or *.md"`
	Filter        string `json:"filter,omitempty" jsonschema:"filter expression that restricts the documents, as in query"`
	Offset        int    `json:"offset,omitempty" jsonschema:"number of lines to skip: next_offset from the previous response"`
}

// grep runs a phrase search, and shows the matching lines of the hits.
func (t *Set) grep(ctx context.Context, in grepIn) (*Result, error) {
	pattern, _ := Unquote(in.Pattern)
	pattern = strings.Join(strings.Fields(pattern), " ")
	if withoutQuotes(pattern) == "" {
		return nil, mistaken("pattern must not be empty.")
	}

	search, err := t.grepSearch(ctx, in, pattern)
	if err != nil {
		return nil, err
	}
	hits, truncated, err := t.findPhrase(ctx, search)
	if err != nil {
		return nil, err
	}

	found := grepped{in: in, pattern: pattern, lines: linesOf(hits, pattern), truncated: truncated}
	switch {
	case len(found.lines) == 0 && truncated:
		return text("Too many passages have these words to check them all. Narrow the search with path or filter."), nil
	case len(found.lines) == 0:
		return text(fmt.Sprintf(
			"No line contains %q. Partial words and regular expressions do not match: use whole words, or use query.",
			clip.Runes(pattern, lineChars),
		)), nil
	case in.Offset < 0 || in.Offset >= len(found.lines):
		return nil, mistaken("offset must be between 0 and %d.", len(found.lines)-1)
	}
	return found.result(), nil
}

// grepSearch returns the search for a call, whose path may be an id or a part of a name.
func (t *Set) grepSearch(ctx context.Context, in grepIn, pattern string) (phraseSearch, error) {
	id, invalidID := parse(ctx, in.Path)
	if invalidID == nil && id.version > 0 { // without a version, it may also be a folder and a file
		in.KnowledgeBase = id.base
	}
	bases, err := t.bases(ctx, in.KnowledgeBase)
	if err != nil {
		return phraseSearch{}, err
	}

	filter := inNames(in.Path)
	if invalidID == nil && slices.Contains(bases, id.base) {
		filter += " OR document = " + inprocess.Quote(id.document)
	}
	if own := strings.TrimSpace(in.Filter); own != "" {
		filter = strings.TrimPrefix(filter+" AND ("+own+")", " AND ")
	}
	return phraseSearch{phrase: pattern, filter: filter, bases: bases}, nil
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

// grepped has all lines that a call has found.
type grepped struct {
	in        grepIn
	pattern   string
	lines     []line
	truncated bool // the search reached a limit
}

// result returns the counts and one page of lines. The first hit has the counts, and each line is a further one.
func (g grepped) result() *Result {
	page := g.lines[g.in.Offset:min(g.in.Offset+grepLines, len(g.lines))]
	counts, listed := g.describeCounts(page)
	out := listing("Mention count", counts, "")
	out.Documents = listed

	var body strings.Builder
	for i, l := range page {
		if i == 0 || l.hit.GetDocument() != page[i-1].hit.GetDocument() {
			fmt.Fprintf(&body, "\n%s\n", nameOf(countedDocumentOf(l.hit)))
		}

		hit := proto.CloneOf(l.hit)
		hit.Text, hit.Start, hit.End = l.text, l.start, l.end
		hit.Highlights, hit.Sections, hit.SnippetHtml = nil, nil, "" // they describe the whole chunk
		if hit.GetFigure() != nil {
			hit.Figure.DescriptionStart = int32(max(strings.Index(l.text, kb.DescriptionMark), 0))
		}
		out.Hits = append(out.Hits, hit)
		fmt.Fprintf(&body, "%s%s: %s\n", ID(hit), pageSuffix(hit), l.text)
	}

	out.Resume = func(n int) string {
		next := g.in.Offset + n - 1
		return fmt.Sprintf("[%d more lines match; next_offset: %d]", len(g.lines)-next, next)
	}
	if g.in.Offset+len(page) < len(g.lines) {
		out.Note = out.Resume(len(out.Hits))
	}
	out.Text = strings.TrimSpace(counts + body.String() + "\n" + out.Note)
	return out
}

// describeCounts states the total, and the counts of some documents: on the first page those with the most
// mentions, and later those of the page.
func (g grepped) describeCounts(page []line) (counts string, listed []*v1.CountedDocument) {
	total, mentions := 0, make(map[string]int)
	for _, l := range g.lines {
		total += l.mentions
		mentions[l.hit.GetDocument()] += l.mentions
	}

	if g.in.Offset == 0 {
		page = g.lines
	}
	for i, l := range page {
		if i == 0 || l.hit.GetDocument() != page[i-1].hit.GetDocument() {
			listed = append(listed, countedDocumentOf(l.hit))
		}
	}
	slices.SortStableFunc(listed, func(a, b *v1.CountedDocument) int {
		return cmp.Compare(mentions[b.GetDocument()], mentions[a.GetDocument()])
	})
	listed = listed[:min(len(listed), grepDocuments)]

	var out strings.Builder
	fmt.Fprintf(&out, "Mentions of the exact text %q", clip.Runes(g.pattern, lineChars))
	if g.in.Path != "" {
		out.WriteString(" in " + clip.Runes(g.in.Path, titleChars))
	}
	fmt.Fprintf(&out, "%s: %s. Documents with a mention: %s.\n",
		filterSuffix(g.in.Filter), describeCount(total, g.truncated), describeCount(len(mentions), g.truncated))
	if g.truncated {
		out.WriteString("Too many passages match to count them all, so each count is a minimum.\n")
	}

	for _, d := range listed {
		fmt.Fprintf(&out, "- %s: %d, id: %s\n",
			nameOf(d), mentions[d.GetDocument()], placeOf(d.GetDocument(), d.GetVersion(), 0))
	}
	if len(listed) < len(mentions) {
		out.WriteString("The other documents are not listed.\n")
	}
	return out.String(), listed
}
