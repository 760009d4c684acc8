package answercheck

import (
	"slices"
	"strings"
	"unicode"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/mdscan"
	"granary.dev/granary/internal/pipeline/chunk"
)

const (
	// maxStatementBytes is the length at which a statement is cut unconditionally.
	maxStatementBytes = 16 << 10
	// maxCodeBytes takes its place within a code block.
	maxCodeBytes = 64 << 10
	// minFlushBytes is the length from which an unfinished sentence can be flushed.
	minFlushBytes = 300
)

var (
	listItem = lazyregexp.New(`^(?:[-*+•]|\d{1,3}[.)])[ \t]+`)
	heading  = lazyregexp.New(`^#{1,6}[ \t]`)
	// numbering matches the number of a step or a section, whose full stop ends no sentence.
	numbering = lazyregexp.New(`^[>*_ ]*(?:Step )?\d{1,3}(?:\.\d{1,3})*\.[*_]*$`)
	// openInline matches the start of a code span or a link that more input may complete.
	openInline = lazyregexp.New("`|" + `!?\[(?:[^\[\]]|\[[^\]]*(?:\]|$))*(?:\]?$|\]\()`)
	// blockStart matches the start of a table or a code block.
	blockStart = lazyregexp.New("(?m)^[ \t]*\\||^(?: {4}|\t)|```|~~~")
	// beforeLastWord matches text up to its last word, which may be incomplete.
	beforeLastWord = lazyregexp.New(`(?s)^(.*[\s，、；])\pL`)
)

// statementSplitter splits streamed text into statements: sentences with their trailing citations,
// tables and code blocks. A formula is never split. A lead-in, such as a heading or a line ending in a colon, stays with
// what follows. The result does not depend on how the stream is fragmented.
type statementSplitter struct {
	before  string // the end of the statements so far
	rest    string
	nextCut int // the length of rest from which it is cut again
}

// add appends a fragment and returns the statements that are now complete.
func (c *statementSplitter) add(piece string) []string {
	c.rest += piece
	if len(c.rest) < c.nextCut {
		return nil
	}
	statements := c.cut(false)

	// Each cut reads all that is pending, so a long statement is not cut for every fragment.
	const longBytes, growthShare = 1 << 10, 16
	c.nextCut = len(c.rest) + max(0, len(c.rest)-longBytes)/growthShare
	return statements
}

// end returns the remaining statements.
func (c *statementSplitter) end() []string { return c.cut(true) }

// flush returns a long unfinished sentence, up to its last word. Tables and code blocks stay whole.
func (c *statementSplitter) flush() []string {
	if len(c.rest) < minFlushBytes || blockStart.MatchString(c.rest) {
		return nil
	}
	m := beforeLastWord.FindStringSubmatch(MaskCitations(maskFormulas(c.rest, false)))
	if m == nil || maskInlines(c.rest, false)[len(m[1])] == 0 {
		return nil
	}
	return []string{c.take(len(m[1]))}
}

func (c *statementSplitter) cut(last bool) (out []string) {
	for c.rest != "" {
		n := firstStatementLen(c.before, c.rest, last)
		if n == 0 && len(c.rest) > maxStatementBytes && (len(c.rest) > maxCodeBytes || !mdscan.EndsInCode(c.rest)) {
			n = len(c.rest)
		}
		if n == 0 {
			break
		}
		out = append(out, c.take(n))
	}
	return out
}

// take removes the first n bytes.
func (c *statementSplitter) take(n int) string {
	statement := c.rest[:n]
	c.before = mdscan.Context(c.before) + statement
	c.rest, c.nextCut = c.rest[n:], 0
	return statement
}

// leading says what the citations between two statements stand before. Small models cite first, and then write.
type leading int

const (
	leadsNothing  leading = iota // a code block or a table has no other place for its citations than the next line
	leadsLine                    // if they begin a line with words
	leadsSentence                // also within a line, because that began with a citation
)

