// Package chunklinks writes the hyperlinks of a chunk for an LLM. They follow the text as a list, so that the text
// stays as it was written.
//
// The package is pure.
package chunklinks

import (
	"cmp"
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/clip"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Chunk is a [v1.Chunk] or a [v1.Hit]. Its text may have been trimmed, or joined with that of its neighbors.
type Chunk interface {
	GetText() string
	GetEnd() int64
	GetLinks() []*v1.Link
}

const (
	heading = "\n\nLinks in this text:"

	// The links may take a third of the size of their text, or minListBytes.
	textBytesPerListByte = 3
	minListBytes         = 300

	// contextBytes bounds the words that tell a link from others with the same anchor text.
	contextBytes = 100
	// maxDrift is how far joining chunks may have moved an anchor text, by changing the white space between them.
	maxDrift = 16
	// maxTerms bounds the words of a question that links are compared with.
	maxTerms = 64
)

// Text returns the text of a chunk, followed by its [List].
func Text(c Chunk, question string) string { return c.GetText() + List(c, question) }

// List returns the lines to append to a chunk's text, or "". It omits the addresses that the text spells out. If the
// others would crowd out the text, it keeps those that best match the question, and at least one.
func List(c Chunk, question string) string {
	entries := entriesOf(c)
	if len(entries) == 0 {
		return ""
	}
	rank(entries, question)

	var kept []entry
	room := max(minListBytes, len(c.GetText())/textBytesPerListByte)
	for i, e := range entries {
		if i == 0 || len(e.line) <= room {
			kept = append(kept, e)
			room -= len(e.line)
		}
	}
	slices.SortStableFunc(kept, func(a, b entry) int { return a.offset - b.offset })

	var list strings.Builder
	list.WriteString(heading)
	for _, e := range kept {
		list.WriteString(e.line)
	}
	return list.String()
}

// entry is a link in the list.
type entry struct {
	offset int
	line   string

	// What the question is compared with, in lower case: the anchor text and the URL, and the words before them.
	own, context string
	score        float64
}

func entriesOf(c Chunk) (entries []entry) {
	text := c.GetText()
	listed := map[string]bool{}

	for _, l := range c.GetLinks() {
		at := locate(c, l)
		if at < 0 || spellsOut(text, l.GetUrl()) {
			continue
		}

		anchor, context := oneLine(l.GetText()), contextBefore(text[:at])
		own := anchor + " " + l.GetUrl()
		if listed[own] {
			continue
		}
		listed[own] = true

		label := `"` + anchor + `"`
		if context != "" && strings.Count(text, l.GetText()) > 1 {
			label += ` after "` + context + `"`
		}
		entries = append(entries, entry{
			offset:  at,
			line:    "\n- " + label + ": " + l.GetUrl(),
			own:     strings.ToLower(own),
			context: strings.ToLower(context),
		})
	}
	return entries
}

// locate returns the offset of a link in a chunk's text, or -1 if that no longer has it. It counts from the end, which
// neither a table's repeated header nor trimming an overlap moves.
func locate(c Chunk, l *v1.Link) int {
	text := c.GetText()
	expected := len(text) - int(c.GetEnd()-l.GetStart())
	if expected <= -len(l.GetText()) || expected >= len(text) {
		return -1
	}

	for drift := range maxDrift + 1 {
		for _, at := range [...]int{expected + drift, expected - drift} {
			if 0 <= at && at < len(text) && strings.HasPrefix(text[at:], l.GetText()) {
				return at
			}
		}
	}
	if expected >= 0 && strings.Count(text, l.GetText()) == 1 {
		return strings.Index(text, l.GetText())
	}
	return -1
}

// spellsOut reports whether a text has a URL, other than as the beginning of a longer one.
func spellsOut(text, url string) bool {
	for _, after := range strings.Split(text, url)[1:] {
		after = strings.TrimLeft(after, ".,;")
		if after == "" || strings.ContainsAny(after[:1], " \t\r\n)>]\"'") {
			return true
		}
	}
	return false
}

// contextBefore returns the last line of a text. Of a long line it keeps the start too, which names a table's row.
func contextBefore(text string) string {
	text = strings.TrimRight(text, " \t\r\n[")
	return oneLine(clip.Middle(text[strings.LastIndexByte(text, '\n')+1:], contextBytes, " … "))
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// rank sorts entries by the terms that they share with a question. A long or rare term counts more, and a term of the
// context half as much as one of the link.
func rank(entries []entry, question string) {
	for _, term := range termsOf(question) {
		weights, total := make([]float64, len(entries)), 1.0
		for i, e := range entries {
			if strings.Contains(e.own, term) {
				weights[i] = 2
			} else if strings.Contains(e.context, term) {
				weights[i] = 1
			}
			total += weights[i]
		}

		for i := range entries {
			entries[i].score += float64(len(term)) * weights[i] / total
		}
	}
	slices.SortStableFunc(entries, func(a, b entry) int { return cmp.Compare(b.score, a.score) })
}

// termsOf returns the words of a question, and the single characters of scripts that have no spaces.
func termsOf(question string) []string {
	var spaced strings.Builder
	for _, r := range strings.ToLower(question) {
		switch {
		case unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Thai):
			spaced.WriteString(" " + string(r) + " ")
		case unicode.IsPunct(r):
			spaced.WriteByte(' ')
		default:
			spaced.WriteRune(r)
		}
	}

	terms := strings.Fields(spaced.String())
	return terms[:min(len(terms), maxTerms)]
}
