package prompts

import (
	"strings"

	"granary.dev/granary/internal/llm"
)

// transcript is the conversation of a research. It has the text of a passage at most once.
type transcript struct {
	messages []llm.Message
	results  []toolResult
}

// toolResult is the content of a message with passages.
type toolResult struct {
	message  int // index
	passages []renderedPassage
	end      string // follows the passages
	detail   detail
}

// renderedPassage has the forms in which a transcript shows a passage.
type renderedPassage struct {
	index                   int
	whole, short, reference string
}

// detail is how much of a result the model still sees.
type detail int

const (
	detailWhole detail = iota
	detailShort        // the start of the first few passages
	detailOmitted
)

// addResult appends a message, whose content [transcript.fit] writes.
func (t *transcript) addResult(m llm.Message, passages []renderedPassage, end string) {
	t.results = append(t.results, toolResult{message: len(t.messages), passages: passages, end: end})
	t.messages = append(t.messages, m)
}

// fit shortens the oldest results, and then omits them, until the transcript has at most maxBytes. The latest
// results stay whole.
func (t *transcript) fit(maxBytes int) bool {
	size := t.render()
	if size > maxBytes {
		t.dropOptionalReasoning()
		size = t.render()
	}

	latestReply := 0
	for i, m := range t.messages {
		if len(m.ToolCalls) > 0 {
			latestReply = i
		}
	}

	for _, d := range []detail{detailShort, detailOmitted} {
		for i := 0; i < len(t.results) && size > maxBytes; i++ {
			r := &t.results[i]
			hasQuestion := i == 0
			if r.message < latestReply && r.detail < d && (d == detailShort || !hasQuestion) {
				r.detail = d
				size = t.render()
			}
		}
	}
	return size <= maxBytes
}

func (t *transcript) dropOptionalReasoning() {
	for i := range t.messages {
		t.messages[i].DropOptional()
	}
}

// render writes the contents of the results, and returns the size of the transcript. A passage stands in the
// first whole result that has it, so it moves to a later one when that is shortened.
func (t *transcript) render() (size int) {
	shown := make(map[int]bool)
	for _, d := range []detail{detailWhole, detailShort, detailOmitted} {
		for _, r := range t.results {
			if r.detail != d {
				continue
			}

			m, content := &t.messages[r.message], r.render(shown)
			if m.Content != "" && m.Content != content { // invalidates the signatures of later reasoning
				t.dropOptionalReasoning()
			}
			m.Content = content
		}
	}

	for _, m := range t.messages {
		size += len(m.Content) + len(m.ReasoningText)
		for _, c := range m.ToolCalls {
			size += len(c.Function.Arguments)
		}
	}
	return size
}

// render returns the content of a result without the passages that are shown, to which it adds the others.
func (r toolResult) render(shown map[int]bool) string {
	const maxShortened = 3
	if r.detail == detailOmitted {
		return "Omitted."
	}

	var out strings.Builder
	for n, p := range r.passages {
		switch {
		case r.detail == detailWhole && shown[p.index]:
			out.WriteString(p.reference)
		case r.detail == detailWhole:
			out.WriteString(p.whole)
		case n < maxShortened && !shown[p.index]:
			out.WriteString(p.short)
		default:
			continue
		}
		shown[p.index] = true
	}
	return out.String() + r.end
}
