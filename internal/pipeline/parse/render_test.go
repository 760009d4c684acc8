package parse

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"image"
	"image/color"
	"image/draw"
	"image/jpeg"
	"image/png"
	"math"
	"testing"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/imaging"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

func newRenderer(t *testing.T) *Parser {
	p := New(Options{CacheDir: parsetest.CacheDir()})
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func renderOne(t *testing.T, p *Parser, in Input, r pipeline.ImageRequest) (image.Image, error) {
	t.Helper()
	out, err := p.Render(t.Context(), in, []pipeline.ImageRequest{r})
	if err != nil {
		t.Fatal(err)
	}
	if out[0].Err != nil {
		return nil, out[0].Err
	}

	img, format, err := image.Decode(bytes.NewReader(out[0].Data))
	if err != nil || "image/"+format != out[0].MediaType ||
		img.Bounds().Size() != image.Pt(out[0].Width, out[0].Height) {
		t.Fatalf("the file is not %s of %d by %d: %v", out[0].MediaType, out[0].Width, out[0].Height, err)
	}
	return img, nil
}

func mustRender(t *testing.T, p *Parser, in Input, r pipeline.ImageRequest) image.Image {
	t.Helper()
	img, err := renderOne(t, p, in, r)
	if err != nil {
		t.Fatal(err)
	}
	return img
}

// redBounds returns the bounds of an image's red pixels.
func redBounds(img image.Image) (bounds image.Rectangle) {
	for y := range img.Bounds().Dy() {
		for x := range img.Bounds().Dx() {
			if r, g, b, _ := img.At(x, y).RGBA(); r > 0xC000 && g < 0x8000 && b < 0x8000 {
				bounds = bounds.Union(image.Rect(x, y, x+1, y+1))
			}
		}
	}
	return bounds
}

// wantAround fails unless box encloses the red pixels of an image, with a margin of at most slack pixels.
func wantAround(t *testing.T, box pipeline.Box, img image.Image, slack int) {
	t.Helper()
	got, red := imaging.Pixels(box, img.Bounds()), redBounds(img)
	if red.Empty() || !red.In(got.Inset(-1)) || !got.In(red.Inset(-slack)) {
		t.Errorf("the box is %v, but the red pixels are at %v", got, red)
	}
}

// redPassagePDF returns a page with entries of its dictionary, and one red line between two black ones.
func redPassagePDF(entries string) []byte {
	p := &parsetest.PDFBuilder{}
	p.WriteString("%PDF-1.4\n")
	p.Object("<< /Type /Catalog /Pages 2 0 R >>")
	p.Object("<< /Type /Pages /Count 1 /Kids [4 0 R] >>")
	p.Object("<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica >>")
	p.Object("<< /Type /Page /Parent 2 0 R /MediaBox [0 0 612 792] " + entries +
		" /Contents 5 0 R /Resources << /Font << /F1 3 0 R >> >> >>")
	p.Stream(`BT /F1 20 Tf 150 600 Td (Switch the pump off first.) Tj
		1 0 0 rg 0 -40 Td (Then open the drain valve.) Tj 0 g 0 -40 Td (Wait until it is empty.) Tj ET`)
	return p.Finish("")
}

func TestK8_BoxesLieOnTheRenderedText(t *testing.T) {
	p := newRenderer(t)
	const text = "Switch the pump off first. Then open the drain valve. Wait until it is empty."
	passage := pipeline.Passage{Page: 1, Context: text, Start: 27, End: 53}

	for entries, size := range map[string]image.Point{
		"":                                       {386, 500},
		"/Rotate 90":                             {500, 386},
		"/Rotate 180":                            {386, 500},
		"/CropBox [100 450 500 650]":             {500, 250},
		"/CropBox [100 450 500 650] /Rotate 270": {250, 500},
	} {
		t.Run(entries, func(t *testing.T) {
			in := FromBytes("pump.pdf", "", redPassagePDF(entries))
			page := mustRender(t, p, in, pipeline.ImageRequest{Page: 1, MaxSize: 500})
			if page.Bounds().Size() != size {
				t.Errorf("the page has %v pixels, want %v", page.Bounds().Size(), size)
			}

			boxes, err := p.Locate(t.Context(), in, []pipeline.Passage{passage})
			if err != nil || len(boxes) != 1 {
				t.Fatalf("boxes: %v, %v", boxes, err)
			}
			wantAround(t, boxes[0].Box, page, 12)

			// The region is rendered at the full size, so the line fills it.
			line := mustRender(
				t,
				p,
				in,
				pipeline.ImageRequest{FigureID: pipeline.RegionID(1, boxes[0].Box), MaxSize: 400},
			)
			if red := redBounds(line).Size(); max(red.X, red.Y) < 380 {
				t.Errorf("the line takes %v of %v pixels", red, line.Bounds().Size())
			}
		})
	}
}

// inkReader is an OCR engine that finds the same two words wherever a picture has ink.
type inkReader struct{}

func (inkReader) Recognize(_ context.Context, p Picture) ([]Recognized, error) {
	img, _, err := image.Decode(bytes.NewReader(p.Data))
	if err != nil {
		return nil, err
	}

	var ink image.Rectangle
	for y := 0; y < img.Bounds().Dy(); y += 2 {
		for x := 0; x < img.Bounds().Dx(); x += 2 {
			if color.GrayModel.Convert(img.At(x, y)).(color.Gray).Y < 160 {
				ink = ink.Union(image.Rect(x, y, x+2, y+2))
			}
		}
	}
	return []Recognized{{Text: "Maintenance schedule", Words: []Word{
		{Text: "Maintenance", Box: ink},
		{Text: "schedule", Box: ink},
	}}}, nil
}

// withOrientation returns a JPEG file with an Exif orientation.
func withOrientation(t *testing.T, img image.Image, orientation byte) []byte {
	var file bytes.Buffer
	if err := jpeg.Encode(&file, img, nil); err != nil {
		t.Fatal(err)
	}
	exif := "Exif\x00\x00MM\x00*\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01\x00%c\x00\x00"
	exif = fmt.Sprintf(exif, orientation)
	return append(append([]byte{0xFF, 0xD8, 0xFF, 0xE1, 0, byte(2 + len(exif))}, exif...), file.Bytes()[2:]...)
}

func TestK8_ScansAndPhotosAreLocatedByOCR(t *testing.T) {
	p := newRenderer(t)
	photo := image.NewRGBA(image.Rect(0, 0, 400, 200))
	draw.Draw(photo, photo.Rect, image.White, image.Point{}, draw.Src)
	draw.Draw(
		photo,
		image.Rect(40, 20, 60, 32),
		image.NewUniform(color.RGBA{R: 0xFF, A: 0xFF}),
		image.Point{},
		draw.Src,
	)

	// Where the mark at the top left of the stored photo is displayed, by orientation.
	corners := []string{"top left", "top right", "bottom right", "bottom left"}
	sources := map[string][]byte{"PDF, top left": parsetest.MakePDF("", nil, "1 0 0 rg 72 700 8 5 re f")}
	for i := range 8 {
		sources[fmt.Sprint(i+1, ", ", corners[i%4])] = withOrientation(t, photo, byte(i+1))
	}

	for name, data := range sources {
		t.Run(name, func(t *testing.T) {
			in := FromBytes("", "", data)
			passage := []pipeline.Passage{{Page: 1, Context: "Maintenance schedule", End: 20}}
			if boxes, err := p.Locate(t.Context(), in, passage); err != nil || boxes != nil {
				t.Errorf("without OCR: %v, %v", boxes, err)
			}

			in.OCR = inkReader{}
			boxes, err := p.Locate(t.Context(), in, passage)
			if err != nil || len(boxes) != 1 {
				t.Fatalf("boxes: %v, %v", boxes, err)
			}
			box := boxes[0].Box
			wantAround(t, box, mustRender(t, p, in, pipeline.ImageRequest{Page: 1, MaxSize: 300}), 4)

			side := map[[2]bool]string{
				{}:            corners[0],
				{true}:        corners[1],
				{true, true}:  corners[2],
				{false, true}: corners[3],
			}
			if got := side[[2]bool{box.Left > .5, box.Top > .5}]; !bytes.HasSuffix([]byte(name), []byte(got)) {
				t.Errorf("the mark is at the %s", got)
			}

			mark := mustRender(t, p, in, pipeline.ImageRequest{Page: 1, Region: box})
			if red := redBounds(mark); red.Dx() < mark.Bounds().Dx()/2 || red.Dy() < mark.Bounds().Dy()/2 {
				t.Errorf("the region %v has red only in %v", mark.Bounds(), red)
			}
		})
	}
}

// pngClaiming returns a small PNG file whose header has any size.
func pngClaiming(t *testing.T, width, height uint32) []byte {
	var file bytes.Buffer
	if err := png.Encode(&file, image.NewNRGBA(image.Rect(0, 0, 8, 4))); err != nil {
		t.Fatal(err)
	}
	data := file.Bytes()
	binary.BigEndian.PutUint32(data[16:], width)
	binary.BigEndian.PutUint32(data[20:], height)
	binary.BigEndian.PutUint32(data[29:], crc32.ChecksumIEEE(data[12:29]))
	return data
}

func TestK8_RenderingRefusesWithAReason(t *testing.T) {
	p := newRenderer(t)
	firstPage := pipeline.ImageRequest{Page: 1}
	const hugeInlinePicture = "q 99 0 0 99 0 0 cm BI /W 40000 /H 40000 /BPC 1 /CS /G /F /AHx ID 00> EI Q"
	for name, c := range map[string]struct {
		data    []byte
		request pipeline.ImageRequest
		reason  string
	}{
		"bomb.png":     {pngClaiming(t, 100_000, 100_000), firstPage, pipeline.ReasonImageTooLarge},
		"strip.png":    {pngClaiming(t, math.MaxInt32/8, 1), firstPage, pipeline.ReasonImageTooLarge},
		"short.png":    {pngClaiming(t, 80, 40), firstPage, ReasonMalformed},
		"one.png":      {pngClaiming(t, 8, 4), pipeline.ImageRequest{Page: 2}, pipeline.ReasonImageNotFound},
		"bomb.pdf":     {parsetest.MakePDF("", nil, hugeInlinePicture), firstPage, pipeline.ReasonImageTooLarge},
		"two.pdf":      {parsetest.SamplePDF(), pipeline.ImageRequest{Page: 3}, pipeline.ReasonImageNotFound},
		"figure.pdf":   {parsetest.SamplePDF(), pipeline.ImageRequest{FigureID: "p1-9-9-1-1"}, pipeline.ReasonImageNotFound},
		"drawing.svg":  {[]byte(`<svg onload="alert(1)"/>`), firstPage, pipeline.ReasonNoPages},
		"letter.docx":  {parsetest.MakeDOCX(t, parsetest.Para("", "Dear all")), firstPage, pipeline.ReasonNoPages},
		"unknown.docx": {parsetest.MakeDOCX(t, ""), pipeline.ImageRequest{FigureID: "i1-1"}, pipeline.ReasonImageNotFound},
	} {
		if _, err := renderOne(t, p, FromBytes(name, "", c.data), c.request); pipeline.FailureOf(err) != c.reason {
			t.Errorf("%s: got %v, want %s", name, err, c.reason)
		}
	}
}

func TestK8_HugePictureDoesNotReachOCR(t *testing.T) {
	in := FromBytes("bomb.png", "", pngClaiming(t, 30_000, 30_000))
	in.OCR = inkReader{}
	parsetest.WantReason(t, in, ReasonTooLarge)
}

func TestK8_PicturesAreEncodedAnew(t *testing.T) {
	const appended = "<script>alert(1)</script>"
	in := FromBytes("clear.png", "", append(pngClaiming(t, 8, 4), appended...))
	out, err := newRenderer(t).Render(t.Context(), in, []pipeline.ImageRequest{{Page: 1}})
	if err != nil || out[0].Err != nil || bytes.Contains(out[0].Data, []byte(appended)) {
		t.Fatalf("%+v, %v", out, err)
	}

	img, err := png.Decode(bytes.NewReader(out[0].Data))
	if err != nil || img.Bounds().Dx() != 8 || color.Gray16Model.Convert(img.At(0, 0)) != color.White {
		t.Errorf("a transparent picture is not white and of its own size: %v, %v", img, err)
	}
}
