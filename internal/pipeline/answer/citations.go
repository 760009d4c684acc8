package answer

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const (
	citationLabel = `(?:\^|#|(?:passages?|sources?|doc(?:ument)?s?|ref(?:erence)?s?|citations?|cite|context|id|quelle)[ :_#]{0,2})`
	citationItem  = citationLabel + `?\d{1,3}`
	citationList  = citationItem + `(?:(?:[,;] ?|,? (?:and|&) | ?[-–] ?)` + citationItem + `){0,15}`
)

var (
	// citations matches the forms in which models cite passages: [1], [1, 2], [1-3], [[1]], [^1],
	// [Source 1] and 【1】.
	citations = regexp.MustCompile(`(?i)\[\[` + citationList + `\]\]|\[` + citationList + `\]|【\d{1,3}[^】\n]{0,20}】`)
	cited     = regexp.MustCompile(`^(?:` + citations.String() + `)`)
	// unfinished matches what may be the start of a citation.
	unfinished = regexp.MustCompile(`^(?:\[[^\]\n]{0,250}|\[\[[^\]\n]{0,250}\]|【[^】\n]{0,23})$`)
	// footnote matches the start of a footnote's definition, which repeats a source.
	footnote = regexp.MustCompile(`^\s*\[\^\d{1,3}\]:`)

	numberOrRange = regexp.MustCompile(`(\d+)(?: ?[-–] ?(\d+))?`)
	numberList    = regexp.MustCompile(`^\[\d+(?:[-–,; ]+\d+)+\]$`)
	// operand matches the end of an expression that a subscript may follow, such as argv or m[0].
	operand = regexp.MustCompile(`(?:\w+|\))(?:\[\w+\])*$`)
)

// citedNumbers returns the numbers in a citation, with ranges expanded.
func citedNumbers(mark string) (numbers []int) {
	mark, _, _ = strings.Cut(mark, "]") // without its URL
	mark, _, _ = strings.Cut(mark, "†")
	for _, m := range numberOrRange.FindAllStringSubmatch(mark, -1) {
		from, _ := strconv.Atoi(m[1])
		to, _ := strconv.Atoi(m[2]) // 0 without a range
		for n := from; n <= min(max(from, to), maxCitation); n++ {
			numbers = append(numbers, n)
		}
	}
	return numbers
}

// maxCitation is the largest number that counts as a citation.
const maxCitation = 999

// isQuoted reports whether something that looks like a citation is text from a passage: a subscript
// such as argv[1], or a list of numbers such as [1, 5]. before is the text that precedes it.
func (c *checker) isQuoted(before []byte, mark string) bool {
	const longestOperand = 80
	quote := string(operand.Find(before[max(0, len(before)-longestOperand):]))
	if quote != "" && mark == "[0]" {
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
