package office

import (
	"encoding/xml"
	"image"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const (
	// emusPerPixel converts English Metric Units, the lengths of DrawingML, to CSS pixels.
	emusPerPixel = 9525
	// minBackgroundShare is the share of a slide from which a picture behind its text is a background.
	minBackgroundShare = 0.9
)

// tableCaption matches the caption of a table, which has the same style as that of a figure.
var tableCaption = lazyregexp.New(`^(?i:tab|tau|табл|πίνακ|表|표|جدول)`)

// extentOf returns the size that an element with the attributes cx and cy gives, in CSS pixels.
func extentOf(cx, cy string) image.Point {
	return image.Pt(core.XMLInt(cx, 0)/emusPerPixel, core.XMLInt(cy, 0)/emusPerPixel)
}

// cropOf returns the part of a picture that is left by the attributes for its left, top, right and bottom edges.
func cropOf(attribute func(name string) string, names ...string) pipeline.Box {
	var cut [4]float32
	for i, name := range names {
		// DrawingML counts in thousandths of a percent, and its strict form in percent. VML has fractions.
		value, unit := attribute(name), 100_000.0
		switch {
		case strings.HasSuffix(value, "%"):
			unit = 100
		case strings.HasSuffix(value, "f"):
			unit = 1 << 16
		case strings.HasPrefix(name, "crop"):
			unit = 1
		}

		// A negative value adds a margin.
		if number, err := strconv.ParseFloat(strings.TrimRight(value, "%f"), 64); err == nil && number > 0 {
			cut[i] = float32(min(number/unit, 1))
		}
	}
	return pipeline.Box{Left: cut[0], Top: cut[1], Right: 1 - cut[2], Bottom: 1 - cut[3]}
}

// docxFigures finds the pictures in the body of a Word document. Those of headers, footers and notes are no figures.
type docxFigures struct {
	core.Pictures

	body     *core.Builder     // nil unless the body is being read
	drawing  core.PictureUse   // the size and alternative text of the open drawing
	inObject bool              // the drawing is the preview of an embedded object, such as a formula
	mayCrop  bool              // the last pending picture is that of the last <blip>, which its <srcRect> follows
	pending  []core.PictureUse // in the open paragraph or table
}

// startDrawing resets the state for a <drawing>, <pict> or <object>.
func (f *docxFigures) startDrawing(e xml.StartElement) {
	f.drawing = core.PictureUse{}
	f.inObject = e.Name.Local == "object"
}

// notePicture handles an element inside a drawing. DrawingML has a <blip> for a picture, and VML <imagedata>.
func (d *docxReader) notePicture(e xml.StartElement) {
	f := &d.figures
	if f.body == nil || f.inObject {
		return
	}

	attribute := func(name string) string { return core.Attr(e, name) }

	var relation string
	switch e.Name.Local {
	case "extent":
		f.drawing.Shown = extentOf(core.Attr(e, "cx"), core.Attr(e, "cy"))
	case "docPr":
		f.drawing.Alt = officeAltText(core.Attr(e, "descr"))
	case "blip":
		relation, f.mayCrop = core.Attr(e, "embed"), false
	case "srcRect":
		f.cropLast(cropOf(attribute, "l", "t", "r", "b"))
	case "imagedata":
		relation = core.Attr(e, "id")
	}
	if relation == "" {
		return
	}

	picture, ok := d.job.Zip.InspectPicture(d.rels[relation].Target)
	if !ok || f.isPending(picture) {
		return
	}
	use := f.drawing
	use.EmbeddedPicture = picture
	use.NoFigure = !d.job.FindsFigures()
	f.pending = append(f.pending, use)
	f.drawing.Alt = "" // the other pictures of a group do not repeat it

	f.mayCrop = true
	if e.Name.Local == "imagedata" {
		f.cropLast(cropOf(attribute, "cropleft", "croptop", "cropright", "cropbottom"))
	}
}

// cropLast reduces the picture that has just been seen to the part that the document shows.
func (f *docxFigures) cropLast(part pipeline.Box) {
	last := len(f.pending) - 1
	if !f.mayCrop || last < 0 {
		return
	}
	f.mayCrop = false

	var isVisible bool
	if f.pending[last].EmbeddedPicture, isVisible = f.pending[last].Cropped(part); !isVisible {
		f.pending = f.pending[:last]
	}
}

// isPending reports whether a picture has just been seen, because AlternateContent has it again as VML.
func (f *docxFigures) isPending(picture core.EmbeddedPicture) bool {
	const maxGroupSize = 16

	for _, use := range f.pending[max(0, len(f.pending)-maxGroupSize):] {
		if core.ShowsPicture(use.ID, picture.ID) && f.drawing.Shown == (image.Point{}) {
			return true
		}
	}
	return false
}

// label labels the pending pictures from an index on with the text of their cell or row.
func (f *docxFigures) label(from int, cells ...string) {
	if from >= len(f.pending) {
		return
	}
	filled := slices.DeleteFunc(slices.Clone(cells), func(cell string) bool { return !core.HasText(cell) })
	core.LabelPictures(f.pending[from:], core.Collapse(strings.Join(filled, " ")))
}

// noteStyle records that the last block of b is a caption, if its style says so. Word stores the English name.
func (f *docxFigures) noteStyle(b *core.Builder, p officeParagraph) {
	if b != f.body || p.style != "caption" || !core.HasText(p.text) || tableCaption.MatchString(p.text) {
		return
	}
	if f.Captions == nil {
		f.Captions = map[int]bool{}
	}
	f.Captions[len(b.Blocks)-1] = true
}

// place puts the pending pictures after the paragraph or table that has just been added to b, whose blocks begin
// at the index from. A picture with alternative text goes after the block with that text.
func (f *docxFigures) place(b *core.Builder, from int) {
	if b != f.body {
		return
	}

	text, at := b.Text.String(), from
	for _, use := range f.pending {
		for i := at; i < len(b.Blocks) && use.Alt != ""; i++ {
			if text[b.Blocks[i].Start:b.Blocks[i].End] == use.Alt {
				use.At = i + 1
				break
			}
		}
		if use.At == 0 {
			use.At = max(at, min(from+1, len(b.Blocks))) // after the paragraph's own text
		}
		at = use.At
		f.Add(use)
	}
	f.pending = nil
}

// picture adds the alternative text and the label of a <pic>, and records the picture if it is on a slide.
func (p *pptxReader) picture(pic *core.XMLNode) error {
	alt := officeAltText(pic.At("nvPicPr", "cNvPr").Attribute("descr"))
	if err := p.b.Paragraph(alt); err != nil {
		return err
	}
	at := len(p.b.Blocks)
	if err := p.b.Paragraph(p.labels[pic]); err != nil || p.notes {
		return err
	}

	picture, ok := p.pictureOf(pic.At("blipFill"))
	if !ok {
		return nil
	}

	// A picture in a placeholder has the size of that, and none of its own.
	extent := pic.At("spPr", "xfrm", "ext")
	p.pictures.Add(core.PictureUse{
		EmbeddedPicture: picture,
		Shown:           extentOf(extent.Attribute("cx"), extent.Attribute("cy")),
		Page:            p.b.Page,
		Alt:             alt,
		Caption:         p.labels[pic],
		At:              at,
		NoFigure:        !p.job.FindsFigures(),
	})
	return nil
}

// markBackgrounds keeps the pictures that fill the current slide from becoming figures, if text is drawn over them.
// They may still be scans, and so may the slide's own background.
func (p *pptxReader) markBackgrounds(root *core.XMLNode) {
	slide := extentOf(p.size.Attribute("cx"), p.size.Attribute("cy"))
	slideArea := float64(slide.X) * float64(slide.Y)

	uses := p.pictures.Uses
	for i := len(uses) - 1; i >= 0 && uses[i].Page == p.b.Page; i-- {
		use := &uses[i]
		fillsSlide := slideArea > 0 && float64(use.Shown.X)*float64(use.Shown.Y) >= minBackgroundShare*slideArea
		hasTextOnTop := use.At < len(p.b.Blocks)
		use.NoFigure = use.NoFigure || fillsSlide && hasTextOnTop
	}

	if picture, ok := p.pictureOf(root.At("cSld", "bg", "bgPr", "blipFill")); ok {
		p.pictures.Add(core.PictureUse{EmbeddedPicture: picture, Page: p.b.Page, At: len(p.b.Blocks), NoFigure: true})
	}
}

// pictureOf returns the visible part of the picture of a <blipFill>.
func (p *pptxReader) pictureOf(fill *core.XMLNode) (core.EmbeddedPicture, bool) {
	picture, ok := p.job.Zip.InspectPicture(p.rels[fill.At("blip").Attribute("embed")].Target)
	picture, isVisible := picture.Cropped(cropOf(fill.At("srcRect").Attribute, "l", "t", "r", "b"))
	return picture, ok && isVisible
}
