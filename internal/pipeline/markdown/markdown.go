// Package markdown renders stored chunks as GitHub Flavored Markdown.
//
// The extracted text of a document exists only as its chunks. Each chunk therefore carries a layout,
// which records where its blocks begin and what kind they are; see [SetLayouts]. For a chunk without
// one, headings and tables are inferred from its heading path and kind.
//
// The package is pure. Time and output are linear in the length of the text.
package markdown

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/grid"
)

// Letters of a layout. They are stored, so their meaning never changes.
const (
	kindLetters    = "p-ltcqp" // by pipeline.BlockKind; the text of a figure is a paragraph
	headingLetters = "ABCDEF"  // by level
)

// SetLayouts records in each chunk the blocks that it overlaps. A layout has a letter for each block,
// followed by its offset from the chunk's start. A block that began before the chunk has no offset.
func SetLayouts(blocks []pipeline.Block, chunks []pipeline.Chunk) {
	for i := range chunks {
		c := &chunks[i]
		for len(blocks) > 0 && blocks[0].End <= c.Start {
			blocks = blocks[1:]
		}
		var layout []byte
		for _, b := range blocks {
			if b.Start >= c.End {
				break
			}
			if b.Kind == pipeline.BlockHeading {
				layout = append(layout, headingLetters[min(max(b.Level, 1), 6)-1])
			} else {
				layout = append(layout, kindLetters[min(int(b.Kind), len(kindLetters)-1)])
			}
			if b.Start >= c.Start || i == 0 ||
				b.Start >= chunks[i-1].End { // a chunk may omit a block's leading white space
				layout = strconv.AppendInt(layout, int64(max(b.Start-c.Start, 0)), 10)
			}
		}
		c.Layout = string(layout)
	}
}

// block is a block that begins at an offset of the document's text, and ends where the next one begins.
type block struct {
	letter    byte
	start     int
	continued bool // it began before start
}

// blocksOf returns the blocks of a chunk.
func blocksOf(c pipeline.Chunk) (out []block) {
	layout, _, _ := strings.Cut(c.Layout, " ") // see SetAnchors
	for at := range len(layout) {              // each entry is a letter, and perhaps an offset
		if letter, rest := layout[at], layout[at+1:]; letter|0x20 >= 'a' && letter|0x20 <= 'z' {
			offset, err := strconv.Atoi(rest[:len(rest)-len(strings.TrimLeft(rest, "0123456789"))])
			out = append(out, block{letter: letter, start: c.Start + min(offset, c.End-c.Start), continued: err != nil})
		}
	}
	if len(out) > 0 {
		return out
	}
	own, at := c.Text[max(0, len(c.Text)-(c.End-c.Start)):], c.Start
	for text := range strings.SplitAfterSeq(own, "\n\n") {
		b := block{letter: 'p', start: at}
		if level := slices.Index(c.Headings, strings.TrimSpace(text)); level >= 0 {
			b.letter = headingLetters[min(level, 5)]
		} else if c.Kind == pipeline.BlockTable || c.Kind == pipeline.BlockCode {
			b.letter, b.continued = kindLetters[c.Kind], len(out) == 0
		}
		out, at = append(out, b), at+len(text)
	}
	return out
}

// Part is a range of a document's extracted text.
type Part struct {
	MediaType string
	Text      string
	Offset    int              // of Text in the whole text
	Chunks    []pipeline.Chunk // those that cover Text, in order
}

// blocks returns the part's blocks. The first one starts at the part's offset.
func (p Part) blocks() (out []block) {
	covered := 0
	for _, c := range p.Chunks {
		for _, b := range blocksOf(c) {
			last := len(out) - 1
			switch {
			case last >= 0 && (b.start < covered || b.continued && b.letter == out[last].letter):
			case last >= 0 && b.letter == 'c' && p.MediaType == "text/x-source" && out[last].letter == 'c':
			case b.start <= p.Offset:
				out = append(out[:0], block{
					letter:    b.letter,
					start:     p.Offset,
					continued: b.continued || b.start < p.Offset,
				})
			case last < 0: // only white space precedes it
				out = append(out, block{letter: b.letter, start: p.Offset, continued: b.continued})
			case b.start < p.Offset+len(p.Text) && b.start >= out[last].start:
				out = append(out, b)
			}
		}
		covered = c.End
	}
	return out
}

