package pagetext

import (
	"cmp"
	"slices"
	"strings"
	"sync"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// Document is a parsed source by pages. [Document.Check] is safe for concurrent use.
type Document struct {
	parsed *pipeline.Parsed
	pages  map[int][]block
	kinds  map[int]pipeline.PageText
	words  func() bag
}

// Open divides a parsed source into pages. It has none unless they can be rendered.
func Open(parsed *pipeline.Parsed) *Document {
	d := &Document{
		parsed: parsed,
		pages:  map[int][]block{},
		kinds:  map[int]pipeline.PageText{},
		words:  sync.OnceValue(func() bag { return bagOf(wordsOf(parsed.Text)) }),
	}
	if parsed.MediaType != core.TypePDF && !d.isImage() {
		return d
	}

	for _, b := range parsed.Blocks {
		b.Header = max(b.Header-b.Start, 0)
		d.pages[b.Page] = append(d.pages[b.Page], block{Block: b, text: parsed.Text[b.Start:b.End]})
	}
	for _, page := range parsed.HardPages {
		d.kinds[page.Number] = page.Text
	}
	return d
}

func (d *Document) isImage() bool { return strings.HasPrefix(d.parsed.MediaType, "image/") }

// Pages returns the numbers of the hard pages, and of the other pages that have text.
func (d *Document) Pages() (hard, others []int) {
	hasText := func(b block) bool { return b.Figure == nil }
	for page := 1; page <= d.parsed.Pages; page++ {
		if d.kinds[page] != pipeline.TextComplete {
			hard = append(hard, page)
		} else if slices.ContainsFunc(d.pages[page], hasText) {
			others = append(others, page)
		}
	}
	return hard, others
}

// isReplaced reports whether a reading replaces the text of a block. A figure keeps its caption and labels, unless it
// is the whole file.
func (d *Document) isReplaced(b block) bool { return b.Figure == nil || d.isImage() }

func (d *Document) ownText(page int) string {
	return textOf(slices.DeleteFunc(slices.Clone(d.pages[page]), func(b block) bool {
		return !d.isReplaced(b) || b.text == pipeline.FigureMarker
	}))
}

// Replace puts readings in the place of their pages in the parsed source, and drops the warnings about those pages.
// The pages keep their numbers, figures and links.
func (d *Document) Replace(readings map[int]*Reading) {
	if len(readings) == 0 {
		return
	}

	var w writer
	for page := 0; page <= d.parsed.Pages; page++ {
		if reading := readings[page]; reading != nil {
			d.writeReading(&w, page, reading)
		} else {
			w.add(page, d.pages[page]...)
		}
	}

	d.parsed.Text, d.parsed.Blocks = w.text.String(), w.blocks
	d.parsed.Language = cmp.Or(core.LanguageOf(d.parsed.Text), d.parsed.Language)
	d.parsed.DropPageWarnings(func(page int) bool { return readings[page] != nil })
}

func (d *Document) writeReading(w *writer, page int, reading *Reading) {
	first := len(w.blocks)
	w.add(page, reading.blocks...)

	own := core.LinkedText{Text: textOf(d.pages[page])}
	offset := 0
	for _, b := range d.pages[page] {
		for _, link := range b.Links {
			link.Start += offset
			link.End += offset
			own.Links = append(own.Links, link)
		}
		offset += len(b.text) + len("\n")
	}
	core.LinkPage(w.text.String(), w.blocks[first:], own)

	for _, b := range d.pages[page] {
		if b.Figure == nil {
			continue
		}
		if d.isReplaced(b) {
			b.Block, b.text = pipeline.Block{Kind: pipeline.BlockFigure, Figure: b.Figure}, pipeline.FigureMarker
		}
		w.add(page, b)
	}
}

// writer assembles the text and blocks of a document.
type writer struct {
	text   strings.Builder
	blocks []pipeline.Block
}

func (w *writer) add(page int, blocks ...block) {
	for _, b := range blocks {
		switch n := len(w.blocks); {
		case n == 0:
		case b.Kind == pipeline.BlockListItem && w.blocks[n-1].Kind == b.Kind:
			w.text.WriteString("\n")
		default:
			w.text.WriteString("\n\n")
		}

		b.Page, b.Start, b.End = page, w.text.Len(), w.text.Len()+len(b.text)
		if b.Header > 0 {
			b.Header += b.Start
		}
		w.text.WriteString(b.text)
		w.blocks = append(w.blocks, b.Block)
	}
}
