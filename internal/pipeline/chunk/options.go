package chunk

import (
	"cmp"
	"errors"
	"fmt"

	"granary.dev/granary/internal/pipeline"
)

// The defaults. 100–150 words found more of the answers of a question set
// within a fixed reading budget than fixed cuts of 400 words did (share of
// answers within 300/600/1200 words: .974/.991/.996 against .943/.966/.990).
const (
	DefaultTargetWords      = 120
	DefaultMaxWords         = 150
	DefaultMaxBlockWords    = 300
	DefaultOverlapSentences = 1
)

// The bounds that [Options.Validate] enforces.
const (
	MinTargetWords      = 10
	LimitWords          = 4000
	LimitOverlap        = 5
	maxHeadingBytes     = 200 // of one heading kept in a chunk's path
	smallSectionDivisor = 4   // a section below target/4 does not close a chunk
)

// ErrInvalidOptions is the cause of every error of [Options.Validate].
var ErrInvalidOptions = errors.New("chunk: invalid options")

// Options configures chunk sizes. Words are separated by white space. Two Chinese, Japanese or
// Korean characters count as one word, and so does every 24 characters of a longer word. A zero
// size selects the default.
type Options struct {
	TargetWords      int // a chunk is closed when it has this many words
	MaxWords         int // and never holds more than this many
	MaxBlockWords    int // except for a table or code block kept whole
	OverlapSentences int // sentences repeated from the chunk before; 0 = none

}

// DefaultOptions returns the built-in configuration.
func DefaultOptions() Options {
	return Options{
		TargetWords:      DefaultTargetWords,
		MaxWords:         DefaultMaxWords,
		MaxBlockWords:    DefaultMaxBlockWords,
		OverlapSentences: DefaultOverlapSentences,
	}
}

// withDefaults fills the sizes left at zero.
func (o Options) withDefaults() Options {
	o.TargetWords = cmp.Or(o.TargetWords, DefaultTargetWords)
	o.MaxWords = cmp.Or(o.MaxWords, max(DefaultMaxWords, o.TargetWords+o.TargetWords/4))
	o.MaxBlockWords = cmp.Or(o.MaxBlockWords, max(DefaultMaxBlockWords, o.MaxWords))
	return o
}

// Validate checks o after applying defaults. Errors wrap [ErrInvalidOptions].
func (o Options) Validate() error {
	o = o.withDefaults()
	switch {
	case o.TargetWords < MinTargetWords || o.TargetWords > LimitWords:
		return fmt.Errorf("%w: target words %d outside %d..%d",
			ErrInvalidOptions, o.TargetWords, MinTargetWords, LimitWords)
	case o.MaxWords < o.TargetWords || o.MaxWords > LimitWords:
		return fmt.Errorf("%w: max words %d outside %d..%d", ErrInvalidOptions, o.MaxWords, o.TargetWords, LimitWords)
	case o.MaxBlockWords < o.MaxWords || o.MaxBlockWords > LimitWords:
		return fmt.Errorf("%w: max block words %d outside %d..%d",
			ErrInvalidOptions, o.MaxBlockWords, o.MaxWords, LimitWords)
	case o.OverlapSentences < 0 || o.OverlapSentences > LimitOverlap:
		return fmt.Errorf("%w: overlap %d outside 0..%d", ErrInvalidOptions, o.OverlapSentences, LimitOverlap)
	}
	return nil
}

// The stable reasons of the errors that [Split] returns.
const (
	ReasonInvalidOptions = "INVALID_CHUNK_OPTIONS"
	ReasonInvalidText    = "INVALID_TEXT"
	ReasonInvalidBlocks  = "INVALID_BLOCKS"
)

func failure(reason, message string, err error) error {
	return &pipeline.Error{Stage: "chunk", Reason: reason, Message: message, Err: err}
}
