package textdoc

import (
	"fmt"
	"image"
	"strconv"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/picturelink"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/frontmatter"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// The cleaning of Markdown removes data URLs and shifts offsets, so each picture is followed by a mark with its
// number meanwhile. Decoded text has no control characters.
const pictureMarkFormat = "\x01%d\x02"

var pictureMark = lazyregexp.New("\x01(\\d+)\x02")

// markdownPictures tracks the pictures that are part of a Markdown source.
type markdownPictures struct {
	uses   []core.PictureUse // by the number in their mark
	placed []placedPicture   // in the order of the cleaned text
}

type placedPicture struct {
	use core.PictureUse
	end int // of its markup or alternative text
}

// mark returns src with a mark after each large picture.
func (m *markdownPictures) mark(j *core.Job, src string) string {
	links := picturelink.Find(src)
	repeats := map[string]int{}
	for _, link := range links {
		repeats[link.Target]++
	}

	var out strings.Builder
	copied, body := 0, frontmatter.End(src)
	for _, link := range links {
		picture, ok := j.LinkedPicture(link.Target)
		if !ok || link.Start < body || isInHeadingOrTable(src, link.Start) {
			continue
		}

		use := core.PictureUse{EmbeddedPicture: picture, InBlock: true}
		use.Shown = picture.ScaledTo(
			picturelink.Attribute(link.Tag, "width"),
			picturelink.Attribute(link.Tag, "height"),
		)
		if !use.IsLarge() {
			continue
		}

		out.WriteString(src[copied:link.End])
		copied = link.End

		// A picture in a data URL leaves only its alternative text, and a tag not even that.
		isRemoved := strings.HasPrefix(link.Target, "data:")
		switch alt := core.Collapse(core.StripControl(link.Alt)); {
		case !isRemoved || use.Pixels == image.Point{} || repeats[link.Target] >= core.LogoRepeats:
		case alt == "":
			out.WriteString(pipeline.FigureMarker)
		case link.Tag != "":
			out.WriteString(alt)
		}

		fmt.Fprintf(&out, pictureMarkFormat, len(m.uses))
		m.uses = append(m.uses, use)
	}

	if copied == 0 {
		return src
	}
	return out.String() + src[copied:]
}

// isInHeadingOrTable reports whether the line at an offset begins like a heading or a row.
func isInHeadingOrTable(src string, at int) bool {
	const maxLineBytes = 2000

	before := src[max(0, at-maxLineBytes):at]
	line := strings.TrimLeft(before[strings.LastIndexByte(before, '\n')+1:], " ")
	return strings.HasPrefix(line, "#") || strings.HasPrefix(line, "|")
}

// unmark returns the cleaned text without marks, and records where they were.
func (m *markdownPictures) unmark(text string) string {
	if len(m.uses) == 0 {
		return text
	}

	var out strings.Builder
	copied := 0
	for _, match := range pictureMark.FindAllStringSubmatchIndex(text, -1) {
		out.WriteString(text[copied:match[0]])
		copied = match[1]

		if n, err := strconv.Atoi(text[match[2]:match[3]]); err == nil && n < len(m.uses) {
			m.placed = append(m.placed, placedPicture{use: m.uses[n], end: out.Len()})
		}
	}
	return out.String() + text[copied:]
}

// addFigures makes a figure of each paragraph, list item or quotation with a picture. A block with several is
// split between them. Headings, tables and code stay as they are.
func (m *markdownPictures) addFigures(j *core.Job, doc *pipeline.Parsed) {
	if len(m.placed) == 0 {
		return
	}

	var pictures core.Pictures
	var blocks []pipeline.Block
	left := m.placed
	for _, b := range doc.Blocks {
		n := 0
		for n < len(left) && left[n].end <= b.End {
			n++
		}
		inside := left[:n]
		left = left[n:]

		isProse := b.Kind == pipeline.BlockParagraph || b.Kind == pipeline.BlockListItem ||
			b.Kind == pipeline.BlockQuote
		if n == 0 || !isProse {
			blocks = append(blocks, b)
			continue
		}

		start := b.Start
		for i, p := range inside {
			end := max(p.end, start)
			if i == n-1 {
				end = b.End
			}

			before := len(blocks)
			blocks = appendBlock(blocks, b.Kind, doc.Text, start, end)
			start = end

			// A drawing that cannot be shown may have left no text, and is only counted for the warning.
			if len(blocks) > before || p.use.Pixels == (image.Point{}) {
				p.use.At = len(blocks)
				pictures.Add(p.use)
			}
		}
	}

	doc.Blocks = blocks
	pictures.AddFigures(doc, j.Limits)
}
