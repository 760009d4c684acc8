package answer

import (
	"errors"
	"regexp"
	"strings"
)

// Statement is a part of an answer: a sentence, a table, a block of code.
type Statement struct {
	// Text is Markdown, with the white space behind it: the texts of all statements are the
	// answer.
	Text string
	// Passages are those that it rests on, from 1; none: the model named none.
	Passages []int
}

// errEnough ends the reading of an answer of which no more is wanted.
var errEnough = errors.New("answer: stopped reading")

var (
	thinking = regexp.MustCompile(`(?i)^<(think(?:ing)?)>`)
	mayThink = regexp.MustCompile(`(?i)^<(?:t(?:h(?:i(?:n(?:k(?:i(?:ng?)?)?)?)?)?)?)?$`) // as far as it came
	thought  = regexp.MustCompile(`(?i)</think(?:ing)?>`)
)

// decoration may stand before the first word of an answer.
const decoration = " \t\r\n*_`\"'“”«»."

// reader makes statements of the text that a model writes.
type reader struct {
	check *checker
	tell  func(Statement) error
	most  int // bytes that are read

	head   string // what it wrote first, until that says whether there is an answer
	begun  bool
	cutter cutter

	read    int
	told    int  // statements
	cited   int  // of them, those that name passages
	refused bool // the passages do not answer the question
	cut     bool // the answer goes on, but no more is read
}

// add takes a piece of the text. An error is of tell, or [errEnough].
func (r *reader) add(piece string) error {
	if r.read += len(piece); r.read > r.most {
		r.cut = true
		return errEnough
	}
	if r.begun {
		return r.statements(r.cutter.add(piece))
	}
	r.head += piece
	text := strings.TrimLeft(r.head, decoration)
	if thinking.MatchString(text) { // aloud: it belongs to no answer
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
		return errEnough
	case strings.HasPrefix(noAnswer, text), mayThink.MatchString(text):
		return nil
	}
	r.begun = true
	return r.statements(r.cutter.add(strings.TrimLeft(r.head, " \t\r\n")))
}

// end takes what is left when the model has ended.
func (r *reader) end() error {
	if !r.begun && !thinking.MatchString(strings.TrimLeft(r.head, decoration)) {
		r.cutter.rest = strings.TrimLeft(r.head, " \t\r\n")
	}
	return r.statements(r.cutter.end())
}

func (r *reader) statements(written []string) error {
	for _, w := range written {
		s := r.check.statement(w)
		if strings.Contains(w, noAnswer) {
			if r.cited == 0 {
				r.refused = true
				return errEnough
			}
			continue // it answered a part of the question
		}
		if strings.TrimSpace(s.Text) == "" {
			continue
		}
		if r.told++; len(s.Passages) > 0 {
			r.cited++
		}
		if err := r.tell(s); err != nil {
			return err
		}
	}
	return nil
}
