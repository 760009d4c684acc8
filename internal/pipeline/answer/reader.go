package answer

import (
	"errors"
	"slices"
	"strings"
	"time"
	"unicode"

	"granary.dev/granary/internal/mdscan"
)

// Statement is a part of an answer: a sentence, a table, a block of code.
type Statement struct {
	// Text is Markdown with its trailing white space. The concatenated statements form the answer.
	Text string
	// Passages lists the cited passages, numbered from 1. It is empty if the model cited none.
	Passages []int
	// Unsupported lists the figures of the text that the cited passages do not support.
	Unsupported []string

	rows []citedRow
}

// citedRow is a row of a table that has citations of its own.
type citedRow struct {
	line     int32 // in the statement's text, counted from 1
	text     string
	passages []int
}

// RowsCiting returns the lines of the text, counted from 1, that are rows of a table and cite a passage.
func (s Statement) RowsCiting(passage int) (lines []int32) {
	for _, row := range s.rows {
		if slices.Contains(row.passages, passage) {
			lines = append(lines, row.line)
		}
	}
	return lines
}

// renumber adds offset to the numbers of the cited passages.
func (s *Statement) renumber(offset int) {
	shift := func(passages []int) (out []int) {
		for _, n := range passages {
			out = append(out, n+offset)
		}
		return out
	}

	s.Passages = shift(s.Passages)
	for i := range s.rows {
		s.rows[i].passages = shift(s.rows[i].passages)
	}
}

// startParagraph puts an empty line before the text.
func (s *Statement) startParagraph() {
	s.Text = "\n\n" + s.Text
	for i := range s.rows {
		s.rows[i].line += 2
	}
}

// errStop stops reading an answer early.
var errStop = errors.New("answer: stopped reading")

// decoration is the set of characters that may precede the first word of an answer.
const decoration = " \t\r\n*_`\"'“”«»."

// flushAfter is how long a reader waits for the end of a long sentence. Flushing by length alone would
// separate a long sentence of a fast model from its citation.
const flushAfter = 10 * time.Second

// reader turns the model's output into statements.
type reader struct {
	check    *checker
	emit     func(Statement) error
	mark     string // the prompt's delimiter
	maxBytes int    // read limit in bytes
	raw      bool   // only collect the output in head

	style    style // of the rest of this output
	untagged bool  // the output had a closing tag without an opening one

	head     string // initial output, buffered until it shows whether the model reasons or refuses
	begun    bool
	splitter statementSplitter
	waiting  time.Time // since the first output, or the last statement

	read      int
	emitted   int  // statements emitted
	cited     int  // those with a citation
	refused   bool // the passages do not answer the question
	partial   bool // they answer only a part of it
	echoed    bool // after its answer, the model went on to repeat the prompt
	truncated bool // the answer was truncated at the read limit
}

