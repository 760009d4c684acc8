package tools

import (
	"cmp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/domain/kb"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const lineChars = 240

// line is a line that contains a pattern, or the part of a long one around it.
type line struct {
	hit        *v1.Hit // the chunk
	text       string
	start, end int64 // in the document
	mentions   int
}

// linesOf returns the lines of hits that contain a pattern, by document and position. Chunks overlap, and a later
// chunk of a table starts with a copy of its title and header, but each mention is counted once.
func linesOf(hits []*v1.Hit, pattern string) (lines []line) {
	type position struct {
		document string
		offset   int64
	}
	type documentLine struct{ document, text string }
	counted, shown := make(map[position]bool), make(map[documentLine]bool)

	for _, hit := range inDocumentOrder(hits) {
		text := hit.GetText()
		copied := len(text) - int(hit.GetEnd()-hit.GetStart())
		offsetOf := func(i int) int64 { return hit.GetStart() + int64(max(0, i-copied)) }

		previousEnd := 0 // of the last line of this hit
		for _, match := range findAll(text, pattern) {
			excerpt, cutBefore, cutAfter := excerptAround(text, match)
			key := documentLine{hit.GetDocument(), strings.TrimSpace(text[excerpt.from:excerpt.to])}

			if match.from >= copied {
				at := position{hit.GetDocument(), offsetOf(match.from)}
				if counted[at] {
					continue
				}
				counted[at] = true
			} else if shown[key] {
				continue
			}

			if match.to <= previousEnd {
				lines[len(lines)-1].mentions++
				continue
			}

			shown[key], previousEnd = true, excerpt.to
			lines = append(lines, line{
				hit: hit,
				text: markIfGenerated(
					hit,
					excerpt,
				) + ellipsisIf(
					cutBefore,
				) + strings.ReplaceAll(
					key.text,
					"\n",
					" ",
				) + ellipsisIf(
					cutAfter,
				),
				start:    offsetOf(excerpt.from),
				end:      offsetOf(excerpt.to),
				mentions: 1,
			})
		}
	}

	return lines
}

func inDocumentOrder(hits []*v1.Hit) []*v1.Hit {
	return slices.SortedFunc(slices.Values(hits), func(a, b *v1.Hit) int {
		return cmp.Or(
			cmp.Compare(a.GetDisplayName(), b.GetDisplayName()),
			cmp.Compare(a.GetDocument(), b.GetDocument()),
			cmp.Compare(a.GetStart(), b.GetStart()),
		)
	})
}

// markIfGenerated returns the mark of a figure's description for an excerpt that begins after that mark.
func markIfGenerated(hit *v1.Hit, excerpt span) string {
	start := int(hit.GetFigure().GetDescriptionStart())
	if start == 0 || excerpt.from <= start {
		return ""
	}
	return kb.DescriptionMark
}

func ellipsisIf(cut bool) string {
	if cut {
		return "…"
	}
	return ""
}

// span is a range of bytes.
type span struct{ from, to int }

// excerptAround returns the line of a match, or about lineChars of it, and reports which ends it has cut.
func excerptAround(text string, match span) (excerpt span, cutBefore, cutAfter bool) {
	lineStart := strings.LastIndexByte(text[:match.from], '\n') + 1
	rest, _, _ := strings.Cut(text[match.to:], "\n")
	lineEnd := match.to + len(rest)

	excerpt.from = lineStart
	if utf8.RuneCountInString(text[lineStart:lineEnd]) > lineChars {
		excerpt.from = max(lineStart, match.from-lineChars/2)
	}
	for excerpt.from > lineStart && !utf8.RuneStart(text[excerpt.from]) {
		excerpt.from--
	}

	excerpt.to = lineEnd
	if short := clip.Runes(text[excerpt.from:lineEnd], lineChars); short != text[excerpt.from:lineEnd] {
		excerpt.to = excerpt.from + len(strings.TrimSuffix(short, "…"))
	}
	return excerpt, excerpt.from > lineStart, excerpt.to < lineEnd
}

// findAll returns where text has the whole words of pattern. It ignores case, and the kind and amount of white space.
func findAll(text, pattern string) (found []span) {
	next := 0
	for i := range text {
		if i < next {
			continue
		}
		if n := matchLength(text[i:], pattern); n > 0 && isWordBoundary(text, i) && isWordBoundary(text, i+n) {
			next = i + n
			found = append(found, span{i, next})
		}
	}
	return found
}

// matchLength returns the length of the start of text that equals pattern, or 0. Single spaces separate the words
// of pattern.
func matchLength(text, pattern string) int {
	fold := func(r rune) rune { return unicode.ToLower(unicode.ToUpper(r)) } // also unifies ς and σ

	rest := text
	for _, want := range pattern {
		got, size := utf8.DecodeRuneInString(rest)
		switch {
		case want == ' ' && unicode.IsSpace(got):
			rest = strings.TrimLeftFunc(rest, unicode.IsSpace)
		case size > 0 && fold(got) == fold(want):
			rest = rest[size:]
		default:
			return 0
		}
	}
	return len(text) - len(rest)
}

func isWordBoundary(text string, at int) bool {
	continuesWord := func(r rune) bool { return unicode.In(r, unicode.L, unicode.N, unicode.M) && !IsUnspaced(r) }

	before, _ := utf8.DecodeLastRuneInString(text[:at])
	after, _ := utf8.DecodeRuneInString(text[at:])
	return !continuesWord(before) || !continuesWord(after)
}

// IsUnspaced reports whether a character is of a script in which a word can end without a space.
func IsUnspaced(r rune) bool {
	return r == 'ー' || unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul, unicode.Thai,
		unicode.Lao, unicode.Khmer, unicode.Myanmar)
}
