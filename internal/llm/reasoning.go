package llm

import (
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

var (
	// OpeningTag matches the start of reasoning at the start of a text.
	OpeningTag = lazyregexp.New(`(?i)^<(?:think|thinking|thought|reasoning)>`)
	// ClosingTag matches the closing tag, unless it is quoted.
	ClosingTag = lazyregexp.New("(?i)(?:^|[^`\"'])</(?:think|thinking|thought)>")
	// bedrockBlock matches reasoning as Amazon Bedrock marks it. It always has both tags, and a stream has a
	// block for each fragment, so a block can end with a quotation mark.
	bedrockBlock = lazyregexp.New(`(?is)^\s*<reasoning>.*?</reasoning>`)
)

// CutReasoning returns what follows the complete blocks of reasoning at the start of an output.
func CutReasoning(text string) (rest string, found bool) {
	for {
		block := bedrockBlock.FindStringIndex(text)
		if block == nil {
			block = ClosingTag.FindStringIndex(text)
		}
		if block == nil {
			return text, found
		}
		text = text[block[1]:]
		found = true
	}
}

// withoutReasoning returns what follows the reasoning of a whole output.
func withoutReasoning(text string) string {
	text, _ = CutReasoning(text)
	if OpeningTag.MatchString(strings.TrimSpace(text)) {
		return ""
	}
	return text
}
