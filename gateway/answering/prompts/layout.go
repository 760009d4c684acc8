package prompts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/answercheck"
	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/llm"
)

// A prompt holds the first passages, which are the most important, and shows them in reading order. A passage keeps its
// number wherever it stands, so a shorter prompt only leaves out the highest numbers.

// Fit returns how many of the first passages one prompt holds.
func (w *Writer) Fit(q Question) int {
	_, given := prompt(q, llm.NewMark(), w.maxPrompt(q))
	return given
}

// Room returns the bytes that one prompt has for passages.
func (w *Writer) Room(q Question) int { return frameOf(q, llm.NewMark(), w.maxPrompt(q)).room }

func (w *Writer) maxPrompt(q Question) int { return cmp.Or(q.MaxPrompt, w.config.MaxPrompt) }

// layOutPassages renders the passages that fit into budget, and returns their number. If not even the first fits, it is
// cut to clippedBytes.
func layOutPassages(q Question, mark string, budget, clippedBytes int) (text string, given int) {
	l := layout{question: q, mark: mark}
	end := mark + " end of the passages\n\n"
	for range q.Passages {
		if !l.addNext(budget - len(end)) {
			break
		}
	}

	if len(l.blocks) == 0 && len(q.Passages) > 0 {
		return l.render(0, answercheck.Passage{}, clippedBytes) + end, 1
	}

	var b strings.Builder
	for _, block := range l.blocks {
		b.WriteString(block.text)
	}
	return b.String() + end, len(l.blocks)
}

// layout has the rendered passages of a prompt.
type layout struct {
	question Question
	mark     string

	blocks []placedBlock // in reading order
	bytes  int
}

type placedBlock struct {
	index int // of its passage in the question
	text  string
}

// addNext adds the next passage, and reports whether it fits.
func (l *layout) addNext(budget int) bool {
	all, index := l.question.Passages, len(l.blocks)

	at := len(l.blocks)
	for at > 0 && all[l.blocks[at-1].index].Position > all[index].Position {
		at--
	}
	var previous answercheck.Passage
	if at > 0 {
		previous = all[l.blocks[at-1].index]
	}

	changed := []placedBlock{{index, l.render(index, previous, budget)}}
	size := l.bytes + len(changed[0].text)

	// The passage after it may now lose their overlap, and a part of its header.
	if at < len(l.blocks) {
		next := l.blocks[at]
		changed = append(changed, placedBlock{next.index, l.render(next.index, all[index], budget)})
		size += len(changed[1].text) - len(next.text)
	}
	if size > budget {
		return false
	}

	l.blocks = slices.Replace(l.blocks, at, at+len(changed)-1, changed...)
	l.bytes = size
	return true
}

// render returns a passage without what the previous one has already said of their document.
func (l *layout) render(index int, previous answercheck.Passage, maxBytes int) string {
	p := l.question.Passages[index].In(l.question.Today.Location())
	p.ID = "" // the writer has no tools

	if p.Document != "" && p.Document == previous.Document {
		continues := p.Continuation != "" && p.Position == previous.Position+1
		if continues {
			p.Text = p.Continuation
		}

		p.Date = time.Time{}
		switch {
		case !continues: // or the model takes the two for a whole list
			p.Title = "(after a gap) " + shortTitle(p.Title, previous.Title)
		case p.Title == previous.Title:
			p.Title = "(continued)"
		default:
			p.Title = shortTitle(p.Title, previous.Title)
		}
	}
	return passageBlock(l.mark, index+1, p, maxBytes)
}

// shortTitle replaces the name and each outer heading that the previous title has too.
func shortTitle(title, previous string) string {
	const separator = " › " // see [tools.Title]
	parts, earlier := strings.Split(title, separator), strings.Split(previous, separator)

	shared := 0
	for shared < min(len(parts), len(earlier)) && parts[shared] == earlier[shared] {
		shared++
	}
	return strings.Repeat(ditto+" ", shared) + strings.Join(parts[shared:], separator)
}

// ditto stands for a part of the previous title.
const ditto = "^"

// passageBlock renders a passage with at most maxBytes of its text. The next line must begin with the mark.
func passageBlock(mark string, number int, p answercheck.Passage, maxBytes int) string {
	about := ""
	if p.IsVerified {
		about += ", a verified answer"
	}
	if p.IsAttached {
		about += ", attached"
	}
	if p.IsEarlier {
		about += " earlier"
	}
	if p.IsFigure {
		about += ", a figure"
	}
	if p.Page > 0 {
		about += fmt.Sprintf(", page %d", p.Page)
	}
	if !p.Date.IsZero() {
		about += ", dated " + p.Date.Format(time.DateOnly)
	}
	if p.ID != "" {
		about += ", id " + p.ID + " "
	}
	text := answercheck.Sanitize(clip.Bytes(p.Text, maxBytes)) // white space at its edges may belong to code
	return fmt.Sprintf("%s passage %d%s: %s\n%s\n",
		mark, number, about, answercheck.SanitizeLine(p.Title, answercheck.MaxTitleBytes), clip.Bytes(text, maxBytes))
}
