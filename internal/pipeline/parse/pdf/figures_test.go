package pdf

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

const (
	proseAbove = "The mill buys its grain from the farms of the valley, and it stores"
	proseBelow = "most of the harvest in two silos by the river until the spring."
	prose      = proseAbove + " " + proseBelow
)

// photo draws a picture. Those with the same shade have the same data.
func photo(x, y, width, height, shade int) string {
	return fmt.Sprintf(
		"q %d 0 0 %d %d %d cm BI /W 3 /H 1 /BPC 8 /CS /G /F /AHx ID %06X> EI Q\n",
		width,
		height,
		x,
		y,
		shade,
	)
}

// barChart draws three bars and their labels, between the heights 200 and 270.
func barChart(x int) string {
	out := fmt.Sprintf("0.5 g %[1]d 200 20 70 re %d 200 20 40 re %d 200 20 55 re f 0 g\n", x, x+35, x+70)
	return out + pdfAt("F1", x, 188, "Rye") + pdfAt("F1", x+35, 188, "Oat") + pdfAt("F1", x+70, 188, "Corn")
}

func figuresOf(t *testing.T, s pdfSample) (figures []pipeline.Block, doc *pipeline.Parsed) {
	t.Helper()
	doc = parsetest.MustParse(t, "a.pdf", "", s.bytes())
	return slices.DeleteFunc(slices.Clone(doc.Blocks), func(b pipeline.Block) bool { return b.Figure == nil }), doc
}

func TestPDFChartTakesItsCaptionAndLabelsOutOfTheParagraph_K8(t *testing.T) {
	// The chart is drawn between two lines of a paragraph.
	page := pdfLines(
		330,
		proseAbove,
	) + barChart(
		100,
	) + pdfAt(
		"F1",
		100,
		165,
		"Abbildung 2: Ernte",
	) + pdfLines(
		318,
		proseBelow,
	)
	figures, doc := figuresOf(t, pdfSample{pages: []string{page}})
	parsetest.WantOutline(t, doc, "p@1 "+prose+"\nfigure@1 Abbildung 2: Ernte⏎Rye Oat Corn")

	page1, box, ok := pipeline.ParseRegionID(figures[0].Figure.ID)
	if !ok || page1 != 1 {
		t.Fatalf("the id %q is not a region of page 1", figures[0].Figure.ID)
	}
	wantBox(t, box, pipeline.Box{Left: 0.25, Top: 0.325, Right: 0.48, Bottom: 0.535})
}

func wantBox(t *testing.T, got, want pipeline.Box) {
	t.Helper()
	off := max(distance(got.Left, want.Left), distance(got.Top, want.Top))
	off = max(off, distance(got.Right, want.Right), distance(got.Bottom, want.Bottom))
	if off > 0.015 {
		t.Errorf("the box is %v, want %v", got, want)
	}
}

func TestPDFFigureBoxIsThatOfTheDisplayedPage_K8(t *testing.T) {
	picture := photo(40, 100, 120, 100, 1)
	for name, c := range map[string]struct {
		page, content string
		want          pipeline.Box
	}{
		"upright": {"", picture, pipeline.Box{Left: 0.1, Top: 0.5, Right: 0.4, Bottom: 0.75}},
		"rotated": {"/Rotate 90", picture, pipeline.Box{Left: 0.25, Top: 0.1, Right: 0.5, Bottom: 0.4}},
		"cropped": {"/CropBox [20 50 220 400]", picture, pipeline.Box{Left: 0.1, Top: 0.571, Right: 0.7, Bottom: 0.857}},
		"clipped": {"", "q 40 100 80 80 re W n " + picture + "Q\n", pipeline.Box{Left: 0.1, Top: 0.55, Right: 0.3, Bottom: 0.75}},
	} {
		t.Run(name, func(t *testing.T) {
			figures, _ := figuresOf(t, pdfSample{pages: []string{pdfLines(330, "The mill.") + c.content}, page: c.page})
			if len(figures) != 1 {
				t.Fatalf("%d figures", len(figures))
			}
			wantBox(t, figures[0].Figure.Box, c.want)
		})
	}
}

