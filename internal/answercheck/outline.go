package answercheck

import (
	"math"
	"slices"
	"strings"
)

// outline follows the nesting of an answer's lists. A model cites a list once, in the line above it,
// and the items share that citation.
type outline struct {
	levels  []level // the current line, preceded by the lines that it is nested under
	isLed   bool    // the current line began with a citation, which applies until the next one
	midLine bool    // the last statement ended within a line
}

// level is a line of an answer.
type level struct {
	depth    int
	passages []int // cited by the line's latest sentence
}

// add records a line, or the part of it that belongs to one statement.
func (o *outline) add(text string, passages []int, endsLine bool) {
	if !o.midLine {
		o.isLed = citesFirst.MatchString(text)
	}

	content := strings.TrimLeft(MaskCitations(text), " \t")
	switch last := len(o.levels) - 1; {
	case strings.TrimSpace(content) == "":
		if last >= 0 { // citations on a line of their own
			o.levels[last].passages = Union(o.levels[last].passages, passages)
		}
	case o.midLine && o.isLed && len(passages) == 0:
	case o.midLine && last >= 0:
		o.levels[last].passages = passages
	default:
		depth := 2 * leadingSpace(text)
		if listItem.MatchString(content) {
			depth++
		}
		o.levels = append(
			slices.DeleteFunc(o.levels, func(l level) bool { return l.depth >= depth }),
			level{depth, passages},
		)
	}
	o.midLine = !endsLine
}

// addCode records a code block, which is nested under the line above it however it is indented.
func (o *outline) addCode() {
	o.levels = append(o.levels, level{depth: math.MaxInt})
	o.midLine = false
}

// inherited returns the citations of the nearest cited line that the current line is nested under.
func (o *outline) inherited() []int {
	nearest := len(o.levels) - 2
	if o.isLed {
		nearest++
	}

	for i := nearest; i >= 0; i-- {
		if len(o.levels[i].passages) > 0 {
			return slices.Clone(o.levels[i].passages)
		}
	}
	return nil
}

// Union appends the numbers of b that a lacks.
func Union(a, b []int) []int {
	for _, n := range b {
		if !slices.Contains(a, n) {
			a = append(a, n)
		}
	}
	return a
}
