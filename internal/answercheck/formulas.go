package answercheck

import (
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// maxFormulaBytes bounds how far the closing delimiter of a formula may be.
const maxFormulaBytes = 2 << 10

var (
	// inlineStop and displayStop match what an inline and a display formula cannot contain. A further
	// opening delimiter counts, which keeps the scan of a run of them linear.
	inlineStop  = lazyregexp.New("[\n`。]|\\. |~~~|\\\\\\(")
	displayStop = lazyregexp.New("`|~~~|\n[ \t\r]*\n|(?:^|[^\\\\])\\\\\\[")
	// mathSign tells a formula from an amount of money, and from escaped brackets.
	mathSign = lazyregexp.New(`[=\\^_+<>]`)
	// loadsURL matches the LaTeX with which KaTeX and MathJax make links or load images.
	loadsURL = lazyregexp.New(
		`(?i)href|\burl\b|\bsrc\b|includegraphics|csname|mmlToken|\\(?:html|style|bbox|require|unicode)|//`,
	)
)

// formulaDelimiters lists the LaTeX delimiters that models use, the longer of two similar ones first.
var formulaDelimiters = []struct {
	opening, closing string
	stop             *lazyregexp.Regexp
}{{"$$", "$$", displayStop}, {`\[`, `\]`, displayStop}, {`\(`, `\)`, inlineStop}, {"$", "$", inlineStop}}

// formulaLen returns the length of the LaTeX formula at the start of s, or 0. before is the byte that
// precedes s. unclosed means that more input could complete a formula.
func formulaLen(before byte, s string) (n int, unclosed bool) {
	for _, d := range formulaDelimiters {
		rest, ok := strings.CutPrefix(s, d.opening)
		if !ok {
			continue
		}
		if before == '\\' || d.opening == "$" && (isAlphanumeric(before) || leadingSpace(rest) > 0) {
			return 0, false
		}
		body, after, closed := strings.Cut(rest[:min(len(rest), maxFormulaBytes)], d.closing)
		switch {
		case d.stop.MatchString(body):
			return 0, false
		case !closed:
			return 0, len(rest) < maxFormulaBytes
		case d.opening == "$" && !isDollarFormula(body, after), d.opening == `\[` && !mathSign.MatchString(body):
			return 0, false
		}
		return len(d.opening) + len(body) + len(d.closing), false
	}
	return 0, false
}

// isDollarFormula reports whether the text between two dollar signs is a formula, and does not just
// lie between two prices or shell variables. body is not empty.
func isDollarFormula(body, after string) bool {
	if strings.ContainsAny(body[len(body)-1:], " \t\\") || after != "" && isAlphanumeric(after[0]) {
		return false
	}
	return body[0] < '0' || body[0] > '9' || mathSign.MatchString(body)
}

func isAlphanumeric(c byte) bool { return (c|0x20)-'a' < 26 || c-'0' < 10 }

// maskFormulas overwrites the inside of each formula with letters, so that no sentence or line ends
// there. Unless the text is complete, it also masks a formula that is still open.
func maskFormulas(text string, complete bool) string {
	if !strings.ContainsAny(text, `$\`) {
		return text
	}
	masked, before := []byte(text), byte(0)
	for i := 0; i < len(text); before, i = text[i], i+1 {
		if text[i] != '$' && text[i] != '\\' {
			continue
		}
		n, unclosed := formulaLen(before, text[i:])
		if unclosed && !complete {
			n = len(text) - i
		}
		if n > 0 {
			copy(masked[i+1:], strings.Repeat("X", n-1))
			i += n - 1
		}
	}
	return string(masked)
}

// formula copies a formula, and returns its length or 0. A parser that knows no formulas reads it as
// Markdown, so spaces, which LaTeX ignores, break up whatever could be a tag, an entity or a link.
func (r *markdownRewriter) formula(s string) int {
	n, _ := formulaLen(r.lastByte(), s)
	if s = s[:n]; loadsURL.MatchString(s) || address.MatchString(strings.ReplaceAll(s, `\`, "")) {
		return 0
	}
	for i := range n {
		r.put(s[i : i+1])
		if (s[i] == '<' || s[i] == '&') && !isHarmlessAfterTagStart(s[i+1:]) {
			r.put(" ")
		}
	}
	return n
}
