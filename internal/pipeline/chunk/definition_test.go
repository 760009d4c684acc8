package chunk

import (
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
)

func TestEachDefinitionTitlesAChunkOfItsOwn_K4(t *testing.T) {
	doc := &pipeline.Parsed{Anchors: make(map[int]string)}
	add := func(kind pipeline.BlockKind, text string) {
		start := len(doc.Text)
		doc.Text += text + "\n\n"
		doc.Blocks = append(doc.Blocks, pipeline.Block{Kind: kind, Level: 2, Start: start, End: start + len(text)})
	}
	for _, heading := range []string{"Intro", "abs(x)", "all(items)", "Notes", "Credits"} {
		doc.Anchors[len(doc.Text)], _, _ = strings.Cut(strings.ToLower(heading), "(")
		add(pipeline.BlockHeading, heading)
		add(pipeline.BlockParagraph, "A short text.")
	}

	chunks, err := Split(doc, Options{})
	if err != nil {
		t.Fatal(err)
	}

	var paths [][]string
	for _, c := range chunks {
		paths = append(paths, c.Headings)
	}
	// The two short ordinary sections share a chunk.
	if got := fmt.Sprint(paths); got != "[[Intro] [abs(x)] [all(items)] []]" {
		t.Errorf("the chunks have the headings %s", got)
	}
}
