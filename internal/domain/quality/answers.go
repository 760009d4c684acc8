package quality

import (
	"cmp"
	"html"
	"regexp"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
)

// ScoreAnswer compares an answer in Markdown, and the ids of the documents that it cites, with what a question expects.
func ScoreAnswer(q kb.TestQuestion, text string, cited []string, tokens int64) *kb.AnswerScore {
	out := &kb.AnswerScore{Tokens: tokens}
	if phrase := withoutMarkup(q.Phrase); phrase != "" {
		// A phrase may name the address of a link, or run across its edge.
		out.PhrasesExpected = 1
		if containsPhrase(withoutMarkup(text), phrase) || containsPhrase(asDisplayed(text), phrase) {
			out.PhrasesPresent = 1
		}
	}
	if len(q.Documents) > 0 {
		out.DocumentsExpected = 1
		if slices.ContainsFunc(cited, func(id string) bool { return slices.Contains(q.Documents, id) }) {
			out.DocumentsCited = 1
		}
	}
	return out
}

var emphasis = strings.NewReplacer("*", "", "_", "", "`", "", `\`, "")

func withoutMarkup(text string) string {
	return kb.FoldText(emphasis.Replace(html.UnescapeString(text)))
}

var inlineLink = regexp.MustCompile(`\[([^\[\]]*)\]\((?:[^()]|\([^()]*\))*\)`)

// asDisplayed is [withoutMarkup] with only the labels of links.
func asDisplayed(text string) string { return withoutMarkup(inlineLink.ReplaceAllString(text, "$1")) }

// containsPhrase does not find "8 days" in "18 days".
func containsPhrase(text, phrase string) bool {
	found, _ := regexp.MatchString(`(?:^|\D)`+regexp.QuoteMeta(phrase)+`(?:\D|$)`, text) // a quoted pattern is valid
	return found
}

// sumAnswers returns nil if no answers were tested.
func sumAnswers(results []kb.TestResult) (sum *kb.AnswerScore) {
	for _, r := range results {
		if a := r.Answer; a != nil {
			sum = cmp.Or(sum, &kb.AnswerScore{})
			sum.PhrasesExpected += a.PhrasesExpected
			sum.PhrasesPresent += a.PhrasesPresent
			sum.DocumentsExpected += a.DocumentsExpected
			sum.DocumentsCited += a.DocumentsCited
			sum.Tokens += a.Tokens
		}
	}
	return sum
}
