package answercheck

import (
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// NoAnswer is what the model writes when the passages do not answer the question.
const NoAnswer = "NO_ANSWER"

// unanswered takes the place of [NoAnswer] in an answer to a part of the question.
const unanswered = "(no answer)"

// withPlainRefusal undoes the Markdown escape that some models put into [NoAnswer].
func withPlainRefusal(output string) string {
	return strings.ReplaceAll(output, `NO\_ANSWER`, NoAnswer)
}

// refuses reports whether a statement has the word of a refusal, and does not just quote a constant of that name.
func (c *checker) refuses(written string) bool {
	if !strings.Contains(written, NoAnswer) {
		return false
	}
	isQuotation := Citations.MatchString(written) || !strings.Contains(maskClosedCode(written), NoAnswer)
	return !isQuotation || !c.quotes(Sanitize(NoAnswer))
}

var (
	// labelledMark matches the word of a refusal in a cell of a table, or after a label, a heading or a question.
	labelledMark = lazyregexp.New(
		`(?m)(?:\|[^|\n]*|[\pL\pM\pN)"”'?][*_ ]*[:：?？–—-]|^(?:#+ |\*\*).*\n)[\s*_` + "`" + `]*` + NoAnswer,
	)
	// wholeLabel matches the labels that models put before any reply.
	wholeLabel = lazyregexp.New(`(?i)^[\s#*_]*(?:final |short )?(?:answer|response|reply|` +
		`antwort|antwoord|réponse|respuesta|resposta|risposta|ответ|回答|答案)[\s\p{Zs}*_:：]*` + NoAnswer)

	// citedMark matches the word of a refusal with the citations that some models put after everything.
	citedMark = lazyregexp.New(`(` + NoAnswer + "[*_`.。]*)(?:[ ,]*(?:" + Citations.String() + `))+`)

	// markBeforeLabel matches a line such as "NO_ANSWER: price in Oslo". A label is short, and no sentence.
	markBeforeLabel = lazyregexp.New(`^[*_]*` + NoAnswer + `[*_]* ?[:：][*_ ]*(\pL` + labelText + `)(\s*)$`)
	// mayBecomeLabel matches what follows the word of a refusal in such a line, while that arrives.
	mayBecomeLabel = lazyregexp.New(`^[*_]* ?(?:[:：][*_ ]*` + labelText + `)?$`)
	// excuse matches the words of a reason for a refusal, which names no part of the question.
	excuse = lazyregexp.New(
		`(?i)\b(?:not?|none|nothing|insufficient|passage[sn]?|nichts?|keine?|pas|aucune?)\b|n['’]t\b`,
	)
)

const labelText = `[\pL\pM\pN ,'’()-]{0,60}`

// withLabelFirst turns "NO_ANSWER: Oslo" into "Oslo: NO_ANSWER", and reports whether a line has that form.
func withLabelFirst(line string) (string, bool) {
	m := markBeforeLabel.FindStringSubmatch(line)
	if m == nil || excuse.MatchString(m[1]) {
		return line, false
	}
	return strings.TrimSpace(m[1]) + ": " + NoAnswer + m[2], true
}

// marksPart reports whether a statement refuses only a part of the question, as in "Oslo: NO_ANSWER". Otherwise the
// citations that follow it would only explain the refusal.
func marksPart(written string) bool {
	return labelledMark.MatchString(written) && !wholeLabel.MatchString(written)
}

// UnansweredPart returns the label of a statement such as "Hotels in Oslo: (no answer)", or "".
func UnansweredPart(statement string) string {
	label, _, _ := strings.Cut(statement, unanswered)
	if strings.Contains(label, "|") { // a cell means little without its table
		return ""
	}
	return strings.Trim(label, " \t\n:：–—-*_#`")
}
