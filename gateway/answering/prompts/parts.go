package prompts

import (
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/internal/answercheck"
)

// MaxParts is the most calls that are planned for required passages.
const MaxParts = 10

// OverflowError means that the first planned part exceeds the model's context window, and that nothing was written. The
// caller plans smaller parts, because a part that is merely cut loses its passages of the knowledge base.
type OverflowError struct {
	MaxPrompt int // the size to try next
	Fallback  Fallback
}

// Error implements error.
func (*OverflowError) Error() string { return "the planned parts exceed the context window" }

// maxCalls leaves room for planned parts that overflow, so that the end of an attachment is still read.
func (q Question) maxCalls() int { return MaxParts + len(q.PartEnds) }

// currentPart returns the question without the passages that are planned for later calls.
func (q Question) currentPart() Question {
	if at := slices.IndexFunc(q.PartEnds, func(end int) bool { return end > q.offset }); at >= 0 {
		q.Passages = q.Passages[:q.PartEnds[at]-q.offset]
	}
	return q
}

// consumed returns how many passages are done after a call that has read the first of them. The rest of a planned part
// is worth another call only if it has text of an attachment.
func (q Question) consumed(given int) int {
	part := q.currentPart().Passages
	if len(q.PartEnds) > 0 && !slices.ContainsFunc(part[given:], isAttached) {
		return len(part)
	}
	return given
}

func isAttached(p answercheck.Passage) bool { return p.IsAttached }

// repeats finds what the model says again because several parts have the same passages, of the knowledge base or of
// a small file. It maps a statement to the offset of its part.
type repeats map[string]int

// has reports whether an earlier part has had a statement, and otherwise remembers it.
func (r repeats) has(q Question, s answercheck.Statement) bool {
	if len(q.PartEnds) <= 1 || len(s.Passages) == 0 {
		return false
	}

	// The same words about another clause are a new statement.
	text := strings.TrimSpace(s.Text)
	for _, n := range s.Passages {
		if p := q.Passages[n-1]; p.IsAttached {
			text += fmt.Sprintf("%q %d %q %q", p.Document, p.Page, p.Title, p.Text)
		}
	}

	if _, isKnown := r[text]; !isKnown {
		r[text] = q.offset
	}
	return r[text] < q.offset
}
