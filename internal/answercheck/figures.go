package answercheck

import (
	"html"
	"strings"
	"time"

	"granary.dev/granary/internal/answercheck/figures"
	"granary.dev/granary/internal/clip"
)

// FigureChecker checks statements against the passages that they cite. It parses each passage once.
type FigureChecker struct {
	passages []Passage
	context  figures.Context
	sources  map[int]*figures.Source // by index
}

// NewFigureChecker returns the checker of one answer. asked has the user's questions, and workings the calculations of a
// researcher.
func NewFigureChecker(passages []Passage, asked []string, workings string, today time.Time) *FigureChecker {
	c := &FigureChecker{passages: passages, sources: make(map[int]*figures.Source)}
	c.context = figures.Context{
		Question: clip.Bytes(strings.Join(asked, "\n"), maxAskedBytes),
		Today:    today,
		Earlier:  &figures.Ledger{},
		Workings: MaskCitations(workings),
	}

	for i, p := range passages {
		if p.FromTool {
			c.context.Counts = append(c.context.Counts, c.source(i))
		}
	}
	return c
}

// maxAskedBytes bounds the time to read the questions, which each statement's check does.
const maxAskedBytes = 4 << 10

// Unsupported checks the next statement. offset is the number of passages before those of its prompt.
func (c *FigureChecker) Unsupported(s Statement, offset int) []string {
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

func (c *FigureChecker) source(index int) *figures.Source {
	if s := c.sources[index]; s != nil {
		return s
	}

	p := c.passages[index].In(c.context.Today.Location())
	header := p.Title
	if !p.Date.IsZero() {
		header += "\n" + p.Date.Format(time.DateOnly)
	}
	s := figures.NewSource(header + "\n" + p.ownText())
	s.AddName(clip.Bytes(p.Title, MaxTitleBytes))

	c.sources[index] = s
	return s
}

// plainText returns Markdown without entities and URLs, whose digits are no figures.
func plainText(markdown string) string {
	return address.ReplaceAllString(html.UnescapeString(markdown), " ")
}