func TestPDFTellsFiguresFromOtherGraphics_K8(t *testing.T) {
	text := pdfLines(330, proseAbove, proseBelow)

	var shaded, ruled, highlighted strings.Builder
	for row := range 5 {
		y := 250 - 16*row
		for column, x := range []int{40, 160, 230} {
			width := []int{120, 70, 90}[column]
			cell := pdfAt("F1", x+4, y+4, fmt.Sprint(1000*row+37*column))
			fmt.Fprintf(&shaded, "0.9 g %d %d %d 16 re f 0 g\n%s", x, y, width, cell)
			fmt.Fprintf(&ruled, "%d %d %d 16 re S\n%s", x, y, width, cell)
		}

		words := strings.Repeat("rye ", 4+row)
		fmt.Fprintf(&highlighted, "0.9 g 40 %d %d 12 re f 0 g\n%s", y-2, 17*(4+row), pdfAt("F1", 40, y, words))
	}

	plot := "60 150 m 60 260 l S 60 150 m 260 150 l S 60 160 m 120 240 l 180 190 l 260 250 l S\n" +
		pdfAt("F1", 60, 138, "2021") + pdfAt("F1", 150, 138, "2022") + pdfAt("F1", 240, 138, "2023")
	flowchart := "40 200 60 50 re S 130 200 60 50 re S 220 200 60 50 re S 100 225 m 124 225 l S 190 225 m 214 225 l S\n" +
		"123 221 m 130 225 l 123 229 l f 213 221 m 220 225 l 213 229 l f\n" +
		pdfAt(
			"F1",
			50,
			222,
			"Dry",
		) + pdfAt(
		"F1",
		140,
		222,
		"Mill",
	) + pdfAt(
		"F1",
		230,
		222,
		"Pack",
	)
	twoCaptioned := photo(40, 150, 100, 100, 1) + pdfAt("F1", 40, 135, "Fig. 1. Silo") +
		photo(150, 150, 100, 100, 2) + pdfAt("F1", 150, 120, "Fig. 2. Mill")

	stacked := "0.5 g 40 230 90 20 re 130 230 110 20 re 40 195 130 20 re 170 195 70 20 re f 0 g\n"
	panels := photo(40, 150, 100, 100, 1) + photo(200, 150, 100, 100, 2) +
		pdfAt("F1", 60, 135, "Figure 1: The silo on the left, and the mill")

	const maskedLine = "q 300 0 0 42 40 %d cm BI /W 2 /H 2 /BPC 1 /CS /G /F /AHx ID 0000> EI Q\n"
	title := fmt.Sprintf(maskedLine, 200) + fmt.Sprintf(maskedLine, 155)

	var logos, photos []string
	for i := range 4 {
		logos = append(logos, text+photo(20*i, 100, 120, 100, 1))
		photos = append(photos, text+photo(40, 100, 120, 100, i))
	}

	const slide, paper = "/CropBox [0 0 400 300]", "/CropBox [0 0 400 283]"
	for name, c := range map[string]struct {
		sample pdfSample
		want   int
	}{
		"bar chart":                  {pdfSample{pages: []string{text + barChart(100)}}, 1},
		"two stacked bars":           {pdfSample{pages: []string{text + stacked}}, 1},
		"panels with one caption":    {pdfSample{pages: []string{text + panels}}, 1},
		"line chart":                 {pdfSample{pages: []string{text + plot}}, 1},
		"flowchart":                  {pdfSample{pages: []string{text + flowchart}}, 1},
		"photos with a caption each": {pdfSample{pages: []string{text + twoCaptioned}}, 2},
		"photos in one place":        {pdfSample{pages: photos}, 4},
		"chart on a slide":           {pdfSample{pages: []string{pdfPicture + barChart(100)}, page: slide}, 1},
		"slide that is one picture":  {pdfSample{pages: []string{pdfPicture}, page: slide}, 1},

		"scan":                {pdfSample{pages: []string{pdfPicture}, page: paper}, 0},
		"background":          {pdfSample{pages: []string{pdfPicture + text}}, 0},
		"title with a shadow": {pdfSample{pages: []string{text + title}}, 0},
		"repeated logo":       {pdfSample{pages: logos}, 0},
		"letterhead":          {pdfSample{pages: []string{text + photo(20, 345, 200, 50, 1)}}, 0},
		"icon":                {pdfSample{pages: []string{text + photo(40, 200, 16, 16, 1)}}, 0},
		"rule":                {pdfSample{pages: []string{text + photo(20, 200, 360, 2, 1)}}, 0},
		"shaded table":        {pdfSample{pages: []string{text + shaded.String()}}, 0},
		"ruled table":         {pdfSample{pages: []string{text + ruled.String() + pdfAt("F1", 40, 275, "Exhibit 1: Tons")}}, 0},
		"highlighted text":    {pdfSample{pages: []string{text + highlighted.String()}}, 0},
		"framed paragraph":    {pdfSample{pages: []string{"10 260 m 10 350 l 200 360 300 360 390 350 c 390 260 l s\n" + text}}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			if figures, doc := figuresOf(t, c.sample); len(figures) != c.want {
				t.Errorf("%d figures, want %d:\n%s", len(figures), c.want, parsetest.Outline(doc))
			}
		})
	}
}

