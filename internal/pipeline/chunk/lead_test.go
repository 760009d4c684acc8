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

// statement makes a document of blocks. Those with a bar are tables, whose first line is the header.
func statement(blocks ...string) *pipeline.Parsed {
	doc := &pipeline.Parsed{}
	for _, text := range blocks {
		b := pipeline.Block{Kind: pipeline.BlockParagraph, Start: len(doc.Text), End: len(doc.Text) + len(text)}
		if strings.Contains(text, "|") {
			b.Kind, b.Header = pipeline.BlockTable, b.Start+strings.IndexByte(text, '\n')
		}
		doc.Text, doc.Blocks = doc.Text+text+"\n\n", append(doc.Blocks, b)
	}
	return doc
}

// withPageBreaks puts each table on a new page.
func withPageBreaks(doc *pipeline.Parsed) *pipeline.Parsed {
	page := 1
	for i := range doc.Blocks {
		if doc.Blocks[i].Kind == pipeline.BlockTable {
			page++
		}
		doc.Blocks[i].Page = page
	}
	return doc
}

func TestC4_RowsKeepWhatTheirNumbersMean(t *testing.T) {
	rows := func(value string) string {
		return strings.Repeat("\nSales | "+value+"\nCosts | "+value+"\nResult | "+value, 40)
	}
	for name, c := range map[string]struct {
		doc         *pipeline.Parsed
		want, never string // in each chunk with the value 777
	}{
		"a row that is wider than a chunk": {statement("Output (in millions)",
			"Grain"+strings.Repeat(" | Week", 400)+"\nRye"+strings.Repeat(" | 777", 400)), "Output (in millions)", ""},
		"a unit below a subheading":          {statement("Item | 2025\nResults:\n| (in thousands)" + rows("777")), "(in thousands)", ""},
		"a period among the rows":            {statement("Item | Mill\nYear 2025" + rows("1") + "\nYear 2024" + rows("777")), "Year 2024", "Year 2025"},
		"a balance that opens a period":      {statement("Item | Mill\nBalance at May 31, 2023 | 5" + rows("1") + "\nBalance at May 31, 2024 | 6" + rows("777")), "May 31, 2024", "2023"},
		"an introduction within a paragraph": {statement("The following table lists our debts of 2025. The notes explain them.", "Item | Mill"+rows("777")), "debts of 2025", ""},
		"an introduction on the page before": {withPageBreaks(statement(strings.Repeat("We sold flour. ",
			8)+"Sales were (in millions):", "7", "Item | Mill"+rows("777"))), "in millions", "flour"},
		"a unit in a long sentence": {statement("Sales of"+strings.Repeat(" rye and",
			40)+" oats (in millions of euros) were:", "Item | Mill"+rows("777")), "(in millions of euros)", ""},
		"a sentence on the page before": {withPageBreaks(statement("We sold millions of sacks.",
			"Item | Mill"+rows("777"))), "Mill", "sacks"},
		"the same rows below a footnote": {statement("(in millions)",
			"Item | 2025"+rows("1"), "The mill stood still in May.", "Item | 2024"+rows("777")), "in millions", ""},
		"other rows below a footnote": {statement("(in millions)", "Item | 2025"+rows("1"), "The mill stood still in May.", "Item | Staff"+strings.Repeat("\nMillers | 777", 200)), "Staff", "millions"},
		"a header that is a table of itself": {statement("Spring | Autumn\n2024 | 2025",
			"Item | Mill"+rows("777")), "2024 | 2025", ""},
	} {
		seen := 0
		for _, ch := range split(t, c.doc, chunk.DefaultOptions()) {
			if !strings.Contains(ch.Text, "777") {
				continue
			}
			seen++
			if !strings.Contains(ch.Text, c.want) ||
				c.never != "" && strings.Contains(ch.Text, c.never) && !strings.Contains(ch.Text, "| 1\n") {
				t.Errorf("%s: chunk %d is %.100q", name, ch.Ordinal, ch.Text)
			}
		}
		if seen < 2 {
			t.Errorf("%s: %d chunks", name, seen)
		}
	}
}
