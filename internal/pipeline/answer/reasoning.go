package answer

import (
	"errors"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
)

// style is what a [Writer] has learned about how its model marks reasoning. Some chat templates put
// the opening <think> into the prompt, so that the output has only the closing tag. Nothing then
// shows that the output is reasoning until that tag arrives.
type style int32

const (
	// styleUnknown streams an answer that starts with a cited statement, and buffers any other.
	styleUnknown style = iota
	// stylePlain streams every answer: the model marks its reasoning with both tags, or has none.
	stylePlain
	// styleUntagged buffers the output until the closing tag, or until its end.
	styleUntagged
)

var (
	thinking   = lazyregexp.New(`(?i)^<(?:think|thinking|thought|reasoning)>`)
	mayThink   = lazyregexp.New(`(?i)^<(?:t|th[a-z]{0,6}|r|re[a-z]{0,7})?$`) // may be a prefix of the tag
	closingTag = lazyregexp.New(`(?i)</(?:think|thinking|thought|reasoning)>`)
	// thought matches the closing tag, unless it is quoted.
	thought = lazyregexp.New("(?i)(?:^|[^`\"'])</(?:think|thinking|thought)>")
	// bedrockBlock matches reasoning as Amazon Bedrock marks it. It always has both tags, and a stream has a
	// block for each fragment, so a block can end with a quotation mark.
	bedrockBlock = lazyregexp.New(`(?is)^\s*<reasoning>.*?</reasoning>`)
)

// errLateTag means that statements already sent turned out to be reasoning.
var errLateTag = errors.New("the output had a closing </think> after it was streamed")

// cutReasoning returns what follows the complete blocks of reasoning at the start of an output.
func cutReasoning(text string) (rest string, found bool) {
	for {
		block := bedrockBlock.FindStringIndex(text)
		if block == nil {
			block = thought.FindStringIndex(text)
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
	text, _ = cutReasoning(text)
	if thinking.MatchString(strings.TrimSpace(text)) {
		return ""
	}
	return text
}
