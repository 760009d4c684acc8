package core

import (
	"cmp"
	"fmt"
	"image"
	"slices"
	"strings"

	"granary.dev/granary/internal/clip"
	"granary.dev/granary/internal/pipeline"
)

// Bounds on the number of figures. Further pictures are skipped with a warning, and their text stays.
const (
	MaxPageFigures = 8 // on a page or slide, or in a row without text between them
	MaxFileFigures = 1000
)

// LogoRepeats is the number of times from which a picture without a caption is a logo or an ornament.
const LogoRepeats = 3

const (
	// minDrawingBytes is the size from which a drawing of unknown extent is more than an icon.
	minDrawingBytes = 4 << 10
	// maxCaptionBytes is the length above which a paragraph is no caption, whatever it begins with.
	maxCaptionBytes = 2000
	// maxLabelBytes bounds the text of a table that a figure repeats.
	maxLabelBytes = 200
)

// TooManyFigures returns the warning about pictures beyond the bounds.
func TooManyFigures(skipped int) string {
	return fmt.Sprintf("%d figures were skipped: the limits are %d on a page or in a row, and %d in a file",
		skipped, MaxPageFigures, MaxFileFigures)
}

// PictureUse is a place at which a document shows a picture.
type PictureUse struct {
	EmbeddedPicture

	Shown   image.Point // in CSS pixels; zero if the document does not say
	Page    int
	Alt     string
	Caption string // if the markup ties one to the picture
	Label   string // the start of the text in its cell or row, if it is in a table

	// At is the index of the block that follows the picture. If the reader has added Alt or Caption as a block
	// itself, that block is directly before or after this place.
	At int
	// InBlock says that block At-1 is the picture's own markup, as in Markdown. No text is added then.
	InBlock bool
	// NoFigure says that only the text in the picture is wanted, as of a background.
	NoFigure bool

	text *pipeline.Parsed // what OCR has read in it, or nil
}

// Pictures collects the pictures of a document that has no page geometry, and makes figures of them.
type Pictures struct {
	Uses []PictureUse
	// Captions has the indexes of blocks whose style is that of a caption. Others are recognized by their number.
	Captions map[int]bool

	textBytes, textBlocks int // of the text in all pictures
}

// Add records a picture. Pictures must be added in the order of their places.
func (p *Pictures) Add(use PictureUse) {
	// Most uses are icons and logos, so more are kept than can become figures.
	if len(p.Uses) < 20*MaxFileFigures {
		p.Uses = append(p.Uses, use)
	}
}

// LabelPictures gives the text of a cell or row to those of its pictures that have no label yet.
func LabelPictures(uses []PictureUse, text string) {
	label := strings.Clone(clip.Bytes(text, maxLabelBytes))
	for i := range uses {
		if uses[i].Label == "" && text != uses[i].Alt {
			uses[i].Label = label
		}
	}
}

// dropLoneLabels keeps only the labels of pictures that share their place, as those after a table do. A single
// picture shares its chunk with the text before it, so a label would only repeat that.
func dropLoneLabels(uses []PictureUse) {
	atPlace := map[int]int{}
	for _, use := range uses {
		atPlace[use.At]++
	}
	for i, use := range uses {
		if atPlace[use.At] == 1 {
			uses[i].Label = ""
		}
	}
}

// plannedFigure replaces the blocks [from, to), which may be none, with one figure block.
type plannedFigure struct {
	use      PictureUse
	from, to int
	added    []string // text that no block has
}

// figurePlan decides which pictures become figures, and which blocks belong to them.
type figurePlan struct {
	doc           *pipeline.Parsed
	captions      map[int]bool
	captionsAbove bool

	figures []plannedFigure
	steps   []plannedFigure // the figures, and the other pictures that have text
	claimed int             // the blocks before this index cannot join another figure
}

