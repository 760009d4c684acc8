package highlight

import (
	"html"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"granary.dev/granary/internal/pipeline/chunk"
	"granary.dev/granary/internal/search/analysis"
)

// SnippetWidth is the maximum width of a snippet in Latin letters, about three lines.
const SnippetWidth = 300

// Show returns the merged, sorted ranges of text that match the query, and the snippet to display. The
// snippet consists of the sentences that best match the query, and as many surrounding sentences
// as fit. An overlong sentence is cut at line ends or between words. Without a match, the snippet
// is the beginning of text. language is the language of text.
func (h *Highlighter) Show(text, language string) (marks []analysis.Range, part analysis.Range) {
	s := snippet{
		text:    text,
		matches: h.matches(text, language),
		parts:   slices.Grow(h.parts[:0], 16),
		narrow:  analysis.IsASCII(text),
	}
	s.split()
	h.parts = s.parts
	return mergeRanges(s.matches), s.choose()
}

func (s *snippet) choose() analysis.Range {
	first, last := s.best()
	if first > last {
		return analysis.Range{}
	}
	if first == last && !s.fits(first, first) {
		return s.bestWindow(s.parts[first])
	}
	for more := true; more; { // prefer the text after the match to the text before it
		more = false
		if last+1 < len(s.parts) && s.fits(first, last+1) {
			last, more = last+1, true
		} else if first > 0 && s.fits(first-1, last) {
			first, more = first-1, true
		}
	}
	return analysis.Range{Start: s.parts[first].Start, End: s.parts[last].End}
}

type snippet struct {
	text    string
	matches []match
	parts   []analysis.Range // sentences, or lines of those that are too long
	narrow  bool             // each byte is one letter wide
}

// isShort reports whether a range fits a snippet. No character is wider than it is long.
func (s *snippet) isShort(start, end int) bool {
	return end-start <= SnippetWidth || !s.narrow && width(s.text[start:end]) <= SnippetWidth
}

func (s *snippet) split() {
	if trimmed := strings.TrimSpace(s.text); trimmed != "" && len(trimmed) <= SnippetWidth { // all sentences fit
		start := strings.Index(s.text, trimmed)
		s.parts = append(s.parts, analysis.Range{Start: start, End: start + len(trimmed)})
		return
	}
	chunk.Sentences(s.text, func(start, end int) {
		if s.isShort(start, end) {
			s.parts = append(s.parts, analysis.Range{Start: start, End: end})
			return
		}
		for line := range strings.Lines(s.text[start:end]) {
			if strings.TrimSpace(line) != "" {
				s.parts = append(s.parts, analysis.Range{
					Start: start,
					End:   start + len(strings.TrimRightFunc(line, unicode.IsSpace)),
				})
			}
			start += len(line)
		}
	})
}

func (s *snippet) fits(first, last int) bool {
	return s.isShort(s.parts[first].Start, s.parts[last].End)
}

// best returns the range of consecutive parts that fits and matches the query best. Ties go to the
// shortest range, then to the earliest.
func (s *snippet) best() (first, last int) {
	first, last = 0, min(0, len(s.parts)-1)
	most, next := 0.0, 0
	for i := range s.parts {
		for next < len(s.matches) && s.matches[next].Start < s.parts[i].Start {
			next++
		}
		if next == len(s.matches) || s.matches[next].Start >= s.parts[i].End {
			continue // a later range is shorter and has the same matches
		}
		seen, sum, at := make([]int, 0, 16), 0.0, next
		for j := i; j < len(s.parts) && (j == i || at < len(s.matches) && s.fits(i, j)); j++ {
			for ; at < len(s.matches) && s.matches[at].Start < s.parts[j].End; at++ {
				if m := &s.matches[at]; !slices.Contains(seen, m.word) {
					seen = append(seen, m.word)
					sum += m.weight
				}
			}
			if sum > most || sum == most && sum > 0 && j-i < last-first {
				first, last, most = i, j, sum
			}
		}
	}
	return first, last
}

// bestWindow returns the range of an overlong line that has the most matches, cut at white space
// if possible.
func (s *snippet) bestWindow(line analysis.Range) analysis.Range {
	size := len(s.text[line.Start:line.End]) * SnippetWidth / width(s.text[line.Start:line.End])
	matches := s.matches
	for len(matches) > 0 && matches[0].Start < line.Start {
		matches = matches[1:]
	}
	from, most := line.Start, 0.0
	for i := range matches {
		seen, sum := make(map[int]bool), 0.0
		for j := i; j < len(matches) && matches[j].End <= min(line.End, matches[i].Start+size*3/4); j++ {
			if !seen[matches[j].word] {
				seen[matches[j].word] = true
				sum += matches[j].weight
			}
		}
		if sum > most {
			from, most = matches[i].Start, sum
		}
	}
	start := max(line.Start, min(from-size/4, line.End-size))
	end := min(line.End, start+size)
	if start > line.Start {
		start = s.wordStart(start, max(from, start))
	}
	if end < line.End {
		if space := strings.LastIndexFunc(s.text[start:end], unicode.IsSpace); space > size/2 {
			end = start + space
		}
		for end > start && !startsLetter(s.text[end:]) {
			end--
		}
	}
	return analysis.Range{Start: start, End: end}
}

// wordStart returns where the first word in [at, limit) begins, or else the first letter.
func (s *snippet) wordStart(at, limit int) int {
	if space := strings.IndexFunc(s.text[at:limit], unicode.IsSpace); space >= 0 {
		return limit - len(strings.TrimLeftFunc(s.text[at+space:limit], unicode.IsSpace))
	}
	for at < limit && !startsLetter(s.text[at:]) {
		at++
	}
	return at
}

// startsLetter reports whether text may be cut before its first byte.
func startsLetter(text string) bool {
	r, _ := utf8.DecodeRuneInString(text)
	return text == "" || utf8.RuneStart(text[0]) && !unicode.Is(unicode.M, r)
}

// width returns the display width of text, in Latin letters.
func width(text string) int {
	n := 0
	for _, r := range text {
		n++
		if r >= 0x2E80 && !analysis.IsInvisible(r) {
			n++ // ideographs, kana, hangul
		}
	}
	return n
}

// Mark returns a part of text as HTML, with <mark> around each of marks, which must be sorted. All
// of the text is escaped.
func Mark(text string, part analysis.Range, marks []analysis.Range) string {
	var b strings.Builder
	b.Grow(part.End - part.Start + min(len(marks), 8)*len("<mark></mark>"))
	at := part.Start
	for _, m := range marks {
		start, end := max(m.Start, at), min(m.End, part.End)
		if start >= end {
			continue
		}
		b.WriteString(html.EscapeString(text[at:start]))
		b.WriteString("<mark>")
		b.WriteString(html.EscapeString(text[start:end]))
		b.WriteString("</mark>")
		at = end
	}
	b.WriteString(html.EscapeString(text[at:part.End]))
	return b.String()
}
