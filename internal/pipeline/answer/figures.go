package answer

import (
	"html"
	"strings"
	"time"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/pipeline/answer/figures"
)

// figureChecker checks statements against the passages that they cite. It parses each passage once.
type figureChecker struct {
	passages []Passage
	context  figures.Context
	sources  map[int]*figures.Source // by index
}

func newFigureChecker(q Question) *figureChecker {
	c := &figureChecker{passages: q.Passages, sources: make(map[int]*figures.Source)}

	asked := []string{q.Text}
	for _, turn := range q.History { // not the earlier answers, whose figures may be wrong
		asked = append(asked, turn.Question)
	}
	c.context = figures.Context{
		Question: clip.Bytes(strings.Join(asked, "\n"), maxAskedBytes),
		Today:    q.Today,
		Earlier:  &figures.Ledger{},
		Workings: maskCitations(q.Conclusions),
	}

	for i, p := range q.Passages {
		if p.FromTool {
			c.context.Counts = append(c.context.Counts, c.source(i))
		}
	}
	return c
}

// maxAskedBytes bounds the time to read the questions, which each statement's check does.
const maxAskedBytes = 4 << 10

// unsupported checks the next statement. offset is the number of passages before those of its prompt.
func (c *figureChecker) unsupported(s Statement, offset int) []string {
	if len(s.Passages) == 0 {
		return nil
	}
	cited := func(numbers []int) (sources []*figures.Source) {
		for _, n := range numbers {
			sources = append(sources, c.source(offset+n-1))
		}
		return sources
	}

	context := c.context
	for _, row := range s.rows {
		context.Rows = append(context.Rows, figures.Row{Text: plainText(row.text), Sources: cited(row.passages)})
	}
	return figures.Unsupported(plainText(s.Text), cited(s.Passages), context)
}

func (c *figureChecker) source(index int) *figures.Source {
	if s := c.sources[index]; s != nil {
		return s
	}

	p := c.passages[index].in(c.context.Today.Location())
	header := p.Title
	if !p.Date.IsZero() {
		header += "\n" + p.Date.Format(time.DateOnly)
	}
	s := figures.NewSource(header + "\n" + p.ownText())
	s.AddName(clip.Bytes(p.Title, maxTitleBytes))

	c.sources[index] = s
	return s
}

// plainText returns Markdown without entities and URLs, whose digits are no figures.
func plainText(markdown string) string {
	return address.ReplaceAllString(html.UnescapeString(markdown), " ")
}
