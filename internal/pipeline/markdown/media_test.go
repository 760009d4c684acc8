package markdown

import (
	"reflect"
	"testing"
	"time"

	"granary.dev/granary/internal/pipeline"
)

func TestK8_LayoutKeepsFiguresAndTimes(t *testing.T) {
	const text = "Pumps\n\nFigure 1. A drawing\n\nHello.\n\nGoodbye."
	box := pipeline.Box{Left: .125, Top: .25, Right: .875, Bottom: .5}
	blocks := []pipeline.Block{
		{Kind: pipeline.BlockHeading, Level: 1, End: 5},
		{Kind: pipeline.BlockFigure, Start: 7, End: 26, Figure: &pipeline.Figure{ID: "p1-A", Box: box, Described: 10}},
		{Start: 28, End: 34, Time: &pipeline.TimeRange{Start: 1500 * time.Millisecond, End: 9 * time.Second}},
		{Start: 36, End: 44, Time: &pipeline.TimeRange{Start: 4 * time.Second, End: 6 * time.Second}},
	}
	chunks := []pipeline.Chunk{{Text: text[:26], End: 26}, {Text: text[28:], Start: 28, End: 44}}
	SetLayouts(blocks, chunks)
	plain := Render(Part{Text: text, Chunks: chunks})

	SetAnchors(map[int]string{0: "pumps"}, chunks[:1])
	SetMedia(blocks, chunks)

	figure, speech := chunks[0].Layout, chunks[1].Layout
	for _, c := range []struct{ got, want any }{
		{FigureOf(figure), &pipeline.Figure{ID: "p1-A", Box: box, Described: 17}},
		{TimeOf(speech), &pipeline.TimeRange{Start: 1500 * time.Millisecond, End: 9 * time.Second}},
		{TimeMarks(speech), []pipeline.TimeMark{{At: 1500 * time.Millisecond}, {Offset: 8, At: 4 * time.Second}}},
		{FigureOf(speech) == nil && TimeOf(figure) == nil, true},

		// The annotations change nothing else that a layout says.
		{Render(Part{Text: text, Chunks: chunks}), plain},
		{Sections(chunks[0]), []Section{{BodyStart: 7, Anchor: "pumps"}}},
		{HasAnchors(speech) || HasHeadings(speech), false},
	} {
		if !reflect.DeepEqual(c.got, c.want) {
			t.Errorf("got %+v, want %+v; layouts %q and %q", c.got, c.want, figure, speech)
		}
	}
}
