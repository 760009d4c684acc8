package answercheck

import (
	"errors"
	"strings"
	"time"
	"unicode"

	"granary.dev/granary/internal/llm"
	"granary.dev/granary/internal/mdscan"
)

// Decoration is the set of characters that may precede the first word of an answer.
const Decoration = " \t\r\n*_`\"'“”«»."

// flushAfter is how long a reader waits for the end of a long sentence. Flushing by length alone would
// separate a long sentence of a fast model from its citation.
const flushAfter = 10 * time.Second

// Reader turns the model's output into statements.
type Reader struct {
	check *checker
	emit  func(Statement) error
	mark  string // the prompt's delimiter

	said map[string]bool // see [Reader.Continue]

	known Style // of the model, before this output
	style Style // of the rest of this output

	head     string // initial output, buffered until it shows whether the model reasons or refuses
	begun    bool
	splitter statementSplitter
	waiting  time.Time // since the first output, or the last statement

	Emitted  int  // statements emitted
	Cited    int  // those with a citation
	Refused  bool // the passages do not answer the question
	Partial  bool // they answer only a part of it
	Echoed   bool // after its answer, the model went on to repeat the prompt
	Untagged bool // the output had a closing tag without an opening one
}

// NewReader returns a reader of the reply to a prompt, which has these passages and this delimiter.
func NewReader(passages []Passage, mark string, known Style, emit func(Statement) error) *Reader {
	return &Reader{check: newChecker(passages), emit: emit, mark: mark, known: known, style: known}
}

// Continue makes the output the rest of an answer that has these statements. Many models start again from the
// beginning, so statements that repeat them are left out until it cites something new.
func (r *Reader) Continue(statements []string) {
	r.said = make(map[string]bool)
	for _, s := range statements {
		r.said[wording(s)] = true
	}
}

func (r *Reader) isRepeated(written string) bool {
	return r.Cited == 0 && len(r.said) > 0 && r.said[wording(written)]
}

// wording returns the words of a statement, without citations and markup.
func wording(statement string) string {
	isSeparator := func(r rune) bool { return !isWordRune(r) }
	return strings.Join(strings.FieldsFunc(MaskCitations(statement), isSeparator), " ")
}

// Add processes a fragment. It returns the error of emit, or [llm.ErrStop].
func (r *Reader) Add(piece string) error {
	if r.Refused && r.begun {
		return stopIfWordy(piece)
	}
	if r.waiting.IsZero() {
		r.waiting = time.Now()
	}
	if r.begun {
		return r.split(piece)
	}
	r.head += piece
	text := strings.TrimLeft(r.head, Decoration)
	const tagBytes = len("</reasoning>")
	if closingTag.MatchString(r.head[max(0, len(r.head)-len(piece)-tagBytes):]) {
		if rest, found := llm.CutReasoning(r.head); found { // reasoning is not part of the answer
			r.Untagged, r.style = r.Untagged || !llm.OpeningTag.MatchString(text), StylePlain
			r.head = rest
			text = strings.TrimLeft(r.head, Decoration)
		}
	}

	text = strings.TrimSuffix(withPlainRefusal(text), `\`) // the fragment may end inside the escape
	switch {
	case strings.HasPrefix(text, NoAnswer):
		// The first line shows whether the model refuses the question, or names an open part before it answers.
		r.Refused = true
		line, _, isWhole := strings.Cut(text, "\n")
		if !isWhole && mayBecomeLabel.MatchString(line[len(NoAnswer):]) {
			return nil
		}
		if _, namesPart := withLabelFirst(line); !namesPart {
			r.begun = true
			return stopIfWordy(text[len(NoAnswer):])
		}
		r.Refused = false
	case strings.HasPrefix(NoAnswer, text),
		mayThink.MatchString(text),
		llm.OpeningTag.MatchString(text),
		r.mayBeReasoning():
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
		return llm.ErrStop
	}
	return nil
}

// split emits the statements that a fragment completes, or else a sentence that is overdue.
func (r *Reader) split(piece string) error {
	written := r.splitter.add(piece)
	if len(written) == 0 && r.isOverdue() {
		written = r.splitter.flush()
	}
	if len(written) > 0 {
		r.waiting = time.Now()
	}
	return r.statements(written)
}

func (r *Reader) isOverdue() bool { return time.Since(r.waiting) >= flushAfter }

// mayBeReasoning reports whether the output so far must be buffered, because a closing tag may follow.
func (r *Reader) mayBeReasoning() bool {
	if r.style != StyleUnknown {
		return r.style == StyleUntagged
	}
	n := firstStatementLen("", r.head, false)
	if n == 0 && len(r.head) >= minFlushBytes && r.isOverdue() { // reasoning has sentences
		return false
	}
	if n > 0 && !Citations.MatchString(r.head[:n]) {
		r.style = StyleUntagged
	}
	return n == 0 || r.style == StyleUntagged
}

// End processes the remaining output after the model has finished.
func (r *Reader) End(reply llm.Reply) error {
	isOnlyReasoning := reply.Truncated && !r.begun && r.known == StyleUntagged && r.style == StyleUntagged
	if r.Refused || isOnlyReasoning || reply.Overran && r.begun {
		return nil
	}

	if !r.begun && !llm.OpeningTag.MatchString(strings.TrimLeft(r.head, Decoration)) {
		r.splitter.rest = trimStart(r.head)
	}
	if err := r.statements(r.splitter.end()); !errors.Is(err, llm.ErrStop) {
		return err
	}
	return nil
}

// withoutEcho cuts a statement at the prompt's delimiter, which small models repeat. Once there is an
// answer, the delimiter ends it.
func (r *Reader) withoutEcho(statement string) string {
	before, _, found := strings.Cut(statement, r.mark)
	if r.mark == "" || !found {
		return statement
	}
	r.Echoed = r.Emitted > 0 || strings.ContainsFunc(before, unicode.IsLetter)
	return before
}

func (r *Reader) statements(written []string) error {
	for _, w := range written {
		if r.Echoed {
			return llm.ErrStop
		}
		if end := llm.ClosingTag.FindStringIndex(maskClosedCode(w)); end != nil {
			if r.Untagged = true; r.Emitted > 0 {
				return ErrLateTag
			}
			w = strings.TrimLeft(w[end[1]:], " \t\r\n")
		}
		w = r.withoutEcho(w)
		if r.isRepeated(w) {
			continue
		}

		plain := withPlainRefusal(w)
		isUnanswered := r.check.refuses(plain)
		if isUnanswered {
			plain, _ = withLabelFirst(citedMark.ReplaceAllString(plain, "$1"))
			if r.Cited == 0 && !r.Partial && !marksPart(plain) {
				r.Refused = true
				return llm.ErrStop
			}

			// The words around the refusal tell the user which part of the question is open.
			r.Partial = true
			if !strings.ContainsFunc(strings.ReplaceAll(plain, NoAnswer, ""), unicode.IsLetter) {
				continue
			}
			w = strings.ReplaceAll(plain, NoAnswer, unanswered)
		}

		s := r.check.statement(w)
		if s.Text == "" {
			continue
		}
		s.Unanswered = isUnanswered

		r.Emitted++
		if len(s.Passages) > 0 {
			r.Cited++
		}
		if err := r.emit(s); err != nil {
			return err
		}
	}
	return nil
}
