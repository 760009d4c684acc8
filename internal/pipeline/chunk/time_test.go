package chunk_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
)

func TestChunksOfSparseSpeechAreShortInTime_K8(t *testing.T) {
	doc := &pipeline.Parsed{}
	for _, second := range []int{0, 25, 50, 75, 100, 125, 150, 600, 605, 3} {
		start, at := len(doc.Text), time.Duration(second)*time.Second
		doc.Text += fmt.Sprintf("At %d. ", second)
		doc.Blocks = append(doc.Blocks, pipeline.Block{
			Start: start,
			End:   len(doc.Text) - 1,
			Time:  &pipeline.TimeRange{Start: at, End: at + 2*time.Second},
		})
	}
	options := chunk.DefaultOptions()
	options.OverlapSentences = 1

	chunks, err := chunk.Split(doc, options)

	var got []string
	for _, c := range chunks {
		got = append(got, strings.ReplaceAll(c.Text, "At ", ""))
	}
	// The overlap crosses the limit of two minutes, but neither a long pause nor a jump back.
	if want := []string{
		"0. 25. 50. 75. 100.",
		"100. 125. 150.",
		"600. 605.",
		"3.",
	}; err != nil ||
		!slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}
