package llm

import (
	"errors"
	"strings"
)

// The read limit for a service that ignores the token limit. No language averages more bytes per
// token than this.
const (
	bytesPerToken = 16
	maxHeadBytes  = 4 << 10
)

// reader collects the text of one attempt.
type reader struct {
	output   Output // may be nil
	mark     string
	maxBytes int

	text      strings.Builder
	read      int  // bytes
	truncated bool // at maxBytes
	outputErr error
}

func newReader(req Request, output Output) *reader {
	return &reader{output: output, mark: req.Mark, maxBytes: req.MaxTokens*bytesPerToken + maxHeadBytes}
}

// add takes a fragment. It returns the error of the output, or [ErrStop].
func (r *reader) add(piece string) error {
	r.read += len(piece)
	if r.read > r.maxBytes {
		r.truncated = true
		return ErrStop
	}

	r.text.WriteString(piece)
	if r.mark != "" && strings.HasPrefix(r.text.String(), r.mark) {
		return ErrStop
	}
	if r.output == nil {
		return nil
	}

	err := r.output(piece)
	if !errors.Is(err, ErrStop) {
		r.outputErr = err
	}
	return err
}
