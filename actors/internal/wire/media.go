package wire

import (
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/markdown"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// FigureProto returns the figure of the chunk with a layout, or nil.
func FigureProto(layout string) *granaryv1.Figure {
	f := markdown.FigureOf(layout)
	if f == nil {
		return nil
	}
	return &granaryv1.Figure{Id: f.ID, Box: BoxProto(f.Box), DescriptionStart: int32(f.Described)}
}

// TimeProto returns the time of the chunk with a layout, or nil.
func TimeProto(layout string) *granaryv1.TimeRange {
	t := markdown.TimeOf(layout)
	if t == nil {
		return nil
	}

	out := &granaryv1.TimeRange{StartSeconds: t.Start.Seconds(), EndSeconds: t.End.Seconds()}
	for _, m := range markdown.TimeMarks(layout) {
		out.Marks = append(out.Marks, &granaryv1.TimeMark{Offset: int32(m.Offset), Seconds: m.At.Seconds()})
	}
	return out
}

// BoxProto converts a box into its API form, which is nil for a zero box.
func BoxProto(b pipeline.Box) *granaryv1.Box {
	if b.IsZero() {
		return nil
	}
	return &granaryv1.Box{Left: b.Left, Top: b.Top, Right: b.Right, Bottom: b.Bottom}
}

// LinksProto returns the links in the layout of a chunk, whose text ends at an offset of its document's.
func LinksProto(layout, text string, end int) (links []*granaryv1.Link) {
	for _, l := range markdown.LinksOf(layout, text) {
		links = append(links, &granaryv1.Link{
			Text:  text[l.Start:l.End],
			Url:   l.URL,
			Start: int64(end - len(text) + l.Start),
		})
	}
	return links
}