// Render returns a part as Markdown. Consecutive parts can be concatenated; a table or code block that
// spans two of them is closed and opened again.
func Render(p Part) string {
	if p.MediaType == "text/markdown" {
		return p.Text
	}
	var out strings.Builder
	blocks, cells := p.blocks(), p.cells()
	for i, b := range blocks {
		end := len(p.Text)
		if i+1 < len(blocks) {
			end = blocks[i+1].start - p.Offset
		}
		text := p.Text[b.start-p.Offset : end]
		switch {
		case strings.TrimSpace(text) == "":
			continue
		case i == 0 && b.continued && p.Offset > 0 && b.letter != 't' && b.letter != 'c':
			out.WriteString(strings.TrimRight(text[:len(text)-len(strings.TrimLeft(text,
				" \n"))], "\n") + p.escape(strings.TrimSpace(text)))
			continue
		case i > 0 && b.letter == 'l' && blocks[i-1].letter == 'l':
			out.WriteByte('\n')
		case out.Len() > 0 || p.Offset > 0:
			out.WriteString("\n\n")
		}
		if b.letter != 't' {
			out.WriteString(p.render(b.letter, text))
			continue
		}

		head := ""
		if i == 0 && b.continued {
			head = p.repeatedHeader()
		}

		var own []grid.Cell
		if own, cells = cutCells(cells, b.start-p.Offset, end); len(own) > 0 {
			out.WriteString(renderGrid(head, text, own))
		} else {
			out.WriteString(p.render(b.letter, head+strings.TrimSpace(text)))
		}
	}
	return out.String()
}

// repeatedHeader returns the table header that the first chunk repeats, if any.
func (p Part) repeatedHeader() string {
	c := p.Chunks[0]
	return c.Text[:max(0, len(c.Text)-(c.End-c.Start))]
}

var (
	numbered = regexp.MustCompile(`^\d{1,9}[.)] `)
	bullet   = regexp.MustCompile(`^[-*+•◦▪] +`)
	hashes   = regexp.MustCompile(`^#{1,6} +|\n[=-]+$`)
	backtick = regexp.MustCompile("`{3,}")
)

func (p Part) render(letter byte, text string) string {
	if letter == 'c' {
		return fence(strings.TrimRight(strings.TrimLeft(text, "\r\n"), " \t\r\n\f"))
	}
	text = strings.TrimSpace(strings.ReplaceAll(text, "\r\n", "\n"))
	if level := strings.IndexByte(headingLetters, letter); level >= 0 {
		return strings.Repeat(
			"#",
			level+1,
		) + " " + escapeInline(
			strings.Join(strings.Fields(hashes.ReplaceAllString(text, "")), " "),
		)
	}
	switch letter {
	case 't':
		return renderInferred(text, p.MediaType == "application/pdf" || strings.HasPrefix(p.MediaType, "image/"))
	case 'q':
		return "> " + strings.ReplaceAll(p.escape(strings.TrimPrefix(strings.ReplaceAll(text, "\n> ", "\n"),
			"> ")), "\n", "\n> ")
	case 'l':
		marker := numbered.FindString(text)
		if text = text[len(marker):]; marker == "" {
			marker, text = "- ", bullet.ReplaceAllString(text, "")
		}
		return marker + strings.ReplaceAll(p.escape(text), "\n", "\n"+strings.Repeat(" ", len(marker)))
	}
	return p.escape(text)
}

// fence puts code between fences that are longer than any run of backticks in it.
func fence(code string) string {
	if strings.HasPrefix(code, "```") && strings.HasSuffix(code, "\n```") && strings.Count(code, "```") == 2 {
		return code
	}
	mark := "```"
	for _, run := range backtick.FindAllString(code, -1) {
		if len(run) >= len(mark) {
			mark = run + "`"
		}
	}
	return mark + "\n" + code + "\n" + mark
}

var (
	// blockMarker matches what would start a heading, quotation, fence, rule or link definition.
	blockMarker = regexp.MustCompile("(?m)^ {0,3}(#{1,6}(?: |$)|>|~~~|[=_-]+ *$|\\[[^\\]\n]*\\]:)")
	// inlineMarker matches what would start HTML, a link target or an escape.
	inlineMarker = regexp.MustCompile(`<[A-Za-z/!?]|\]\(|\\[[:punct:]]`)
)

// escape keeps text from being read as markup. The prose of a notebook is Markdown already.
func (p Part) escape(text string) string {
	if p.MediaType == "application/x-ipynb+json" {
		return text
	}
	return blockMarker.ReplaceAllString(escapeInline(text), `\$1`)
}

// escapeInline escapes only what a renderer would act on, because most readers are language models.
func escapeInline(text string) string {
	if strings.ContainsAny(text, `<]\`) {
		text = inlineMarker.ReplaceAllStringFunc(text, func(m string) string {
			if m[0] == '\\' {
				return `\\\` + m[1:]
			}
			return `\` + m
		})
	}
	for _, mark := range []string{"*", "`"} {
		if strings.Count(text, mark) > 1 && !strings.Contains(text, `\`+mark) {
			text = strings.ReplaceAll(text, mark, `\`+mark)
		}
	}
	return text
}