func TestPDFFiguresAreBoundedOnAPage_K8(t *testing.T) {
	page := pdfLines(390, "The mill.")
	for i := range 12 {
		page += photo(10+100*(i%4), 70+90*(i/4), 62, 62, i)
	}

	figures, doc := figuresOf(t, pdfSample{pages: []string{page}})
	if len(figures) != 8 || !strings.Contains(strings.Join(doc.Warnings, ""), "4 figures were skipped") {
		t.Errorf("%d figures, and the warnings %q", len(figures), doc.Warnings)
	}
}

func TestPictureFileIsOneFigureWithoutOCR_K8(t *testing.T) {
	doc := parsetest.MustParse(t, "silo.png", "", []byte(parsetest.MakePNG(t, 300, 200)))
	parsetest.WantOutline(t, doc, "figure@1 [Figure]")

	if got := doc.Blocks[0].Figure.Box; got != pipeline.WholePage() || len(doc.Warnings) != 0 {
		t.Errorf("the box is %v, and the warnings are %q", got, doc.Warnings)
	}
}

func TestPDFPictureTextStaysInPlaceIfTheFooterIsDrawnFirst_K8(t *testing.T) {
	const footer, above, below = "www.example.com", "Our prices:", "They include tax."
	lines := []pdfLine{
		{text: footer, base: 20, size: 10, right: 200},
		{text: above, base: 300, size: 10, right: 200},
		{text: below, base: 150, size: 10, right: 100},
		{text: "A second column.", base: 153, size: 10, left: 120, right: 200},
	}

	if at := lineBelow(lines, pdfBox{20, 200, 260, 272}); at != 2 {
		t.Errorf("the picture's text goes before line %d, want 2", at)
	}
}

func TestPDFPageWithAHugePictureSkipsOCR_K8(t *testing.T) {
	huge := "q 240 0 0 100 20 100 cm BI /W 30000 /H 30000 /BPC 1 /CS /G /F /AHx ID 00> EI Q\n"
	source := pdfSample{pages: []string{pdfLines(330, proseAbove, proseBelow) + huge}}.bytes()

	doc, err := withOCR(t, source, func(core.Picture) ([]core.Recognized, error) {
		t.Error("the page was rendered for OCR")
		return nil, nil
	})
	want := []string{"OCR failed on page 1: the page has a picture of 30000 by 30000 pixels"}
	if err != nil || !strings.Contains(doc.Text, proseBelow) || !slices.Equal(doc.Warnings, want) {
		t.Errorf("%+v, %v", doc, err)
	}
}