// AddFigures turns the pictures into figure blocks of doc. A figure takes over the adjacent blocks with its
// alternative text and caption. The other blocks keep their text and order.
func (p *Pictures) AddFigures(doc *pipeline.Parsed, limits Limits) {
	repeats := map[string]int{}
	for _, use := range p.Uses {
		repeats[use.ID]++
	}
	uses := slices.DeleteFunc(slices.Clone(p.Uses), func(use PictureUse) bool { return !use.IsLarge() })
	dropLoneLabels(uses)

	plan := &figurePlan{doc: doc, captions: p.Captions}
	plan.captionsAbove = plan.hasCaptionsAbove(uses)

	undecodable, skipped := 0, 0
	room := limits.TextBytes - len(doc.Text) - p.textBytes
	for _, use := range uses {
		if use.InBlock && use.At <= plan.claimed && use.Pixels != (image.Point{}) {
			continue // its block is the caption of the previous figure
		}

		figure, hasCaption := plan.gather(use)
		size := len(use.Alt) + len(use.Caption) + len(use.Label) + len(pipeline.FigureMarker) + 2*len(blockSeparator)
		fits := size <= room && len(doc.Blocks)+len(plan.figures)+p.textBlocks < limits.Blocks

		switch {
		case use.NoFigure, !hasCaption && repeats[use.ID] >= LogoRepeats:
		case use.Pixels == image.Point{}:
			undecodable++
		case !fits || plan.isFull(figure):
			skipped++
		default:
			plan.figures = append(plan.figures, figure)
			plan.claimed = figure.to
			plan.steps = append(plan.steps, figure)
			room -= size
			continue
		}

		if use.text != nil {
			use.NoFigure = true
			plan.claimed = max(plan.claimed, use.At)
			plan.steps = append(plan.steps, plannedFigure{use: use, from: plan.claimed})
		}
	}

	if undecodable > 0 {
		doc.Warnings = append(doc.Warnings, fmt.Sprintf(
			"%d of the pictures cannot be shown as figures: they are damaged, or in a format such as EMF, WMF or SVG",
			undecodable))
	}
	if skipped > 0 {
		doc.Warnings = append(doc.Warnings, TooManyFigures(skipped))
	}
	plan.apply()
}

// IsLarge reports whether a picture is large enough for a figure, both as a file and as it is shown.
func (u PictureUse) IsLarge() bool {
	var unknown image.Point
	switch {
	case u.Pixels == unknown && u.Shown == unknown:
		return u.Bytes >= minDrawingBytes
	case u.Pixels == unknown:
		return isFigureSize(u.Shown)
	}

	// A gradient or spacer has few pixels, and is stretched.
	return isFigureSize(cmp.Or(u.Shown, u.Pixels)) && min(u.Pixels.X, u.Pixels.Y) >= minFigureSide
}

// hasCaptionsAbove reports whether the document puts captions above its pictures. A caption between two pictures
// could belong to either, so those with only one neighboring caption decide.
func (p *figurePlan) hasCaptionsAbove(uses []PictureUse) bool {
	votes := 0
	for _, use := range uses {
		f := p.ownBlocks(use)
		if p.isCaption(f.from-1, use) {
			votes++
		}
		if p.isCaption(f.to, use) {
			votes--
		}
	}
	return votes > 0
}

// paragraph returns the text of block i if it is a free paragraph on the picture's page, or else "".
func (p *figurePlan) paragraph(i int, use PictureUse) string {
	if i < p.claimed || i >= len(p.doc.Blocks) {
		return ""
	}
	b := p.doc.Blocks[i]
	if b.Kind != pipeline.BlockParagraph || b.Page != use.Page {
		return ""
	}
	return p.doc.Text[b.Start:b.End]
}

func (p *figurePlan) isCaption(i int, use PictureUse) bool {
	text := p.paragraph(i, use)
	return text != "" && len(text) <= maxCaptionBytes && (p.captions[i] || IsFigureCaption(text))
}

// ownBlocks returns a figure with the block that stands for the picture, if there is one.
func (p *figurePlan) ownBlocks(use PictureUse) plannedFigure {
	at := max(use.At, p.claimed)
	f := plannedFigure{use: use, from: at, to: at}

	switch {
	case use.InBlock, use.Alt != "" && p.paragraph(at-1, use) == use.Alt:
		f.from--
	case use.Alt != "" && use.Alt != use.Caption:
		f.added = append(f.added, use.Alt)
	}
	return f
}