// firstStatementLen returns the length of the first statement of written, or 0 if more input is
// needed. before precedes it, and last means that the input is complete.
func firstStatementLen(before, written string, last bool) int {
	text := maskFormulas(written, last)
	masked := MaskCitations(text)

	afterProse, afterBlock := leadsLine, leadsNothing
	if citesFirst.MatchString(before[strings.LastIndexByte(before, '\n')+1:] + text) {
		afterProse, afterBlock = leadsSentence, leadsLine
	}

	for at := 0; ; {
		at += leadingSpace(masked[at:])
		start := strings.LastIndexByte(masked[:at], '\n') + 1
		end, whole := len(text), false
		if n := strings.IndexByte(masked[at:], '\n'); n >= 0 {
			end, whole = at+n, true
		}
		line := masked[at:end]
		if !whole && !last && (line == "" || mayBeBlock(line)) {
			return 0
		}

		if block := mdscan.BlockAt(before+written[:start], written[start:]); block != nil {
			// Until its line is complete, a closing fence may turn out to be code.
			blockEnd := start + block.Len
			if !block.Closed || !last && !strings.Contains(written[blockEnd-1:], "\n") {
				return zeroIf(!last, len(text))
			}

			// Reset the masks, because nothing in code opens a formula.
			code := strings.TrimSuffix(written[:blockEnd], "\n")
			after := maskFormulas(written[len(code):], last)
			return statementEnd(code+after, code+MaskCitations(after), len(code), last, afterBlock)
		}

		if strings.HasPrefix(line, "|") {
			next := strings.TrimLeft(masked[min(end+1, len(masked)):], " \t")
			if next == "" {
				return zeroIf(!last, len(text))
			}
			if next[0] == '|' {
				at = end + 1
				continue
			}
			return statementEnd(text, masked, end, last, afterBlock)
		}

		if n := firstSentenceEnd(line, written[at:end], whole || last); n > 0 {
			return statementEnd(text, masked, at+n, last, afterProse)
		}
		if !whole {
			return zeroIf(!last, len(text))
		}
		if !isLeadIn(line) && !isStepTitle(written[at:end]) {
			return statementEnd(text, masked, end, last, afterProse)
		}
		at = end
	}
}

// maskInlines overwrites the code spans and links of a line with NUL. Unless the line is complete, it also masks one
// that is still open.
func maskInlines(line string, complete bool) []byte {
	masked := []byte(line)
	for _, in := range mdscan.Inlines(line) {
		clear(masked[in.Start+1 : in.End])
		masked[in.Start] = 'x' // a statement may end before it
	}

	if open := openInline.FindIndex(masked); open != nil && !complete {
		clear(masked[open[0]+1:])
	}
	return masked
}

// MaskCitations overwrites citations with spaces.
func MaskCitations(text string) string {
	if !strings.ContainsAny(text, "[【［(") {
		return text
	}
	return Citations.ReplaceAllStringFunc(text, func(c string) string { return strings.Repeat(" ", len(c)) })
}

// mayBeBlock reports whether a possibly incomplete line is, or may become, a heading, table or code fence.
func mayBeBlock(line string) bool {
	return line[0] == '#' || line[0] == '|' ||
		len(line) < 3 && strings.Trim(line, line[:1]) == "" && strings.ContainsAny(line[:1], "`~")
}

// isStepTitle reports whether a line is a numbered item with only a bold title.
func isStepTitle(line string) bool {
	marker := listItem.FindString(line)
	return strings.ContainsAny(marker, ".)") && isLeadIn(line[len(marker):])
}

// isLeadIn reports whether a line only introduces what follows.
func isLeadIn(line string) bool {
	line = strings.TrimRight(line, " \t\r")
	title := strings.HasPrefix(line, "#") ||
		len(line) > 4 && strings.HasPrefix(line, "**") && strings.Index(line[2:], "**") == len(line)-4
	line = strings.TrimRight(line, "*_")
	return title || strings.HasSuffix(line, ":") || strings.HasSuffix(line, "：") ||
		!strings.ContainsFunc(line, isWordRune)
}

