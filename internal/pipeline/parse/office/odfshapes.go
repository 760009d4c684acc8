package office

import (
	"encoding/xml"
	"image"
	"strconv"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// odfShape is the text of a shape on a slide, with its place.
type odfShape struct {
	content *pipeline.Parsed
	place   image.Rectangle
}

// shapes adds the shapes of a slide or group to b in reading order, and returns the area of those with text. A title
// goes directly to the document, so that it comes first.
func (r *odfReader) shapes(w *core.XMLWalk, b *core.Builder) (area image.Rectangle, err error) {
	var shapes []odfShape
	err = w.Children(func(e xml.StartElement) (err error) {
		text, place := r.job.NewBuilder(), odfPlaceOf(e)
		if e.Name.Local == "g" {
			place, err = r.shapes(w, text)
		} else {
			err = r.slideShape(w, e, text)
		}

		if len(text.Blocks) > 0 {
			shapes, area = append(shapes, odfShape{contentOf(text), place}), area.Union(place)
		}
		if len(shapes) > r.job.Limits.Blocks {
			return core.TextTooLarge(r.job.Limits)
		}
		return err
	})
	if err != nil {
		return area, err
	}

	describe := func(s odfShape) (image.Rectangle, string) { return s.place, s.content.Text }
	for _, shape := range inSlideOrder(shapes, describe) {
		if err := b.Include(shape.content, 0); err != nil {
			return area, err
		}
	}
	return area, nil
}

func (r *odfReader) slideShape(w *core.XMLWalk, e xml.StartElement, b *core.Builder) error {
	class := core.Attr(e, "class")
	if class != "title" && class != "subtitle" {
		return r.block(w, e, b, odfListPosition{})
	}

	words := r.job.NewBuilder()
	if err := r.aside(w, words); err != nil {
		return err
	}
	if class == "subtitle" {
		return b.Heading(2, words.Text.String())
	}
	r.title.consider(officeParagraph{text: words.Text.String(), level: 1})
	return r.b.Heading(1, words.Text.String())
}

// odfPlaceOf returns the box of a shape in points. It is empty for a shape that a transformation places.
func odfPlaceOf(e xml.StartElement) image.Rectangle {
	if core.Attr(e, "x") == "" {
		return image.Rectangle{}
	}

	pointsPerUnit := map[string]float64{"cm": 72 / 2.54, "mm": 72 / 25.4, "in": 72, "pt": 1, "pc": 12, "px": 0.75}
	length := func(name string) int {
		text := core.Attr(e, name)
		unit := strings.TrimLeft(text, "+-.0123456789")
		value, _ := strconv.ParseFloat(strings.TrimSuffix(text, unit), 32) // a missing length is 0
		return int(value * pointsPerUnit[unit])
	}

	corner := image.Pt(length("x"), length("y"))
	return image.Rectangle{Min: corner, Max: corner.Add(image.Pt(length("width"), length("height")))}
}
