package answercheck

import (
	"errors"

	"granary.dev/granary/internal/lazyregexp"
)

// Style is what is known about how a model marks reasoning. Some chat templates put
// the opening <think> into the prompt, so that the output has only the closing tag. Nothing then
// shows that the output is reasoning until that tag arrives.
type Style int32

// The styles.
const (
	// StyleUnknown streams an answer that starts with a cited statement, and buffers any other.
	StyleUnknown Style = iota
	// StylePlain streams every answer: the model marks its reasoning with both tags, or has none.
	StylePlain
	// StyleUntagged buffers the output until the closing tag, or until its end.
	StyleUntagged
)

// ErrLateTag means that statements already sent turned out to be reasoning.
var ErrLateTag = errors.New("the output had a closing </think> after it was streamed")

var (
	mayThink   = lazyregexp.New(`(?i)^<(?:t|th[a-z]{0,6}|r|re[a-z]{0,7})?$`) // may be a prefix of the tag
	closingTag = lazyregexp.New(`(?i)</(?:think|thinking|thought|reasoning)>`)
)