func isWordRune(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// firstSentenceEnd returns the end of a line's first sentence, or 0 unless a second one follows. written is the line
// without masks. No sentence ends within a heading, a bold title, a code span or a link.
func firstSentenceEnd(line, written string, complete bool) int {
	if heading.MatchString(line) {
		return 0
	}

	from := len(listItem.FindString(line))
	var ends []int
	chunk.Sentences(line[from:], func(_, to int) { ends = append(ends, from+to) })
	if len(ends) < 2 {
		return 0
	}

	inlines := maskInlines(written, complete)
	for _, end := range ends[:len(ends)-1] {
		sentence := line[from:end]
		inTitle := strings.HasPrefix(sentence, "**") && strings.Count(sentence, "**") == 1
		inMarkup := inlines[end] == 0 || inTitle || numbering.MatchString(sentence)
		if !inMarkup && !continuesAfter(line[:end], line[end:]) {
			return end
		}
	}
	return 0
}

// German writes ordinals and scales with a full stop, and the noun after them with a capital letter.
var (
	germanOrdinal = lazyregexp.New(
		`(?i)(?:^|\PL)(?:am|im|vom|zum|zur|beim|ab|bis|seit|de[mnrs]|das|die) \d{1,3}\.$`,
	)
	germanScale  = lazyregexp.New(`\d (?:Tsd|Mio|Mrd|Bio)\.$`)
	dayOfMonth   = lazyregexp.New(`(?:^|[ (])\d\d?\.$`)
	germanMonths = strings.Fields(
		"Januar Februar März April Mai Juni Juli August September Oktober November Dezember", //nolint:misspell // German
	)
)

// continuesAfter reports whether the full stop that ends before is in the middle of a sentence, as in "am 3. Mai".
// A citation after the full stop, which is masked by spaces, shows that it is not.
func continuesAfter(before, after string) bool {
	const lookBack = 16
	next, ok := strings.CutPrefix(after, " ")
	if !ok || leadingSpace(next) > 0 {
		return false
	}

	before = before[max(0, len(before)-lookBack):]
	if germanOrdinal.MatchString(before) || germanScale.MatchString(before) {
		return true
	}

	// The name of the month may still be arriving.
	return dayOfMonth.MatchString(before) && slices.ContainsFunc(germanMonths, func(month string) bool {
		return strings.HasPrefix(next, month) || strings.HasPrefix(month, next)
	})
}

// statementEnd extends a statement whose words end at at over the citations and white space that
// follow. The next line's indentation is left to that line, and so are the citations that lead the next statement.
func statementEnd(text, masked string, at int, last bool, leads leading) int {
	next := at + leadingSpace(masked[at:])
	if !last && (next == len(text) || unfinished.MatchString(text[next:])) {
		return 0
	}
	if !last && !strings.ContainsFunc(masked[next:], isWordRune) && len(masked)-next < 16 {
		return 0 // whether a sentence ended depends on how the next one begins
	}

	if next < len(text) {
		lineStart := at + strings.LastIndexByte(text[at:next], '\n') + 1
		switch {
		case lineStart > at && leads >= leadsLine:
			return lineStart
		case leads == leadsSentence:
			return at + leadingSpace(text[at:])
		}
	}

	cited := at
	for _, c := range Citations.FindAllStringIndex(text[at:next], -1) {
		cited = at + c[1]
	}
	if n := strings.LastIndexByte(text[cited:next], '\n'); n >= 0 {
		return cited + n + 1
	}
	return next
}

func leadingSpace(s string) int { return len(s) - len(strings.TrimLeftFunc(s, unicode.IsSpace)) }

// zeroIf returns 0 if unknown is true, and n otherwise.
func zeroIf(unknown bool, n int) int {
	if unknown {
		return 0
	}
	return n
}
