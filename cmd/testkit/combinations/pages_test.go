package combinations

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

// Some texts are uploaded as a PDF. Images and boxes contain no marker, so the geometry of the page says which text
// it has: the index of the text is both the extra height of the page and the left margin of its line.

// Sizes of the page in points, which are pixels in the image that the route requests.
const (
	pageWidth     = 400
	minPageHeight = 50
)

// isPrinted selects about a quarter of the texts, without drawing from the sequence's random numbers.
func (t *text) isPrinted() bool { return t.marker[2]%4 == 1 }

// printed returns a PDF of a text.
func (env *testEnv) printed(t *text) string {
	index := slices.Index(env.texts, t)

	p := &parsetest.PDFBuilder{}
	p.WriteString("%PDF-1.4\n")
	p.Object("<< /Type /Catalog /Pages 2 0 R >>")
	p.Object("<< /Type /Pages /Count 1 /Kids [4 0 R] >>")
	p.Object("<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica >>")
	p.Object(fmt.Sprintf("<< /Type /Page /Parent 2 0 R /MediaBox [0 0 %d %d] /Contents 5 0 R "+
		"/Resources << /Font << /F1 3 0 R >> >> >>", pageWidth, minPageHeight+index))
	p.Stream(fmt.Sprintf("BT /F1 6 Tf %d 25 Td (%s) Tj ET", index, t.content()))
	return string(p.Finish(""))
}

// markerOfPage returns the marker of the text that a response has an image or boxes of, or "".
func (env *testEnv) markerOfPage(res response) string {
	if !res.contains(`"height"`) && !res.contains(`"boxes"`) {
		return ""
	}

	var shown struct {
		Height int
		Boxes  []struct{ Box struct{ Left float64 } }
	}
	env.check(nil, json.Unmarshal(res.body, &shown))
	if len(shown.Boxes) > 0 {
		return env.texts[int(math.Round(shown.Boxes[0].Box.Left*pageWidth))].marker
	}
	return env.texts[shown.Height-minPageHeight].marker
}
