package answer

import (
	"errors"
	"regexp"
	"strings"
)

// Statement is a part of an answer: a sentence, a table, a block of code.
type Statement struct {
	// Text is Markdown with its trailing white space. The concatenated statements form the answer.
	Text string
	// Passages lists the cited passages, numbered from 1. It is empty if the model cited none.
	Passages []int
}

// errStop stops reading an answer early.
var errStop = errors.New("answer: stopped reading")

var (
	thinking = regexp.MustCompile(`(?i)^<(think(?:ing)?)>`)
	mayThink = regexp.MustCompile(`(?i)^<(?:t(?:h(?:i(?:n(?:k(?:i(?:ng?)?)?)?)?)?)?)?$`) // a prefix of the tag
	thought  = regexp.MustCompile(`(?i)</think(?:ing)?>`)
)

// decoration is the set of characters that may precede the first word of an answer.
const decoration = " \t\r\n*_`\"'“”«»."

// reader turns the model's output into statements.
type reader struct {
	check    *checker
	emit     func(Statement) error
	maxBytes int // read limit in bytes

	head     string // initial output, buffered until it shows whether the model refuses
	begun    bool
	splitter statementSplitter

	read      int
	emitted   int  // statements emitted
	cited     int  // those with a citation
	refused   bool // the passages do not answer the question
	truncated bool // the answer was truncated at the read limit
}

// add processes a fragment. It returns the error of emit, or [errStop].
func (r *reader) add(piece string) error {
	if r.read += len(piece); r.read > r.maxBytes {
		r.truncated = true
		return errStop
	}
	if r.begun {
		return r.statements(r.splitter.add(piece))
	}
	r.head += piece
	text := strings.TrimLeft(r.head, decoration)
	if thinking.MatchString(text) { // reasoning output is not part of the answer
		end := thought.FindStringIndex(text)
		if end == nil {
			return nil
		}
		r.head = text[end[1]:]
		text = strings.TrimLeft(r.head, decoration)
	}
	switch {
	case strings.HasPrefix(text, noAnswer):
		r.refused = true
		return errStop
	case strings.HasPrefix(noAnswer, text), mayThink.MatchString(text):
		return nil
	}
	r.begun = true
	return r.statements(r.splitter.add(strings.TrimLeft(r.head, " \t\r\n")))
}

// end processes the remaining output after the model has finished.
func (r *reader) end() error {
	if !r.begun && !thinking.MatchString(strings.TrimLeft(r.head, decoration)) {
		r.splitter.rest = strings.TrimLeft(r.head, " \t\r\n")
	}
	return r.statements(r.splitter.end())
}

func (r *reader) statements(written []string) error {
	for _, w := range written {
		s := r.check.statement(w)
		if strings.Contains(w, noAnswer) {
			if r.cited == 0 {
				r.refused = true
				return errStop
			}
			continue // the model answered part of the question
		}
		if strings.TrimSpace(s.Text) == "" {
			continue
		}
		if r.emitted++; len(s.Passages) > 0 {
			r.cited++
		}
		if err := r.emit(s); err != nil {
			return err
		}
	}
	return nil
}
