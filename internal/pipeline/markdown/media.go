package markdown

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/pipeline"
)

// The annotations of a layout. They follow a space, as anchors do, so they are encrypted, and every release that
// knows storage format 4 skips them. They are stored, so their meaning never changes.
const (
	// figurePrefix precedes "ID,LEFT,TOP,RIGHT,BOTTOM,DESCRIBED".
	figurePrefix = " f="
	// timePrefix precedes "START,END", and ",OFFSET:START" for each block. Times are in milliseconds.
	timePrefix = " t="
)

// SetMedia gives each chunk the figure and the times of the blocks that it overlaps, unless it has its own, and
// records them in its layout. It belongs to storage format 4, as [SetAnchors] does.
func SetMedia(blocks []pipeline.Block, chunks []pipeline.Chunk) {
	for i := range chunks {
		c := &chunks[i]
		for len(blocks) > 0 && blocks[0].End <= c.Start {
			blocks = blocks[1:]
		}
		n := 0
		for n < len(blocks) && blocks[n].Start < c.End {
			n++
		}

		setFigure(c, blocks[:n])
		setTime(c, blocks[:n])
	}
}

// offsetIn converts an offset in the document's text into one in a chunk's text.
func offsetIn(c *pipeline.Chunk, offset int) int {
	return len(c.Text) - (c.End - max(offset, c.Start))
}

func setFigure(c *pipeline.Chunk, blocks []pipeline.Block) {
	for _, b := range blocks {
		if c.Figure != nil || b.Figure == nil {
			continue
		}

		c.Figure = &pipeline.Figure{ID: b.Figure.ID, Box: b.Figure.Box}
		if at := b.Start + b.Figure.Described; b.Figure.Described > 0 && at < c.End {
			c.Figure.Described = max(offsetIn(c, at), 1) // 0 would mean that nothing is generated
		}
	}

	if f := c.Figure; f != nil {
		c.Layout += fmt.Sprintf("%s%s,%.4g,%.4g,%.4g,%.4g,%d",
			figurePrefix, f.ID, f.Box.Left, f.Box.Top, f.Box.Right, f.Box.Bottom, f.Described)
	}
}

func setTime(c *pipeline.Chunk, blocks []pipeline.Block) {
	var marks []byte
	var whole *pipeline.TimeRange
	for _, b := range blocks {
		if b.Time == nil {
			continue
		}
		if whole == nil {
			whole = new(*b.Time)
		}

		// Cues can overlap, so the last one need not end last.
		whole.Start = min(whole.Start, b.Time.Start)
		whole.End = max(whole.End, b.Time.End)
		marks = fmt.Appendf(marks, ",%d:%d", offsetIn(c, b.Start), b.Time.Start.Milliseconds())
	}

	if c.Time == nil {
		c.Time = whole
	}
	if c.Time != nil {
		c.Layout += fmt.Sprintf("%s%d,%d%s", timePrefix, c.Time.Start.Milliseconds(), c.Time.End.Milliseconds(), marks)
	}
}

// annotation returns the values of the annotation with a prefix, or nil.
func annotation(layout, prefix string) []string {
	_, rest, ok := strings.Cut(layout, prefix)
	if !ok {
		return nil
	}
	list, _, _ := strings.Cut(rest, " ")
	return strings.Split(list, ",")
}

// FigureOf returns the figure that [SetMedia] has recorded in a layout, or nil.
func FigureOf(layout string) *pipeline.Figure {
	values := annotation(layout, figurePrefix)
	if len(values) < 6 {
		return nil
	}

	f := &pipeline.Figure{ID: values[0]}
	for i, side := range []*float32{&f.Box.Left, &f.Box.Top, &f.Box.Right, &f.Box.Bottom} {
		fraction, _ := strconv.ParseFloat(values[1+i], 32)
		*side = float32(fraction)
	}
	f.Described, _ = strconv.Atoi(values[5])
	return f
}

// TimeOf returns the time that [SetMedia] has recorded in a layout, or nil.
func TimeOf(layout string) *pipeline.TimeRange {
	values := annotation(layout, timePrefix)
	if len(values) < 2 {
		return nil
	}
	return &pipeline.TimeRange{Start: parseMilliseconds(values[0]), End: parseMilliseconds(values[1])}
}

// TimeMarks returns the start of each block with a time that [SetMedia] has recorded in a layout.
func TimeMarks(layout string) (marks []pipeline.TimeMark) {
	for _, value := range annotation(layout, timePrefix) {
		if offset, at, ok := strings.Cut(value, ":"); ok {
			mark := pipeline.TimeMark{At: parseMilliseconds(at)}
			mark.Offset, _ = strconv.Atoi(offset)
			marks = append(marks, mark)
		}
	}
	return marks
}

func parseMilliseconds(number string) time.Duration {
	n, _ := strconv.ParseInt(number, 10, 64)
	return time.Duration(n) * time.Millisecond
}
