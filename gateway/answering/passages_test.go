package answering

import (
	"strings"
	"testing"

	"granary.dev/granary/gateway/answering/prompts"
	"granary.dev/granary/gateway/evidence"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL3_LinksDoNotInterruptCodeThatSpansPassages(t *testing.T) {
	const url, first, second = "https://a.example/api", "Call it:\n\nif a:\n", "    b()"
	end := int64(len(first))

	q := questionWith(prompts.Question{}, &evidence.Evidence{Hits: []*v1.Hit{
		{Document: "d", Text: first, End: end, Links: []*v1.Link{{Text: "Call", Url: url}}},
		{Document: "d", Text: second, Chunk: 1, Start: end + 1, End: end + 1 + int64(len(second))},
	}})

	got := q.Passages[0].Text + "\n" + q.Passages[1].Continuation
	if !strings.Contains(got, url) || !strings.Contains(got, first+"\n"+second) {
		t.Errorf("got %q", got)
	}
}