// gather returns the figure of a picture with its alternative text and caption.
func (p *figurePlan) gather(use PictureUse) (f plannedFigure, hasCaption bool) {
	f = p.ownBlocks(use)
	if use.Label != "" {
		f.added = append(f.added, use.Label)
	}

	above, below := p.isCaption(f.from-1, use), p.isCaption(f.to, use)
	if use.Caption != "" {
		above = Collapse(p.paragraph(f.from-1, use)) == use.Caption
		below = Collapse(p.paragraph(f.to, use)) == use.Caption
	}

	switch {
	case above && (p.captionsAbove || !below):
		f.from--
	case below:
		f.to++
	case use.Caption != "":
		f.added = append(f.added, use.Caption)
	default:
		return f, false
	}
	return f, true
}

// isFull reports whether one more figure would exceed a bound.
func (p *figurePlan) isFull(next plannedFigure) bool {
	n := len(p.figures)
	if n < MaxPageFigures || n == MaxFileFigures {
		return n == MaxFileFigures
	}

	earlier := p.figures[n-MaxPageFigures]
	if next.use.Page > 0 {
		return earlier.use.Page == next.use.Page
	}
	return earlier.from == next.to && earlier.use.Label == next.use.Label
}

const blockSeparator = "\n\n"

// apply rewrites the document. It only inserts text, and shifts the offsets that follow.
func (p *figurePlan) apply() {
	if len(p.steps) == 0 {
		return
	}

	w := figureWriter{source: p.doc}
	for _, f := range p.steps {
		w.copyBlocks(f.from)
		if !f.use.NoFigure {
			w.addFigure(f)
		}
		w.addPictureText(f.use)
	}
	w.copyBlocks(len(p.doc.Blocks))
	w.copyText(len(p.doc.Text))

	p.doc.Text = w.text.String()
	p.doc.Blocks = w.blocks
	p.doc.Anchors = w.anchors
}

// figureWriter copies a document, with figures in between.
type figureWriter struct {
	source                   *pipeline.Parsed
	copiedText, copiedBlocks int

	text    strings.Builder
	blocks  []pipeline.Block
	anchors map[int]string
}

func (w *figureWriter) copyText(end int) {
	w.text.WriteString(w.source.Text[w.copiedText:end])
	w.copiedText = end
}

// copyBlocks copies the blocks before an index.
func (w *figureWriter) copyBlocks(end int) {
	for _, b := range w.source.Blocks[w.copiedBlocks:end] {
		w.separateFirstBlock()
		w.copyText(b.End)
		shift := w.text.Len() - b.End

		if anchor, ok := w.source.Anchors[b.Start]; ok {
			if w.anchors == nil {
				w.anchors = map[int]string{}
			}
			w.anchors[b.Start+shift] = anchor
		}
		if b.Header > 0 {
			b.Header += shift
		}
		b.Start += shift
		b.End += shift
		w.blocks = append(w.blocks, b)
	}
	w.copiedBlocks = end
}

// separateFirstBlock adds the separator that the source's first block lacks, if a figure precedes it.
func (w *figureWriter) separateFirstBlock() {
	if w.copiedText == 0 && w.text.Len() > 0 {
		w.text.WriteString(blockSeparator)
	}
}

func (w *figureWriter) addFigure(f plannedFigure) {
	block := pipeline.Block{Kind: pipeline.BlockFigure, Page: f.use.Page, Figure: &pipeline.Figure{ID: f.use.ID}}
	added := strings.TrimSpace(StripControl(strings.ToValidUTF8(strings.Join(f.added, "\n"), "\uFFFD")))

	if f.from < f.to {
		w.separateFirstBlock()
		w.copyText(w.source.Blocks[f.from].Start)
		block.Start = w.text.Len()
		block.Links = linksOf(w.source.Blocks[f.from:f.to], w.source.Blocks[f.from].Start)
		w.copyText(w.source.Blocks[f.to-1].End)
		if added != "" {
			w.text.WriteString("\n" + added)
		}
	} else {
		if w.text.Len() > 0 {
			w.text.WriteString(blockSeparator)
		}
		block.Start = w.text.Len()
		w.text.WriteString(cmp.Or(added, pipeline.FigureMarker))
	}

	block.End = w.text.Len()
	w.blocks = append(w.blocks, block)
	w.copiedBlocks = f.to
}
