package answer

import (
	"html"
	"time"

	"granary.dev/granary/internal/pipeline/answer/figures"
)

// figureChecker checks statements against the passages that they cite. It parses each passage once.
type figureChecker struct {
	question Question
	sources  map[int]*figures.Source
}

func newFigureChecker(q Question) figureChecker {
	return figureChecker{q, make(map[int]*figures.Source)}
}

func (c figureChecker) unsupported(s Statement) []string {
	if len(s.Passages) == 0 {
		return nil
	}
	var cited []*figures.Source
	for _, n := range s.Passages {
		if c.sources[n] == nil {
			p := c.question.Passages[n-1]
			if !p.Date.IsZero() {
				p.Title += "\n" + p.Date.UTC().Format(time.DateOnly)
			}
			c.sources[n] = figures.NewSource(p.Title + "\n" + p.Text)
		}
		cited = append(cited, c.sources[n])
	}
	return figures.Unsupported(address.ReplaceAllString(html.UnescapeString(s.Text),
		" "), cited, figures.Context{Question: c.question.Text, Today: c.question.Today})
}
