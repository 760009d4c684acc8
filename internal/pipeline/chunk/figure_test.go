package chunk_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/chunk"
)

// withFigures builds a document of one page. A block that begins with "#" is a heading, and one that begins with
// "Fig" a figure, whose generated description begins at "AI:".
func withFigures(page int, texts ...string) *pipeline.Parsed {
	doc := &pipeline.Parsed{}
	for i, text := range texts {
		b := pipeline.Block{Start: len(doc.Text), End: len(doc.Text) + len(text), Page: page}
		switch {
		case strings.HasPrefix(text, "#"):
			b.Kind, b.Level = pipeline.BlockHeading, 1
		case strings.HasPrefix(text, "Fig"):
			b.Kind = pipeline.BlockFigure
			b.Figure = &pipeline.Figure{ID: fmt.Sprint(i), Described: max(strings.Index(text, "AI:"), 0)}
		}
		doc.Text += text + "\n"
		doc.Blocks = append(doc.Blocks, b)
	}
	return doc
}

func TestFigureSharesItsChunkWithNearbyText_K8(t *testing.T) {
	filler := func(words int) string { return "Rye" + strings.Repeat(" rye", words-1) + "." }

	for name, c := range map[string]struct {
		doc  *pipeline.Parsed
		want []string // a chunk with a figure begins with its id
	}{
		"steps of a manual": {
			withFigures(0, "Open it.", "Fig A", "Close it.", "Fig B", "Done.", "# Care", "Oil it."),
			[]string{"1 Open it.\nFig A", "3 Close it.\nFig B\nDone.", "# Care\nOil it."},
		},
		"text below the pictures": {
			withFigures(0, "# Parts", "Fig A", "The pump.", "Fig B", "The silo."),
			[]string{"1 # Parts\nFig A\nThe pump.", "3 Fig B\nThe silo."},
		},
		"slide": {
			withFigures(1, "# Sales", "Fig A", "# North", filler(40), "# South", "Down."),
			[]string{"1 # Sales\nFig A\n# North\n" + filler(40) + "\n# South\nDown."},
		},
		"no room": {
			withFigures(0, filler(115)+" See below.", "Fig "+filler(40)),
			[]string{filler(115) + " See below.", "1 See below.\nFig " + filler(40)},
		},
		"too long for a chunk": {
			withFigures(0, "Fig "+filler(140)+" "+filler(140)+" "+filler(140)),
			[]string{"0 Fig " + filler(140), filler(140), filler(140)},
		},
		"description": {
			withFigures(1, "Open it.", "Fig A AI: A lid.", "Done."),
			[]string{"1 Open it.\nFig A AI: A lid.", "Done."},
		},
		"long description": {withFigures(0, "Fig A AI: "+filler(400)), []string{"0 Fig A AI: " + filler(400)}},
	} {
		t.Run(name, func(t *testing.T) {
			chunks, err := chunk.Split(c.doc, chunk.DefaultOptions())
			if err != nil {
				t.Fatal(err)
			}

			var got []string
			for _, piece := range chunks {
				if (piece.Figure != nil) != (piece.Kind == pipeline.BlockFigure) {
					t.Errorf("chunk %d is of kind %d, and has the figure %v", piece.Ordinal, piece.Kind, piece.Figure)
				}
				if piece.Figure == nil {
					got = append(got, piece.Text)
					continue
				}

				got = append(got, piece.Figure.ID+" "+piece.Text)
				if want := max(strings.Index(piece.Text, "AI:"), 0); piece.Figure.Described != want {
					t.Errorf("the description starts at %d, want %d", piece.Figure.Described, want)
				}
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("the chunks are\n%q, want\n%q", got, c.want)
			}
		})
	}
}
