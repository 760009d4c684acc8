package answercheck

import (
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

const (
	citationLabel = `(?:\^|#|(?:passages?|sources?|doc(?:ument)?s?|ref(?:erence)?s?|citations?|cite|context|id|quelle)[ :_#]{0,2})`
	citationItem  = citationLabel + `?\d{1,3}`
	furtherItems  = `(?:(?:[,;] ?|,? (?:and|&) | ?[-–] ?)` + citationItem + `){0,15}`
	citationList  = citationItem + furtherItems
	// sourceLabel must start a citation in parentheses, where a bare number or "ID 5" is ordinary text.
	sourceLabel = `(?:passages?|sources?|quellen?)[ :]{1,2}`
)

var (
	// Citations matches the forms in which models cite passages: [1], [1, 2], [1-3], [[1]], [^1],
	// [Source 1], 【1】, ［1］ and (Passage 1).
	Citations = lazyregexp.New(`(?i)\[\[` + citationList + `\]\]|\[` + citationList + `\]|【\d{1,3}[^】\n]{0,20}】|` +
		`［` + citationList + `］|\(` + sourceLabel + `\d{1,3}` + furtherItems + `\)`)
	cited = lazyregexp.New(`^(?:` + Citations.String() + `)`)
	// citesFirst matches a line or a list item whose citation stands before its words.
	citesFirst = lazyregexp.New(`^[ \t]*(?:[-*+] |\d{1,3}[.)] )?(?:` + Citations.String() + `)`)
	// unfinished matches what may be the start of a citation.
	unfinished = lazyregexp.New(
		`^(?:\[[^\]\n]{0,250}|\[\[[^\]\n]{0,250}\]|【[^】\n]{0,23}|［[^］\n]{0,250}|\((?i:[psq][^)\n]{0,250})?)$`,
	)
	// citedLine matches a line that ends with a citation.
	citedLine = lazyregexp.New(`(?m)\S+ (?:` + Citations.String() + `)+[.:]?$`)
	// footnote matches the start of a footnote's definition, which repeats a source.
	footnote = lazyregexp.New(`^\s*\[\^\d{1,3}\]:`)

	numberOrRange = lazyregexp.New(`(\d+)(?: ?[-–] ?(\d+))?`)
	numberList    = lazyregexp.New(`^\[\d+(?:[-–,; ]+\d+)+\]$`)
	// fromZero matches the start of a subscript, a list or a range such as [0-9]. Passages are counted from 1.
	fromZero = lazyregexp.New(`^\[+\^?0\D`)
	lastWord = lazyregexp.New(`\S+ ?$`)
	// operand matches the end of an expression that a subscript may follow, such as argv or m[0].
	operand = lazyregexp.New(`(?:\w+|\))(?:\[\w+\])*$`)
	// operator matches the arithmetic that follows a subscript, and never a citation.
	operator = lazyregexp.New(`^(?:\^| ?[=+] ?[\w(]| [*/] |\*[\w(])`)
)

// CitedNumbers returns the numbers in a citation, with ranges expanded.
func CitedNumbers(mark string) (numbers []int) {
	mark, _, _ = strings.Cut(mark, "]") // without its URL
	mark, _, _ = strings.Cut(mark, "†")
	for _, m := range numberOrRange.FindAllStringSubmatch(mark, -1) {
		from, _ := strconv.Atoi(m[1])
		to, _ := strconv.Atoi(m[2]) // 0 without a range
		for n := from; n <= min(max(from, to), MaxCitation); n++ {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// MaxCitation is the largest number that counts as a citation.
const MaxCitation = 999

// longestOperand is how many bytes before a mark decide whether it is a citation.
const longestOperand = 80

// quotes reports whether a passage has text, as the model has read it.
func (c *checker) quotes(text string) bool {
	return slices.ContainsFunc(c.passages, func(passage string) bool { return strings.Contains(passage, text) })
}

// isText reports whether something that looks like a citation is text: a subscript in arithmetic such
// as x[1]^2, or a passage's own argv[1] or [1, 5]. before and after are the text around it.
func (c *checker) isText(before []byte, mark, after string) bool {
	if fromZero.MatchString(mark) && strings.Contains(mark, "-") {
		return true
	}

	tail := before[max(0, len(before)-longestOperand):]
	if word := lastWord.Find(tail); word != nil && c.quotes(string(word)+mark) {
		return true
	}

	quote := string(operand.Find(tail))
	if quote != "" && (mark == "[0]" || operator.MatchString(after) || isSubscriptedIn(before, quote)) {
		return true
	}
	if numberList.MatchString(mark) {
		quote = ""
	} else if quote == "" {
		return false
	}
	quote = strings.ReplaceAll(quote+mark, " ", "")
	return slices.ContainsFunc(c.texts, func(text string) bool { return strings.Contains(text, quote) })
}

// isSubscriptedIn reports whether text uses a name with a subscript in arithmetic.
func isSubscriptedIn(text []byte, name string) bool {
	_, rest, _ := strings.Cut(string(text), name+"[")
	_, rest, _ = strings.Cut(rest, "]")
	return operator.MatchString(rest)
}
