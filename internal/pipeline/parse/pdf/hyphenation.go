package pdf

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// spellingCounts counts both spellings of each word that is hyphenated at a line end, such as "cooperate" and
// "co-operate", elsewhere in the document. The more frequent one shows whether the hyphen belongs to the word.
type spellingCounts map[string]int

// maxPageBreakLines is the number of lines, such as a page number and a running header, that may lie on each side
// of a page break between the two parts of a word or table.
const maxPageBreakLines = 2

func isHyphen(r rune) bool { return r == '-' || r == '\u2010' || r == softHyphen }

// cutHyphen removes a trailing hyphen that follows a letter or digit, and reports whether there was one.
func cutHyphen(line string) (string, bool) {
	last, n := utf8.DecodeLastRuneInString(line)
	rest := line[:len(line)-n]
	before, _ := utf8.DecodeLastRuneInString(rest)

	if isHyphen(last) && (unicode.IsLetter(before) || unicode.IsDigit(before)) {
		return rest, true
	}
	return line, false
}

// wordHalves returns the letters at the end of line and those at the start of next.
func wordHalves(line, next string) (head, tail string) {
	head = line[len(strings.TrimRightFunc(line, unicode.IsLetter)):]
	tail = next[:len(next)-len(strings.TrimLeftFunc(next, unicode.IsLetter))]
	return head, tail
}

func countSpellings(pages [][]pdfLine) spellingCounts {
	// Collect the spellings in question first, so that the map does not hold the whole vocabulary.
	words := spellingCounts{}
	previous := ""
	for _, lines := range pages {
		for _, l := range lines {
			words.addBreak(previous, l.text)
			if l.table != nil {
				words.addBreaksInCells(l.table)
			}
			previous = l.text
		}
	}
	if len(words) == 0 {
		return words
	}

	isSeparator := func(r rune) bool { return r != '-' && !unicode.IsLetter(r) }
	for _, lines := range pages {
		for _, l := range lines {
			for w := range strings.FieldsFuncSeq(strings.ToLower(l.text), isSeparator) {
				if n, ok := words[w]; ok {
					words[w] = n + 1
				}
			}
		}
	}
	return words
}

// addBreak adds both spellings and both halves of the word that is hyphenated between two lines, if there is one.
func (w spellingCounts) addBreak(line, next string) {
	if cut, ok := cutHyphen(line); ok {
		head, tail := wordHalves(cut, next)
		w[strings.ToLower(head+tail)] = 0
		w[strings.ToLower(head+"-"+tail)] = 0
		w[strings.ToLower(head)], w[strings.ToLower(tail)] = 0, 0
	}
}

func (w spellingCounts) addBreaksInCells(t *pdfTable) {
	for _, row := range t.rows {
		for _, cell := range row {
			previous := ""
			for line := range strings.SplitSeq(cell, "\n") {
				w.addBreak(previous, line)
				previous = line
			}
		}
	}
}

// hyphenReplacement returns the text that replaces the hyphen between line, from which it was cut, and next.
func (w spellingCounts) hyphenReplacement(line, next string) string {
	head, tail := wordHalves(line, next)
	if head == "" || tail == "" {
		return "-" // a digit is next to the hyphen, as in "COVID-19"
	}

	// The document's own spelling is the best evidence.
	solid := w[strings.ToLower(head+tail)]
	hyphenated := w[strings.ToLower(head+"-"+tail)]
	switch {
	case hyphenated > solid:
		return "-"
	case solid > 0:
		return ""
	case tail == "und" || tail == "oder" || tail == "bzw":
		return "- " // a German suspended hyphen, as in "Ein- und Ausgang"
	case isCompound(line, next), w.isWordInCapitals(head) && w.isWordInCapitals(tail):
		return "-"
	}
	return ""
}

// isWordInCapitals reports whether a half of a hyphenated word is a long word of its own. In capitals, case does not
// show where a word begins.
func (w spellingCounts) isWordInCapitals(half string) bool {
	const minLetters = 7 // more than prefixes such as "UNDER" have

	occursElsewhere := w[strings.ToLower(half)] > 1
	return occursElsewhere && runeCount(half) >= minLetters && strings.ToUpper(half) == half
}