// add processes a fragment. It returns the error of emit, or [errStop].
func (r *reader) add(piece string) error {
	r.read += len(piece)
	if r.read > r.maxBytes {
		r.truncated = true
		return errStop
	}
	if r.refused {
		return stopIfWordy(piece)
	}
	if r.waiting.IsZero() {
		r.waiting = time.Now()
	}
	if r.begun {
		return r.split(piece)
	}
	r.head += piece
	if r.raw {
		if r.mark != "" &&
			strings.HasPrefix(r.head, r.mark) { // a small model repeats the prompt until its tokens run out
			return errStop
		}
		return nil
	}
	text := strings.TrimLeft(r.head, decoration)
	const tagBytes = len("</reasoning>")
	if closingTag.MatchString(r.head[max(0, len(r.head)-len(piece)-tagBytes):]) {
		if rest, found := cutReasoning(r.head); found { // reasoning is not part of the answer
			r.untagged, r.style = r.untagged || !thinking.MatchString(text), stylePlain
			r.head = rest
			text = strings.TrimLeft(r.head, decoration)
		}
	}

	text = strings.TrimSuffix(withPlainRefusal(text), `\`) // the fragment may end inside the escape
	switch {
	case strings.HasPrefix(text, noAnswer):
		r.refused = true
		return stopIfWordy(text[len(noAnswer):])
	case strings.HasPrefix(noAnswer, text), mayThink.MatchString(text), thinking.MatchString(text), r.mayBeReasoning():
		return nil
	}
	r.begun = true
	return r.split(trimStart(r.head))
}

// trimStart removes the white space before an answer, except for the indentation of a fence.
func trimStart(output string) string {
	text := strings.TrimLeft(output, " \t\r\n")
	lineStart := strings.LastIndexByte(output[:len(output)-len(text)], '\n') + 1
	if block := mdscan.BlockAt("", output[lineStart:]); block != nil && !block.Indented {
		return output[lineStart:]
	}
	return text
}

// stopIfWordy stops a model that goes on after its refusal. Otherwise the stream is read to its end, where the provider
// reports the tokens to bill.
func stopIfWordy(afterRefusal string) error {
	if strings.ContainsFunc(afterRefusal, unicode.IsLetter) {
		return errStop
	}
	return nil
}

// split emits the statements that a fragment completes, or else a sentence that is overdue.
func (r *reader) split(piece string) error {
	written := r.splitter.add(piece)
	if len(written) == 0 && r.isOverdue() {
		written = r.splitter.flush()
	}
	if len(written) > 0 {
		r.waiting = time.Now()
	}
	return r.statements(written)
}

func (r *reader) isOverdue() bool { return time.Since(r.waiting) >= flushAfter }

// mayBeReasoning reports whether the output so far must be buffered, because a closing tag may follow.
func (r *reader) mayBeReasoning() bool {
	if r.style != styleUnknown {
		return r.style == styleUntagged
	}
	n := firstStatementLen("", r.head, false)
	if n == 0 && len(r.head) >= minFlushBytes && r.isOverdue() { // reasoning has sentences
		return false
	}
	if n > 0 && !citations.MatchString(r.head[:n]) {
		r.style = styleUntagged
	}
	return n == 0 || r.style == styleUntagged
}

// end processes the remaining output after the model has finished.
func (r *reader) end() error {
	if r.raw {
		return nil
	}
	if !r.begun && !thinking.MatchString(strings.TrimLeft(r.head, decoration)) {
		r.splitter.rest = trimStart(r.head)
	}
	return r.statements(r.splitter.end())
}

// withoutEcho cuts a statement at the prompt's delimiter, which small models repeat. Once there is an
// answer, the delimiter ends it.
func (r *reader) withoutEcho(statement string) string {
	before, _, found := strings.Cut(statement, r.mark)
	if r.mark == "" || !found {
		return statement
	}
	r.echoed = r.emitted > 0 || strings.ContainsFunc(before, unicode.IsLetter)
	return before
}

func (r *reader) statements(written []string) error {
	for _, w := range written {
		if r.echoed {
			return errStop
		}
		if end := thought.FindStringIndex(maskClosedCode(w)); end != nil {
			if r.untagged = true; r.emitted > 0 {
				return errLateTag
			}
			w = strings.TrimLeft(w[end[1]:], " \t\r\n")
		}
		w = r.withoutEcho(w)
		if plain := withPlainRefusal(w); r.check.refuses(plain) {
			if r.cited == 0 {
				r.refused = true
				return errStop
			}

			// The words around the refusal tell the user which part of the question is open.
			r.partial = true
			if !strings.ContainsFunc(strings.ReplaceAll(plain, noAnswer, ""), unicode.IsLetter) {
				continue
			}
			w = strings.ReplaceAll(plain, noAnswer, unanswered)
		}

		s := r.check.statement(w)
		if s.Text == "" {
			continue
		}
		r.emitted++
		if len(s.Passages) > 0 {
			r.cited++
		}
		if err := r.emit(s); err != nil {
			return err
		}
	}
	return nil
}
