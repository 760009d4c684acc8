package chunk_test

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
)

func TestC4_EveryChunkOfATableHasItsTitleUnitAndHeader(t *testing.T) {
	const header = "| 2025 | 2024"
	prose := strings.Repeat("The harvest was good. ", 28)
	for _, rows := range []int{25, 90} { // kept whole, and split
		doc := &pipeline.Parsed{}
		add := func(kind pipeline.BlockKind, page int, text string) {
			b := pipeline.Block{Kind: kind, Page: page, Start: len(doc.Text), End: len(doc.Text) + len(text)}
			if kind == pipeline.BlockTable {
				b.Header = b.Start + len(header)
			}
			doc.Text, doc.Blocks = doc.Text+text+"\n\n", append(doc.Blocks, b)
		}
		add(pipeline.BlockParagraph, 1, prose)
		add(pipeline.BlockParagraph, 1, "Statement of cash flows")
		add(pipeline.BlockParagraph, 1, "(in millions)")
		add(pipeline.BlockTable, 1, header+strings.Repeat("\nSales of flour | 10 | 11", rows))
		add(pipeline.BlockTable, 2, header+strings.Repeat("\nSales of bran | 12 | 13", rows))
		add(pipeline.BlockParagraph, 2, prose)
		add(pipeline.BlockTable, 2, header+strings.Repeat("\nStaff | 4 | 5", rows))
		seen := 0
		for _, c := range split(t, doc, chunk.DefaultOptions()) {
			if !strings.Contains(c.Text, "Sales of") {
				if strings.Contains(c.Text, "Staff") && strings.Contains(c.Text, "millions") {
					t.Errorf("another table got the unit: %q", c.Text)
				}
				continue
			}
			seen++
			for _, want := range []string{"Statement of cash flows", "(in millions)", header} {
				if strings.Count(c.Text, want) != 1 {
					t.Errorf("chunk %d does not have %q once: %q", c.Ordinal, want, c.Text)
				}
			}
		}
		if seen < 2 {
			t.Errorf("%d chunks of the table", seen)
		}
	}
}
