package prompts

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/llm"
)

// A prompt holds the first passages, which are the most important, and shows them in reading order. A passage keeps its
// number wherever it stands, so a shorter prompt only leaves out the highest numbers.

// continuedTitle replaces the title of a passage that goes on with the section of the one before it.
const continuedTitle = "(continued)"

// Fit returns how many of the first passages one prompt holds.
func (w *Writer) Fit(q Question) int {
	_, given := prompt(q, llm.NewMark(), w.config.MaxPrompt)
	return given
}

// layOutPassages renders the passages that fit into budget, and returns their number. If not even the first fits, it is
// cut to clippedBytes.
func layOutPassages(q Question, mark string, budget, clippedBytes int) (text string, given int) {
	l := layout{question: q, mark: mark, byPosition: make(map[int]int)}
	for range q.Passages {
		if !l.addNext(budget) {
			break
		}
	}

	if len(l.blocks) == 0 && len(q.Passages) > 0 {
		return l.render(0, clippedBytes), 1
	}
	return l.text(), len(l.blocks)
}

// layout has the rendered passages of a prompt, by their indexes in the question.
type layout struct {
	question Question
	mark     string

	blocks     []string
	bytes      int
	byPosition map[int]int
}

// addNext adds the next passage, and reports whether it fits.
func (l *layout) addNext(budget int) bool {
	at := len(l.blocks)
	block := l.render(at, budget)
	if l.bytes+len(block) > budget {
		return false
	}

	position := l.question.Passages[at].Position
	l.blocks = append(l.blocks, block)
	l.bytes += len(block)
	l.byPosition[position] = at

	// A more important passage may continue this one, and then loses their overlap.
	if next, ok := l.byPosition[position+1]; ok {
		continued := l.render(next, budget)
		l.bytes += len(continued) - len(l.blocks[next])
		l.blocks[next] = continued
	}
	return true
}

func (l *layout) render(at, maxBytes int) string {
	p := l.question.Passages[at].In(l.question.Today.Location())
	p.ID = "" // the writer has no tools

	if previous, ok := l.byPosition[p.Position-1]; ok && p.Continuation != "" {
		p.Text = p.Continuation
		if p.Title == l.question.Passages[previous].Title && len(p.Title) > len(continuedTitle) {
			p.Title, p.Date = continuedTitle, time.Time{}
		}
	}
	return passageBlock(l.mark, at+1, p, maxBytes)
}

func (l *layout) text() string {
	order := make([]int, len(l.blocks))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return cmp.Compare(l.question.Passages[a].Position, l.question.Passages[b].Position)
	})

	var b strings.Builder
	for _, at := range order {
		b.WriteString(l.blocks[at])
	}
	return b.String()
}
