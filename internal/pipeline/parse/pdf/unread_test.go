package pdf

import (
	"fmt"
	"image"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func fullPage(picture *image.Gray) string { return parsetest.DrawPicture(picture, 0, 0, 400, 400) }

func pdfScan() string { return fullPage(parsetest.Scan(400, 400)) }

// asPath draws the ink of a picture as one filled path.
func asPath(picture *image.Gray) string {
	var path strings.Builder
	for i, shade := range picture.Pix {
		if shade == 0 {
			fmt.Fprintf(&path, "%d %d 1 1 re ", i%picture.Stride, 400-i/picture.Stride)
		}
	}
	return path.String() + "f\n"
}

func TestWhatIsVisibleDecidesAboutOCR_K9(t *testing.T) {
	stamp := slices.Repeat([]string{"Signed by both parties, envelope 7A41-22C9-0B17-93FE-D6A0"}, 2)
	stamps := pdfLines(385, stamp...) + pdfLines(25, stamp...)
	text := pdfLines(110, "The harvest was good this year,", "and the silos are full of grain.")
	photo, scan := parsetest.Photo(200, 200), parsetest.Scan(400, 400)

	var strips string
	for y := 0; y < 400; y += 20 {
		strips += parsetest.DrawPicture(scan.SubImage(image.Rect(0, y, 400, y+20)).(*image.Gray), 0, 380-y, 400, 20)
	}
	letterhead := parsetest.Print(400, 400)
	copy(letterhead.Pix, scan.Pix[66*400:108*400])
	layer := "3 Tr " + pdfLines(320, slices.Repeat([]string{"Barley and oats keep a season when dry"}, 10)...)

	for name, c := range map[string]struct {
		page   string
		isHard bool
	}{
		"a signed scan":               {pdfScan() + stamps, true},
		"a scan that was typed on":    {pdfScan() + stamps + text, true},
		"a scan in strips":            {strips + stamps + text, true},
		"outlines with a page number": {asPath(scan) + pdfLines(20, "7"), true},
		"outlines above text":         {asPath(scan) + text, true},

		"a photo above text":       {parsetest.DrawPicture(photo, 50, 150, 200, 200) + text, false},
		"a photo behind text":      {fullPage(photo) + text, false},
		"a photo with stamps":      {fullPage(photo) + stamps, false},
		"a letterhead":             {fullPage(letterhead) + text, false},
		"an outlined logo":         {asPath(parsetest.Print(400, 400, "Meadow Mills")) + text, false},
		"a scan with a text layer": {pdfScan() + layer, false},
	} {
		file := onePage(c.page).bytes()
		doc := parsetest.MustParse(t, "a.pdf", "", file)
		if (len(doc.Warnings) > 0) != c.isHard || (len(doc.HardPages) > 0) != c.isHard {
			t.Errorf("%s has the warnings %q and the hard pages %v", name, doc.Warnings, doc.HardPages)
		}

		doc, err := withOCR(t, file, func(core.Picture) ([]core.Recognized, error) {
			return []core.Recognized{{Text: "Recognized"}}, nil
		})
		if err != nil || strings.Contains(doc.Text, "Recognized") != c.isHard || len(doc.Warnings) > 0 {
			t.Errorf("%s with OCR: %+v, %v", name, doc, err)
		}
	}
}

func TestAPageThatIsAPhotoCausesNoWarning_K9(t *testing.T) {
	pages := []string{pdfLines(300, "Our farm"), fullPage(parsetest.Photo(200, 200)), pdfScan()}
	doc, err := withOCR(t, pdfSample{pages: pages}.bytes(), func(core.Picture) ([]core.Recognized, error) {
		return []core.Recognized{{}}, nil
	})
	if err != nil || !slices.Equal(doc.Warnings, []string{"OCR found no text on page 3"}) || len(doc.HardPages) != 1 {
		t.Errorf("%+v, %v", doc, err)
	}
}
