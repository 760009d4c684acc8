package pdf

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// spellingCounts tells how often a document has, inside of a line, each spelling of the words that
// it divides at the end of one: "cooperate" and "co-operate".
type spellingCounts map[string]int

func isHyphen(r rune) bool { return r == '-' || r == '\u2010' || r == softHyphen }

// cutHyphen takes the hyphen from a line that ends with one behind a letter.
func cutHyphen(line string) (string, bool) {
	r, n := utf8.DecodeLastRuneInString(line)
	if before, _ := utf8.DecodeLastRuneInString(
		line[:len(line)-n],
	); isHyphen(r) &&
		(unicode.IsLetter(before) || unicode.IsDigit(before)) {
		return line[:len(line)-n], true
	}
	return line, false
}

// wordHalves are the letters before and behind a division.
func wordHalves(line, next string) (head, tail string) {
	return line[len(strings.TrimRightFunc(line, unicode.IsLetter)):], next[:len(next)-len(strings.TrimLeftFunc(next, unicode.IsLetter))]
}

func countSpellings(pages [][]pdfLine) spellingCounts {
	words := spellingCounts{}
	before := ""
	for _, lines := range pages {
		for _, l := range lines {
			if cut, ok := cutHyphen(before); ok {
				head, tail := wordHalves(cut, l.text)
				words[strings.ToLower(head+tail)], words[strings.ToLower(head+"-"+tail)] = 0, 0
			}
			before = l.text
		}
	}
	if len(words) == 0 {
		return words
	}
	for _, lines := range pages {
		for _, l := range lines {
			for w := range strings.FieldsFuncSeq(strings.ToLower(l.text), func(r rune) bool {
				return r != '-' && !unicode.IsLetter(r)
			}) {
				if n, ok := words[w]; ok {
					words[w] = n + 1
				}
			}
		}
	}
	return words
}

// hyphenReplacement is what stands in the place of the hyphen between line and next.
func (w spellingCounts) hyphenReplacement(line, next string) string {
	head, tail := wordHalves(line, next)
	whole, hyphenatedCount := w[strings.ToLower(head+tail)], w[strings.ToLower(head+"-"+tail)]
	word := line[strings.LastIndexByte(line, ' ')+1:]
	switch {
	case head == "" || tail == "" || hyphenatedCount > whole:
		return "-"
	case whole > 0:
		return ""
	case tail == "und" || tail == "oder" || tail == "bzw": // Ein- und Ausgang
		return "- "
	case startsLower(tail) && strings.ToUpper(head) == head && runeCount(head) > 1, // PDF-file
		!startsLower(tail) && (strings.ToUpper(head) != head || strings.ToUpper(tail) != tail), // Baden-Baden
		runeCount(head) == 1, strings.ContainsAny(word, "/@"), strings.HasPrefix(next[len(tail):], "-") && strings.Contains(word, "-"),
		strings.EqualFold(head, "self"), strings.EqualFold(head, "well"):
		return "-"
	}
	return ""
}

// join puts lines together with between, and their divided words without.
func (w spellingCounts) join(lines []string, between string) string {
	var b strings.Builder
	for i, line := range lines {
		cut, hyphenated := cutHyphen(line)
		switch {
		case i == len(lines)-1:
			b.WriteString(line)
		case hyphenated:
			b.WriteString(cut + w.hyphenReplacement(cut, lines[i+1]))
		case between == " " && isCJKBreak(line, lines[i+1]):
			b.WriteString(line)
		default:
			b.WriteString(line + between)
		}
	}
	return expandLigatures(b.String())
}

// expandLigatures also shows a hyphen that divided nothing.
func expandLigatures(s string) string {
	if !strings.ContainsAny(s, "\u00ADﬀﬁﬂﬃﬄﬅﬆ") {
		return s
	}
	return strings.NewReplacer(
		"\u00AD",
		"-",
		"ﬀ",
		"ff",
		"ﬁ",
		"fi",
		"ﬂ",
		"fl",
		"ﬃ",
		"ffi",
		"ﬄ",
		"ffl",
		"ﬅ",
		"st",
		"ﬆ",
		"st",
	).Replace(
		s,
	)
}

// isCJKBreak tells a break in Chinese or Japanese, which may fall inside of a word.
func isCJKBreak(line, next string) bool {
	a, _ := utf8.DecodeLastRuneInString(line)
	b, _ := utf8.DecodeRuneInString(next)
	dense := func(r rune) bool {
		return unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana) || strings.ContainsRune("、。，ー", r)
	}
	return dense(a) && dense(b)
}

// dehyphenateAcrossPages moves the rest of a word that is divided at the end of a page to its start.
// A number or a running title may stand between the two.
func (w spellingCounts) dehyphenateAcrossPages(page, next []pdfLine) {
	const between = 2
	for i := len(page) - 1; i >= max(0, len(page)-1-between); i-- {
		if _, hyphenated := cutHyphen(
			page[i].text,
		); !hyphenated || page[i].table != nil || page[i].cells != nil ||
			i+1 < len(page) && startsLower(page[i+1].text) {
			continue
		}
		for k := range min(len(next), 1+between) {
			if l := &next[k]; startsLower(l.text) && l.cells == nil && l.table == nil &&
				roundSize(l.size) == roundSize(page[i].size) {
				var rest string
				rest, l.text, _ = strings.Cut(l.text, " ")
				page[i].text = w.join([]string{page[i].text, rest}, " ")
				return
			}
		}
	}
}