// isCompound guesses whether the word that is split between line and next has a hyphen of its own.
func isCompound(line, next string) bool {
	head, tail := wordHalves(line, next)
	word := line[strings.LastIndexByte(line, ' ')+1:]
	upperHead := strings.ToUpper(head) == head
	allUpper := upperHead && strings.ToUpper(tail) == tail

	switch {
	case runeCount(head) == 1: // "e-mail"
		return true
	case startsLower(tail) && upperHead: // "PDF-file"
		return true
	case !startsLower(tail) && !allUpper: // "Baden-Baden"
		return true
	case strings.ContainsAny(word, "/@"): // a URL or an email address
		return true
	case strings.Contains(word, "-") && strings.HasPrefix(next[len(tail):], "-"): // "state-of-the-art"
		return true
	}
	return strings.EqualFold(head, "self") || strings.EqualFold(head, "well")
}

// join joins lines with a separator, rejoins hyphenated words, and expands ligatures.
func (w spellingCounts) join(lines []string, separator string) string {
	var b strings.Builder
	for i, line := range lines {
		cut, hyphenated := cutHyphen(line)
		switch {
		case i == len(lines)-1:
			b.WriteString(line)
		case hyphenated:
			b.WriteString(cut + w.hyphenReplacement(cut, lines[i+1]))
		case separator == " " && (isCJKBreak(line, lines[i+1]) || endsInClosedDash(line)):
			b.WriteString(line)
		default:
			b.WriteString(line + separator)
		}
	}
	return expandLigatures(b.String())
}

// endsInClosedDash reports whether a line ends in a dash that has no space before it, and so none after it.
func endsInClosedDash(line string) bool {
	rest := strings.TrimRight(line, "–—")
	last, _ := utf8.DecodeLastRuneInString(rest)
	return rest != line && (unicode.IsLetter(last) || unicode.IsDigit(last))
}

var ligatures = strings.NewReplacer(
	"\u00AD", "-",
	"ﬀ", "ff",
	"ﬁ", "fi",
	"ﬂ", "fl",
	"ﬃ", "ffi",
	"ﬄ", "ffl",
	"ﬅ", "st",
	"ﬆ", "st",
)

// expandLigatures replaces ligatures with their letters. It also restores each remaining [softHyphen], which
// turned out not to split a word, to the hyphen that the page shows.
func expandLigatures(s string) string {
	if !strings.ContainsAny(s, "\u00ADﬀﬁﬂﬃﬄﬅﬆ") {
		return s
	}
	return ligatures.Replace(s)
}

// isCJKBreak reports whether a line break is within Chinese or Japanese text. It may then fall inside a word,
// and must not become a space.
func isCJKBreak(line, next string) bool {
	isCJK := func(r rune) bool {
		return unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana) || strings.ContainsRune("、。，ー", r)
	}
	last, _ := utf8.DecodeLastRuneInString(line)
	first, _ := utf8.DecodeRuneInString(next)
	return isCJK(last) && isCJK(first)
}

// dehyphenateAcrossPages completes a word that is hyphenated at the end of page, by moving its second half from
// the next page.
func (w spellingCounts) dehyphenateAcrossPages(page, next []pdfLine) {
	for i := len(page) - 1; i >= max(0, len(page)-1-maxPageBreakLines); i-- {
		last := &page[i]
		_, hyphenated := cutHyphen(last.text)
		continuesOnPage := i+1 < len(page) && startsLower(page[i+1].text)
		if !hyphenated || continuesOnPage || last.isTabular() {
			continue
		}

		for k := range min(len(next), 1+maxPageBreakLines) {
			l := &next[k]
			if !startsLower(l.text) || l.isTabular() || roundSize(l.size) != roundSize(last.size) {
				continue
			}

			tail, rest, _ := strings.Cut(l.text, " ")
			last.text = w.join([]string{last.text, tail}, " ")
			l.text = rest
			return
		}
	}
}

// isTabular reports whether a line is a table or has several cells.
func (l pdfLine) isTabular() bool { return l.table != nil || l.cells != nil }
